//! Operations that read conversations, their messages and their members.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use base::accounts::api::UserId;
use base::page::{PageLimit, page};
use entity::{Id, Operating, Operation, ProblemClass, Refusal, Stop, Time, data};
use social::blocks::api::hidden;

use crate::chat::api::{
    ChatInboxId, ChatMessage, ChatRole, ConversationError, ConversationId, ConversationKind,
    FindMessage, ListedConversations, NoMemberError, PageMessages, PageRoster, Roster, Seq,
    Summarize, Summary, UnreadCounts,
};
use crate::chat::view::{ChatUser, MessageView, Users};

/// Asks for the caller's conversations and invitations, the one with the latest message first.
#[data]
pub struct MyConversations {
    /// The `next` of the page before; begins with the first when not given.
    pub cursor: Option<Id>,
    /// Most conversations wanted: 1 to 100, 20 when not given.
    #[serde(default)]
    pub limit: PageLimit,
}

/// Some conversations of a user.
#[data]
pub struct ConversationsPage {
    /// At most as many as wanted.
    pub conversations: Vec<ConversationView>,
    /// Where to go on (`cursor`), when there are more.
    pub next: Option<Id>,
    /// Unread messages in all conversations that are not muted.
    pub unread: u64,
    /// Unread mentions in all conversations.
    pub mentions: u64,
}

/// Asks for a conversation that the caller is in or is invited to, or for any channel.
#[data]
pub struct ReadConversation {
    /// Which one.
    pub conversation: ConversationId,
}

/// A conversation as it stands for the caller.
#[data]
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
    /// Whether the caller has muted it.
    pub is_muted: bool,
    /// How far the caller has read. For members.
    pub counts: Option<UnreadCounts>,
    /// Its latest message. For members.
    pub latest: Option<MessageView>,
    /// Time of its latest message, or when the caller came if that is later.
    pub active_at: Time,
}

/// Asks for messages of a conversation, the latest first. Those of threads are among them.
#[data]
pub struct ChatHistory {
    /// Of which conversation.
    pub conversation: ConversationId,
    /// Begins next to this message, such as the `next` of the page before.
    pub cursor: Option<Seq>,
    /// Whether it goes the other way: the oldest first.
    #[serde(default)]
    pub forward: bool,
    /// Only the messages in the thread that this one begins.
    pub thread: Option<Seq>,
    /// Most messages wanted: 1 to 100, 20 when not given.
    #[serde(default)]
    pub limit: PageLimit,
}

/// Some messages of a conversation.
#[data]
pub struct ChatHistoryPage {
    /// Without gaps, at most as many as wanted.
    pub messages: Vec<MessageView>,
    /// Where to go on (`cursor`), when there are more.
    pub next: Option<Seq>,
}

/// Asks who is in a conversation, in the order of their ids.
#[data]
pub struct ConversationMembers {
    /// In which.
    pub conversation: ConversationId,
    /// Which users; its members when not given.
    #[serde(default)]
    pub roster: Roster,
    /// The `next` of the page before; begins with the first when not given.
    pub cursor: Option<UserId>,
    /// Most users wanted: 1 to 100, 20 when not given.
    #[serde(default)]
    pub limit: PageLimit,
}

/// Some users of a conversation.
#[data]
pub struct ChatMembersPage {
    /// At most as many as wanted.
    pub members: Vec<ChatMember>,
    /// Where to go on (`cursor`), when there are more.
    pub next: Option<UserId>,
}

/// A user of a conversation.
#[data]
pub struct ChatMember {
    /// Who.
    pub profile: ChatUser,
    /// As what.
    pub role: ChatRole,
    /// How far a member of a small conversation has read.
    pub read: Option<Seq>,
}

impl Operation for MyConversations {
    type Reply = ConversationsPage;

    fn problems() -> Vec<ProblemClass> {
        Vec::new()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<ConversationsPage, Stop> {
        let inbox = ChatInboxId(UserId(cx.account()?));
        let ids = cx.ask(&inbox, &ListedConversations {})??.conversations;
        let summaries = cx.ask_many(ids.iter().map(|it| (*it, Summarize {})))?;
        let (mut rows, mut unread, mut mentions) = (Vec::new(), 0, 0);
        for (id, summary) in ids.into_iter().zip(summaries) {
            // The user may have left it a moment ago.
            let Some(summary) = summary.ok().filter(|it| it.role >= Some(ChatRole::Invited)) else {
                continue;
            };
            unread += summary.counts.filter(|_| !summary.is_muted).map_or(0, |it| it.unread);
            mentions += summary.counts.map_or(0, |it| it.mentions);
            rows.push((place(id, summary.active_at), (id, summary)));
        }
        rows.retain(|(place, _)| self.cursor.is_none_or(|it| *place < it));
        rows.sort_unstable_by_key(|it| Reverse(it.0));
        let (rows, next) = page(rows, self.limit.items());
        let conversations = show(rows.into_iter().map(|it| it.1).collect(), cx)?;
        Ok(ConversationsPage { conversations, next, unread, mentions })
    }
}

impl Operation for ReadConversation {
    type Reply = ConversationView;

