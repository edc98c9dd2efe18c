//! Slow clients: some send a byte now and then, some send nothing at all, and some open sockets and never
//! authenticate.

use std::io::{ErrorKind, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use tokio::time::Instant;

use crate::cluster::{CONNECT_TIMEOUT, NODES, NetworkMode};
use crate::cluster_under_test::{ChaosFault, ClusterUnderTest};
use crate::error::ChaosError;

/// Clients of each kind at each node.
const CLIENTS: usize = 150;

/// Duration of the fault.
const DURATION: Duration = Duration::from_secs(16);

/// Pause between bytes.
const PACE: Duration = Duration::from_millis(500);

/// The nodes' timeout for a request head or for authentication, with a margin.
const GREETING_MAX: Duration = Duration::from_secs(13);

/// A request head that never ends.
const HEAD: &str = "GET /livez HTTP/1.1\r\nhost: x\r\nx: ";

/// A WebSocket upgrade request.
pub(super) const UPGRADE: &str = "GET /connection/websocket HTTP/1.1\r\nhost: x\r\nupgrade: websocket\r\n\
                       connection: upgrade\r\nsec-websocket-version: 13\r\n\
                       sec-websocket-key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n";

pub(super) const SLOW_CLIENTS: ChaosFault = ChaosFault {
    name: "slow-clients",
    about: "to each node come 150 clients that send a byte every half second, 150 that say nothing, and 150 \
            sockets on which nobody says who it is",
    network_mode: NetworkMode::Loopback,
    passing: &[],
    unnoticed: true,
    possible: || Ok(()),
    inject,
};

/// The behaviour of a slow client.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum SlowClientKind {
    /// It sends a byte now and then.
    Dripping,
    /// It sends nothing.
    Silent,
    /// It opens a WebSocket, and sends nothing on it.
    Socket,
}

struct SlowClient {
    kind: SlowClientKind,
    stream: TcpStream,
}

fn inject(target: &mut ClusterUnderTest<'_>) -> Result<(), ChaosError> {
    let mut slow = Vec::new();
    for node in 1..=NODES {
        for _ in 0..CLIENTS {
            for kind in [SlowClientKind::Dripping, SlowClientKind::Silent, SlowClientKind::Socket] {
                slow.push(SlowClient::new(kind, target.cluster.address(node))?);
            }
        }
    }
    let (began, mut last) = (Instant::now(), Duration::ZERO);
    while began.elapsed() < DURATION {
        let mut left = Vec::new();
        for client in slow {
            left.extend(client.step());
        }
        slow = left;
        if !slow.is_empty() {
            last = began.elapsed();
        }
        target.rest(PACE)?;
    }
    target.note(format!("the last of them was sent away after {:.1} s", last.as_secs_f64()));
    if last > GREETING_MAX {
        let kinds = [SlowClientKind::Dripping, SlowClientKind::Silent, SlowClientKind::Socket];
        let left = kinds.map(|kind| (slow.iter().filter(|it| it.kind == kind).count(), kind));
        return Err(ChaosError::broken(format!("after {last:?} there are still {left:?}")));
    }
    Ok(())
}

impl SlowClient {
    fn new(kind: SlowClientKind, address: SocketAddr) -> Result<Self, ChaosError> {
        let failed = || ChaosError::io("a slow client");
        let mut stream = TcpStream::connect_timeout(&address, CONNECT_TIMEOUT).map_err(failed())?;
        stream.set_nonblocking(true).map_err(failed())?;
        let says = match kind {
            SlowClientKind::Dripping => HEAD,
            SlowClientKind::Silent => "",
            SlowClientKind::Socket => UPGRADE,
        };
        stream.write_all(says.as_bytes()).map_err(failed())?;
        Ok(Self { kind, stream })
    }

    /// Takes the client's next step; none if the node has closed its connection.
    fn step(mut self) -> Option<Self> {
        if self.kind == SlowClientKind::Dripping {
            self.stream.write_all(b"x").ok()?;
        }
        let mut said = [0; 1_024];
        match self.stream.read(&mut said) {
            // The response to the WebSocket upgrade does not end the connection.
            Ok(1..) if self.kind == SlowClientKind::Socket => Some(self),
            Err(error) if error.kind() == ErrorKind::WouldBlock => Some(self),
            Ok(_) | Err(_) => None,
        }
    }
}
