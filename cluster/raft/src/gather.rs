//! Gathering for a [shared log](crate::shared_log): shards keep their small records open until the next entry is due.

use std::collections::BTreeSet;
use std::sync::Arc;

use cluster::slots::ShardId;
use tokio::sync::Notify;

/// Batching gate between the writer of a shared log and its shards. While it is closed, they hold small records back.
#[derive(Default)]
pub(crate) struct BatchGate {
    is_closed: bool,
    /// How often it has opened.
    round: u64,
    waiting: Vec<(ShardId, Arc<Notify>)>,
    /// The commands that have passed since it closed last.
    commands: usize,
}

/// One executor at a [`BatchGate`].
pub(crate) struct BatchGateWaiter {
    shard: ShardId,
    news: Arc<Notify>,
    /// The round in which it began to wait.
    since: Option<u64>,
}

impl BatchGate {
    /// Holds records back from now on. Returns the number of commands that have passed since the last call.
    pub(crate) fn close(&mut self) -> usize {
        self.is_closed = true;
        std::mem::take(&mut self.commands)
    }

    /// Wakes the shards that wait, and returns them.
    pub(crate) fn open(&mut self) -> BTreeSet<ShardId> {
        (self.is_closed, self.round) = (false, self.round + 1);
        self.waiting.drain(..).inspect(|it| it.1.notify_one()).map(|it| it.0).collect()
    }
}

impl BatchGateWaiter {
    pub(crate) fn new(shard: ShardId, news: Arc<Notify>) -> Self {
        Self { shard, news, since: None }
    }

    /// Whether a record with so many commands has to wait. A shard that has missed an opening passes, so none starves.
    pub(crate) fn waits(&mut self, gate: &mut BatchGate, commands: usize) -> bool {
        let waits = gate.is_closed && self.since.is_none_or(|it| it == gate.round);
        if !waits {
            gate.commands += commands;
        } else if self.since.replace(gate.round).is_none() {
            gate.waiting.push((self.shard, Arc::clone(&self.news)));
        }
        waits
    }

    /// Records that the shard's record was submitted. A large one bypasses the gate.
    pub(crate) fn leave(&mut self, gate: &mut BatchGate) {
        if self.since.take() == Some(gate.round) {
            gate.waiting.retain(|it| !Arc::ptr_eq(&it.1, &self.news));
        }
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::*;

    #[test]
    fn a_record_waits_for_one_opening() {
        let mut gate = BatchGate::default();
        let [mut slow, mut large] =
            [1, 2].map(|it| BatchGateWaiter::new(ShardId(it), Arc::default()));
        assert!(!slow.waits(&mut gate, 3));
        assert_eq!(gate.close(), 3);

        assert!(slow.waits(&mut gate, 1) && slow.waits(&mut gate, 2) && large.waits(&mut gate, 9));
        large.leave(&mut gate);
        assert_eq!(gate.open(), BTreeSet::from([ShardId(1)]));
        assert!(slow.news.notified().now_or_never().is_some());

        assert_eq!(gate.close(), 0);
        assert!(!slow.waits(&mut gate, 2));
        slow.leave(&mut gate);
        assert!(slow.waits(&mut gate, 1));
    }
}
