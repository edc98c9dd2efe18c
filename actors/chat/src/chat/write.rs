//! Operations that write into a conversation. In a direct one they are refused while one user blocks the other.

use std::collections::BTreeSet;

use base::accounts::api::{Profile, ProfileError, UserId};
use base::custom::Custom;
use base::outcome::{PARTLY_DONE, partly_done};
use base::page::PageLimit;
use base::write_check::{CHECK_PROBLEMS, WriteKind, check_write};
use entity::route::present;
use entity::{Operating, Operation, ProblemClass, Refusal, Stop, data};
use files::media::api::{FileId, FileView, LibraryId, ReadFile, UnknownFileError};
use social::blocks::api::{BlockedError, BlockerId, FindHidden, check_blocked};
use social::posts::api::{Mention, mentioned, mentions};

use crate::chat::api::{
    AddReaction, Append, AppendWithCustom, BODY_CHARS_MAX, CLIENT_ID_CHARS_MAX, ChangeMessage,
    ChatFile, ChatRole, ConversationId, ConversationKind, EMOJI_CHARS_MAX, FILES_MAX, MessageError,
    MessageView, NoMemberError, NoteTyping, Outreach, PageRoster, Roster, Seq, Summarize,
    read_message,
};
use crate::chat::messages::check_size;
use crate::chat::read::GetMessage;
use crate::chat::view::Users;

/// Sends a message. Outside of threads it marks the conversation as read.
#[data]
pub struct SendMessage {
    /// Where.
    pub conversation: ConversationId,
    /// An id that the client makes up, such as a UUID: 1 to 64 characters. A repeat with the same one sends nothing, and
    /// gets the first message.
    #[schemars(length(min = 1, max = CLIENT_ID_CHARS_MAX))]
    pub client_id: String,
    /// The text, at most 4096 characters. `@handle` mentions a member, `@everyone` all in a small conversation. It may
    /// be empty if files are attached.
    #[schemars(length(max = BODY_CHARS_MAX))]
    pub body: String,
    /// Own files that are ready, at most 4.
    #[serde(default)]
    #[schemars(length(max = FILES_MAX))]
    pub files: Vec<FileId>,
    /// The message that it quotes.
    pub reply_to: Option<Seq>,
    /// The message whose thread it belongs to.
    pub thread: Option<Seq>,
    /// The application's own fields.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub custom: Option<Custom>,
}

/// Changes an own message, and returns it. What is not given stays as it is.
#[data]
pub struct UpdateMessage {
    /// Where.
    pub conversation: ConversationId,
    /// Which message.
    pub seq: Seq,
    /// The new text, at most 4096 characters.
    #[serde(default, deserialize_with = "present", skip_serializing_if = "Option::is_none")]
    #[schemars(with = "String", length(max = BODY_CHARS_MAX))]
    pub body: Option<String>,
    /// Replaces all of the application's own fields; `null` removes them.
    #[serde(default, deserialize_with = "present", skip_serializing_if = "Option::is_none")]
    pub custom: Option<Option<Custom>>,
    /// The `ETag` that it has to have.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub if_match: Option<String>,
}

/// Reacts to a message, but not across a block. A repeat changes nothing.
#[data]
pub struct AddChatReaction {
    /// Where.
    pub conversation: ConversationId,
    /// Which message.
    pub seq: Seq,
    /// One emoji.
    #[schemars(length(min = 1, max = EMOJI_CHARS_MAX))]
    pub emoji: String,
}

/// Tells the members of a small conversation that the caller is typing. Send it every three seconds.
#[data]
pub struct SendTyping {
    /// Where.
    pub conversation: ConversationId,
}

impl Operation for SendMessage {
    type Reply = MessageView;

    fn problems() -> Vec<ProblemClass> {
        [&UpdateMessage::problems(), UnknownFileError::PROBLEMS].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<MessageView, Stop> {
        let Self { conversation, client_id, body, files, reply_to, thread, custom } = self.clone();
        let files = attach(&files, cx)?;
        let mut append = Append { client_id, body, mentions: Vec::new(), files, reply_to, thread };
        append.check()?;
        let absent = check_peer(conversation, cx)?;
        check_write(WriteKind::NewMessage, self, cx)?;
        append.mentions = mentioned_in(conversation, &append.body, cx)?;
        let outreach = match custom {
            Some(custom) => Outreach::AppendWithCustom(AppendWithCustom { append, custom }),
            None => Outreach::Append(append),
        };
        Ok(outreach.send(conversation, absent.as_slice(), cx)?.expect("it is a message"))
    }
}

impl Operation for UpdateMessage {
    type Reply = MessageView;

