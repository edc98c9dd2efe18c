//! Tracking of the messages that a shard has sent to one key, until they are handled.
//!
//! An acknowledged message may have been forwarded after a split, or moved to a mailbox. So the asker visits each shard
//! that has had the slot, in the order of the splits, and waits there for the envelopes that it finds at first.

use std::iter::successors;

use super::shard::Executor;
use crate::operator::{TrackMessages, Tracked};
use crate::slots::{ShardId, Slot};

impl Executor {
    pub(super) fn track(&self, TrackMessages { key, previous }: TrackMessages) -> Tracked {
        let (own, directory, slot) = (self.setup.shard, &self.setup.directory, Slot::of(&key));
        // For a shard that has never had the slot, this is the first one that has.
        let heir = |of: &ShardId| (*of != directory.shard(slot)).then(|| directory.heir(*of, slot));
        let next = heir(&own);
        // A handover moves the messages of the shard's link to itself into new envelopes.
        let mut envelopes = if let Some(previous) = previous.filter(|it| it.next == next) {
            previous.envelopes
        } else {
            let last = self.outbox.unacknowledged();
            let receivers = successors(next.or(Some(own)), heir);
            receivers.filter_map(|to| Some((to, *last.get(&to)?))).collect()
        };
        envelopes.retain(|(to, number)| !self.outbox.is_acknowledged(*to, *number));
        Tracked { envelopes, has_mailbox: self.mailboxes.contains(&key), next }
    }
}
