//! Authenticated client of a WebSocket connection.

use std::sync::Arc;

use cluster::request::Trace;
use entity::{Caller, Problem};
use futures::FutureExt;
use futures::future::{BoxFuture, Shared};
use gateway::problem::{NOT_READY, TOKEN_EXPIRED, TOKEN_INVALID};
use tokio::time::{Instant, timeout_at};

use super::disconnect::{Disconnect, EXPIRED, INVALID_TOKEN, NOT_NOW, SILENT};
use super::upgrade::TOKEN_VERIFIED;
use crate::part::Realtime;

/// The authenticated caller, or why authentication failed.
pub(super) type Verified = Result<Caller, Unverified>;

/// Why a client could not be authenticated.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(super) enum Unverified {
    /// The token is not valid, or not any more.
    Invalid,
    /// The session of the token has lasted as long as it may.
    Expired,
    /// The token cannot be verified now.
    Later(Problem),
}

impl From<Unverified> for Disconnect {
    fn from(why: Unverified) -> Self {
        match why {
            Unverified::Invalid => INVALID_TOKEN,
            Unverified::Expired => EXPIRED,
            Unverified::Later(_) => NOT_NOW,
        }
    }
}

/// A connected client, identified by its token.
pub(super) struct Client {
    pub(super) token: String,
    verified: Shared<BoxFuture<'static, Verified>>,
    begun: Instant,
}

impl Client {
    pub(super) fn new(realtime: &Arc<Realtime>, token: String) -> Self {
        let verified = verify(Arc::clone(realtime), token.clone()).boxed().shared();
        Self { token, verified, begun: Instant::now() }
    }

    /// The caller. The token is verified again after a failure or after `TOKEN_VERIFIED`; all requests in
    /// between share one verification.
    pub(super) fn verified(
        &mut self,
        realtime: &Arc<Realtime>,
    ) -> Shared<BoxFuture<'static, Verified>> {
        let has_failed = matches!(self.verified.peek(), Some(Err(_)));
        if has_failed || self.begun.elapsed() > TOKEN_VERIFIED {
            *self = Self::new(realtime, std::mem::take(&mut self.token));
        }
        self.verified.clone()
    }
}

async fn verify(realtime: Arc<Realtime>, token: String) -> Verified {
    if token.is_empty() {
        return Ok(Caller::Anyone);
    }
    let verified = realtime.gateway.authenticator.identify(&token, Trace::default());
    match timeout_at(Instant::now() + realtime.gateway.request_timeout, verified).await {
        Ok(Ok(caller)) => Ok(caller),
        Ok(Err(problem)) if problem.class == TOKEN_INVALID => Err(Unverified::Invalid),
        Ok(Err(problem)) if problem.class == TOKEN_EXPIRED => Err(Unverified::Expired),
        Ok(Err(problem)) => Err(Unverified::Later(problem)),
        Err(_late) => Err(Unverified::Later(
            NOT_READY.because("The token cannot be verified now. Try again."),
        )),
    }
}

/// A node can do nothing for its clients if it needs other nodes and none answers.
///
/// # Errors
///
/// Then they had better connect to another one.
pub(super) fn is_of_use(realtime: &Realtime) -> Result<(), Disconnect> {
    if realtime.gateway.client.node().is_alone() {
        probe::sometimes!(AloneReported);
        return Err(SILENT);
    }
    Ok(())
}
