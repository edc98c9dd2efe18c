//! Notifications of members who have not read a message some seconds after it was sent, and their later changes.
//!
//! That needs no presence, and is right for a user who is online but is viewing something else.

use std::collections::BTreeSet;

use base::accounts::api::UserId;
use base::text::is_blank;
use entity::builtin::prelude::*;
use social::notifications::api::{
    ACTORS_MAX, Category, DispatcherId, InboxId, MarkOpened, NoteFollows, Notice, NotificationId,
    Notify, WithdrawGroups, excerpt, mark_actor,
};

use crate::chat::conversation::{
    Conversation, ConversationMember, Cx, Invitations, Members, Messages, Notified, NotifiedUsers,
    is_suspended,
};
use crate::chat::types::{
    ChatMessage, ChatRole, ConversationId, ConversationKind, MessageMissed, NOTIFY_AFTER, Seq,
    UserInvited,
};

const MESSAGE: &str = "chat_message";
const MENTION: &str = "chat_mention";
const INVITATION: &str = "chat_invitation";

/// Most messages that one reminder examines: the latest ones.
const LOOKED_AT_MAX: usize = 20;

/// Most authors that one reminder notifies of. More than one, because a member may have muted the latest.
const AUTHORS_MAX: usize = 2;

#[handlers(reminders)]
impl Conversation {
    /// Notifies the members of a small conversation who have not read some messages.
    #[command(18)]
    fn remind(
        &mut self,
        cx: &mut Context,
        /// The first message to examine.
        from: Seq,
        /// The last message to examine.
        until: Seq,
    ) {
        let behind = Seq(until.0.saturating_add(1));
        let mut latest = cx.scan_back::<Messages>(&behind, LOOKED_AT_MAX);
        let mut authors = BTreeSet::new();
        latest.retain(|(seq, it)| *seq >= from && it.author.is_some_and(|it| authors.insert(it)));
        latest.truncate(AUTHORS_MAX);
        for (seq, message) in latest.iter().rev() {
            let mut members = self.members_if_small(cx);
            members.retain(|(_, it)| !it.is_muted && !it.mentions.contains(seq));
            notify(MESSAGE, message, members, cx);
        }

        self.is_reminding = self.last > until && !self.is_large;
        if self.is_reminding {
            cx.wake_at(cx.now() + NOTIFY_AFTER, &Remind { from: behind, until: self.last });
        }
    }

    /// Notifies the members whom a message mentions, unless they have read it.
    #[command(19)]
    fn remind_mentioned(&mut self, cx: &mut Context, seq: Seq) {
        if let Some(message) = cx.get::<Messages>(&seq) {
            let members = message.mentioned().filter_map(|it| Some((it, self.reader(it, cx)?)));
            notify(MENTION, &message, members.collect(), cx);
        }
    }

    /// Puts the conversation's new name into the notifications of its open invitations, page by page.
    #[command(30)]
    pub(super) fn reword_invitations(
        &mut self,
        cx: &mut Context,
        /// The first invited user.
        from: UserId,
    ) {
        // The conversation may have been erased since the page before.
        let Some(excerpt) = self.name.clone() else { return };
        let rows = cx.scan::<Invitations>(&from, REWORDED_MAX);
        if let Some((last, _)) = rows.get(REWORDED_MAX - 1) {
            cx.wake_at(cx.now(), &RewordInvitations { from: last.next() });
        }
        let invitation = Notice { excerpt, ..notice(INVITATION, cx.key(), Seq(0), from) };
        cx.send_many(rows.into_iter().map(|(user, _)| InboxId(user)), &invitation.reworded());
    }
}

impl Conversation {
    /// Sets the timers that notify members who do not read a new message.
    pub(super) fn remind_later(&mut self, message: &ChatMessage, cx: &mut Cx<'_>) {
        let (at, seq) = (cx.now() + NOTIFY_AFTER, message.seq);
        if !message.mentions.is_empty() {
            cx.wake_at(at, &RemindMentioned { seq });
        }
        if !self.is_large && !self.is_reminding {
            self.is_reminding = true;
            cx.wake_at(at, &Remind { from: seq, until: seq });
        }
    }

