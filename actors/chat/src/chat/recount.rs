//! The messages of a suspended user leave the unread counts like deleted ones, and return when the suspension ends.

use base::accounts::api::UserId;

use crate::chat::api::{ChatChange, ChatMessage, StandingStep};
use crate::chat::conversation::{Conversation, Cx};
use crate::chat::messages::stored;
use crate::chat::suspension::{continue_with, is_suspended};
use crate::chat::tables::{ClientIds, Uncounted};
use crate::chat::unread::{count_mentions, discount_mentions};

/// A command ends after this many messages, mentions and notifications together. Each writes about a kilobyte at most.
const PAGE: usize = 100;

impl Conversation {
    /// Makes the unread counts agree with the present standing of an author, for one page of messages.
    pub(super) fn recount_page(&mut self, author: UserId, mut after: String, cx: &mut Cx<'_>) {
        let mut rows = cx.scan::<ClientIds>(&(author, after.clone()), PAGE + 1);
        rows.retain(|(key, _)| key.0 == author && key.1 != after);

        let mut work = 0;
        for ((_, client_id), seq) in rows {
            let mut message = stored(seq, cx).expect("messages keep their place");
            work += 1 + message.mentions.len() + self.mark_notified(&message, author, cx);
            self.recount(&mut message, cx);
            after = client_id;
            if work >= PAGE {
                break;
            }
        }

        if work > 0 {
            self.version += 1;
            continue_with(author, StandingStep::Messages(after), cx);
        } else if !after.is_empty() {
            self.notify_all(&ChatChange::Settings, None, cx);
        }
    }

    /// Counts a message unless its author is suspended. A repeat changes nothing.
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
