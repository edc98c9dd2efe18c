//! Foreign traffic at the peer ports: clients without a certificate of the cluster, noise, and incomplete handshakes.

use std::net::{Ipv4Addr, SocketAddr, UdpSocket};
use std::time::Duration;

use tokio::time::Instant;

use crate::cluster::{NODES, NetworkMode};
use crate::cluster_under_test::{ChaosFault, ClusterUnderTest};
use crate::error::ChaosError;
use crate::stranger::{ForeignQuicClient, first_datagram};

/// Duration of the noise.
const DURATION: Duration = Duration::from_secs(12);

/// Pause between bursts.
const PACE: Duration = Duration::from_millis(20);

/// Random datagrams of a burst to each node: 5,000 per second.
const NOISE: u32 = 100;

/// Handshakes of a burst to each node that stop half way, each from another address: 250 per second.
const HALVES: u32 = 5;

/// Longest datagram of noise, in bytes.
const NOISE_BYTES_MAX: u64 = 1_472;

/// Timeout for a node to log a refused peer: it logs refusals once a second.
const LOG_TIMEOUT: Duration = Duration::from_secs(15);

/// Allowed growth of a node's memory.
const MORE_BYTES: u64 = 64 << 20;

/// The prefix of a QUIC Initial packet: a long header, version 1.
const INITIAL: [u8; 5] = [0xc0, 0, 0, 0, 1];

pub(super) const STRANGERS: ChaosFault = ChaosFault {
    name: "strangers",
    about: "clients without a certificate of the cluster come to the ports where nodes hear each other, and then \
            5,000 datagrams of noise and 250 handshakes that stop half way per second and node",
    network_mode: NetworkMode::Loopback,
    passing: &[],
    unnoticed: true,
    possible: || Ok(()),
    inject,
};

fn inject(target: &mut ClusterUnderTest<'_>) -> Result<(), ChaosError> {
    for own_certificate in [false, true] {
        let stranger = target.ask(async { ForeignQuicClient::new(own_certificate) })?;
        for node in 1..=NODES {
            refused(target, &stranger, node)?;
        }
    }
    let first = target.ask(first_datagram())?;
    let memory = |target: &ClusterUnderTest<'_>| {
        (1..=NODES).map(|it| target.cluster.memory_bytes(it, "VmRSS")).collect::<Vec<_>>()
    };
    let (before, began, mut more) = (memory(target), Instant::now(), 0);
    while began.elapsed() < DURATION {
        for node in 1..=NODES {
            burst(target, &first, target.cluster.peer(node))?;
        }
        for (now, then) in memory(target).into_iter().zip(&before) {
            more = more.max(now.saturating_sub(*then));
        }
        target.rest(PACE)?;
    }
    target.note(format!("each was refused and named; a node took at most {} MiB more", more >> 20));
    if more > MORE_BYTES {
        return Err(ChaosError::broken(format!("a node took {} MiB more", more >> 20)));
    }
    Ok(())
}

/// Connects until the node has logged that it refused this address.
fn refused(
    target: &mut ClusterUnderTest<'_>,
    stranger: &ForeignQuicClient,
    node: usize,
) -> Result<(), ChaosError> {
    let (to, name) = (target.cluster.peer(node), stranger.address()?.to_string());
    let what = format!("node {node} says that it has refused {name}");
    target
        .until(&what, LOG_TIMEOUT, |target| {
            if target.ask(stranger.stays(to))? {
                return Err(ChaosError::broken(format!("node {node} has let a stranger in")));
            }
            let log = target.cluster.log(node);
            let mut refusals = log.lines().filter(|it| it.contains("connection refused"));
            let is_logged = refusals.any(|it| it.contains(&name));
            Ok(if is_logged { Ok(()) } else { Err("it does not".to_owned()) })
        })
        .map(drop)
}

fn burst(
    target: &mut ClusterUnderTest<'_>,
    first: &[u8],
    to: SocketAddr,
) -> Result<(), ChaosError> {
    let socket = || UdpSocket::bind((Ipv4Addr::LOCALHOST, 0));
    let noise = socket().map_err(ChaosError::io("a socket"))?;
    for number in 0..NOISE {
        let length = 1 + target.chance.below(NOISE_BYTES_MAX);
        let mut bytes: Vec<u8> =
            (0..length).map(|_| target.chance.draw().to_le_bytes()[0]).collect();
        if number % 2 == 0 {
            bytes.splice(..INITIAL.len().min(bytes.len()), INITIAL);
        }
        // Datagrams that do not fit the send buffer are lost, as on any network.
        noise.send_to(&bytes, to).ok();
    }
    for _ in 0..HALVES {
        let half = socket().map_err(ChaosError::io("a socket"))?;
        half.send_to(first, to).ok();
    }
    Ok(())
}