    /// Reports the standing of an author to the inboxes that were notified of a message, where a notification can have
    /// more actors than it names. Returns the number of those inboxes.
    pub(super) fn mark_notified(
        &self,
        message: &ChatMessage,
        author: UserId,
        cx: &mut Cx<'_>,
    ) -> usize {
        if self.kind == ConversationKind::Direct || self.last.0 <= ACTORS_MAX as u64 {
            return 0;
        }
        let users = cx.get::<Notified>(&message.seq).map_or_default(|it| it.0);
        for user in &users {
            let category =
                if message.mentioned().any(|it| it == *user) { MENTION } else { MESSAGE };
            let notice = notice(category, cx.key(), message.seq, author);
            mark_actor(*user, notice, is_suspended(author, cx), cx);
        }
        users.len()
    }

    /// Lifts the limits for strangers from those whom a new message answers: the authors of the message that it quotes,
    /// of the first one of its thread, and in a small conversation of the one before it.
    pub(super) fn note_answered(&self, author: UserId, message: &ChatMessage, cx: &mut Cx<'_>) {
        let before = (!self.is_large).then_some(Seq(message.seq.0 - 1));
        let answered = [before, message.reply_to, message.thread].into_iter().flatten();
        let authors = answered.filter_map(|it| cx.get::<Messages>(&it)?.author);
        let users: BTreeSet<UserId> = authors.filter(|it| *it != author).collect();
        if !users.is_empty() {
            let users = users.into_iter().collect();
            cx.send(&DispatcherId(author), &NoteFollows { users, is_followed: true });
        }
    }
}

impl ChatMessage {
    /// Excerpt for a notification: the text, or else the files, with signs that read the same in every language.
    pub(super) fn excerpt(&self) -> String {
        if !is_blank(&self.body) {
            return excerpt(&self.body);
        }
        let files = self.files.iter().map(|it| match (it.is_video, &it.picture) {
            (true, _) => format!("🎬 {}", it.name),
            (false, Some(_)) => format!("📷 {}", it.name),
            (false, None) => format!("📎 {}", it.name),
        });
        excerpt(&files.collect::<Vec<_>>().join(" "))
    }
}

/// Notifies those of some members who have not read a message.
fn notify(
    category: &str,
    message: &ChatMessage,
    mut members: Vec<(UserId, ConversationMember)>,
    cx: &mut Cx<'_>,
) {
    let seq = message.seq;
    members.retain(|(user, _)| Some(*user) != message.author);
    // A request is notified once, however many messages it has.
    members
        .retain(|(_, it)| it.read < seq && (it.role >= ChatRole::Member || it.notified == Seq(0)));
    let Some(author) = message.author.filter(|_| !members.is_empty()) else { return };

    let users: Vec<UserId> = members.iter().map(|it| it.0).collect();
    for (user, member) in members {
        cx.put::<Members>(
            &user,
            &ConversationMember { notified: member.notified.max(seq), ..member },
        );
    }
    let earlier = cx.get::<Notified>(&seq).into_iter().flat_map(|it| it.0);
    cx.put::<Notified>(&seq, &NotifiedUsers(earlier.chain(users.clone()).collect()));

    let (excerpt, is_mention) = (message.excerpt(), category == MENTION);
    cx.publish(&MessageMissed { conversation: cx.key(), seq, author, excerpt, users, is_mention });
}

/// Marks the notifications of the conversation as read: no mail follows them.
pub(super) fn mark_notifications(user: UserId, cx: &mut Cx<'_>) {
    for category in [MESSAGE, MENTION] {
        let notification = NotificationId::of(&Category::new(category), &cx.key().to_string());
        cx.send(&InboxId(user), &MarkOpened { notification });
    }
}

