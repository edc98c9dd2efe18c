//! Operations that start or change a conversation, or write into it. In a direct one they are refused while one user blocks
//! the other.

use std::collections::BTreeSet;

use base::accounts::api::{Profile, ProfileError, ReadStanding, UserId};
use base::custom::Custom;
use base::outcome::{PARTLY_DONE, partly_done};
use base::page::PageLimit;
use base::write_check::{CHECK_PROBLEMS, WriteKind, check_write};
use entity::builtin::prelude::*;
use entity::route::present;
use files::media::api::{FileId, FileView, LibraryId, ReadFile, UnknownFileError};
use social::blocks::api::{BlockedError, BlockerId, FindHidden, check_blocked};
use social::follows::api::{FindRelation, FollowerId};
use social::posts::api::{Mention, mentioned, mentions};

use crate::chat::conversation::{Conversation, Summarize};
use crate::chat::inbox::CheckRoom;
use crate::chat::members::{AdmitFollowers, Ban, EndPending, Invite, Join, PageRoster};
use crate::chat::messages::{
    AddReaction, Append, AppendWithCustom, ChangeMessage, PinMessage, SentMessage, check_size,
};
use crate::chat::read::{
    ChatProfiles, ConversationView, MessageView, get_message, invited_across_block,
    read_conversation, read_message, show_own,
};
use crate::chat::settings::{
    CreateConversation, CreateWithCustom, DeleteConversation, StartDirect, UpdateConversation,
};
use crate::chat::types::{
    BODY_CHARS_MAX, CLIENT_ID_CHARS_MAX, ChatFile, ChatInboxId, ChatMessage, ChatRole,
    ConversationError, ConversationId, ConversationKind, EMOJI_CHARS_MAX, FILES_MAX, INVITED_MAX,
    InboxFullError, MessageError, NAME_CHARS_MAX, NoMemberError, PinMessageError, Roster, Seq,
};
use crate::chat::unread::NoteTyping;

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
        Some(custom) => InvitingCommand::AppendWithCustom(AppendWithCustom { append, custom }),
        None => InvitingCommand::Append(append),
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
async fn check_peer(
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

// Mentions of a message, with `@everyone`: it expands to a mention of each other member of a small conversation.

/// The users whom the caller mentions in a text. In a channel, `@everyone` is for admins.
async fn mentioned_in(
    conversation: ConversationId,
    body: &str,
    cx: &RequestContext,
) -> Result<Vec<Mention>, Problem> {
    if !body.contains('@') {
        return Ok(Vec::new());
    }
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
    let users = ChatProfiles::find(&members, cx).await?;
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

#[operation(errors(SendTyping::problems(), PinMessageError))]
async fn pin_message(request: &PinMessage, cx: &RequestContext) -> Result<(), Problem> {
    check_peer(request.conversation, cx).await?;
    cx.call(&request.conversation, request).await
}

/// Creates a group or a channel. The caller is its owner.
#[operation(errors(InviteToConversation::problems(), InboxFullError, PARTLY_DONE))]
async fn new_conversation(
    cx: &RequestContext,
    /// `group` or `channel`; a group when not given.
    #[serde(default)]
    kind: ConversationKind,
    /// What it is called, at most 100 characters.
    #[schemars(length(min = 1, max = NAME_CHARS_MAX))]
    name: String,
    /// Whether only admins write.
    #[serde(default)]
    is_read_only: bool,
    /// Users to invite, at most 100.
    #[serde(default)]
    #[schemars(length(max = INVITED_MAX))]
    invited: Vec<UserId>,
    /// The application's own fields.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    custom: Option<Custom>,
) -> Result<ConversationView, Problem> {
    let create = CreateConversation { kind, name, is_read_only, invited: invited.clone() };
    create.check()?;
    let conversation = ConversationId(cx.request().await?);
    check_reachable(&invited, cx).await?;
    check_room(conversation, cx).await?;
    let outreach = match custom {
        Some(custom) => InvitingCommand::CreateWithCustom(CreateWithCustom { create, custom }),
        None => InvitingCommand::Create(create),
    };
    outreach.send(conversation, &invited, cx).await?;
    read_conversation(cx, conversation).await.map_err(partly_done)
}

/// Opens the one conversation of the caller and another user, who sees it with the first message: as a request,
/// unless they follow the caller. A repeat changes nothing.
#[operation(errors(NewConversation::problems()))]
async fn open_direct_conversation(
    cx: &RequestContext,
    /// The other user.
    user: UserId,
) -> Result<ConversationView, Problem> {
    let conversation = ConversationId::direct(UserId(cx.account()?), user);
    check_reachable(&[user], cx).await?;
    check_room(conversation, cx).await?;
    cx.call(&conversation, &StartDirect { user }).await?;
    read_conversation(cx, conversation).await.map_err(partly_done)
}

/// Invites a user to a group or a channel. A repeat changes nothing.
#[operation(errors(ConversationError, ProfileError, BlockedError))]
async fn invite_to_conversation(
    cx: &RequestContext,
    /// To which.
    conversation: ConversationId,
    /// Whom.
    user: UserId,
) -> Result<(), Problem> {
    check_reachable(&[user], cx).await?;
    InvitingCommand::Invite(Invite { user }).send(conversation, &[user], cx).await.map(drop)
}

/// Accepts an invitation or a message request, or joins a channel. Earlier messages of a group or channel can be read, and
/// count as read. A repeat changes nothing.
#[operation(errors(ConversationError, InboxFullError))]
async fn join_conversation(
    cx: &RequestContext,
    /// Which one.
    conversation: ConversationId,
) -> Result<(), Problem> {
    check_room(conversation, cx).await?;
    for conversation in invited_across_block(&[conversation], cx).await? {
        let user = UserId(cx.account()?);
        cx.call(&conversation, &EndPending { user }).await?;
    }
    cx.call(&conversation, &Join {}).await
}

/// Removes a user with a lower role, who cannot come back until the ban is lifted. For admins. A repeat changes nothing.
#[operation(errors(ConversationError, ProfileError))]
async fn ban_from_conversation(
    cx: &RequestContext,
    /// From which.
    conversation: ConversationId,
    /// Whom.
    user: UserId,
) -> Result<(), Problem> {
    // A suspended account has no profile, and can be banned before it returns.
    cx.ask(&user, &ReadStanding {}).await?;
    cx.call(&conversation, &Ban { user }).await
}

/// Checks that users exist, and that no block stands between them and the caller.
async fn check_reachable(users: &[UserId], cx: &RequestContext) -> Result<(), Problem> {
    for profile in cx.ask_many(users.iter().map(|it| (*it, Profile {}))).await? {
        profile?;
    }
    let caller = BlockerId(UserId(cx.account()?));
    let hidden = cx.ask(&caller, &FindHidden { users: users.to_vec() }).await?.users;
    if hidden.iter().any(|it| it.is_blocked || it.is_blocking) {
        return Err(BlockedError::Blocked.into());
    }
    Ok(())
}

async fn check_room(conversation: ConversationId, cx: &RequestContext) -> Result<(), Problem> {
    cx.ask(&ChatInboxId(UserId(cx.account()?)), &CheckRoom { conversation }).await
}

#[operation(errors(InviteToConversation::problems(), PARTLY_DONE))]
async fn update_conversation(
    request: &UpdateConversation,
    cx: &RequestContext,
) -> Result<ConversationView, Problem> {
    let conversation = request.conversation;
    check_peer(conversation, cx).await?;
    if let Some(file) = request.picture.flatten() {
        let library = LibraryId(UserId(cx.account()?));
        let found = cx.try_ask(&library, &ReadFile { file }).await?;
        if !found.is_ok_and(|it| it.is_shown() && it.picture.is_some()) {
            return Err(ConversationError::Picture.into());
        }
    }
    cx.call(&conversation, request).await?;
    read_conversation(cx, conversation).await.map_err(partly_done)
}

#[operation(errors(ConversationError))]
async fn delete_conversation(
    request: &DeleteConversation,
    cx: &RequestContext,
) -> Result<(), Problem> {
    cx.call(&request.conversation, request).await
}

/// A command that may make users pending.
#[data]
pub enum InvitingCommand {
    Create(CreateConversation),
    CreateWithCustom(CreateWithCustom),
    Invite(Invite),
    Append(Append),
    AppendWithCustom(AppendWithCustom),
}

/// The refusal of an [`InvitingCommand`].
#[data]
pub enum OutreachError {
    Conversation(ConversationError),
    Message(MessageError),
}

impl Refusal for OutreachError {
    const PROBLEMS: &'static [ProblemClass] = &{
        const FIRST: &[ProblemClass] = ConversationError::PROBLEMS;
        let mut all = [FIRST[0]; FIRST.len() + MessageError::PROBLEMS.len()];
        let (first, second) = all.split_at_mut(FIRST.len());
        first.copy_from_slice(FIRST);
        second.copy_from_slice(MessageError::PROBLEMS);
        all
    };

    fn problem(&self) -> Problem {
        match self {
            Self::Conversation(it) => it.problem(),
            Self::Message(it) => it.problem(),
        }
    }
}

#[handlers(write)]
impl Conversation {
    /// An invitation or a message, and [`AdmitFollowers`], in one transaction. Returns the message, if it is one.
    #[command(51)]
    #[data(release = 5)]
    fn reach_followers(
        &mut self,
        cx: &mut Context,
        outreach: InvitingCommand,
        /// The followers of the caller among those whom it reaches.
        admit: AdmitFollowers,
    ) -> Result<Option<ChatMessage>, OutreachError> {
        let invited = |it: Result<(), _>| it.map(|()| None).map_err(OutreachError::Conversation);
        let written = |it: Result<_, _>| it.map(Some).map_err(OutreachError::Message);
        let sent = match outreach {
            InvitingCommand::Create(it) => invited(self.create_conversation(it, cx)),
            InvitingCommand::CreateWithCustom(it) => {
                invited(self.create_with_custom(cx, it.create, it.custom))
            }
            InvitingCommand::Invite(it) => invited(self.invite(cx, it.user)),
            InvitingCommand::Append(it) => written(self.append(it, cx)),
            InvitingCommand::AppendWithCustom(it) => {
                written(self.append_with_custom(cx, it.append, it.custom))
            }
        }?;
        if !admit.users.is_empty() {
            // A caller who is no member stays a stranger.
            let (Ok(()) | Err(NoMemberError::Unknown)) = self.admit_followers(cx, admit.users);
        }
        let find = |it: SentMessage| self.find_message(cx, it.seq);
        sent.map(find).transpose().map_err(OutreachError::Message)
    }
}

impl InvitingCommand {
    /// Sends it to a conversation, and admits those of the users whom it reaches that follow the caller. Returns the message,
    /// if it is one.
    pub(super) async fn send(
        self,
        conversation: ConversationId,
        reached: &[UserId],
        cx: &RequestContext,
    ) -> Result<Option<MessageView>, Problem> {
        let admit = AdmitFollowers { users: followers_among(reached, cx).await? };
        let has_followers = !admit.users.is_empty();
        let is_message = matches!(self, Self::Append(_) | Self::AppendWithCustom(_));
        let authors = is_message.then_some(UserId(cx.account()?)).into_iter().collect();
        let both = async {
            cx.require::<ReachFollowers>()?;
            let author = ChatProfiles::find(&authors, cx).await?;
            let reach = ReachFollowers { outreach: self.clone(), admit: admit.clone() };
            Ok(cx.call(&conversation, &reach).await?.map(|it| author.show(it, |_| false)))
        };
        if (has_followers || is_message)
            && let Some(sent) = cx.if_supported(both).await?
        {
            return Ok(sent);
        }
        let sent = match &self {
            Self::Create(it) => cx.call(&conversation, it).await.map(|()| None)?,
            Self::CreateWithCustom(it) => cx.call(&conversation, it).await.map(|()| None)?,
            Self::Invite(it) => cx.call(&conversation, it).await.map(|()| None)?,
            Self::Append(it) => Some(cx.call(&conversation, it).await?),
            Self::AppendWithCustom(it) => Some(cx.call(&conversation, it).await?),
        };
        if has_followers {
            // A caller who has left meanwhile stays a stranger; the invitation or message stands.
            let (Ok(()) | Err(NoMemberError::Unknown)) = cx.try_call(&conversation, &admit).await?;
        }
        let Some(sent) = sent else { return Ok(None) };
        show_own(conversation, sent.seq, cx).await.map(Some).map_err(partly_done)
    }
}

/// Those of some users who follow the caller.
async fn followers_among(users: &[UserId], cx: &RequestContext) -> Result<Vec<UserId>, Problem> {
    let user = UserId(cx.account()?);
    let relations =
        cx.ask_many(users.iter().map(|it| (FollowerId(*it), FindRelation { user }))).await?;
    let related = users.iter().zip(relations);
    Ok(related.filter_map(|(user, Ok(it))| it.is_following.then_some(*user)).collect())
}
