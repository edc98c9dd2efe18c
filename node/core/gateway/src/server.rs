//! HTTP server: the listening socket of a node.

use std::io;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use config::Config;
use socket2::SockRef;
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::sync::watch;
use tokio::task::{JoinSet, yield_now};
use tokio::time::{interval, sleep, timeout};

use crate::certificates::CertificateSource;
use crate::connections::{Connection, ConnectionTracker, Responder};
use crate::peer::RemoteAddress;
use crate::tls::{AcceptedTls, PLAIN_REFUSED, TlsTerminator};

/// Pause after a failed accept, which is nearly always a lack of file descriptors.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// Connections that are accepted before the open ones have a turn. Their first requests cost time before any admission.
const ACCEPTS_AT_ONCE: u64 = 16;

/// Connections that may wait to be accepted; `net.core.somaxconn` caps it. The clients of a node that has died
/// reconnect all at once, and each that overflows the backlog waits a second or more for a TCP retransmission.
const BACKLOG: u32 = 16_384;

/// Unsent bytes of a connection above which the kernel takes no more; those in flight do not count. By default it holds
/// megabytes for a client that does not read, unseen by the limits and timeouts of the protocols.
const UNSENT_BYTES_MAX: u32 = 128 << 10;

/// Poll interval for a replaced TLS certificate for clients.
pub(crate) const RENEW_PERIOD: Duration = Duration::from_secs(10);

/// Serves one listening socket.
pub struct Server {
    listener: TcpListener,
    wire: ConnectionProtocol,
}

#[derive(Clone)]
struct ConnectionProtocol {
    connections: ConnectionTracker,
    tls: TlsTerminator,
    /// Timeout for detecting a client's protocol.
    greeting_max: Duration,
}

impl ConnectionProtocol {
    async fn serve(
        self,
        stream: TcpStream,
        from: SocketAddr,
        router: Responder,
        held: Arc<Connection>,
    ) {
        let greeting = self.tls.greet(stream, from.ip(), PLAIN_REFUSED);
        let greeted = tokio::select! {
            greeted = timeout(self.greeting_max, greeting) => greeted,
            () = held.ended() => return,
        };
        match greeted {
            Ok(Ok(AcceptedTls::Plain(stream))) => {
                let remote = RemoteAddress { address: from.ip(), is_secure: false };
                self.connections.serve(stream, remote, router, held).await;
            }
            Ok(Ok(AcceptedTls::Secured(stream))) => {
                let remote = RemoteAddress { address: from.ip(), is_secure: true };
                self.connections.serve(*stream, remote, router, held).await;
            }
            Ok(Err(error)) => tracing::debug!(%from, %error, "client handshake failed"),
            Err(_late) => tracing::debug!(%from, "client handshake timed out"),
        }
    }
}

impl Server {
    /// Binds the configured address, and loads the TLS files. Call it within a runtime.
    pub fn bind(config: &Config) -> io::Result<Self> {
        let tls = TlsTerminator::open(&config.tls_cert_file, &config.tls_key_file)?;
        let address = config.listen;
        let named = |error: io::Error| {
            io::Error::new(error.kind(), format!("cannot listen on {address}: {error}"))
        };
        let listener = listen(address).map_err(named)?;
        let wire = ConnectionProtocol {
            connections: ConnectionTracker::new(config),
            tls,
            greeting_max: config.header_timeout,
        };
        Ok(Self { listener, wire })
    }

    pub fn address(&self) -> io::Result<SocketAddr> {
        self.listener.local_addr()
    }

    /// The handle through which parts provide certificates once they are open.
    pub fn certificates(&self) -> CertificateSource {
        self.wire.tls.hosts.clone()
    }

    /// Serves each new connection with the current `router`, until `stop`. Then drains requests in flight, for at most
    /// [`DRAIN_MAX`](crate::connections::DRAIN_MAX).
    pub async fn run(mut self, router: watch::Receiver<Responder>, stop: impl Future<Output = ()>) {
        let mut connections = JoinSet::new();
        let mut stop = pin!(stop);
        let (mut renewal, mut accepted) = (interval(RENEW_PERIOD), 0_u64);
        loop {
            tokio::select! {
                () = &mut stop => break,
                ((stream, from), held) = self.accept() => {
                    let wire = self.wire.clone();
                    connections.spawn(wire.serve(stream, from, router.borrow().clone(), held));
                    accepted += 1;
                    if accepted.is_multiple_of(ACCEPTS_AT_ONCE) {
                        yield_now().await;
                    }
                }
                Some(_) = connections.join_next() => {}
                _ = renewal.tick() => self.wire.tls.renew(),
            }
        }
        drop(self.listener);
        self.wire.connections.close().await;
        connections.shutdown().await;
    }

    /// Accepts a connection once there is room for it.
    async fn accept(&self) -> ((TcpStream, SocketAddr), Arc<Connection>) {
        let held = self.wire.connections.enter().await;
        (accept(&self.listener).await, held)
    }
}

pub(crate) fn listen(address: SocketAddr) -> io::Result<TcpListener> {
    let socket = if address.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
    socket.set_reuseaddr(true)?;
    socket.bind(address)?;
    socket.listen(BACKLOG)
}

/// Accepts a connection, retrying on errors.
pub(crate) async fn accept(listener: &TcpListener) -> (TcpStream, SocketAddr) {
    loop {
        match listener.accept().await {
            Ok((stream, from)) => {
                // Responses are small, so Nagle's algorithm would only delay them.
                stream.set_nodelay(true).ok();
                // A system without this option only buffers more.
                SockRef::from(&stream).set_tcp_notsent_lowat(UNSENT_BYTES_MAX).ok();
                return (stream, from);
            }
            Err(error) => {
                tracing::warn!(%error, "cannot accept a connection");
                sleep(ACCEPT_PAUSE).await;
            }
        }
    }
}
