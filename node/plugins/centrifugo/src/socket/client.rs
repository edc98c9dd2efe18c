//! Authenticated client of a WebSocket connection.

use std::sync::Arc;

use cluster::request::Trace;
use entity::{Caller, Problem};
use futures::FutureExt;
use futures::future::{BoxFuture, Shared};
use gateway::problem::{NOT_READY, TOKEN_EXPIRED, TOKEN_INVALID};
use tokio::time::{Instant, timeout_at};

use super::disconnect::{DisconnectCode, EXPIRED, INVALID_TOKEN, NOT_NOW, SILENT};
use super::transport::TOKEN_VERIFIED;
use crate::plugin::RealtimeState;

/// The authenticated caller, or why authentication failed.
pub(super) type AuthenticationResult = Result<Caller, SocketAuthError>;

/// Why a client could not be authenticated.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(super) enum SocketAuthError {
    /// The token is not valid, or not any more.
    Invalid,
    /// The session of the token has lasted as long as it may.
    Expired,
    /// The token cannot be verified now.
    Later(Problem),
}

impl From<SocketAuthError> for DisconnectCode {
    fn from(why: SocketAuthError) -> Self {
        match why {
            SocketAuthError::Invalid => INVALID_TOKEN,
            SocketAuthError::Expired => EXPIRED,
            SocketAuthError::Later(_) => NOT_NOW,
        }
    }
}

/// A connected client, identified by its token.
pub(super) struct SocketClient {
    pub(super) token: Arc<str>,
    verified: Shared<BoxFuture<'static, AuthenticationResult>>,
    begun: Instant,
}

impl SocketClient {
    pub(super) fn new(realtime: &Arc<RealtimeState>, token: Arc<str>) -> Self {
        let verified = verify(Arc::clone(realtime), Arc::clone(&token)).boxed().shared();
        Self { token, verified, begun: Instant::now() }
    }

    /// The caller. The token is verified again after a failure or after `TOKEN_VERIFIED`; all requests in
    /// between share one verification.
    pub(super) fn verified(
        &mut self,
        realtime: &Arc<RealtimeState>,
    ) -> Shared<BoxFuture<'static, AuthenticationResult>> {
        let has_failed = matches!(self.verified.peek(), Some(Err(_)));
        if has_failed || self.begun.elapsed() > TOKEN_VERIFIED {
            *self = Self::new(realtime, Arc::clone(&self.token));
        }
        self.verified.clone()
    }
}

async fn verify(realtime: Arc<RealtimeState>, token: Arc<str>) -> AuthenticationResult {
    if token.is_empty() {
        return Ok(Caller::Anyone);
    }
    let verified = realtime.gateway.authenticator.identify(&token, Trace::default());
    match timeout_at(Instant::now() + realtime.gateway.request_timeout, verified).await {
        Ok(Ok(caller)) => Ok(caller),
        Ok(Err(problem)) if problem.class == TOKEN_INVALID => Err(SocketAuthError::Invalid),
        Ok(Err(problem)) if problem.class == TOKEN_EXPIRED => Err(SocketAuthError::Expired),
        Ok(Err(problem)) => Err(SocketAuthError::Later(problem)),
        Err(_late) => Err(SocketAuthError::Later(
            NOT_READY.because("The token cannot be verified now. Try again."),
        )),
    }
}

/// Fails if this node needs other nodes and none responds, so that its clients reconnect to another one.
pub(super) fn check_can_serve(realtime: &RealtimeState) -> Result<(), DisconnectCode> {
    if realtime.gateway.client.node().is_alone() {
        probe::sometimes!(AloneReported);
        return Err(SILENT);
    }
    Ok(())
}
