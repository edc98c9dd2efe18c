//! Read positions, unread counts and typing notices.
//!
//! No count is stored: it is the distance from the read position to the last message, less the deleted messages between
//! them and the member's own answers in threads. Deleted messages are counted in a Fenwick tree, so a deletion writes a few rows, however many members there are. Node `n`
//! counts the deleted messages from `n` to just before `n + n.isolate_lowest_one()`.

use std::iter::successors;

use base::accounts::api::UserId;
use entity::builtin::prelude::*;

use crate::chat::conversation::{
    Activities, Conversation, ConversationAccess, ConversationMember, Cx, Deletions, Members,
    Uncounted, is_suspended,
};
use crate::chat::reminders::mark_notifications;
use crate::chat::types::{
    ChatActivity, ChatChange, ChatMessage, ChatRole, MessageError, NoMemberError, OWN_ANSWERS_MAX,
    ReadReceipt, Seq, TYPING_PAUSE, UNREAD_MENTIONS_MAX, UnreadCounts,
};

#[handlers(unread)]
impl Conversation {
    /// Moves the caller's read position forward, on all devices. It never moves back.
    #[command(16, json)]
    fn mark_conversation_read(
        &mut self,
        cx: &mut Context,
        /// The latest message that was read.
        seq: Seq,
    ) -> Result<UnreadCounts, MessageError> {
        let (user, mut member) = self.calling_reader(cx)?;
        if seq > self.last {
            return Err(MessageError::Unknown { seq: seq.0 });
        }
        if seq > member.read {
            // The sender of a request would see by the version that it was read.
            self.version += u64::from(member.role >= ChatRole::Member);
            read(user, &mut member, seq, cx);
            self.notify(user, ChatChange::Counts, cx);
            if self.shares_activity(&member) {
                cx.append::<Activities>(&ChatActivity::Read(ReadReceipt { user, seq }));
            }
        }
        Ok(self.counts(&member, cx))
    }

    /// Sends a typing notice of the caller to the members.
    #[command(17)]
    fn note_typing(&mut self, cx: &mut Context) -> Result<(), NoMemberError> {
        let (user, member) = self.calling_reader(cx)?;
        let is_due = cx.now().since(member.typed_at) >= TYPING_PAUSE;
        if is_due
            && self.shares_activity(&member)
            && self.member_access(&member) >= ConversationAccess::Write
        {
            cx.put::<Members>(&user, &ConversationMember { typed_at: cx.now(), ..member });
            cx.append::<Activities>(&ChatActivity::Typing(user));
        }
        Ok(())
    }
}

impl Conversation {
    /// The counts of a member. No own message is unread: it has moved the read position, or is among the answers.
    pub(super) fn counts(&self, member: &ConversationMember, cx: &Cx<'_>) -> UnreadCounts {
        let nodes = nodes_behind(member.read, self.last_deleted);
        let deleted: u64 = nodes.filter_map(|it| cx.get::<Deletions>(&it)).sum();
        UnreadCounts {
            version: self.version,
            last: self.last,
            read: member.read,
            unread: (self.last.0 - member.read.0 - deleted)
                .saturating_sub(member.answers.len() as u64),
            mentions: member.mentions.len() as u64,
        }
    }

    /// Takes a message out of the unread counts of all members.
    pub(super) fn count_deleted(&mut self, seq: Seq, cx: &mut Cx<'_>) {
        if probe::mutant!(DeletedStaysUnread) {
            return;
        }
        self.last_deleted = self.last_deleted.max(seq);
        for node in nodes_with(seq) {
            cx.put::<Deletions>(&node, &(cx.get::<Deletions>(&node).unwrap_or(0) + 1));
        }
    }

    /// Puts a message back into the unread counts of the members who have not read past it.
    pub(super) fn count_restored(seq: Seq, cx: &mut Cx<'_>) {
        for node in nodes_with(seq) {
            if let Some(deleted) = cx.get::<Deletions>(&node) {
                cx.put::<Deletions>(&node, &(deleted - 1));
            }
        }
    }
}

