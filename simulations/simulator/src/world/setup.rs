//! Inputs of a world besides its plan: the code under test, and the options for observing it.

use std::sync::Arc;
use std::time::Duration;

use entity::registry::Registry;

use super::watch::AllowsDeadLetters;
use crate::crew::WorkloadDriver;

/// The code under test, and its load.
pub struct SystemUnderTest {
    /// The kinds of entities.
    pub registry: Arc<Registry>,
    pub crews: Vec<WorkloadDriver>,
    /// All other dead letters are violations.
    pub allows_dead_letters: AllowsDeadLetters,
    /// Turns fault injection within the program on or off.
    pub set_fault_injection: fn(bool),
}

/// Options for observing a run. They never change its behaviour.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub struct ObservationOptions {
    /// Whether every event is printed.
    pub is_printed: bool,
    /// The time at which the run is stopped early.
    pub until: Option<Duration>,
    /// Whether a timeline is recorded.
    pub is_drawn: bool,
}
