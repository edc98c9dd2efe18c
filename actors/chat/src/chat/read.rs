//! Operations that read conversations, their messages and their members, in the form that clients get.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use base::accounts::api::{AccountProfile, HandleName, Profile, UserId};
use base::custom::Custom;
use base::page::PageLimit;
use entity::builtin::prelude::*;
use entity::operation::ASKED_MAX;
use social::blocks::api::{BlockerId, FindHidden, hidden};
use social::posts::api::Mention;

use crate::chat::conversation::{ConversationDetails, Summarize};
use crate::chat::directory::PublicChannels;
use crate::chat::inbox::{InboxPage, PageInbox, UnreadTotals, ask_inbox, sort_key};
use crate::chat::members::{FindInviters, PageRoster};
use crate::chat::messages::{FindMessage, FoundMessage, PageMessages, PinnedMessages};
use crate::chat::settings::{ReadDetails, unstored};
use crate::chat::types::{
    ChannelDirectoryId, ChatFile, ChatMessage, ChatRole, ConversationError, ConversationId,
    ConversationKind, ConversationPicture, ConversationSummary, EmojiCount, MessageError,
    NoMemberError, Roster, Seq, UnreadCounts,
};

/// A message.
#[data(json)]
pub struct MessageView {
    /// Its place in the conversation.
    pub seq: Seq,
    /// Of two copies of a message, the one with the higher version holds.
    pub version: u64,
    /// Whether its content is shown.
    pub state: MessageState,
    /// Who wrote it; none if it is deleted.
    pub author: Option<ChatUser>,
    /// The id of the author. This field and the next four are the same as in posts.
    pub author_id: Option<UserId>,
    /// The author's handle.
    pub handle: Option<HandleName>,
    /// Name that is shown beside the handle, if the author has one.
    pub display_name: Option<String>,
    /// The file with the author's picture.
    pub avatar: Option<Id>,
    /// The application's own fields of the author's account.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub author_custom: Option<Custom>,
    /// What the author's client calls it.
    pub client_id: String,
    /// The text.
    pub body: String,
    /// Members whom the text names.
    pub mentions: Vec<Mention>,
    /// Files of the author.
    pub files: Vec<ChatFile>,
    /// The message that it quotes.
    pub reply_to: Option<Seq>,
    /// The first message of its thread.
    pub thread: Option<Seq>,
    /// Messages in the thread that it begins, deleted ones included.
    pub replies: u64,
    /// In the order in which they were first given.
    pub reactions: Vec<EmojiCount>,
    /// The caller's reactions, where the message is read by itself or in pages of the history.
    pub own_reactions: Option<Vec<String>>,
    /// When the conversation took it.
    pub created_at: Time,
    /// When its text was last changed.
    pub edited_at: Option<Time>,
    /// The application's own fields.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub custom: Option<Custom>,
}

/// Whether the content of a message is shown.
#[data(json)]
#[derive(Copy)]
pub enum MessageState {
    /// It is.
    Visible,
    /// Not to this reader, because of a block or a mute.
    Hidden,
    /// It is deleted.
    Deleted,
}

/// A user with what is needed to show them.
#[data(json)]
pub struct ChatUser {
    /// Who.
    pub user: UserId,
    /// Their handle.
    pub handle: HandleName,
    /// Name that is shown beside the handle, if they have one.
    pub display_name: Option<String>,
    /// The file with their picture.
    pub avatar: Option<Id>,
    /// The application's own fields of the account. A message has them as `author_custom` instead.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub custom: Option<Custom>,
}

/// The profiles of some users. Deleted and suspended accounts are missing.
pub(super) struct ChatProfiles(BTreeMap<UserId, ChatUser>);

impl ChatProfiles {
    pub(super) async fn find(
        users: &BTreeSet<UserId>,
        cx: &RequestContext,
    ) -> Result<Self, Problem> {
        let profiles = cx.ask_many_recent(users.iter().map(|it| (*it, Profile {}))).await?;
        let users = profiles.into_iter().flatten().map(|profile| {
            let AccountProfile { user, handle, display_name, avatar, custom, .. } = profile;
            (user, ChatUser { user, handle, display_name, avatar, custom })
        });
        Ok(Self(users.collect()))
    }