    fn problems() -> Vec<ProblemClass> {
        [&AddChatReaction::problems(), CHECK_PROBLEMS, &[PARTLY_DONE]].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<MessageView, Stop> {
        let Self { conversation, seq, body, custom, if_match } = self.clone();
        let text = body.as_deref().unwrap_or_default();
        check_size(text)?;
        check_peer(conversation, cx)?;
        check_write(WriteKind::MessageEdit, self, cx)?;
        let mentions = mentioned_in(conversation, text, cx)?;
        let change = ChangeMessage { seq, body, mentions, custom, if_match };
        cx.call(&conversation, &change)??;
        GetMessage { conversation, seq }.run(cx).map_err(partly_done)
    }
}

impl Operation for AddChatReaction {
    type Reply = ();

    fn problems() -> Vec<ProblemClass> {
        [MessageError::PROBLEMS, BlockedError::PROBLEMS, ProfileError::PROBLEMS].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<(), Stop> {
        let add = AddReaction { seq: self.seq, emoji: self.emoji.clone() };
        add.check()?;
        check_peer(self.conversation, cx)?;
        if let Some(author) = read_message(self.conversation, self.seq, cx)?.author {
            check_blocked(author, cx)?;
        }
        Ok(cx.call(&self.conversation, &add)??)
    }
}

impl Operation for SendTyping {
    type Reply = ();

    fn problems() -> Vec<ProblemClass> {
        [NoMemberError::PROBLEMS, BlockedError::PROBLEMS, ProfileError::PROBLEMS].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<(), Stop> {
        check_peer(self.conversation, cx)?;
        Ok(cx.call(&self.conversation, &NoteTyping {})??)
    }
}

/// Checks that the other user of a direct conversation can be reached. Yields that user if they are not in it now.
pub(super) fn check_peer(
    conversation: ConversationId,
    cx: &mut Operating<'_>,
) -> Result<Option<UserId>, Stop> {
    if !conversation.is_direct() {
        return Ok(None);
    }
    let summary = cx.ask(&conversation, &Summarize {})??;
    let peer = summary.peer.ok_or(ProfileError::Unknown)?;
    cx.ask_many_recent([(peer, Profile {})])?.remove(0)?;
    check_blocked(peer, cx)?;
    Ok((summary.members == 1).then_some(peer))
}

fn attach(files: &[FileId], cx: &mut Operating<'_>) -> Result<Vec<ChatFile>, Stop> {
    if files.len() > FILES_MAX {
        return Err(MessageError::FileCount.into());
    }
    let library = LibraryId(UserId(cx.account()?));
    let found = cx.ask_many(files.iter().map(|file| (library, ReadFile { file: *file })))?;
    let attached = found.into_iter().map(|it| {
        let FileView { file, name, bytes, picture, is_video, description, .. } =
            Some(it?).filter(FileView::is_shown).ok_or(MessageError::FileNotReady)?;
        Ok(ChatFile { file, name, bytes, picture, is_video, description })
    });
    attached.collect()
}

// Mentions of a message, with `@everyone`: it stands for a mention of each other member of a small conversation.

/// The users whom the caller mentions in a text. In a channel, `@everyone` is for admins.
fn mentioned_in(
    conversation: ConversationId,
    body: &str,
    cx: &mut Operating<'_>,
) -> Result<Vec<Mention>, Stop> {
    let mut named = mentioned(body, cx)?;
    if !mentions(body).iter().any(|it| it.to_string() == "everyone") {
        return Ok(named);
    }
    let summary = cx.ask(&conversation, &Summarize {})??;
    let least =
        if summary.kind == ConversationKind::Channel { ChatRole::Admin } else { ChatRole::Member };
    if summary.is_large || summary.role < Some(least) {
        return Ok(named);
    }

    let mut members = members(conversation, cx)?;
    let author = UserId(cx.account()?);
    members.retain(|user| *user != author && named.iter().all(|it| it.user != *user));
    let asked = FindHidden { users: members.iter().copied().collect() };
    let hidden = cx.ask(&BlockerId(author), &asked)??.users;
    // Members whom the author mutes are mentioned: they would learn of the mute otherwise.
    for blocked in hidden.iter().filter(|it| it.is_blocked || it.is_blocking) {
        members.remove(&blocked.user);
    }
    let users = Users::find(&members, cx)?;
    let others = members.into_iter().filter_map(|it| users.get(it));
    named.extend(others.map(|it| Mention { user: it.user, handle: it.handle }));
    Ok(named)
}

/// The members of a small conversation: two pages at most.
fn members(conversation: ConversationId, cx: &mut Operating<'_>) -> Result<BTreeSet<UserId>, Stop> {
    let mut asked = PageRoster { roster: Roster::Members, cursor: None, limit: PageLimit::MAX };
    let mut members = BTreeSet::new();
    loop {
        let page = cx.ask(&conversation, &asked)??;
        members.extend(page.users.iter().map(|it| it.user));
        asked.cursor = page.next;
        if asked.cursor.is_none() {
            return Ok(members);
        }
    }
}
