//! Loopback ports that stay reserved before a node has bound them, and while it is down.

use std::io;
use std::net::{Ipv4Addr, SocketAddr, TcpListener, UdpSocket};
use std::ops::Range;

/// Below the ephemeral ports, which the system may give to any socket.
const RANGE: Range<u16> = 12_000..16_000;

/// Reserved ports. Each is even, and a socket on the next one locks it against all processes until this is dropped.
#[derive(Debug, Default)]
pub struct ReservedPorts(Vec<UdpSocket>);

impl ReservedPorts {
    /// Reserves one more port, for TCP and UDP.
    pub fn reserve(&mut self) -> io::Result<SocketAddr> {
        for port in RANGE.step_by(2) {
            let address = SocketAddr::from((Ipv4Addr::LOCALHOST, port));
            if let Ok(lock) = UdpSocket::bind((address.ip(), port + 1))
                && UdpSocket::bind(address).is_ok()
                && TcpListener::bind(address).is_ok()
            {
                self.0.push(lock);
                return Ok(address);
            }
        }
        Err(io::Error::other(format!("no loopback port in {RANGE:?} is free")))
    }
}
