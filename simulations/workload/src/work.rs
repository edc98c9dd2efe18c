//! The workload trait, and helpers for implementing it.

use std::collections::BTreeMap;
use std::time::Duration;

use entity::setting::SettingValues;

use crate::chance::Rng;
use crate::{Call, CallOutcome, SettledWorld, Violation};

/// Generates the calls of clients, and checks their outcomes.
pub trait Workload {
    /// The number of clients. Each makes one call at a time.
    fn clients(&self) -> usize;

    /// Setup calls, made concurrently before the faults begin. None may fail.
    fn ground(&mut self, _chance: &mut Rng) -> Vec<Call> {
        Vec::new()
    }

    /// A client's next call; `None` when it is finished.
    fn next(&mut self, client: usize, chance: &mut Rng) -> Option<Call>;

    /// Receives the outcome of a client's call.
    ///
    /// # Errors
    ///
    /// A description of the violation, if the outcome is invalid.
    fn learn(&mut self, client: usize, done: &CallOutcome) -> Result<(), String>;

    /// How long its service keeps things after the last call. The world of executors waits for that before the check.
    fn retention(&self) -> Duration {
        Duration::ZERO
    }

    /// Checks the final state, once the cluster has settled.
    fn check(&mut self, view: &mut SettledWorld<'_>) -> Result<(), Violation>;
}

/// Makes a workload for a world with these settings.
pub type WorkloadFactory = fn(&mut Rng, &SettingValues) -> Box<dyn Workload>;

/// The workload of a service.
#[derive(Clone, Copy, Debug)]
pub struct WorkloadSpec {
    pub name: &'static str,
    pub make: WorkloadFactory,
}

/// The operation that each client waits for.
#[derive(Debug)]
pub struct PendingOperations<T> {
    by_client: BTreeMap<usize, T>,
}

impl<T> Default for PendingOperations<T> {
    fn default() -> Self {
        Self { by_client: BTreeMap::new() }
    }
}

impl<T> PendingOperations<T> {
    /// Records the start of a client's operation.
    pub fn begin(&mut self, client: usize, operation: T) {
        self.by_client.insert(client, operation);
    }

    /// Takes the operation whose outcome a client has received.
    ///
    /// # Panics
    ///
    /// If the client has no pending operation.
    pub fn end(&mut self, client: usize) -> T {
        self.by_client.remove(&client).expect("a client learns of what it did")
    }

    /// The operations that are still pending.
    pub fn unfinished(&self) -> impl Iterator<Item = &T> {
        self.by_client.values()
    }
}

/// The outcome of an operation.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum OperationFate {
    /// The call took effect.
    Done,
    /// The call was refused, and changed nothing.
    Refused,
    /// The outcome is unknown.
    Unknown,
}

impl OperationFate {
    pub fn of(done: &CallOutcome) -> Self {
        match done {
            CallOutcome::Reply(_) => Self::Done,
            CallOutcome::Refusal(_) => Self::Refused,
            CallOutcome::Unknown => Self::Unknown,
        }
    }

    /// Whether an operation may have had its effect this often.
    pub fn allows(self, count: u64) -> bool {
        match self {
            Self::Done => count == 1,
            Self::Refused => count == 0,
            Self::Unknown => count <= 1,
        }
    }
}
