//! Node health: what a node knows of the failures of others, of the progress of its replicas, and of its clock.

use crate::detector::FailureDetector;
use crate::progress::ProgressMonitor;
use crate::readiness::Readiness;
use crate::skew::ClockVote;

/// Health of the cluster as one node sees it. Its tasks share one.
#[derive(Default)]
pub(crate) struct NodeHealth {
    /// Which nodes are silent.
    pub(crate) detector: FailureDetector,
    /// Which nodes answer, and whether the replicas of this node apply their logs.
    pub(crate) progress: ProgressMonitor,
    /// Whether its replicas count for their quorums.
    pub(crate) readiness: Readiness,
    /// Whether the clock of this node is right.
    pub(crate) skew: ClockVote,
}
