//! The disk of one node is slow: each of its fsyncs takes very long.

use std::time::Duration;

use crate::cluster::NetworkMode;
use crate::cluster_under_test::{ChaosFault, ClusterUnderTest};
use crate::error::ChaosError;
use crate::machine;
use crate::strace::StraceGuard;

/// How long the disk is slow.
const DURATION: Duration = Duration::from_secs(15);

/// How long each fsync takes, in microseconds.
const DELAY_MICROS: u32 = 2_000_000;

pub(super) const SLOW_DISK: ChaosFault = ChaosFault {
    name: "slow-disk",
    about: "each fsync of the node that leads most shards takes 2 seconds",
    network_mode: NetworkMode::Loopback,
    passing: &[],
    unnoticed: false,
    possible: machine::can_trace,
    inject,
};

fn inject(target: &mut ClusterUnderTest<'_>) -> Result<(), ChaosError> {
    let node = target.busiest()?;
    let delay = format!("inject=fsync,fdatasync:delay_enter={DELAY_MICROS}");
    let file = target.cluster.folder().join("trace");
    let traced = StraceGuard::start(target.cluster.pid(node)?, &file, &[&delay])?;
    target.rest(DURATION)?;
    let leads = target.leaders()?.into_iter().filter(|it| *it == node).count();
    target.note(format!("leads {leads} shards after {} s", DURATION.as_secs()));
    drop(traced);
    Ok(())
}
