//! The workers of a node: the one entry of a worker is here.

use crate::probe;
use crate::worker::Worker;

/// Every worker.
pub fn workers() -> Vec<Worker> {
    vec![probe::worker()]
}
