//! Clients send endless request bodies to a node with a memory limit.

use std::io::Write;
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use crate::cluster::{CONNECT_TIMEOUT, NetworkMode, StartOverrides};
use crate::cluster_under_test::{ChaosFault, ClusterUnderTest};
use crate::error::ChaosError;
use crate::machine;

/// Memory that a node may use beyond that at its start.
const MORE_MIB: u64 = 96;

/// Makes the allocator commit memory only on demand, since the limit counts all committed memory.
const LAZY: (&str, &str) = ("MIMALLOC_ARENA_EAGER_COMMIT", "0");

/// Number of bodies, and the bytes of each: nearly the limit of a request. Together they exceed the node's memory.
const BODIES: usize = 4_000;
const BODY_BYTES: usize = 65_000;

/// Duration of the fault.
const DURATION: Duration = Duration::from_secs(12);

/// Poll interval for whether the node has exited because of the fault; it is restarted then.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

pub(super) const MEMORY: ChaosFault = ChaosFault {
    name: "memory",
    about: "a node may have 96 MiB of memory more than it begins with, and 4,000 bodies are sent to it that do \
            not end",
    network_mode: NetworkMode::Loopback,
    passing: &[],
    unnoticed: false,
    possible: || machine::has("prlimit"),
    inject,
};

fn inject(target: &mut ClusterUnderTest<'_>) -> Result<(), ChaosError> {
    let node = target.busiest()?;
    let settings = vec![(LAZY.0.to_owned(), LAZY.1.to_owned())];
    let lazily = StartOverrides { settings: settings.clone(), ..StartOverrides::default() };
    target.cluster.kill(node)?;
    target.cluster.start_specially(node, &lazily)?;
    target.served()?;
    let bytes = target.cluster.memory_bytes(node, "VmData") + (MORE_MIB << 20);
    let before = vec!["prlimit".to_owned(), format!("--data={bytes}:{bytes}")];
    let specially = StartOverrides { before, settings };
    target.cluster.kill(node)?;
    target.cluster.start_specially(node, &specially)?;
    target.served()?;
    let address = target.cluster.address(node);
    let (mut bodies, mut ends, mut most, mut how) = (Vec::new(), 0, 0, String::new());
    for _ in 0..DURATION.as_millis() / POLL_INTERVAL.as_millis() {
        let missing = BODIES - bodies.len().min(BODIES);
        bodies.extend((0..missing.min(BODIES / 10)).filter_map(|_| body(address)));
        most = most.max(target.cluster.memory_bytes(node, "VmRSS"));
        if let Some(status) = target.cluster.ended(node)? {
            (ends, bodies) = (ends + 1, Vec::new());
            how = status.to_string();
            target.cluster.start_specially(node, &specially)?;
        }
        target.rest(POLL_INTERVAL)?;
    }
    target.note(format!("{ends} ends ({how}), at most {} MiB", most >> 20));
    drop(bodies);
    if target.cluster.ended(node)?.is_some() {
        target.cluster.start_specially(node, &specially)?;
    }
    target.served().map(drop)
}

/// Begins to send a body that does not end.
fn body(address: SocketAddr) -> Option<TcpStream> {
    let mut stream = TcpStream::connect_timeout(&address, CONNECT_TIMEOUT).ok()?;
    stream.set_nonblocking(true).ok()?;
    let length = BODY_BYTES + 1;
    let head = format!(
        "POST /v2/accounts HTTP/1.1\r\nhost: x\r\ncontent-type: application/json\r\n\
         content-length: {length}\r\n\r\n"
    );
    stream.write_all(head.as_bytes()).ok()?;
    // A partial write is fine.
    let taken = stream.write(&vec![b' '; BODY_BYTES]).ok()?;
    (taken > 0).then_some(stream)
}
