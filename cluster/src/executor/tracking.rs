//! Tracking of the messages that a shard has sent to one key, until they are handled.
//!
//! An acknowledged message may have been forwarded after a split, or moved to a mailbox. So the asker visits each shard
//! that has had the slot, in the order of the splits, and waits there for the envelopes that it finds at first.

use std::iter::successors;

use entity::{Never, Query, data};

use super::shard::Executor;
use crate::operator::Shards;
use crate::slots::{ShardId, Slot};

/// Asks which messages to a key may still be in a shard.
#[data]
pub struct TrackMessages {
    /// The encoded key of the receiver.
    pub key: Vec<u8>,
    /// The last answer of this shard. Envelopes that were sent since then are left out.
    pub previous: Option<Tracked>,
}

impl Query for TrackMessages {
    type Kind = Shards;
    const TAG: u16 = 33;
    type Reply = Tracked;
    type Error = Never;
}

/// Where messages to a key may be.
#[data]
pub struct Tracked {
    /// Receiver and number of the last envelope of each link that is still awaited.
    envelopes: Vec<(ShardId, u64)>,
    has_mailbox: bool,
    /// The shard to ask next. None if this one has the key.
    pub next: Option<ShardId>,
}

impl Tracked {
    /// Whether the shard has handled the messages, or passed them on.
    pub fn is_done(&self) -> bool {
        self.envelopes.is_empty() && !self.has_mailbox
    }
}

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
