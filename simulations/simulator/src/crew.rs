//! Drives a workload's clients.

use workload::chance::Rng;
use workload::{Call, Workload};

use crate::scenario::Scenario;

/// A workload, with its random stream and its budget of operations.
pub struct WorkloadDriver {
    pub name: &'static str,
    pub clients: usize,
    pub workload: Box<dyn Workload>,
    pub chance: Rng,
    /// Operations left.
    left: u64,
}

impl WorkloadDriver {
    pub fn new(name: &'static str, seed: u64, workload: Box<dyn Workload>) -> Self {
        let chance = Rng::of(seed, name);
        Self { name, clients: workload.clients(), workload, chance, left: u64::MAX }
    }

    /// Applies the scenario's limits on clients and operations.
    #[must_use]
    pub fn limited(mut self, scenario: &Scenario) -> Self {
        self.clients = self.clients.min(scenario.clients.unwrap_or(usize::MAX)).max(1);
        self.left = scenario.operations.unwrap_or(u64::MAX);
        self
    }

    /// The setup calls, made before faults begin.
    pub fn ground(&mut self) -> Vec<Call> {
        self.workload.ground(&mut self.chance)
    }

    /// The next call of a client.
    pub fn next(&mut self, client: usize) -> Option<Call> {
        self.left = self.left.checked_sub(1)?;
        self.workload.next(client, &mut self.chance)
    }
}
