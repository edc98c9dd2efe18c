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
    network_mode: NetworkMode::Loopback,
    passing: &[],
    unnoticed: false,
    possible: || Ok(()),
    inject,
};

fn inject(target: &mut ClusterUnderTest<'_>) -> Result<(), ChaosError> {
    for node in 1..=NODES {
        target.cluster.signal(node, Signal::TERM)?;
        let status = target.cluster.end_within(node, END_MAX)?;
        if !status.success() {
            return Err(ChaosError::broken(format!("node {node} was told to end: {status}")));
        }
        target.cluster.start(node)?;
        target.served()?;
        target.rest(REST)?;
    }
    Ok(())
}