    pub(super) fn has(&self, user: UserId) -> bool {
        self.0.contains_key(&user)
    }

    pub(super) fn get(&self, user: UserId) -> Option<ChatUser> {
        self.0.get(&user).cloned()
    }

    /// Shows a message. One of a deleted account is deleted, even before the conversation knows.
    pub(super) fn show(
        &self,
        mut message: ChatMessage,
        is_hidden: impl Fn(UserId) -> bool,
    ) -> MessageView {
        let mut author = message.author.and_then(|it| self.get(it));
        let state = match &author {
            None => MessageState::Deleted,
            Some(author) if is_hidden(author.user) => MessageState::Hidden,
            Some(_) => MessageState::Visible,
        };
        if state != MessageState::Visible {
            (message.client_id, message.body, message.mentions, message.files) = Default::default();
            message.custom = None;
        }
        MessageView {
            seq: message.seq,
            version: message.version,
            state,
            author_id: author.as_ref().map(|it| it.user),
            handle: author.as_ref().map(|it| it.handle.clone()),
            display_name: author.as_ref().and_then(|it| it.display_name.clone()),
            avatar: author.as_ref().and_then(|it| it.avatar),
            author_custom: author.as_mut().and_then(|it| it.custom.take()),
            author,
            client_id: message.client_id,
            body: message.body,
            mentions: message.mentions,
            files: message.files,
            reply_to: message.reply_to,
            thread: message.thread,
            replies: message.replies,
            reactions: message.reactions,
            own_reactions: None,
            created_at: message.created_at,
            edited_at: message.edited_at,
            custom: message.custom,
        }
    }
}

/// Some conversations of a user.
#[json]
pub struct ConversationsPage {
    /// At most as many as wanted.
    pub items: Vec<ConversationView>,
    /// Where to go on (`cursor`), when there are more.
    pub next: Option<Id>,
    /// Unread messages in all conversations that are neither muted nor requests.
    pub unread: u64,
    /// Unread mentions in all conversations that are not requests.
    pub mentions: u64,
}

/// A conversation as it stands for the caller.
#[json]
#[expect(clippy::struct_excessive_bools, reason = "each is a fact of its own")]
pub struct ConversationView {
    /// Which one.
    pub conversation: ConversationId,
    /// Who can be in it.
    pub kind: ConversationKind,
    /// The name of a group or a channel.
    pub name: Option<String>,
    /// The other user of a direct conversation, unless the account is deleted.
    pub peer: Option<ChatUser>,
    /// How many members it has.
    pub members: u32,
    /// Whether its messages come over `conversation:CONVERSATION` instead of `chat:USER`.
    pub is_large: bool,
    /// Whether only admins write.
    pub is_read_only: bool,
    /// What the caller is in it.
    pub role: Option<ChatRole>,
    /// Whether it is a message request that waits for the caller, who may read it like a member.
    pub is_request: bool,
    /// Whether the caller has muted it.
    pub is_muted: bool,
    /// How far the caller has read. For members.
    pub counts: Option<UnreadCounts>,
    /// Its latest message. For members.
    pub latest: Option<MessageView>,
    /// Time of its latest message, or when the caller came if that is later.
    pub active_at: Time,
    /// When it was created.
    pub created_at: Time,
    /// What it is about.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub topic: Option<String>,
    /// The heading under which lists group it with others.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub category: Option<String>,
    /// Its picture.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub picture: Option<ConversationPicture>,
    /// The application's own fields.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub custom: Option<Custom>,
}

/// Some messages of a conversation.
#[json]
pub struct ChatHistoryPage {
    /// Without gaps, at most as many as wanted.
    pub items: Vec<MessageView>,
    /// Where to go on (`cursor`), when there are more.
    pub next: Option<Seq>,
}

/// Some users of a conversation.
#[json]
pub struct ChatMembersPage {
    /// At most as many as wanted.
    pub items: Vec<ChatMember>,
    /// Where to go on (`cursor`), when there are more.
    pub next: Option<UserId>,
}

/// A user of a conversation.
#[json]
pub struct ChatMember {
    /// Who.
    pub profile: ChatUser,
    /// As what.
    pub role: ChatRole,
    /// How far a member of a small conversation has read. Not given across a block or mute, or before a request is accepted.
    pub read: Option<Seq>,
}

