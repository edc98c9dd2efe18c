//! The node that leads most shards is suspended and resumed.

use std::time::Duration;

use rustix::process::Signal;

use crate::cluster::NetworkMode;
use crate::cluster_under_test::{ChaosFault, ClusterUnderTest};
use crate::error::ChaosError;

/// Durations of the suspension: below the failure detection time, about equal to it, and far above every timeout.
const PAUSES: [Duration; 3] =
    [Duration::from_secs(1), Duration::from_secs(5), Duration::from_secs(30)];

/// Time between two suspensions.
const REST: Duration = Duration::from_secs(3);

pub(super) const PAUSE: ChaosFault = ChaosFault {
    name: "pause",
    about: "the node that leads most shards stands still for 1, 5 and 30 seconds",
    network_mode: NetworkMode::Loopback,
    passing: &[],
    unnoticed: false,
    possible: || Ok(()),
    inject,
};

fn inject(target: &mut ClusterUnderTest<'_>) -> Result<(), ChaosError> {
    for duration in PAUSES {
        let node = target.busiest()?;
        target.phase(format!("{} s", duration.as_secs()));
        target.cluster.signal(node, Signal::STOP)?;
        let rested = target.rest(duration);
        target.cluster.signal(node, Signal::CONT)?;
        rested?;
        // The node still believes that it leads, and must not serve stale reads.
        target.rest(REST)?;
        target.served()?;
    }
    Ok(())
}