    fn problems() -> Vec<ProblemClass> {
        NoMemberError::PROBLEMS.to_vec()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<ConversationView, Stop> {
        let summary = cx.ask(&self.conversation, &Summarize {})??;
        Ok(show(vec![(self.conversation, summary)], cx)?.remove(0))
    }
}

impl Operation for ChatHistory {
    type Reply = ChatHistoryPage;

    fn problems() -> Vec<ProblemClass> {
        NoMemberError::PROBLEMS.to_vec()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<ChatHistoryPage, Stop> {
        let Self { conversation, cursor, forward: is_forward, thread, limit } = *self;
        let page = cx.ask(&conversation, &PageMessages { cursor, is_forward, thread, limit })??;
        let authors = page.messages.iter().filter_map(|it| it.message.author).collect();
        let (users, hidden) = (Users::find(&authors, cx)?, hidden(&authors, cx)?);
        let messages = page.messages.into_iter().map(|it| MessageView {
            own_reactions: Some(it.own_reactions),
            ..users.show(it.message, |author| hidden.contains(&author))
        });
        Ok(ChatHistoryPage { messages: messages.collect(), next: page.next })
    }
}

impl Operation for ConversationMembers {
    type Reply = ChatMembersPage;

    fn problems() -> Vec<ProblemClass> {
        ConversationError::PROBLEMS.to_vec()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<ChatMembersPage, Stop> {
        let Self { conversation, roster, cursor, limit } = *self;
        let page = cx.ask(&conversation, &PageRoster { roster, cursor, limit })??;
        let users = Users::find(&page.users.iter().map(|it| it.user).collect(), cx)?;
        let members = page.users.iter().filter_map(|it| {
            Some(ChatMember { profile: users.get(it.user)?, role: it.role, read: it.read })
        });
        Ok(ChatMembersPage { members: members.collect(), next: page.next })
    }
}

/// Orders conversations by time, and those of the same time by the end of their ids.
fn place(conversation: ConversationId, active_at: Time) -> Id {
    Id(u128::from(active_at.micros()) << 64 | conversation.0.0 & u128::from(u64::MAX))
}

fn show(
    all: Vec<(ConversationId, Summary)>,
    cx: &mut Operating<'_>,
) -> Result<Vec<ConversationView>, Stop> {
    let last = |id: ConversationId, it: &Summary| Some((id, it.counts?.last));
    let mut latest = find_messages(all.iter().filter_map(|(id, it)| last(*id, it)).collect(), cx)?;
    let peers = all.iter().filter_map(|(_, it)| it.peer);
    let named = latest.values().filter_map(|it| it.author).chain(peers).collect();
    let (users, hidden) = (Users::find(&named, cx)?, hidden(&named, cx)?);
    let shown = all.into_iter().map(|(conversation, it)| {
        let latest = last(conversation, &it).and_then(|it| latest.remove(&it));
        ConversationView {
            conversation,
            kind: it.kind,
            name: it.name,
            peer: it.peer.and_then(|it| users.get(it)),
            members: it.members,
            is_large: it.is_large,
            is_read_only: it.is_read_only,
            role: it.role,
            is_muted: it.is_muted,
            counts: it.counts,
            latest: latest.map(|it| users.show(it, |author| hidden.contains(&author))),
            active_at: it.active_at,
        }
    });
    Ok(shown.collect())
}

/// Reads those of some messages that exist.
///
/// # Errors
///
/// [`Stop`]
pub fn find_messages(
    wanted: BTreeSet<(ConversationId, Seq)>,
    cx: &mut Operating<'_>,
) -> Result<BTreeMap<(ConversationId, Seq), ChatMessage>, Stop> {
    let found = cx.ask_many(wanted.iter().map(|(id, seq)| (*id, FindMessage { seq: *seq })))?;
    Ok(wanted.into_iter().zip(found).filter_map(|(key, it)| Some((key, it.ok()?))).collect())
}
