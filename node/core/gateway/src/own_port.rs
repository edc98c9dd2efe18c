//! A part's own TCP port, for protocols other than HTTP.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use runtime::supervisor::Supervisor;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::{interval, timeout};

use crate::connections::{Connection, ConnectionTracker};
use crate::part::{Mount, OpenError};
use crate::safety::SafetySettings;
use crate::server::{RENEW_PERIOD, accept, listen};
use crate::tls::{AcceptedTls, TlsTerminator};

/// A port that a part requests.
#[derive(Clone, Copy, Debug)]
pub struct PortSpec {
    /// The name of its supervised tasks.
    pub name: &'static str,
    pub address: SocketAddr,
    /// The response to a remote client that has to use TLS and does not. Without one the port never terminates TLS.
    pub plain_refusal: Option<&'static [u8]>,
}

/// A connection's byte stream, with or without TLS.
pub trait ConnectionIo: AsyncRead + AsyncWrite + Send + Unpin {}

impl<S: AsyncRead + AsyncWrite + Send + Unpin> ConnectionIo for S {}

pub struct AcceptedConnection {
    pub stream: Box<dyn ConnectionIo>,
    pub from: SocketAddr,
    /// The address that the client has connected to.
    pub to: SocketAddr,
    /// Signals the node's shutdown, which waits until this is dropped.
    pub connection: Arc<Connection>,
}

struct OwnPort<S> {
    port: PortSpec,
    listener: TcpListener,
    tls: TlsTerminator,
    greeting_max: Duration,
    connections: ConnectionTracker,
    supervisor: Supervisor,
    serve: S,
}

impl Mount<'_> {
    /// Listens on a port, with the node's certificates, and returns the bound address. Each connection is a task; those
    /// above `connections_max` wait. Its requests enter by [`Gateway::enter`](crate::Gateway::enter).
    ///
    /// # Errors
    ///
    /// The address cannot be bound, or the certificate cannot be read.
    pub fn listen<F>(
        &mut self,
        port: PortSpec,
        serve: impl Fn(AcceptedConnection) -> F + Send + Sync + 'static,
    ) -> Result<SocketAddr, OpenError>
    where
        F: Future<Output = ()> + Send + 'static,
    {
        let failed = |error| OpenError::Io(format!("cannot listen on {}", port.address), error);
        let mut tls = TlsTerminator::default();
        if port.plain_refusal.is_some() {
            tls = TlsTerminator::open(&self.config.tls_cert_file, &self.config.tls_key_file)
                .map_err(failed)?;
            tls.hosts.set(self.find().unwrap_or_default());
            // A client of such a protocol begins with its password.
            tls.plain_networks = SafetySettings::read(self.config)?.plain_networks;
        }
        let listener = listen(port.address).map_err(failed)?;
        let bound = listener.local_addr().map_err(failed)?;
        let supervisor = self.gateway.client.supervisor();
        let served = Arc::new(OwnPort {
            port,
            listener,
            tls,
            greeting_max: self.config.header_timeout,
            connections: self.connections.clone(),
            supervisor: supervisor.clone(),
            serve,
        });
        supervisor.keep(port.name, move || Arc::clone(&served).run());
        Ok(bound)
    }
}

impl<S, F> OwnPort<S>
where
    S: Fn(AcceptedConnection) -> F + Send + Sync + 'static,
    F: Future<Output = ()> + Send + 'static,
{
    async fn run(self: Arc<Self>) {
        let (mut tls, mut renewal) = (self.tls.clone(), interval(RENEW_PERIOD));
        loop {
            let connection = self.connections.enter().await;
            tokio::select! {
                biased;
                () = connection.ended() => break,
                _ = renewal.tick() => tls.renew(),
                (stream, from) = accept(&self.listener) => {
                    let serving = Arc::clone(&self).serve(tls.clone(), stream, from, connection);
                    self.supervisor.spawn(self.port.name, serving);
                }
            }
        }
        // Never return: the supervisor would restart the task.
        std::future::pending::<()>().await;
    }

    async fn serve(
        self: Arc<Self>,
        tls: TlsTerminator,
        stream: TcpStream,
        from: SocketAddr,
        connection: Arc<Connection>,
    ) {
        let from = SocketAddr::new(from.ip().to_canonical(), from.port());
        let Ok(to) = stream.local_addr() else { return };
        let greeting = tls.greet(stream, from.ip(), self.port.plain_refusal.unwrap_or_default());
        let greeted = tokio::select! {
            greeted = timeout(self.greeting_max, greeting) => greeted,
            () = connection.ended() => return,
        };
        let stream: Box<dyn ConnectionIo> = match greeted {
            Ok(Ok(AcceptedTls::Plain(stream))) => Box::new(stream),
            Ok(Ok(AcceptedTls::Secured(stream))) => stream,
            Ok(Err(error)) => return tracing::debug!(%from, %error, "client handshake failed"),
            Err(_late) => return tracing::debug!(%from, "client handshake timed out"),
        };
        Box::pin((self.serve)(AcceptedConnection { stream, from, to, connection })).await;
    }
}
