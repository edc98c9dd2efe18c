//! A user's new name, handle or picture reaches the lists of those who have a direct conversation with the user.

use std::time::Duration;

use base::accounts::api::UserId;
use entity::builtin::prelude::*;

use crate::chat::conversation::Conversation;
use crate::chat::inbox::{ChatInbox, Known};
use crate::chat::values::{ChatChange, ChatInboxId, ConversationId};

/// Most conversations that one command tells.
const PAGE: usize = 200;

/// Clients then read the conversation again, and the read cache has the old profile for up to a second.
const ANNOUNCE_AFTER: Duration = Duration::from_millis(1_500);

#[handlers(names)]
impl ChatInbox {
    /// Tells the direct conversations of a user of a new name, page by page.
    #[command(10)]
    #[data(release = 5)]
    fn announce_name(
        &mut self,
        cx: &mut Context,
        /// The first conversation to tell. None begins a moment later.
        from: Option<ConversationId>,
    ) {
        let Some(from) = from else {
            if let Some((first, ())) = cx.scan::<Known>(&ConversationId::FIRST_DIRECT, 1).pop() {
                cx.wake_at(cx.now() + ANNOUNCE_AFTER, &AnnounceName { from: Some(first) });
            }
            return;
        };
        let page = Page::of_rows(cx.scan::<Known>(&from, PAGE + 1), PAGE);
        cx.send_many(page.items.into_iter().map(|it| it.0), &NotePeerName { user: cx.key().0 });
        if let Some(last) = page.next {
            cx.wake_at(cx.now(), &AnnounceName { from: Some(last.next()) });
        }
    }
}

#[handlers(names)]
impl Conversation {
    /// Tells a direct conversation that one of its users has a new name.
    #[command(61)]
    #[data(release = 5)]
    fn note_peer_name(&mut self, cx: &mut Context, user: UserId) {
        if let Some(peer) = self.peer_of(user).filter(|it| self.reader(*it, cx).is_some()) {
            self.notify(peer, ChatChange::Settings, cx);
        }
    }
}

pub(super) fn renamed(user: UserId) -> Vec<(ChatInboxId, AnnounceName)> {
    vec![(ChatInboxId(user), AnnounceName { from: None })]
}
