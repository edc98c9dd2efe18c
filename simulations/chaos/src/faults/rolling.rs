//! Rolling restart: every node shuts down gracefully in turn, as for an upgrade.

use std::time::Duration;

use rustix::process::Signal;

use crate::cluster::{NODES, NetworkMode};
use crate::cluster_under_test::{ChaosFault, ClusterUnderTest};
use crate::error::ChaosError;

/// How long a node may take to end.
const END_MAX: Duration = Duration::from_secs(20);

/// Pause before the next node.
const REST: Duration = Duration::from_secs(3);

pub(super) const ROLLING: ChaosFault = ChaosFault {
    name: "rolling",
    about: "every node is told to end and started again, one after the other",
    ground: NetworkMode::Loopback,
    passing: &[],
    unnoticed: false,
    possible: || Ok(()),
    happen,
};

fn happen(scene: &mut ClusterUnderTest<'_>) -> Result<(), ChaosError> {
    for node in 1..=NODES {
        scene.cluster.signal(node, Signal::TERM)?;
        let status = scene.cluster.end_within(node, END_MAX)?;
        if !status.success() {
            return Err(ChaosError::broken(format!("node {node} was told to end: {status}")));
        }
        scene.cluster.start(node)?;
        scene.served()?;
        scene.rest(REST)?;
    }
    Ok(())
}
