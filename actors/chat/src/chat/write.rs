//! Operations that write into a conversation. In a direct one they are refused while one user blocks the other.

use std::collections::BTreeSet;

use base::accounts::api::{Profile, ProfileError, UserId};
use base::custom::Custom;
use base::outcome::PARTLY_DONE;
use base::page::PageLimit;
use base::write_check::{CHECK_PROBLEMS, WriteKind, check_write};
use entity::builtin::prelude::*;
use files::media::api::{FileId, FileView, LibraryId, ReadFile, UnknownFileError};
use social::blocks::api::{BlockedError, BlockerId, FindHidden, check_blocked};
use social::posts::api::{Mention, mentioned, mentions};

use crate::chat::conversation::Summarize;
use crate::chat::limits::{BODY_CHARS_MAX, CLIENT_ID_CHARS_MAX, EMOJI_CHARS_MAX, FILES_MAX};
use crate::chat::members::{Outreach, PageRoster};
use crate::chat::messages::{AppendWithCustom, ChangeMessage, check_size};
use crate::chat::read::{get_message, read_message};
use crate::chat::refusals::{MessageError, NoMemberError};
use crate::chat::types::{AddReaction, Append};
use crate::chat::unread::NoteTyping;
use crate::chat::values::{ChatFile, ChatRole, ConversationId, ConversationKind, Roster, Seq};
use crate::chat::view::{MessageView, Users};

/// Sends a message. Outside of threads it marks the conversation as read.
#[json]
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
#[json]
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

#[operation(errors(UpdateMessage::problems(), UnknownFileError))]
async fn send_message(request: &SendMessage, cx: &RequestContext) -> Result<MessageView, Problem> {
    let SendMessage { conversation, client_id, body, files, reply_to, thread, custom } =
        request.clone();
    let files = attach(&files, cx).await?;
    let mut append = Append { client_id, body, mentions: Vec::new(), files, reply_to, thread };
    append.check()?;
    let absent = check_peer(conversation, cx).await?;
    check_write(WriteKind::NewMessage, request, cx).await?;
    append.mentions = mentioned_in(conversation, &append.body, cx).await?;
    let outreach = match custom {
        Some(custom) => Outreach::AppendWithCustom(AppendWithCustom { append, custom }),
        None => Outreach::Append(append),
    };
    Ok(outreach.send(conversation, absent.as_slice(), cx).await?.expect("it is a message"))
}

#[operation(errors(AddChatReaction::problems(), CHECK_PROBLEMS, PARTLY_DONE))]
async fn update_message(
    request: &UpdateMessage,
    cx: &RequestContext,
) -> Result<MessageView, Problem> {
    let UpdateMessage { conversation, seq, body, custom, if_match } = request.clone();
    let text = body.as_deref().unwrap_or_default();
    check_size(text)?;
    check_peer(conversation, cx).await?;
    check_write(WriteKind::MessageEdit, request, cx).await?;
    let mentions = mentioned_in(conversation, text, cx).await?;
    let change = ChangeMessage { seq, body, mentions, custom, if_match };
    cx.call(&conversation, &change).await?;
    get_message(cx, conversation, seq).await.map_err(partly_done)
}

/// Reacts to a message, but not across a block. A repeat changes nothing.
#[operation(errors(MessageError, BlockedError, ProfileError))]
async fn add_chat_reaction(
    cx: &RequestContext,
    /// Where.
    conversation: ConversationId,
    /// Which message.
    seq: Seq,
    /// One emoji.
    #[schemars(length(min = 1, max = EMOJI_CHARS_MAX))]
    emoji: String,
) -> Result<(), Problem> {
    let add = AddReaction { seq, emoji };
    add.check()?;
    check_peer(conversation, cx).await?;
    if let Some(author) = read_message(conversation, seq, cx).await?.author {
        check_blocked(author, cx).await?;
    }
    cx.call(&conversation, &add).await
}

/// Tells the members of a small conversation that the caller is typing. Send it every three seconds.
#[operation(errors(NoMemberError, BlockedError, ProfileError))]
async fn send_typing(
    cx: &RequestContext,
    /// Where.
    conversation: ConversationId,
) -> Result<(), Problem> {
    check_peer(conversation, cx).await?;
    cx.call(&conversation, &NoteTyping {}).await
}

/// Checks that the other user of a direct conversation can be reached. Returns that user if they are not in it now.
pub(super) async fn check_peer(
    conversation: ConversationId,
    cx: &RequestContext,
) -> Result<Option<UserId>, Problem> {
    if !conversation.is_direct() {
        return Ok(None);
    }
    let summary = cx.ask(&conversation, &Summarize {}).await?;
    let peer = summary.peer.ok_or(ProfileError::Unknown)?;
    cx.ask_many_recent([(peer, Profile {})]).await?.remove(0)?;
    check_blocked(peer, cx).await?;
    Ok((summary.members == 1).then_some(peer))
}

async fn attach(files: &[FileId], cx: &RequestContext) -> Result<Vec<ChatFile>, Problem> {
    if files.len() > FILES_MAX {
        return Err(MessageError::FileCount.into());
    }
    let library = LibraryId(UserId(cx.account()?));
    let found = cx.ask_many(files.iter().map(|file| (library, ReadFile { file: *file }))).await?;
    let attached = found.into_iter().map(|it| {
        let FileView { file, name, bytes, picture, is_video, description, .. } =
            Some(it?).filter(FileView::is_shown).ok_or(MessageError::FileNotReady)?;
        Ok(ChatFile { file, name, bytes, picture, is_video, description })
    });
    attached.collect()
}

// Mentions of a message, with `@everyone`: it stands for a mention of each other member of a small conversation.

/// The users whom the caller mentions in a text. In a channel, `@everyone` is for admins.
async fn mentioned_in(
    conversation: ConversationId,
    body: &str,
    cx: &RequestContext,
) -> Result<Vec<Mention>, Problem> {
    let mut named = mentioned(body, cx).await?;
    if !mentions(body).iter().any(|it| it.to_string() == "everyone") {
        return Ok(named);
    }
    let summary = cx.ask(&conversation, &Summarize {}).await?;
    let least =
        if summary.kind == ConversationKind::Channel { ChatRole::Admin } else { ChatRole::Member };
    if summary.is_large || summary.role < Some(least) {
        return Ok(named);
    }

    let mut members = all_members(conversation, cx).await?;
    let author = UserId(cx.account()?);
    members.retain(|user| *user != author && named.iter().all(|it| it.user != *user));
    let asked = FindHidden { users: members.iter().copied().collect() };
    let hidden = cx.ask(&BlockerId(author), &asked).await?.users;
    // Members whom the author mutes are mentioned: they would learn of the mute otherwise.
    for blocked in hidden.iter().filter(|it| it.is_blocked || it.is_blocking) {
        members.remove(&blocked.user);
    }
    let users = Users::find(&members, cx).await?;
    let others = members.into_iter().filter_map(|it| users.get(it));
    named.extend(others.map(|it| Mention { user: it.user, handle: it.handle }));
    Ok(named)
}

/// The members of a small conversation: two pages at most.
async fn all_members(
    conversation: ConversationId,
    cx: &RequestContext,
) -> Result<BTreeSet<UserId>, Problem> {
    let mut asked = PageRoster { roster: Roster::Members, cursor: None, limit: PageLimit::MAX };
    let mut members = BTreeSet::new();
    loop {
        let page = cx.ask(&conversation, &asked).await?;
        members.extend(page.items.iter().map(|it| it.user));
        asked.cursor = page.next;
        if asked.cursor.is_none() {
            return Ok(members);
        }
    }
}