/// Asks for the caller's conversations and invitations, the one with the latest message first.
#[operation]
async fn my_conversations(
    cx: &RequestContext,
    /// Only message requests, or only the others; both when not given.
    is_request: Option<bool>,
    /// The `next` of the page before; begins with the first when not given.
    cursor: Option<Id>,
    /// Most conversations wanted: 1 to 100, 20 when not given.
    #[serde(default)]
    limit: PageLimit,
) -> Result<ConversationsPage, Problem> {
    let all = |polled| InboxPage { polled, ..InboxPage::default() };
    let InboxPage { polled, indexed, totals } =
        ask_inbox(UserId(cx.account()?), &PageInbox { is_request, cursor, limit }, all, cx).await?;
    let UnreadTotals { mut unread, mut mentions } = totals;
    let polled = polled.into_iter().map(|id| (None, id));
    let asked: Vec<_> =
        polled.chain(indexed.into_iter().map(|(key, id)| (Some(key), id))).collect();
    let mut summaries = Vec::new();
    for chunk in asked.chunks(ASKED_MAX) {
        summaries.extend(cx.ask_many(chunk.iter().map(|it| (it.1, Summarize {}))).await?);
    }

    let mut rows = Vec::new();
    for ((key, id), summary) in asked.into_iter().zip(summaries) {
        // The user may have left it a moment ago.
        let summary = summary.ok().filter(|it| it.role >= Some(ChatRole::Invited));
        if let Some(it) =
            summary.as_ref().filter(|_| key.is_none()).map(ConversationSummary::position)
        {
            unread += it.totals.unread;
            mentions += it.totals.mentions;
        }
        let summary = summary.filter(|it| is_request != Some(!it.is_request()));
        // A row of the index keeps its place even if it is not shown, so that `next` leads behind it.
        let key = key.or_else(|| summary.as_ref().map(|it| sort_key(id, it.active_at)));
        rows.extend(key.map(|key| (key, summary.map(|it| (id, it)))));
    }
    rows.retain(|(key, _)| cursor.is_none_or(|it| *key < it));
    rows.sort_unstable_by_key(|it| Reverse(it.0));
    let Page { items: rows, next } = Page::of_rows(rows, limit.items());
    let mut conversations = show(rows.into_iter().filter_map(|it| it.1).collect(), cx).await?;
    conversations.retain(|it| it.role.is_some());
    Ok(ConversationsPage { items: conversations, next, unread, mentions })
}

/// Asks for a conversation that the caller is in or is invited to, or for any channel.
#[operation(errors(NoMemberError))]
pub(super) async fn read_conversation(
    cx: &RequestContext,
    /// Which one.
    conversation: ConversationId,
) -> Result<ConversationView, Problem> {
    let summary = cx.ask(&conversation, &Summarize {}).await?;
    Ok(show(vec![(conversation, summary)], cx).await?.pop().ok_or(NoMemberError::Unknown)?)
}

/// Asks for messages of a conversation, the latest first. Those of threads are among them.
#[operation(errors(NoMemberError))]
async fn chat_history(
    cx: &RequestContext,
    /// Of which conversation.
    conversation: ConversationId,
    /// Begins next to this message, such as the `next` of the page before.
    cursor: Option<Seq>,
    /// Whether it goes the other way: the oldest first.
    #[serde(default)]
    forward: bool,
    /// Only the messages in the thread that this one begins.
    thread: Option<Seq>,
    /// Most messages wanted: 1 to 100, 20 when not given.
    #[serde(default)]
    limit: PageLimit,
) -> Result<ChatHistoryPage, Problem> {
    let query = PageMessages { cursor, is_forward: forward, thread, limit };
    let page = cx.ask(&conversation, &query).await?;
    Ok(ChatHistoryPage { items: show_messages(page.messages, cx).await?, next: page.next })
}

/// Reads one message, as the history shows it. A deleted one is unknown.
#[operation(errors(not_found_problems()))]
pub(super) async fn get_message(
    cx: &RequestContext,
    /// Of which conversation.
    conversation: ConversationId,
    /// Which message.
    seq: Seq,
) -> Result<MessageView, Problem> {
    let page = cx.ask(&conversation, &PageMessages::one(seq)).await?;
    let found = show_messages(page.messages, cx).await?.pop();
    let found = found.filter(|it| it.seq == seq && it.state != MessageState::Deleted);
    Ok(found.ok_or(MessageError::Unknown { seq: seq.0 })?)
}

