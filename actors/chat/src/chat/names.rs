//! A user's new name, handle or picture reaches the lists of those who have a direct conversation with the user.

use std::time::Duration;

use base::accounts::api::UserId;
use base::page::page;
use entity::{Handle, Never, data};

use crate::chat::api::{ChatChange, ChatInboxId, ConversationId};
use crate::chat::conversation::{Conversation, Cx};
use crate::chat::inbox::{self, ChatInbox, Known};

/// Most conversations that one command tells.
const PAGE: usize = 200;

/// Clients then read the conversation again, and the read cache has the old profile for up to a second.
const ANNOUNCE_AFTER: Duration = Duration::from_millis(1_500);

/// Tells the direct conversations of a user of a new name, page by page.
#[data(release = 5)]
pub struct AnnounceName {
    /// The first conversation to tell. None begins a moment later.
    pub from: Option<ConversationId>,
}

/// Tells a direct conversation that one of its users has a new name.
#[data(release = 5)]
pub struct NotePeerName {
    /// Who has.
    pub user: UserId,
}

impl Handle<AnnounceName> for ChatInbox {
    fn handle(&mut self, announce: AnnounceName, cx: &mut inbox::Cx<'_>) -> Result<(), Never> {
        let Some(from) = announce.from else {
            if let Some((first, ())) = cx.scan::<Known>(&ConversationId::FIRST_DIRECT, 1).pop() {
                cx.wake_at(cx.now() + ANNOUNCE_AFTER, &AnnounceName { from: Some(first) });
            }
            return Ok(());
        };
        let (rows, last) = page(cx.scan::<Known>(&from, PAGE + 1), PAGE);
        cx.send_many(rows.into_iter().map(|it| it.0), &NotePeerName { user: cx.key().0 });
        if let Some(last) = last {
            cx.wake_at(cx.now(), &AnnounceName { from: Some(last.next()) });
        }
        Ok(())
    }
}

impl Handle<NotePeerName> for Conversation {
    fn handle(
        &mut self,
        NotePeerName { user }: NotePeerName,
        cx: &mut Cx<'_>,
    ) -> Result<(), Never> {
        if let Some(peer) = self.peer_of(user).filter(|it| self.reader(*it, cx).is_some()) {
            self.notify(peer, ChatChange::Settings, cx);
        }
        Ok(())
    }
}

pub(super) fn renamed(user: UserId) -> Vec<(ChatInboxId, AnnounceName)> {
    vec![(ChatInboxId(user), AnnounceName { from: None })]
}
