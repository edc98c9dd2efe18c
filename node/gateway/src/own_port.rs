//! A TCP port of a part's own, for protocols that are not HTTP.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use runtime::supervisor::Supervisor;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Semaphore;

use crate::part::{Mount, OpenError};
use crate::server::accept;

/// A port that is being served.
struct OwnPort<S> {
    name: &'static str,
    listener: TcpListener,
    permits: Arc<Semaphore>,
    supervisor: Supervisor,
    serve: S,
}

impl Mount<'_> {
    /// Listens at an address, and yields it with the port that the system chose. Each connection is a task that the
    /// supervisor calls `name`; those above `connections_max` wait. Its requests enter by
    /// [`Gateway::enter`](crate::Gateway::enter).
    ///
    /// # Errors
    ///
    /// The address cannot be bound.
    pub fn listen<F>(
        &mut self,
        name: &'static str,
        address: SocketAddr,
        connections_max: usize,
        serve: impl Fn(TcpStream, IpAddr) -> F + Send + Sync + 'static,
    ) -> Result<SocketAddr, OpenError>
    where
        F: Future<Output = ()> + Send + 'static,
    {
        let failed = |error| OpenError::Io(format!("cannot listen on {address}"), error);
        let listener = bind(address).map_err(failed)?;
        let bound = listener.local_addr().map_err(failed)?;
        let supervisor = self.gateway.client.supervisor();
        let permits = Arc::new(Semaphore::new(connections_max));
        let port =
            Arc::new(OwnPort { name, listener, permits, supervisor: supervisor.clone(), serve });
        supervisor.keep(name, move || Arc::clone(&port).run());
        Ok(bound)
    }
}

impl<S, F> OwnPort<S>
where
    S: Fn(TcpStream, IpAddr) -> F,
    F: Future<Output = ()> + Send + 'static,
{
    async fn run(self: Arc<Self>) {
        while let Ok(permit) = Arc::clone(&self.permits).acquire_owned().await {
            let (stream, from) = accept(&self.listener).await;
            let serving = Box::pin((self.serve)(stream, from.ip().to_canonical()));
            self.supervisor.spawn(self.name, async move {
                serving.await;
                drop(permit);
            });
        }
    }
}

fn bind(address: SocketAddr) -> io::Result<TcpListener> {
    let listener = std::net::TcpListener::bind(address)?;
    listener.set_nonblocking(true)?;
    TcpListener::from_std(listener)
}
