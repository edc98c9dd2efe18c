//! An fsync fails once. The state of the disk is then unknown, so the process must exit. A retry would succeed and hide
//! the loss.

use std::fs;
use std::path::Path;
use std::time::Duration;

use crate::cluster::NetworkMode;
use crate::cluster_under_test::{ChaosFault, ClusterUnderTest};
use crate::error::ChaosError;
use crate::machine;
use crate::strace::StraceGuard;

/// How long a node may take to end after the error.
const END_MAX: Duration = Duration::from_secs(10);

/// The marker that strace adds to a call whose result it injected.
const INJECTED: &str = "(INJECTED)";

pub(super) const FSYNC: ChaosFault = ChaosFault {
    name: "fsync",
    about: "an fsync of any node fails, and of the one that leads most shards",
    network_mode: NetworkMode::Loopback,
    passing: &[],
    unnoticed: false,
    possible: machine::can_trace,
    inject,
};

fn inject(target: &mut ClusterUnderTest<'_>) -> Result<(), ChaosError> {
    for node in [target.random_node(), target.busiest()?] {
        let file = target.cluster.folder().join(format!("trace-{node}"));
        let number = target.chance.within(2..=20);
        let error = format!("inject=fsync,fdatasync:error=EIO:when={number}");
        let traced = StraceGuard::start(target.cluster.pid(node)?, &file, &[&error])?;
        let status = target.cluster.end_within(node, END_MAX)?;
        drop(traced);
        if status.success() {
            return Err(ChaosError::broken(format!("node {node} ends with {status}")));
        }
        check(&file)?;
        target.note(format!("ends with {status}"));
        target.await_progress()?;
        target.cluster.start(node)?;
        target.served()?;
        target.settled()?;
    }
    Ok(())
}

/// Checks that a process that got the error has synced nothing since.
fn check(file: &Path) -> Result<(), ChaosError> {
    let text = fs::read_to_string(file).map_err(ChaosError::io(file.display().to_string()))?;
    let mut lines = text.lines().skip_while(|it| !it.contains(INJECTED));
    let Some(failed) = lines.next() else {
        return Err(ChaosError::broken("it has ended, and no fsync has failed".to_owned()));
    };
    let thread = failed.split(' ').next();
    let is_own = |it: &&str| it.split(' ').next() == thread && it.contains("sync(");
    match lines.find(is_own) {
        None => Ok(()),
        Some(again) => Err(ChaosError::broken(format!("{failed}, and then {again}"))),
    }
}
