//! Port probes: a machine answers a datagram to a port that no process has open with "port unreachable".
//!
//! The system reports that only to a connected socket, which that of the endpoint is not.

use std::collections::BTreeMap;
use std::io::{self, ErrorKind};
use std::net::{IpAddr, SocketAddr, UdpSocket};
use std::time::Duration;

use tasks::{Moment, Shared};

/// For how long a socket is used, in which an answer may arrive from another region. An older one may hold an answer from
/// before a restart.
const SOCKET_TTL: Duration = Duration::from_millis(300);

/// The sockets of recent probes, and when they were opened.
#[derive(Default)]
pub(crate) struct PortProbes(Shared<BTreeMap<SocketAddr, (Moment, UdpSocket)>>);

impl PortProbes {
    /// Sends an empty datagram, which an endpoint ignores. Returns whether it, or one shortly before, was refused.
    pub(crate) fn is_refused(&self, from: IpAddr, to: SocketAddr, now: Moment) -> bool {
        let probed = self.0.with(|sockets| {
            sockets.retain(|_, (opened, _)| now - *opened < SOCKET_TTL);
            let (opened, socket) = match sockets.remove(&to) {
                Some(open) => open,
                None => (now, connect(from, to)?),
            };
            socket.send(&[])?;
            let error = socket.take_error()?;
            sockets.insert(to, (opened, socket));
            error.map_or(Ok(()), Err)
        });
        probed.is_err_and(|it| it.kind() == ErrorKind::ConnectionRefused)
    }
}

fn connect(from: IpAddr, to: SocketAddr) -> io::Result<UdpSocket> {
    let socket = UdpSocket::bind((from, 0))?;
    socket.set_nonblocking(true)?;
    socket.connect(to)?;
    Ok(socket)
}

#[cfg(test)]
mod tests {
    use tasks::{ClockDrift, NodeContext};

    use super::*;

    #[tokio::test]
    async fn only_a_closed_port_refuses() {
        let (probes, now) =
            (PortProbes::default(), NodeContext::new(1, ClockDrift::default()).now());
        let open = UdpSocket::bind("127.0.0.1:0").unwrap();
        let to = open.local_addr().unwrap();
        let is_refused = || (0..100).any(|_| probes.is_refused(to.ip(), to, now));
        assert!(!is_refused());
        drop(open);
        assert!(is_refused());
    }
}
