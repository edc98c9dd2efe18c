//! Connection to the server of the shared cache, with a timeout for each command and a circuit breaker.
//!
//! Only a background task connects, so no request waits for that. The `ConnectionManager` of the crate would keep a
//! connection on which nothing is answered, and does not try again after a refused password.
#![expect(
    deprecated,
    reason = "the provider of rustls is ring, which has no post-quantum key exchange"
)]

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use redis::{Cmd, ErrorKind, FromRedisValue, RedisError};
use rustls::crypto::ring::default_provider;
use tasks::{NodeContext, Shared};

use super::settings::SharedCacheServer;
use super::topology::{RedisTransport, health_check, within};

/// Failed commands in a row that open the circuit breaker: the connection is closed, and nothing is sent.
const FAILURES_MAX: u32 = 3;

/// Interval of health checks, and of attempts to connect.
const CHECK_PERIOD: Duration = Duration::from_secs(1);

/// One connection, which all requests of a node share.
pub(super) struct SharedCacheConnection {
    server: SharedCacheServer,
    /// None while the circuit breaker is open.
    link: Shared<Option<OpenConnection>>,
    errors: AtomicU64,
}

struct OpenConnection {
    connection: RedisTransport,
    /// Failed commands in a row.
    failures: u32,
    /// Whether an error was logged. A full server would fill the log too.
    has_warned: bool,
}

impl SharedCacheConnection {
    /// Not connected yet: see [`SharedCacheConnection::maintain`].
    pub(super) fn new(server: SharedCacheServer) -> Self {
        // The crate takes the provider of the process for TLS. This fails if there is one already.
        default_provider().install_default().ok();
        Self { server, link: Shared::new(None), errors: AtomicU64::new(0) }
    }

    /// Connects, and checks the connection, until the node ends.
    pub(super) async fn maintain(self: Arc<Self>, context: NodeContext) {
        let (server, mut has_warned) = (&self.server, false);
        loop {
            if self.is_up() {
                self.run::<()>(&health_check()).await;
            } else {
                match Box::pin(server.connect()).await {
                    Ok(connection) => {
                        tracing::info!(?server, "shared cache connected");
                        has_warned = false;
                        self.link.with(|it| {
                            *it = Some(OpenConnection { connection, failures: 0, has_warned });
                        });
                    }
                    Err(error) => {
                        self.errors.fetch_add(1, Ordering::Relaxed);
                        if !std::mem::replace(&mut has_warned, true) {
                            tracing::warn!(
                                ?server,
                                error = text(&error),
                                "shared cache unreachable"
                            );
                        }
                    }
                }
            }
            context.sleep(CHECK_PERIOD).await;
        }
    }

    /// Whether commands are sent.
    pub(super) fn is_up(&self) -> bool {
        self.link.with(|it| it.is_some())
    }

    /// Failed commands and attempts to connect.
    pub(super) fn errors(&self) -> u64 {
        self.errors.load(Ordering::Relaxed)
    }

    /// Sends a command. None if it has failed, which is counted and logged here, or the circuit breaker is open.
    pub(super) async fn run<T: FromRedisValue>(&self, command: &Cmd) -> Option<T> {
        let mut connection = self.link.with(|it| Some(it.as_ref()?.connection.clone()))?;
        let reply = within(self.server.timeout, connection.query::<T>(command)).await;
        self.errors.fetch_add(reply.is_err().into(), Ordering::Relaxed);
        self.link.with(|link| {
            if link.take_if(|it| it.note(reply.as_ref().err()) >= FAILURES_MAX).is_some() {
                tracing::warn!(server = ?self.server, "shared cache disconnected after failed commands");
            }
        });
        reply.ok()
    }
}

impl OpenConnection {
    /// Notes how a command has ended. Returns the failures in a row.
    fn note(&mut self, error: Option<&RedisError>) -> u32 {
        if let Some(error) = error
            && !std::mem::replace(&mut self.has_warned, true)
        {
            tracing::warn!(error = text(error), "shared cache command failed");
        }
        self.failures = match error.map(RedisError::code) {
            // A full server still answers reads.
            None | Some(Some("OOM")) => 0,
            // The server has become a replica. A new connection may lead to the primary.
            Some(Some("READONLY")) => FAILURES_MAX,
            Some(_) => self.failures + 1,
        };
        self.failures
    }
}

/// An error for the log. A server that does not know `AUTH` repeats the password in its reply.
fn text(error: &RedisError) -> String {
    if error.kind() == ErrorKind::AuthenticationFailed {
        return "authentication failed".to_owned();
    }
    error.to_string()
}
