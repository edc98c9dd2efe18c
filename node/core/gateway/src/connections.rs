//! Connection tracking: limits the number of client connections, and drains them at shutdown.

use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use config::Config;
use tasks::Shared;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore, watch};
use tokio::time::{sleep, timeout};

use crate::early_hints::HintQueue;
use crate::keep_alive::KeepAlive;
use crate::peer::Remote;
use crate::stream::ClientStream;
use crate::{http1, http2};

/// Longest time that requests in flight get to end when the server stops.
pub const DRAIN_MAX: Duration = Duration::from_secs(5);

/// How long a client may take to read the rest of a last response.
pub(crate) const FINISH_MAX: Duration = Duration::from_secs(10);

/// Most bytes of the head of a request. Longer ones are answered 431 without being read.
pub(crate) const HEAD_BYTES_MAX: usize = 64 * 1024;

/// Connections under way, up to a bound. Clones share state.
#[derive(Clone)]
pub struct ConnectionTracker {
    keep_alive: KeepAlive,
    permits: Arc<Semaphore>,
    connections_max: usize,
    end: watch::Sender<bool>,
}

/// A connection, as long as it is held: a socket is held by its session.
#[derive(Debug)]
pub struct Connection {
    ended: watch::Receiver<bool>,
    finishing: Notify,
    pub(crate) hints: Shared<HintQueue>,
    permit: Arc<OwnedSemaphorePermit>,
}

impl Connection {
    /// Waits until the server stops.
    pub async fn ended(&self) {
        // A sender that is gone says as much.
        self.ended.clone().wait_for(|it| *it).await.map(drop).ok();
    }

    /// Says that the last response has been written. The connection, or in HTTP/2 the stream, ends when it has been
    /// sent, or ten seconds later: its client may never read it.
    pub fn finish(&self) {
        self.finishing.notify_one();
    }

    /// The handle for one request of an HTTP/2 connection.
    pub(crate) fn for_stream(&self) -> Arc<Self> {
        let (ended, permit) = (self.ended.clone(), Arc::clone(&self.permit));
        Arc::new(Self { ended, finishing: Notify::new(), hints: Shared::default(), permit })
    }

    pub(crate) async fn finished(&self) {
        self.finishing.notified().await;
        sleep(FINISH_MAX).await;
    }
}

impl ConnectionTracker {
    /// There are no connections yet.
    pub fn new(config: &Config) -> Self {
        let keep_alive = KeepAlive::new(config);
        let connections_max = config.memory_shares().connections_max;
        let permits = Arc::new(Semaphore::new(connections_max));
        Self { keep_alive, permits, connections_max, end: watch::Sender::new(false) }
    }

    /// Waits until there is room for one more connection.
    ///
    /// # Panics
    ///
    /// Never: permits are not closed.
    pub async fn enter(&self) -> Arc<Connection> {
        let permit = Arc::clone(&self.permits).acquire_owned().await.expect("it is never closed");
        Arc::new(Connection {
            ended: self.end.subscribe(),
            finishing: Notify::new(),
            hints: Shared::default(),
            permit: Arc::new(permit),
        })
    }

    /// Speaks HTTP/2, or HTTP/1.1 and what that is upgraded to, until one side ends it or the server stops.
    pub async fn serve<S>(self, stream: S, remote: Remote, router: Router, held: Arc<Connection>)
    where
        S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
    {
        let mut stream = ClientStream::new(stream);
        let is_http2 = tokio::select! {
            biased;
            read = timeout(self.keep_alive.header_timeout, stream.begins_with(http2::PREFACE)) => read,
            () = held.ended() => return,
        };
        let Ok(Ok(is_http2)) = is_http2 else { return };
        if is_http2 {
            // Boxed: connections of HTTP/1.1 need no room for it.
            return Box::pin(http2::serve(stream, remote, router, held, self.keep_alive)).await;
        }
        http1::serve(stream, remote, router, held, self.keep_alive).await;
    }

    /// Notifies all connections of the shutdown, and waits until they have closed, for at most [`DRAIN_MAX`].
    ///
    /// # Panics
    ///
    /// Never: `config` bounds how many there are.
    pub async fn close(&self) {
        self.end.send_replace(true);
        let all = u32::try_from(self.connections_max).expect("at most a million");
        // Sockets have left their connections, and hold their permits.
        if timeout(DRAIN_MAX, self.permits.acquire_many(all)).await.is_err() {
            let connections = self.connections_max - self.permits.available_permits();
            tracing::warn!(
                connections,
                "connections closed after a drain timeout of {DRAIN_MAX:?}"
            );
        }
    }
}
