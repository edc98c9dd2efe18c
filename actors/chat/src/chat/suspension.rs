//! Suspension or deletion of an account: it ends its invitations, its requests, and the listings of its channels.
//!
//! None of it comes back when a suspension is lifted.

use base::accounts::api::{Standing, StandingChanged, UserId};
use entity::{Handle, Id, Never, data};

use crate::chat::access::Access;
use crate::chat::api::{ChatInboxId, ConversationId};
use crate::chat::conversation::{Conversation, Cx};
use crate::chat::directory::delist;
use crate::chat::inbox::{self, ChatInbox, Known};

/// Most conversations that one command tells of a suspension.
const TOLD_MAX: usize = 200;

/// Tells all conversations of a suspended user, page by page.
#[data]
pub struct NoteChatSuspension {
    /// The first conversation to tell.
    pub from: ConversationId,
}

/// Ends the invitations and the request of a suspended or deleted user, and delists a channel that they own.
#[data]
pub struct WithdrawOffers {
    /// Whose.
    pub user: UserId,
}

impl Handle<NoteChatSuspension> for ChatInbox {
    fn handle(&mut self, note: NoteChatSuspension, cx: &mut inbox::Cx<'_>) -> Result<(), Never> {
        let mut known = cx.scan::<Known>(&note.from, TOLD_MAX + 1).into_iter().map(|it| it.0);
        let withdraw = WithdrawOffers { user: cx.key().0 };
        for conversation in known.by_ref().take(TOLD_MAX) {
            cx.send(&conversation, &withdraw);
        }
        if let Some(from) = known.next() {
            cx.wake_at(cx.now(), &NoteChatSuspension { from });
        }
        Ok(())
    }
}

impl Handle<WithdrawOffers> for Conversation {
    fn handle(&mut self, withdraw: WithdrawOffers, cx: &mut Cx<'_>) -> Result<(), Never> {
        if self.access(withdraw.user, cx) == Access::Own {
            delist(cx);
        }
        self.revoke_invitations(withdraw.user, UserId::MIN, cx);
        if let Some(receiver) = self.pair.iter().copied().find(|it| *it != withdraw.user) {
            self.end_pending(receiver, cx);
        }
        Ok(())
    }
}

pub(super) fn suspended(it: &StandingChanged) -> Vec<(ChatInboxId, NoteChatSuspension)> {
    let note = (ChatInboxId(it.user), NoteChatSuspension { from: ConversationId(Id::MIN) });
    Vec::from_iter((it.standing == Standing::Suspended).then_some(note))
}