/// Takes the notifications of a deleted message back.
pub(super) fn withdraw_notifications(seq: Seq, author: UserId, cx: &mut Cx<'_>) {
    let Some(NotifiedUsers(users)) = cx.get::<Notified>(&seq) else { return };
    cx.remove::<Notified>(&seq);
    let users: BTreeSet<UserId> = users.into_iter().collect();
    for category in [MESSAGE, MENTION] {
        let withdraw = notice(category, cx.key(), seq, author).withdrawn();
        cx.send_many(users.iter().copied().map(InboxId), &withdraw);
    }
}

pub(super) fn missed(it: &MessageMissed) -> Vec<(InboxId, Notify)> {
    let category = if it.is_mention { MENTION } else { MESSAGE };
    let notice = notice(category, it.conversation, it.seq, it.author);
    let notice = Notice { excerpt: it.excerpt.clone(), ..notice };
    it.users.iter().map(|user| (InboxId(*user), Notify { notice: notice.clone() })).collect()
}

pub(super) fn invited(it: &UserInvited) -> Vec<(InboxId, Notify)> {
    let notice = notice(INVITATION, it.conversation, Seq(0), it.actor);
    vec![(InboxId(it.user), Notify { notice: Notice { excerpt: it.name.clone(), ..notice } })]
}

/// The notices of a conversation form one group.
fn notice(category: &'static str, conversation: ConversationId, seq: Seq, actor: UserId) -> Notice {
    Notice {
        group: conversation.to_string(),
        actor: Some(actor),
        link: Some(format!("/chat/{conversation}")),
        ..Notice::new(category, format!("{conversation} {seq}"))
    }
}

// Notifications follow their messages and their readers: edits change them, and they go when a user leaves.

/// Most invitations that one command rewords.
const REWORDED_MAX: usize = 500;

/// Changes the notifications of an edited message. A user whom it no longer mentions loses that of the mention.
pub(super) fn follow_edit(conversation: &Conversation, message: &ChatMessage, cx: &mut Cx<'_>) {
    let (Some(NotifiedUsers(users)), Some(author)) =
        (cx.get::<Notified>(&message.seq), message.author)
    else {
        return;
    };
    // Older rows still name members who have left.
    let users: BTreeSet<UserId> =
        users.into_iter().filter(|it| conversation.reader(*it, cx).is_some()).collect();
    let (mentioned, others): (Vec<UserId>, Vec<UserId>) =
        users.iter().partition(|user| message.mentioned().any(|it| it == **user));
    let [of_message, of_mention] = [MESSAGE, MENTION].map(|category| Notice {
        excerpt: message.excerpt(),
        ..notice(category, cx.key(), message.seq, author)
    });

    cx.send_many(users.into_iter().map(InboxId), &of_message.reworded());
    cx.send_many(mentioned.into_iter().map(InboxId), &of_mention.clone().reworded());
    cx.send_many(others.into_iter().map(InboxId), &of_mention.withdrawn());
}

/// Removes the notifications of a conversation from a user who is neither in it nor invited any more, and that of the
/// invitation from a user who joins.
pub(super) fn follow_role(
    user: UserId,
    was_invited: bool,
    role: Option<ChatRole>,
    cx: &mut Cx<'_>,
) {
    let (conversation, has_left) = (cx.key(), role < Some(ChatRole::Invited));
    if has_left {
        let group =
            |category| NotificationId::of(&Category::new(category), &conversation.to_string());
        cx.send(&InboxId(user), &WithdrawGroups { groups: [MESSAGE, MENTION].map(group).into() });
    }
    if has_left || was_invited {
        // Withdraws by key, so that a later invitation is listed again.
        let invitation = Notice { actor: None, ..notice(INVITATION, conversation, Seq(0), user) };
        cx.send(&InboxId(user), &invitation.withdrawn());
    }
}