/// Moves the read position of a member forward.
pub(super) fn read(user: UserId, member: &mut ConversationMember, seq: Seq, cx: &mut Cx<'_>) {
    if member.read < member.notified && member.notified <= seq {
        mark_notifications(user, cx);
    }
    member.read = seq;
    member.mentions.retain(|it| *it > seq);
    member.answers.retain(|it| *it > seq);
    cx.put::<Members>(&user, member);
}

/// Counts the mentions of a message, and drops those of users who are no members. Notes an answer for its author.
pub(super) fn count_mentions(message: &mut ChatMessage, cx: &mut Cx<'_>) {
    let (seq, author) = (message.seq, message.author);
    message.mentions.retain(|it| {
        let Some(mut member) = cx.get::<Members>(&it.user) else { return false };
        if seq > member.read
            && Some(it.user) != author
            && insert(&mut member.mentions, seq, UNREAD_MENTIONS_MAX)
        {
            cx.put::<Members>(&it.user, &member);
        }
        true
    });
    if let Some((author, mut member)) = author_behind(message, cx)
        && insert(&mut member.answers, seq, OWN_ANSWERS_MAX)
    {
        cx.put::<Members>(&author, &member);
    }
}

/// Takes the mentions of a message out of the counts, and an answer out of those of its author.
pub(super) fn discount_mentions(message: &ChatMessage, cx: &mut Cx<'_>) {
    for user in message.mentioned() {
        if let Some(mut member) = cx.get::<Members>(&user)
            && let Ok(at) = member.mentions.binary_search(&message.seq)
        {
            member.mentions.remove(at);
            cx.put::<Members>(&user, &member);
        }
    }
    if let Some((author, mut member)) = author_behind(message, cx) {
        member.answers.retain(|it| *it != message.seq);
        cx.put::<Members>(&author, &member);
    }
}

/// The author of an answer in a thread, if their read position is before it.
fn author_behind(message: &ChatMessage, cx: &Cx<'_>) -> Option<(UserId, ConversationMember)> {
    let author = message.thread.and(message.author)?;
    Some((author, cx.get::<Members>(&author).filter(|it| it.read < message.seq)?))
}

/// Adds a message to a sorted list, which keeps the latest ones. Returns whether it is new there.
fn insert(list: &mut Vec<Seq>, seq: Seq, count_max: usize) -> bool {
    let Err(at) = list.binary_search(&seq) else { return false };
    list.insert(at, seq);
    if list.len() > count_max {
        list.remove(0);
    }
    true
}

/// The nodes that count a message.
pub fn nodes_with(seq: Seq) -> impl Iterator<Item = u64> {
    successors(Some(seq.0), |it| Some(it - it.isolate_lowest_one())).take_while(|it| *it > 0)
}

/// Nodes that together count each message behind `read` and up to `last` once.
pub fn nodes_behind(read: Seq, last: Seq) -> impl Iterator<Item = u64> {
    successors(Some(read.0 + 1), |it| Some(it + it.isolate_lowest_one()))
        .take_while(move |it| *it <= last.0)
}

impl Conversation {
    /// Counts a message unless its author is suspended: then it leaves the unread counts like a deleted one. A repeat changes nothing.
    pub(super) fn recount(&mut self, message: &mut ChatMessage, cx: &mut Cx<'_>) {
        let (seq, is_hidden) = (message.seq, message.author.is_some_and(|it| is_suspended(it, cx)));
        if is_hidden == cx.get::<Uncounted>(&seq).is_some() {
            return;
        }
        if is_hidden {
            self.count_deleted(seq, cx);
            discount_mentions(message, cx);
            cx.put::<Uncounted>(&seq, &());
        } else {
            Self::count_restored(seq, cx);
            count_mentions(message, cx);
            cx.remove::<Uncounted>(&seq);
        }
    }
}
