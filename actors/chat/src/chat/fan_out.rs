//! Fan-out of the changes of a conversation: into the inbox of each member, or once into its own stream if it is large.

use base::accounts::api::UserId;
use entity::Data;

use crate::chat::api::{ChatChange, ChatInboxId, ChatMessage, DeliverChange};
use crate::chat::conversation::{Conversation, Cx};
use crate::chat::tables::{Changes, Member, Members};

/// Longest message that travels with its change, in bytes: one for each member fits into a record.
const CARRIED_BYTES_MAX: usize = 1_024;

impl Conversation {
    /// Notifies all members of a change.
    pub(super) fn notify_all(
        &self,
        change: &ChatChange,
        new: Option<&ChatMessage>,
        cx: &mut Cx<'_>,
    ) {
        let message = new.filter(|it| it.encoded(cx.release()).len() <= CARRIED_BYTES_MAX).cloned();
        let (conversation, change) = (cx.key(), change.clone());
        let mut told = DeliverChange { conversation, change, reader: None, counts: None, message };
        if self.is_large {
            cx.append_enriched::<Changes>(&told.stored(), &told);
        }
        for (user, member) in self.members_if_small(cx) {
            (told.reader, told.counts) = (Some(user), Some(self.counts(&member, cx)));
            cx.send(&ChatInboxId(user), &told);
        }
    }

    /// Notifies the devices of one user of a change.
    pub(super) fn notify(&self, user: UserId, change: ChatChange, cx: &mut Cx<'_>) {
        let counts = cx.get::<Members>(&user).map(|it| self.counts(&it, cx));
        let (conversation, reader) = (cx.key(), Some(user));
        let told = DeliverChange { conversation, change, reader, counts, message: None };
        cx.send(&ChatInboxId(user), &told);
    }

    /// Sends some members of a large conversation their counts. In a small one they come with each change.
    pub(super) fn report_counts(&self, users: impl IntoIterator<Item = UserId>, cx: &mut Cx<'_>) {
        for user in users {
            if self.is_large && cx.get::<Members>(&user).is_some() {
                self.notify(user, ChatChange::Counts, cx);
            }
        }
    }

    /// All members of a small conversation, none of a large one.
    pub(super) fn members_if_small(&self, cx: &Cx<'_>) -> Vec<(UserId, Member)> {
        if self.is_large || self.members == 0 {
            return Vec::new();
        }
        cx.scan_all::<Members>(self.members as usize)
    }
}

impl DeliverChange {
    /// The form in which a stream stores it.
    pub(super) fn stored(&self) -> Self {
        Self { message: None, change: self.change.clone(), ..*self }
    }
}