fn not_found_problems() -> Vec<ProblemClass> {
    MessageError::PROBLEMS.iter().filter(|it| it.status == 404).copied().collect()
}

/// Asks who is in a conversation, in the order of their ids.
#[operation(errors(ConversationError))]
async fn conversation_members(
    cx: &RequestContext,
    /// In which.
    conversation: ConversationId,
    /// Which users; its members when not given.
    #[serde(default)]
    roster: Roster,
    /// The `next` of the page before; begins with the first when not given.
    cursor: Option<UserId>,
    /// Most users wanted: 1 to 100, 20 when not given.
    #[serde(default)]
    limit: PageLimit,
) -> Result<ChatMembersPage, Problem> {
    let page = cx.ask(&conversation, &PageRoster { roster, cursor, limit }).await?;
    let listed = page.items.iter().map(|it| it.user).collect();
    let (users, hidden) = (ChatProfiles::find(&listed, cx).await?, hidden(&listed, cx).await?);
    let members = page.items.iter().filter_map(|it| {
        let read = it.read.filter(|_| !hidden.contains(&it.user));
        Some(ChatMember { profile: users.get(it.user)?, role: it.role, read })
    });
    Ok(ChatMembersPage { items: members.collect(), next: page.next })
}

/// Shows messages to the caller.
pub(super) async fn show_messages(
    found: Vec<FoundMessage>,
    cx: &RequestContext,
) -> Result<Vec<MessageView>, Problem> {
    let authors = found.iter().filter_map(|it| it.message.author).collect();
    let (users, hidden) = (ChatProfiles::find(&authors, cx).await?, hidden(&authors, cx).await?);
    let messages = found.into_iter().map(|it| MessageView {
        own_reactions: Some(it.own_reactions),
        ..users.show(it.message, |author| hidden.contains(&author))
    });
    Ok(messages.collect())
}

/// Shows a message to its author, who may have left the conversation since.
pub(super) async fn show_own(
    conversation: ConversationId,
    seq: Seq,
    cx: &RequestContext,
) -> Result<MessageView, Problem> {
    let message = cx.ask(&conversation, &FindMessage { seq }).await?;
    Ok(ChatProfiles::find(&message.author.into_iter().collect(), cx)
        .await?
        .show(message, |_| false))
}

/// Shows conversations to the caller. An invitation across a block counts as none, which leaves a group out.
async fn show(
    mut all: Vec<(ConversationId, ConversationSummary)>,
    cx: &RequestContext,
) -> Result<Vec<ConversationView>, Problem> {
    let invited =
        all.iter().filter(|(id, it)| !id.is_direct() && it.role == Some(ChatRole::Invited));
    let ended = invited_across_block(&invited.map(|it| it.0).collect::<Vec<_>>(), cx).await?;
    all.retain_mut(|(id, it)| {
        it.role = it.role.filter(|_| !ended.contains(id));
        it.role.is_some() || it.kind == ConversationKind::Channel
    });

    let last = |id: ConversationId, it: &ConversationSummary| Some((id, it.counts?.last));
    let mut latest =
        find_messages(all.iter().filter_map(|(id, it)| last(*id, it)).collect(), cx).await?;
    let peers = all.iter().filter_map(|(_, it)| it.peer);
    let named = latest.values().filter_map(|it| it.author).chain(peers).collect();
    let (users, hidden) = (ChatProfiles::find(&named, cx).await?, hidden(&named, cx).await?);
    let details = read_details(&all, cx).await?;
    let shown = all.into_iter().zip(details).map(|((conversation, it), details)| {
        let latest = last(conversation, &it).and_then(|it| latest.remove(&it));
        let is_request = it.is_request();
        ConversationView {
            conversation,
            kind: it.kind,
            name: it.name,
            peer: it.peer.and_then(|it| users.get(it)),
            members: it.members,
            is_large: it.is_large,
            is_read_only: it.is_read_only,
            role: if is_request { Some(ChatRole::Member) } else { it.role },
            is_request,
            is_muted: it.is_muted,
            counts: it.counts,
            latest: latest.map(|it| users.show(it, |author| hidden.contains(&author))),
            active_at: it.active_at,
            created_at: details.created_at,
            topic: details.topic,
            category: details.category,
            picture: details.picture,
            custom: details.custom,
        }
    });
    Ok(shown.collect())
}

