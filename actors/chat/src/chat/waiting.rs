//! Invitations and message requests that wait in an inbox.
//!
//! Invitations of strangers and those of followed users have a limit each, and above it the sender who has the most loses
//! the oldest. Requests have none, because their messages were accepted: each sender has at most one.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use base::accounts::api::UserId;
use entity::{Handle, Never, Table, Time, data};

use crate::chat::api::{
    ChatInboxId, ChatRole, ConversationId, EndInvitationFrom, EndPending, UNINDEXED_MAX,
    WAITING_MAX,
};
use crate::chat::inbox::{ChatInbox, Cx, Listed};

/// Tells an inbox from whom an invitation or a request is.
#[data]
pub struct NoteSender {
    /// Of which conversation.
    pub conversation: ConversationId,
    /// Who has invited or written.
    pub sender: UserId,
}

/// Tells an inbox that its user follows the sender of an invitation.
#[data]
pub struct NoteFollowedSender {
    /// Of which conversation.
    pub conversation: ConversationId,
}

/// Tells the inboxes on both sides of a block that it begins or ends. It ends what waits from the other side.
#[data]
#[derive(Copy)]
pub struct NoteChatBlock {
    /// Who blocks.
    pub blocker: UserId,
    /// Whom.
    pub blocked: UserId,
    /// Whether the block begins.
    pub is_active: bool,
}

/// An invitation or a request.
#[data]
#[derive(Copy)]
pub(super) struct WaitingEntry {
    sender: UserId,
    is_followed: bool,
    since: Time,
}

/// Invitations and requests among the listed conversations. Older invitations have no row.
pub(super) enum Waiting {}

impl Table for Waiting {
    const NAME: &'static str = "waiting";
    const TAG: u8 = 5;
    type Key = ConversationId;
    type Row = WaitingEntry;
}

/// Blocks by and of the user, as blocker and blocked. They stop invitations that were under way when the block came.
pub(super) enum Blocks {}

impl Table for Blocks {
    const NAME: &'static str = "blocks";
    const TAG: u8 = 6;
    type Key = (UserId, UserId);
    type Row = ();
}

impl Handle<NoteSender> for ChatInbox {
    fn handle(&mut self, note: NoteSender, cx: &mut Cx<'_>) -> Result<(), Never> {
        let (NoteSender { conversation, sender }, user) = (note, cx.key().0);
        if cx.get::<Listed>(&conversation) != Some(ChatRole::Invited) {
            return Ok(());
        }
        if [(user, sender), (sender, user)].iter().any(|it| cx.get::<Blocks>(it).is_some()) {
            self.dismiss(conversation, cx);
        } else {
            let entry = WaitingEntry { sender, is_followed: false, since: cx.now() };
            self.keep(conversation, entry, cx);
        }
        Ok(())
    }
}

impl Handle<NoteFollowedSender> for ChatInbox {
    fn handle(&mut self, note: NoteFollowedSender, cx: &mut Cx<'_>) -> Result<(), Never> {
        if let Some(entry) = cx.get::<Waiting>(&note.conversation) {
            self.keep(note.conversation, WaitingEntry { is_followed: true, ..entry }, cx);
        }
        Ok(())
    }
}

impl Handle<NoteChatBlock> for ChatInbox {
    fn handle(&mut self, note: NoteChatBlock, cx: &mut Cx<'_>) -> Result<(), Never> {
        let (user, pair) = (cx.key().0, (note.blocker, note.blocked));
        let other = if note.blocker == user { note.blocked } else { note.blocker };
        // Also when a block ends: older blocks have no row.
        cx.send_many(self.without_sender(cx), &EndInvitationFrom { user, inviter: other });
        if !note.is_active {
            cx.remove::<Blocks>(&pair);
            return Ok(());
        }

        cx.put::<Blocks>(&pair, &());
        for (conversation, _) in entries(|it| it.sender == other, cx) {
            self.dismiss(conversation, cx);
        }
        let request = ConversationId::direct(user, other);
        if cx.get::<Waiting>(&request).is_some() {
            self.dismiss(request, cx);
        }
        Ok(())
    }
}

impl ChatInbox {
    /// Ends an invitation or a request, and frees its place at once.
    pub(super) fn dismiss(&mut self, conversation: ConversationId, cx: &mut Cx<'_>) {
        self.unlist(conversation, cx);
        cx.remove::<Waiting>(&conversation);
        cx.send(&conversation, &EndPending { user: cx.key().0 });
    }

    fn keep(&mut self, conversation: ConversationId, entry: WaitingEntry, cx: &mut Cx<'_>) {
        cx.put::<Waiting>(&conversation, &entry);
        if conversation.is_direct() {
            return;
        }
        let mut alike = entries(|it| it.is_followed == entry.is_followed, cx);
        alike.retain(|it| !it.0.is_direct());
        if alike.len() > WAITING_MAX
            && let Some(displaced) = first_to_go(&alike)
        {
            self.dismiss(displaced, cx);
        }
    }

    /// The older invitations, whose sender is not stored.
    fn without_sender(&self, cx: &Cx<'_>) -> Vec<ConversationId> {
        let invited: Vec<_> = if self.is_indexed() {
            let is_invited = |it: &_| cx.get::<Listed>(it) == Some(ChatRole::Invited);
            self.polled(cx).into_iter().filter(is_invited).collect()
        } else {
            invited(cx).collect()
        };
        invited.into_iter().filter(|it| cx.get::<Waiting>(it).is_none()).collect()
    }
}

impl NoteChatBlock {
    /// The command for both sides.
    pub(super) fn for_both(self) -> Vec<(ChatInboxId, Self)> {
        vec![(ChatInboxId(self.blocker), self), (ChatInboxId(self.blocked), self)]
    }
}

/// The invitation or request that gives way in a full list of release 4: that of a stranger, or else any.
pub(super) fn displaceable(cx: &Cx<'_>) -> Option<ConversationId> {
    first_to_go(&entries(|it| !it.is_followed, cx)).or_else(|| invited(cx).next())
}

/// The invitations and requests of a list that has no index.
fn invited(cx: &Cx<'_>) -> impl Iterator<Item = ConversationId> + use<> {
    let listed = cx.scan_all::<Listed>(UNINDEXED_MAX).into_iter();
    listed.filter(|it| it.1 == ChatRole::Invited).map(|it| it.0)
}

/// All invitations, which sort first, and as many requests as a list of release 4 has.
fn entries(
    is_wanted: impl Fn(&WaitingEntry) -> bool,
    cx: &Cx<'_>,
) -> Vec<(ConversationId, WaitingEntry)> {
    let mut all = cx.scan_all::<Waiting>(UNINDEXED_MAX);
    all.retain(|it| is_wanted(&it.1));
    all
}

/// The oldest entry of the senders who have the most.
fn first_to_go(entries: &[(ConversationId, WaitingEntry)]) -> Option<ConversationId> {
    let mut counts = BTreeMap::<UserId, usize>::new();
    for (_, it) in entries {
        *counts.entry(it.sender).or_default() += 1;
    }
    entries.iter().max_by_key(|(_, it)| (counts[&it.sender], Reverse(it.since))).map(|it| it.0)
}
