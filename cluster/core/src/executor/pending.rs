//! The timers and waiting messages of one entity, for operators.

use bytes::Bytes;
use entity::{Address, Id};

use super::messages::InboundMessage;
use super::shard::Executor;
use super::stored::WakeUp;
use crate::operator::{DISCARDED, PENDING_PAGE, PendingPage, PendingView};
use crate::storage;

impl Executor {
    /// The timers and waiting messages of an entity, in their order. Timers have no index by entity, which every command
    /// would pay for.
    pub(super) fn pending(&self, of: &Address) -> Vec<(&Bytes, &WakeUp)> {
        let timers = self.wake_ups.iter().map(|((_, key), it)| (key, it));
        let waiting = self.mailboxes.line(&of.key).chain(self.quarantines.parked(&of.key));
        let all = timers.chain(&self.due).chain(waiting);
        let mut found: Vec<_> =
            all.filter(|(key, it)| it.to == *of && !self.discarded.contains(*key)).collect();
        found.sort_by_key(|it| it.0);
        found
    }

    /// If `after` has run meanwhile, so has everything before it, and the page begins with the first entry.
    pub(super) fn pending_page(&self, of: &Address, after: Option<Id>) -> PendingPage {
        let all = self.pending(of);
        let last = all.iter().position(|it| storage::wake_up_id(it.0) == after);
        let rest = &all[last.map_or(0, |it| it + 1)..];
        let registry = &self.setup.registry;
        let view = |(key, row): &(&Bytes, &WakeUp)| PendingView {
            id: storage::wake_up_id(key).expect("written by the executor"),
            due_at: storage::wake_up_at(key).expect("written by the executor"),
            command: (self.family(of.kind).command(row.command))
                .map_or_else(|| row.command.to_string(), |it| it.name.to_owned()),
            sender_kind: row.from.as_ref().map(|from| {
                registry.kind(from.kind).map_or_else(|| from.kind.to_string(), |it| it.name.into())
            }),
        };
        let pending: Vec<_> = rest.iter().take(PENDING_PAGE).map(view).collect();
        let next = pending.last().map(|it| it.id).filter(|_| rest.len() > pending.len());
        PendingPage { pending, next }
    }

    /// Deletes a timer, or refuses a waiting message. Returns whether the entity had it.
    pub(super) fn discard_pending(&mut self, of: &Address, id: Id) -> bool {
        let found = self.pending(of).into_iter().find(|it| storage::wake_up_id(it.0) == Some(id));
        let Some((key, row)) = found.map(|(key, row)| (key.clone(), row.clone())) else {
            return false;
        };
        let (is_message, message) = (row.from.is_some(), InboundMessage::of(&key, row));
        if is_message {
            let problem = DISCARDED.because("An operator has discarded the message.");
            self.give_up(&message, &problem);
        }
        self.batch.write(key.clone(), None);
        if self.wake_ups.remove(&(message.sent, key.clone())).is_none() {
            self.discarded.insert(key);
            self.unpark(&of.key);
        }
        true
    }
}
