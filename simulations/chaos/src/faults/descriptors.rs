//! Clients exhaust a node's file descriptors.

use std::net::TcpStream;
use std::time::Duration;

use crate::cluster::{CONNECT_TIMEOUT, NODES, NetworkMode, StartOverrides};
use crate::cluster_under_test::{ChaosFault, ClusterUnderTest};
use crate::error::ChaosError;
use crate::machine;

/// The node's limit on open files, connections included.
const FILES_MAX: u32 = 256;

/// How many connections clients open.
const CONNECTIONS: usize = 600;

/// How long the connections stay open.
const DURATION: Duration = Duration::from_secs(10);

pub(super) const DESCRIPTORS: ChaosFault = ChaosFault {
    name: "descriptors",
    about: "a node may have 256 files open, and 600 connections are opened to it; then another node is \
            killed, so that the cluster needs it",
    network_mode: NetworkMode::Loopback,
    passing: &[],
    unnoticed: false,
    possible: || machine::has("prlimit"),
    inject,
};

fn inject(target: &mut ClusterUnderTest<'_>) -> Result<(), ChaosError> {
    let node = target.random_node();
    target.cluster.kill(node)?;
    let before = vec!["prlimit".to_owned(), format!("--nofile={FILES_MAX}:{FILES_MAX}")];
    target
        .cluster
        .start_specially(node, &StartOverrides { before, ..StartOverrides::default() })?;
    target.served()?;
    target.phase("connections come");
    let address = target.cluster.address(node);
    let open = || TcpStream::connect_timeout(&address, CONNECT_TIMEOUT).ok();
    let connections: Vec<_> = (0..CONNECTIONS).filter_map(|_| open()).collect();
    target.rest(DURATION)?;
    target.phase("another one is killed");
    let other = node % NODES + 1;
    target.cluster.kill(other)?;
    target.rest(DURATION)?;
    target.note(format!("{} connections", connections.len()));
    if let Some(status) = target.cluster.ended(node)? {
        return Err(ChaosError::broken(format!("without files node {node} ends with {status}")));
    }
    drop(connections);
    target.cluster.start(other)?;
    target.served().map(drop)
}
