//! Nodes are killed: any one, the one that leads most, and all at once.

use std::time::Duration;

use crate::cluster::{NODES, NetworkMode};
use crate::cluster_under_test::{ChaosFault, ClusterUnderTest};
use crate::error::ChaosError;

/// How long a node stays down.
const AWAY: Duration = Duration::from_secs(4);

pub(super) const KILL: ChaosFault = ChaosFault {
    name: "kill",
    about: "any node is killed, then the one that leads most shards, then all at once",
    network_mode: NetworkMode::Loopback,
    passing: &[],
    unnoticed: false,
    possible: || Ok(()),
    inject,
};

fn inject(target: &mut ClusterUnderTest<'_>) -> Result<(), ChaosError> {
    for (name, node) in [("any one", target.random_node()), ("the busiest", target.busiest()?)] {
        target.phase(name);
        target.cluster.kill(node)?;
        target.rest(AWAY)?;
        target.cluster.start(node)?;
        target.served()?;
        target.settled()?;
    }
    target.phase("all at once");
    for node in 1..=NODES {
        target.cluster.kill(node)?;
    }
    for node in 1..=NODES {
        target.cluster.start(node)?;
    }
    target.served().map(drop)
}