/// Reads a message as the calling account sees it now. It has an author: one that is deleted or taken down is unknown.
pub async fn read_message(
    conversation: ConversationId,
    seq: Seq,
    cx: &RequestContext,
) -> Result<ChatMessage, Problem> {
    cx.account()?;
    let message = cx.ask(&conversation, &FindMessage { seq }).await?;
    if message.author.is_none() {
        return Err(MessageError::Unknown { seq: seq.0 }.into());
    }
    Ok(message)
}

/// Reads those of some messages that exist, and that the caller may read.
pub async fn find_messages(
    wanted: BTreeSet<(ConversationId, Seq)>,
    cx: &RequestContext,
) -> Result<BTreeMap<(ConversationId, Seq), ChatMessage>, Problem> {
    let found =
        cx.ask_many(wanted.iter().map(|(id, seq)| (*id, FindMessage { seq: *seq }))).await?;
    Ok(wanted.into_iter().zip(found).filter_map(|(key, it)| Some((key, it.ok()?))).collect())
}

/// The details of each conversation. A user may have left a moment ago.
pub async fn read_details(
    all: &[(ConversationId, ConversationSummary)],
    cx: &RequestContext,
) -> Result<Vec<ConversationDetails>, Problem> {
    let found = cx.ask_many(all.iter().map(|it| (it.0, ReadDetails {}))).await?;
    let details = all.iter().zip(found).map(|((id, summary), found)| {
        found.unwrap_or_else(|_| unstored(*id, || summary.active_at))
    });
    Ok(details.collect())
}

/// Those of some conversations in which the caller's invitation is from the other side of a block.
pub(super) async fn invited_across_block(
    conversations: &[ConversationId],
    cx: &RequestContext,
) -> Result<BTreeSet<ConversationId>, Problem> {
    if conversations.is_empty() {
        return Ok(BTreeSet::new());
    }
    let caller = BlockerId(UserId(cx.account()?));
    let answers = cx.ask_reachable(conversations.iter().map(|it| (*it, FindInviters {}))).await?;
    let answered = conversations.iter().zip(answers);
    let (invitations, questions): (Vec<_>, Vec<_>) = answered
        .filter_map(|(id, it)| Some((*id, (caller, FindHidden { users: it?.ok()?.users }))))
        .unzip();
    let answered = invitations.into_iter().zip(cx.ask_many(questions).await?);
    let across = answered.filter_map(|(id, Ok(hidden))| {
        hidden.users.iter().any(|it| it.is_blocked || it.is_blocking).then_some(id)
    });
    Ok(across.collect())
}

/// The pinned messages of a conversation.
#[json]
pub struct ChatPins {
    /// The latest first, at most 20.
    pub items: Vec<MessageView>,
}

#[operation(errors(NoMemberError))]
async fn pinned_messages(
    request: &PinnedMessages,
    cx: &RequestContext,
) -> Result<ChatPins, Problem> {
    let pinned = cx.ask(&request.conversation, request).await?;
    Ok(ChatPins { items: show_messages(pinned.messages, cx).await? })
}

/// Some public channels.
#[json]
pub struct PublicChannelsPage {
    /// At most as many as wanted.
    pub items: Vec<ConversationView>,
    /// Where to go on (`cursor`), when there are more.
    pub next: Option<ConversationId>,
}

#[operation]
async fn public_channels(
    request: &PublicChannels,
    cx: &RequestContext,
) -> Result<PublicChannelsPage, Problem> {
    let Page { items: conversations, next } = cx.ask(&ChannelDirectoryId::ONLY, request).await?;
    let summaries = cx.ask_many(conversations.iter().map(|it| (*it, Summarize {}))).await?;
    // Skips a channel whose last member has just left.
    let open = conversations.into_iter().zip(summaries).filter_map(|(id, it)| Some((id, it.ok()?)));
    Ok(PublicChannelsPage { items: show(open.collect(), cx).await?, next })
}
