//! Clients exhaust a node's file descriptors.

use std::net::TcpStream;
use std::time::Duration;

use crate::cluster::{NODES, NetworkMode, StartOverrides};
use crate::cluster_under_test::{ChaosFault, ClusterUnderTest};
use crate::error::ChaosError;
use crate::machine;

/// The node's limit on open files, connections included.
const FILES_MAX: u32 = 256;

/// How many connections clients open.
const CONNECTIONS: usize = 600;

/// How long the connections stay open.
const DURATION: Duration = Duration::from_secs(10);

/// Timeout for a TCP connection.
const CONNECT_MAX: Duration = Duration::from_secs(5);

pub(super) const DESCRIPTORS: ChaosFault = ChaosFault {
    name: "descriptors",
    about: "a node may have 256 files open, and 600 connections are opened to it; then another node is \
            killed, so that the cluster needs it",
    ground: NetworkMode::Loopback,
    passing: &[],
    unnoticed: false,
    possible: || machine::has("prlimit"),
    happen,
};

fn happen(scene: &mut ClusterUnderTest<'_>) -> Result<(), ChaosError> {
    let node = scene.anybody();
    scene.cluster.kill(node)?;
    let before = vec!["prlimit".to_owned(), format!("--nofile={FILES_MAX}:{FILES_MAX}")];
    scene.cluster.start_specially(node, &StartOverrides { before, ..StartOverrides::default() })?;
    scene.served()?;
    scene.phase("connections come");
    let address = scene.cluster.address(node);
    let open = || TcpStream::connect_timeout(&address, CONNECT_MAX).ok();
    let connections: Vec<_> = (0..CONNECTIONS).filter_map(|_| open()).collect();
    scene.rest(DURATION)?;
    scene.phase("another one is killed");
    let other = node % NODES + 1;
    scene.cluster.kill(other)?;
    scene.rest(DURATION)?;
    scene.note(format!("{} connections", connections.len()));
    if let Some(status) = scene.cluster.ended(node)? {
        return Err(ChaosError::broken(format!("without files node {node} ends with {status}")));
    }
    drop(connections);
    scene.cluster.start(other)?;
    scene.served().map(drop)
}
