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
use gateway::keys::{ApiKey, ApiKeyError, is_copied};
use gateway::problem::{NOT_READY, TOKEN_EXPIRED};
use http_body_util::{BodyStream, StreamBody};
use jwt::Claims;
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep, sleep_until, timeout_at};

use crate::http_cache::Body;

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
    pub(crate) fn of_key(gateway: &Gateway, key: &ApiKey, secret: &str) -> Self {
        let (keys, secret) = (gateway.keys().clone(), secret.to_owned());
        if is_copied(&secret) {
            let key = key.clone();
            let ended = async move {
                keys.ended(&key, &secret).map(|_| ApiKeyError::Unknown.problem()).await
            };
            return Self(Some(ended.boxed()));
        }
        Self::in_task(gateway, async move { refusal(|| keys.verify_client(&secret).boxed()).await })
    }

    /// Comes when the session of a token ends, or its account is suspended or deleted.
    pub(crate) fn of_token(gateway: &Arc<Gateway>, token: &str) -> Self {
        let (own, token) = (Arc::clone(gateway), token.to_owned());
        Self::in_task(gateway, async move {
            refusal(|| own.authenticator.identify(&token, Trace::default()).boxed()).await
        })
    }

    /// Verifies in a task, once the request has lasted for a period. A body is not polled while its client is slow, and a
    /// lookup that is not polled holds up all who wait for the same answer of the read cache.
    fn in_task(gateway: &Gateway, refused: impl Future<Output = Problem> + Send + 'static) -> Self {
        let client = gateway.client.clone();
        Self(Some(Box::pin(async move {
            sleep(PERIOD).await;
            let (mut sender, receiver) = oneshot::channel();
            client.supervisor().spawn("proxy.revocations", async move {
                tokio::select! {
                    biased;
                    () = sender.closed() => {}
                    problem = refused => drop(sender.send(problem)),
                }
            });
            receiver.await.unwrap_or_else(|_| unverified())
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
        let until = *deadline.get_or_insert_with(|| Instant::now() + UNVERIFIED_MAX);
        match timeout_at(until, verify()).await {
            Ok(Ok(_)) => deadline = None,
            Ok(Err(problem)) if problem.class.status < 500 => return problem,
            Ok(Err(_)) if Instant::now() < until => {}
            Ok(Err(_)) | Err(_) => return unverified(),
        }
        sleep(PERIOD).await;
    }
}

fn unverified() -> Problem {
    NOT_READY.because("The credentials cannot be verified now. Try again.")
}
