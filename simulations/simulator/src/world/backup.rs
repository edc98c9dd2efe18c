//! Backup and restore, as operators do it: all shards are copied while no executor runs, and come back together.

use std::time::Duration;

use base::ids::api::AHEAD_MILLIS_MAX;
use cluster::memory::MemoryShard;

use super::cluster::ExecutorWorld;
use super::event::WorldEvent;
use super::sabotage::Sabotage;
use super::shard::SimulatedShard;
use super::watch::RecordChecker;

/// The backup of one shard.
#[derive(Clone, Debug)]
pub(super) struct ShardCopy {
    memory: MemoryShard,
    watch: RecordChecker,
}

/// How far clocks must be past the last command when a restored cluster starts: ids run ahead of them by up
/// to this much.
const CLOCKS_PAST: Duration = Duration::from_millis(AHEAD_MILLIS_MAX);

impl ExecutorWorld {
    /// Stops the cluster, copies all shards or brings back the last copy, and starts it again.
    pub(super) fn copy_or_restore(&mut self) {
        if self.now < self.stopped_until {
            return;
        }
        self.stop_all();
        if self.backup.is_empty() || self.fault_chance.flips() {
            let copy = |it: &SimulatedShard| ShardCopy {
                memory: it.memory.clone(),
                watch: it.watch.clone(),
            };
            self.backup = self.shards.iter().map(copy).collect();
        } else {
            self.restore();
        }
        for shard in 0..self.shards.len() {
            self.begin(shard);
        }
    }

    /// Stops all executors, and applies the records that their ledgers have accepted.
    pub(super) fn stop_all(&mut self) {
        for shard in 0..self.shards.len() {
            while let Some(seat) = self.shards[shard].newest() {
                self.shards[shard].crash(seat);
            }
            while self.shards[shard].memory.advance() {}
            self.look(shard);
        }
    }

    /// Restores the last backup. Requests in flight are lost, and so is the state of gateways.
    fn restore(&mut self) {
        for (shard, copy) in self.shards.iter_mut().zip(&self.backup) {
            (shard.memory, shard.watch) = (copy.memory.clone(), copy.watch.clone());
        }
        self.agenda.forget(|event| matches!(event, WorldEvent::Arrive(_)));
        for gateway in 0..self.gateways.len() {
            self.crash_gateway(gateway);
        }
        if self.plan.sabotage != Sabotage::RestoredEarly {
            // One clock may have been ahead by the maximum skew, and another one may now be behind by as much.
            let apart = self.faults.clock.map_or(0, |_| 2 * self.faults.clock_micros);
            self.stopped_until = self.now + CLOCKS_PAST + Duration::from_micros(apart);
        }
    }
}
