//! Runs a seed, from its setup to its final checks.

use workload::SettledWorld;

use super::cluster::{ExecutorWorld, ExecutorWorldPhase};
use crate::finding::Oracle;

impl ExecutorWorld {
    /// Runs the workloads under faults, lets the cluster settle, and checks it.
    pub fn live(&mut self) {
        if self.crews.is_empty() {
            return self.blame(Oracle::Load.finds("no workload runs"));
        }
        for crew in 0..self.crews.len() {
            for call in self.crews[crew].ground() {
                self.call(crew, None, call);
            }
        }
        self.run();
        if self.violation.is_none() {
            self.begin_faults();
            self.run();
        }
        if self.is_stopped {
            return;
        }
        let unsettled = self.unsettled();
        if self.violation.is_none() && !unsettled.is_empty() {
            self.blame(Oracle::Settling.finds(format!("it has not settled: {unsettled}")));
        }
        if self.violation.is_none() {
            debug_assert_eq!(self.phase, ExecutorWorldPhase::Recovery, "faults end");
            self.check();
        }
    }

    pub(crate) fn check_workloads(&mut self) {
        for crew in &mut std::mem::take(&mut self.crews) {
            let checked = crew.workload.check(&mut SettledWorld::of(self));
            self.judge(checked.map_err(|what| Oracle::Workload(crew.name).finds(what)));
        }
    }

    fn check(&mut self) {
        self.check_workloads();
        // A world that was restored from a backup has more than one history.
        if self.backup.is_empty() {
            self.judge(self.links.check(self.plan.seed, self.plan.shards));
        }
    }
}
