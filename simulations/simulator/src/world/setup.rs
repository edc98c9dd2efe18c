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
    pub stir: fn(bool),
}

/// How a run is looked at. Whatever is seen of it, what happens is the same.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub struct ObservationOptions {
    /// Everything that happens is printed.
    pub is_printed: bool,
    /// It ends at this moment, if it has not before.
    pub until: Option<Duration>,
    /// What happens when is kept, to be drawn.
    pub is_drawn: bool,
}
