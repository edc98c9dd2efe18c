//! Revocation: a request ends with its credentials, also while its response streams or its socket is open.

use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use axum::body::{Body as AxumBody, HttpBody};
use cluster::request::Trace;
use entity::{Problem, Refusal, Time};
use futures::future::BoxFuture;
use futures::{FutureExt, StreamExt, stream};
use gateway::Gateway;
use gateway::keys::{ApiKey, ApiKeyError, KeyCache, is_copied};
use gateway::problem::{NOT_READY, TOKEN_EXPIRED};
use http_body_util::{BodyStream, StreamBody};
use http_cache::Body;
use jwt::Claims;
use tokio::time::{Instant, sleep, sleep_until, timeout_at};

/// Interval at which a token, or a key that the node has no copy of, is verified again. The read cache answers.
const PERIOD: Duration = Duration::from_secs(1);

/// How long a request goes on whose credentials cannot be verified: longer than a failover.
const UNVERIFIED_MAX: Duration = Duration::from_secs(10);

/// How long a JWT is accepted after its `exp`, because clocks differ.
const JWT_LEEWAY: Duration = Duration::from_mins(1);

/// The end of the credentials of a request. The default never comes.
#[derive(Default)]
pub(crate) struct Revocation(Option<BoxFuture<'static, Problem>>);

impl Revocation {
    /// Comes when a key is revoked or expires.
    pub(crate) fn of_key(keys: &KeyCache, key: &ApiKey, secret: &str) -> Self {
        let (keys, secret) = (keys.clone(), secret.to_owned());
        if is_copied(&secret) {
            let key = key.clone();
            let ended = async move {
                keys.ended(&key, &secret).map(|_| ApiKeyError::Unknown.problem()).await
            };
            return Self(Some(ended.boxed()));
        }
        Self(Some(Box::pin(async move { refusal(|| keys.verify_client(&secret).boxed()).await })))
    }

    /// Comes when the session of a token ends, or its account is suspended or deleted.
    pub(crate) fn of_token(gateway: &Arc<Gateway>, token: &str) -> Self {
        let (gateway, token) = (Arc::clone(gateway), token.to_owned());
        Self(Some(Box::pin(async move {
            refusal(|| gateway.authenticator.identify(&token, Trace::default()).boxed()).await
        })))
    }

    /// Comes when a JWT is no longer accepted.
    pub(crate) fn of_jwt(claims: &Claims, now: Time) -> Self {
        let end =
            Instant::now() + (claims.expiry() + JWT_LEEWAY).saturating_sub(now.since(Time(0)));
        Self(Some(
            sleep_until(end).map(|()| TOKEN_EXPIRED.because("The token has expired.")).boxed(),
        ))
    }

    /// Waits until the credentials have ended.
    pub(crate) async fn wait(&mut self) -> Problem {
        match &mut self.0 {
            Some(ended) => ended.await,
            None => std::future::pending().await,
        }
    }

    /// Has a body break off when the credentials end.
    pub(crate) fn limit(self, body: Body) -> AxumBody {
        let Some(ended) = self.0.filter(|_| !body.is_end_stream()) else {
            return AxumBody::new(body);
        };
        let (mut ended, mut frames) = (ended.fuse(), BodyStream::new(body));
        AxumBody::new(StreamBody::new(stream::poll_fn(move |cx| match ended.poll_unpin(cx) {
            Poll::Ready(problem) => Poll::Ready(Some(Err(problem.detail.into()))),
            Poll::Pending => frames.poll_next_unpin(cx),
        })))
    }
}

/// Verifies credentials until they are refused, or cannot be verified for long.
async fn refusal<'a, T>(verify: impl Fn() -> BoxFuture<'a, Result<T, Problem>>) -> Problem {
    let mut deadline = None;
    loop {
        sleep(PERIOD).await;
        let until = *deadline.get_or_insert_with(|| Instant::now() + UNVERIFIED_MAX);
        match timeout_at(until, verify()).await {
            Ok(Ok(_)) => deadline = None,
            Ok(Err(problem)) if problem.class.status < 500 => return problem,
            Ok(Err(_)) if Instant::now() < until => {}
            Ok(Err(_)) | Err(_) => {
                return NOT_READY.because("The credentials cannot be verified now. Try again.");
            }
        }
    }
}
