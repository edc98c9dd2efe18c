//! A workload and what drives it.

use workload::chance::Rng;
use workload::{Call, Workload};

use crate::scenario::Scenario;

/// A workload and what drives it.
pub struct WorkloadDriver {
    pub name: &'static str,
    /// How many clients it has.
    pub clients: usize,
    pub workload: Box<dyn Workload>,
    /// Its random numbers.
    pub chance: Rng,
    /// How many operations are left.
    left: u64,
}

impl WorkloadDriver {
    /// A workload under a name.
    pub fn new(name: &'static str, seed: u64, workload: Box<dyn Workload>) -> Self {
        let chance = Rng::of(seed, name);
        Self { name, clients: workload.clients(), workload, chance, left: u64::MAX }
    }

    /// Fewer clients, and fewer operations while things go wrong.
    #[must_use]
    pub fn limited(mut self, scenario: &Scenario) -> Self {
        self.clients = self.clients.min(scenario.clients.unwrap_or(usize::MAX)).max(1);
        self.left = scenario.operations.unwrap_or(u64::MAX);
        self
    }

    /// The calls to be made before anything goes wrong.
    pub fn ground(&mut self) -> Vec<Call> {
        self.workload.ground(&mut self.chance)
    }

    /// What a client does next.
    pub fn next(&mut self, client: usize) -> Option<Call> {
        self.left = self.left.checked_sub(1)?;
        self.workload.next(client, &mut self.chance)
    }
}
