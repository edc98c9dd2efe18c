//! Disks are full: that of one node to the last byte, then all of them.

use std::time::Duration;

use rustix::process::Signal;

use crate::client::{Answer, Call};
use crate::cluster::{Ground, NODES};
use crate::disk::Disk;
use crate::error::ChaosError;
use crate::fault::Fault;
use crate::machine;
use crate::scene::Scene;

/// How large a disk is, in MiB: what the log keeps for such days, what a node wants to have free, and room.
const DISK_MIB: u32 = 256;

/// How long the node whose disk is full may lead anything, while those of others are not.
const LEADING_MAX: Duration = Duration::from_secs(10);

/// How long a disk is full, and how long nodes may still end because it was: one that could not store its rows does so
/// after some seconds.
const DURATION: Duration = Duration::from_secs(6);

/// Poll interval for nodes that have exited because of the fault; they are restarted.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Timeout for a node's graceful shutdown.
const END_MAX: Duration = Duration::from_secs(20);

/// How long a node may take to answer reads after it has ended.
const RESTART_MAX: Duration = Duration::from_secs(20);

/// What clients get from a node that ends or starts.
const RESTARTING: [&str; 3] = ["connection_broken", "no_connection", "not_ready"];

pub(super) const FULL: Fault = Fault {
    name: "full",
    about: "the disk of the node that leads most shards is full to the last byte, then all disks are",
    ground: Ground::Loopback,
    passing: &["storage_full"],
    unnoticed: false,
    possible: machine::has_wires,
    happen,
};

fn happen(scene: &mut Scene<'_>) -> Result<(), ChaosError> {
    for node in 1..=NODES {
        scene.cluster.signal(node, Signal::TERM)?;
        scene.cluster.end_within(node, END_MAX)?;
        let disk = Disk::give(&scene.cluster.data(node), DISK_MIB)?;
        scene.disks.push(disk);
        scene.cluster.start(node)?;
        scene.served()?;
    }
    let node = scene.busiest()?;
    fill(scene, &[node])?;
    fill(scene, &[1, 2, 3])
}

/// Waits until a node leads nothing.
fn gives_up(scene: &mut Scene<'_>, node: usize) -> Result<(), ChaosError> {
    let given_up = scene.until("it leads nothing", LEADING_MAX, |scene| {
        let leaders = scene.leaders()?;
        Ok(if leaders.contains(&node) { Err(format!("{leaders:?} lead")) } else { Ok(()) })
    });
    given_up.map(drop)
}

/// Fills the disks of some nodes for a while. What is stored can be read meanwhile, at every node that
/// runs, unless most have ended.
fn fill(scene: &mut Scene<'_>, nodes: &[usize]) -> Result<(), ChaosError> {
    scene.phase(format!("{} full", nodes.len()));
    for node in nodes {
        scene.disks[node - 1].fill()?;
    }
    if let [node] = nodes {
        gives_up(scene, *node)?;
    }
    let ended = keep_running(scene)?;
    let ends = ended.len();
    // A node that starts on a full disk cannot replay its log.
    let has_quorum = nodes.iter().filter(|it| ended.contains(it)).count() <= NODES / 2;
    let read = (1..=NODES).filter(|_| has_quorum).try_for_each(|node| read_at(scene, node));
    for node in nodes {
        scene.disks[node - 1].free()?;
    }
    scene.phase(format!("{} full no more, after {ends} ends", nodes.len()));
    read?;
    let ends = keep_running(scene)?.len();
    if ends > 0 {
        scene.note(format!("{ends} ended later"));
    }
    scene.served().map(drop)
}

/// Reads through a node. It may have been started a moment ago, and any node may end at any moment and take the quorum
/// with it: only then is it asked again.
fn read_at(scene: &mut Scene<'_>, node: usize) -> Result<(), ChaosError> {
    let call = Call::get("/v1/operator/probes/1");
    let what = format!("node {node} reads while disks are full");
    let read = scene.until(&what, RESTART_MAX, |scene| {
        let answer = scene.ask(scene.operator.ask(scene.cluster.url(node), &call));
        let has_ended = !restart_ended(scene)?.is_empty();
        match answer {
            Answer::Done(_) => Ok(Ok(())),
            Answer::Again(code) if has_ended || RESTARTING.contains(&code.as_str()) => {
                Ok(Err(code))
            }
            answer @ (Answer::Again(_) | Answer::Refused(..)) => {
                Err(ChaosError::broken(format!("{what}: {answer:?}")))
            }
        }
    });
    read.map(drop)
}

/// Restarts nodes that exit, for a while, as a service manager would. Returns those that exited.
fn keep_running(scene: &mut Scene<'_>) -> Result<Vec<usize>, ChaosError> {
    let mut ends = Vec::new();
    for _ in 0..DURATION.as_millis() / POLL_INTERVAL.as_millis() {
        scene.rest(POLL_INTERVAL)?;
        ends.extend(restart_ended(scene)?);
    }
    Ok(ends)
}

/// Restarts the nodes that have exited. Returns which.
fn restart_ended(scene: &mut Scene<'_>) -> Result<Vec<usize>, ChaosError> {
    let mut ends = Vec::new();
    for node in 1..=NODES {
        if scene.cluster.ended(node)?.is_some() {
            ends.push(node);
            scene.cluster.start(node)?;
        }
    }
    Ok(ends)
}
