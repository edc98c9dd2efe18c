//! Idempotency ids for internal commands, and the tracking of their acknowledgements.

use std::collections::{BTreeMap, BTreeSet};

use entity::Time;

use crate::limits::SENDER_WINDOW;
use crate::request::RequestId;
use crate::slots::ShardId;

/// Numbers the commands of one incarnation of a sender, per shard and without gaps.
///
/// A command keeps its id in every retry. A restarted sender must have a new incarnation, because it has lost its
/// counters.
#[derive(Debug)]
pub struct CommandIdAllocator {
    incarnation: u64,
    lines: BTreeMap<ShardId, ShardSequence>,
}

#[derive(Debug, Default)]
struct ShardSequence {
    last: u64,
    unanswered: BTreeSet<u64>,
}

/// A command that waits for its answer.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub struct PendingCommandId {
    shard: ShardId,
    number: u64,
}

impl CommandIdAllocator {
    /// `incarnation` must never have been used before.
    pub fn new(incarnation: u64) -> Self {
        Self { incarnation, lines: BTreeMap::new() }
    }

    /// Allocates the id of the next command to a shard. None while the window of unanswered commands is full: an id
    /// fixes the acknowledged number, so the shard would refuse every retry of it.
    pub fn name(&mut self, shard: ShardId, now: Time) -> Option<(PendingCommandId, RequestId)> {
        let line = self.lines.entry(shard).or_default();
        let number = line.last + 1;
        let acknowledged = line.unanswered.first().map_or(line.last, |first| first - 1);
        if number - acknowledged > probe::knob!(SenderWindow, SENDER_WINDOW) {
            return None;
        }
        line.last = number;
        line.unanswered.insert(number);
        // A split copies a shard's state of its senders, so each target shard needs a distinct sender id.
        let sender = self.incarnation ^ u64::from(shard.0) << u32::BITS;
        let id = RequestId::Inside { sender, number, birth: now, acknowledged };
        Some((PendingCommandId { shard, number }, id))
    }

    /// Acknowledges a command whose answer has arrived, or will never be requested again.
    pub fn answered(&mut self, sent: PendingCommandId) {
        if let Some(line) = self.lines.get_mut(&sent.shard) {
            line.unanswered.remove(&sent.number);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_all_answers_are_known_of_is_acknowledged() {
        let mut sender = CommandIdAllocator::new(7);
        let named = |sender: &mut CommandIdAllocator| {
            let (sent, id) = sender.name(ShardId(1), Time(5)).expect("few wait");
            let RequestId::Inside { number, acknowledged, .. } = id else { panic!() };
            (sent, number, acknowledged)
        };
        let (first, ..) = named(&mut sender);
        let (second, ..) = named(&mut sender);
        sender.answered(second);
        assert_eq!(named(&mut sender).1, 3);
        assert_eq!(named(&mut sender).2, 0, "the first one is not answered");
        sender.answered(first);
        assert_eq!(named(&mut sender).2, 2);
    }

    #[test]
    fn commands_in_flight_per_sender_are_limited() {
        let mut sender = CommandIdAllocator::new(7);
        let mut name = || sender.name(ShardId(1), Time(5));
        let sent: Vec<_> = (0..SENDER_WINDOW).map(|_| name().expect("there is room").0).collect();
        assert_eq!(name(), None);
        let mut answer = |at: usize| {
            sender.answered(sent[at]);
            sender.name(ShardId(1), Time(5)).is_some()
        };
        assert!(!answer(1), "the first one is not answered");
        assert!(answer(0));
    }
}
