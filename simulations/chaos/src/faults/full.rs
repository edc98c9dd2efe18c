//! Disks are nearly full, and then full to the last byte: that of one node, then all of them.
//!
//! Nearly full disks refuse writes and serve reads, also after a restart. Without a free byte a node can store neither a
//! vote nor a record, so reads need a majority that has room. No acknowledged write is lost in either case.

use std::time::Duration;

use reqwest::Method;
use rustix::process::Signal;
use serde_json::json;

use crate::client::{ChaosAttempt, ChaosRequest};
use crate::cluster::{NODES, NetworkMode};
use crate::cluster_under_test::{ChaosFault, ClusterUnderTest, SERVED_MAX};
use crate::disk::SmallFileSystem;
use crate::error::ChaosError;
use crate::machine;

/// Size of a disk: the log's reserve, the free space that a node requires, and room for data.
const DISK_MIB: u32 = 256;

/// Free space of a nearly full disk: three quarters of `disk_free_min_mib`.
const NEARLY_FULL_BYTES: u64 = 48 << 20;

/// Timeout for a node with a full disk to give up leadership, while the other disks have room.
const LEADING_MAX: Duration = Duration::from_secs(10);

/// How long a disk is full, and how long nodes may still exit because of it: one that could not store its rows does so
/// after some seconds.
const DURATION: Duration = Duration::from_secs(6);

/// Poll interval for nodes that have exited because of the fault; they are restarted.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Timeout for a node's graceful shutdown.
const END_MAX: Duration = Duration::from_secs(20);

/// How long a node may take to answer reads after it has ended.
const RESTART_MAX: Duration = Duration::from_secs(20);

/// Error codes from a node that stops or starts.
const RESTARTING: [&str; 3] = ["connection_broken", "no_connection", "not_ready"];

/// A probe that the load does not use.
const PROBE: &str = "/v2/operator/probes/1";

pub(super) const FULL: ChaosFault = ChaosFault {
    name: "full",
    about: "all nodes restart on nearly full disks; then the disk of the node that leads most shards is full to the \
            last byte, then all disks are",
    network_mode: NetworkMode::Loopback,
    passing: &["storage_full"],
    unnoticed: false,
    possible: machine::has_wires,
    inject,
};

fn inject(target: &mut ClusterUnderTest<'_>) -> Result<(), ChaosError> {
    for node in 1..=NODES {
        target.cluster.signal(node, Signal::TERM)?;
        target.cluster.end_within(node, END_MAX)?;
        let disk = SmallFileSystem::give(&target.cluster.data(node), DISK_MIB)?;
        target.disks.push(disk);
        target.cluster.start(node)?;
        target.served()?;
    }
    for fill in [fill_nearly, fill_up] {
        fill(target)?;
        target.served()?;
        target.await_progress()?;
    }
    Ok(())
}

fn fill_nearly(target: &mut ClusterUnderTest<'_>) -> Result<(), ChaosError> {
    target.phase("all nearly full");
    target.disks.iter().try_for_each(|it| it.fill(NEARLY_FULL_BYTES))?;
    serve_only_reads(target)?;
    (1..=NODES).try_for_each(|node| target.cluster.kill(node))?;
    (1..=NODES).try_for_each(|node| target.cluster.start(node))?;
    serve_only_reads(target)?;
    target.disks.iter().try_for_each(SmallFileSystem::free)
}

/// Waits until each node refuses a write and answers a read. A node that ends is not restarted, and fails this.
fn serve_only_reads(target: &mut ClusterUnderTest<'_>) -> Result<(), ChaosError> {
    let write = ChaosRequest {
        method: Method::PUT,
        body: json!({ "value": "" }),
        ..ChaosRequest::get(PROBE)
    };
    for url in target.cluster.urls().to_vec() {
        target.until("nearly full disks serve only reads", SERVED_MAX, |target| {
            Ok(
                match [&write, &ChaosRequest::get(PROBE)]
                    .map(|it| target.ask(target.operator.ask(&url, it)))
                {
                    [ChaosAttempt::Refused(507, _), ChaosAttempt::Done(_)] => Ok(()),
                    answers => Err(format!("{url}: {answers:?}")),
                },
            )
        })?;
    }
    Ok(())
}

fn fill_up(target: &mut ClusterUnderTest<'_>) -> Result<(), ChaosError> {
    let node = target.busiest()?;
    target.phase("one full");
    target.disks[node - 1].fill(0)?;
    gives_up(target, node)?;
    keep_running(target)?;
    (1..=NODES).try_for_each(|node| read_at(target, node))?;
    target.phase("all full");
    ClusterUnderTest::others(node).iter().try_for_each(|it| target.disks[it - 1].fill(0))?;
    keep_running(target)?;
    target.phase("full no more");
    target.disks.iter().try_for_each(SmallFileSystem::free)?;
    keep_running(target)
}

/// Waits until a node leads nothing.
fn gives_up(target: &mut ClusterUnderTest<'_>, node: usize) -> Result<(), ChaosError> {
    let given_up = target.until("it leads nothing", LEADING_MAX, |target| {
        let leaders = target.leaders()?;
        Ok(if leaders.contains(&node) { Err(format!("{leaders:?} lead")) } else { Ok(()) })
    });
    given_up.map(drop)
}

/// Reads through a node. The read is retried only if the node has just started, or another one has exited and taken the
/// quorum with it.
fn read_at(target: &mut ClusterUnderTest<'_>, node: usize) -> Result<(), ChaosError> {
    let call = ChaosRequest::get(PROBE);
    let what = format!("node {node} reads while disks are full");
    let read = target.until(&what, RESTART_MAX, |target| {
        let answer = target.ask(target.operator.ask(target.cluster.url(node), &call));
        let has_ended = restart_ended(target)?;
        match answer {
            ChaosAttempt::Done(_) => Ok(Ok(())),
            ChaosAttempt::Again(code) if has_ended || RESTARTING.contains(&code.as_str()) => {
                Ok(Err(code))
            }
            answer @ (ChaosAttempt::Again(_) | ChaosAttempt::Refused(..)) => {
                Err(ChaosError::broken(format!("{what}: {answer:?}")))
            }
        }
    });
    read.map(drop)
}

/// Restarts nodes that exit, for a while, as a service manager would.
fn keep_running(target: &mut ClusterUnderTest<'_>) -> Result<(), ChaosError> {
    for _ in 0..DURATION.as_millis() / POLL_INTERVAL.as_millis() {
        target.rest(POLL_INTERVAL)?;
        restart_ended(target)?;
    }
    Ok(())
}

/// Restarts the nodes that have exited. Returns whether there were any.
fn restart_ended(target: &mut ClusterUnderTest<'_>) -> Result<bool, ChaosError> {
    let mut has_ended = false;
    for node in 1..=NODES {
        if target.cluster.ended(node)?.is_some() {
            has_ended = true;
            target.note(format!("node {node} ended"));
            target.cluster.start(node)?;
        }
    }
    Ok(has_ended)
}
