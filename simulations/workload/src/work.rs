//! Load with a check.

use std::collections::BTreeMap;
use std::time::Duration;

use entity::setting::Settings;

use crate::chance::Rng;
use crate::{Call, Done, View, Wrong};

/// Load with a check.
pub trait Workload {
    /// How many clients it has. Each makes one call after the other.
    fn clients(&self) -> usize;

    /// Calls made at once before anything goes wrong, none of which may fail.
    fn ground(&mut self, _chance: &mut Rng) -> Vec<Call> {
        Vec::new()
    }

    /// What a client does next; `None` when it has done enough.
    fn next(&mut self, client: usize, chance: &mut Rng) -> Option<Call>;

    /// A client learns what became of its call.
    ///
    /// # Errors
    ///
    /// What is wrong with that.
    fn learn(&mut self, client: usize, done: &Done) -> Result<(), String>;

    /// How long its service keeps things after the last call. The world of executors waits for that before the check.
    fn retention(&self) -> Duration {
        Duration::ZERO
    }

    /// Looks at what is there when everything has settled.
    fn check(&mut self, view: &mut View<'_>) -> Result<(), Wrong>;
}

/// Makes a workload for a world with these settings.
pub type Make = fn(&mut Rng, &Settings) -> Box<dyn Workload>;

/// The workload of a service.
#[derive(Clone, Copy, Debug)]
pub struct Load {
    /// The service.
    pub name: &'static str,
    pub make: Make,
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
    /// A client begins something.
    pub fn begin(&mut self, client: usize, operation: T) {
        self.by_client.insert(client, operation);
    }

    /// A client has learned what became of it.
    ///
    /// # Panics
    ///
    /// When it was doing nothing.
    pub fn end(&mut self, client: usize) -> T {
        self.by_client.remove(&client).expect("a client learns of what it did")
    }

    /// Operations whose clients have not learned anything.
    pub fn unfinished(&self) -> impl Iterator<Item = &T> {
        self.by_client.values()
    }
}

/// What became of an operation.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Fate {
    /// It was done.
    Done,
    /// It was refused, and changed nothing.
    Refused,
    /// The outcome is unknown.
    Unknown,
}

impl Fate {
    /// What a client learned.
    pub fn of(done: &Done) -> Self {
        match done {
            Done::Reply(_) => Self::Done,
            Done::Refusal(_) => Self::Refused,
            Done::Unknown => Self::Unknown,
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
