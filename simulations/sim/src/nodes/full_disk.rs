//! Disks that fill, and are freed by other programs or by the node itself.

use std::time::Duration;

use cluster::transport::NodeId;
use probe::Knob;
use tokio::time::{Instant, sleep};

use super::cluster::NodeWorld;
use super::faults::FaultClass;
use super::machine::SimulatedMachine;
use crate::chance::Rng;
use crate::finding::Oracle;

/// How soon a node has to free a disk that its log has filled: three polls of its compactor.
const FREED_WITHIN: Duration = Duration::from_secs(16);

/// Poll interval for the size of the log.
const PERIOD: Duration = Duration::from_millis(250);

impl NodeWorld {
    /// The disk of a node is nearly full for a while.
    pub(super) async fn fill(&self, node: NodeId, chance: &mut Rng) {
        if chance.below(3) == 0 {
            self.fill_with_log(node).await;
            return;
        }
        // Some programs look at what is free in time; others do not, and write all the same.
        let is_overrun = chance.flips();
        self.machines.borrow()[&node].fill(true, is_overrun);
        sleep(chance.duration(10_000..=3_000_000)).await;
        self.free(node);
    }

    /// In a settled world whose nodes all run, any of them frees a disk that its log has filled.
    pub(super) async fn check_disks_are_freed(&self) {
        let plan = &self.parts.plan;
        let is_timed = !plan.setting.knobs.contains_key(&Knob::CompactionPeriod);
        if !plan.faults.has(FaultClass::Fill) || !is_timed || !self.lost.borrow().is_empty() {
            return;
        }
        let nodes: Vec<_> = self.going().into_keys().collect();
        let node = *Rng::of(plan.seed, "full disk").pick(&nodes);
        if !self.fill_with_log(node).await {
            self.blame(
                Oracle::Settling.finds(format!("node {} keeps its log on a full disk", node.0)),
            );
        }
    }

    /// Keeps a disk nearly full until its log has shrunk, or time is up. Returns whether it has.
    async fn fill_with_log(&self, node: NodeId) -> bool {
        // What was written since the last purge may have begun a second segment.
        let is_long =
            |it: &SimulatedMachine| it.running.as_ref().is_some_and(|it| it.log.segments() > 2);
        let is_full = || self.machines.borrow().get(&node).is_some_and(is_long);
        // A fault ends with its phase. It would otherwise free the disk in the middle of the final check.
        let (deadline, phase) = (Instant::now() + FREED_WITHIN, self.phase.get());
        if is_full() {
            self.machines.borrow()[&node].fill(true, false);
        }
        while is_full() && Instant::now() < deadline && self.phase.get() == phase {
            sleep(PERIOD).await;
        }
        self.free(node);
        !is_full()
    }

    fn free(&self, node: NodeId) {
        // It may be switched on this moment.
        if let Some(machine) = self.machines.borrow().get(&node) {
            machine.fill(false, false);
        }
    }
}
