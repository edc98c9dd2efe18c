//! Revocation: a request with a key of the keyring ends with that key, also while its response streams or its socket is open.

use std::task::Poll;

use axum::body::Body as AxumBody;
use entity::{Problem, Refusal};
use futures::future::BoxFuture;
use futures::{FutureExt, StreamExt, stream};
use gateway::keys::{ApiKey, ApiKeyError, KeyCache};
use http_body_util::{BodyStream, StreamBody};
use http_cache::Body;

/// The end of the key of a request. The default never comes.
#[derive(Default)]
pub(crate) struct Revocation(Option<BoxFuture<'static, ()>>);

impl Revocation {
    pub(crate) fn of(keys: KeyCache, key: ApiKey) -> Self {
        Self(Some(Box::pin(async move { drop(keys.ended(&key).await) })))
    }

    /// Waits until the key is revoked or has expired.
    pub(crate) async fn wait(&mut self) -> Problem {
        match &mut self.0 {
            Some(ended) => ended.await,
            None => std::future::pending().await,
        }
        ApiKeyError::Unknown.problem()
    }

    /// Has a body break off when the key ends.
    pub(crate) fn limit(self, body: Body) -> AxumBody {
        let Some(ended) = self.0 else { return AxumBody::new(body) };
        let (mut ended, mut frames) = (ended.fuse(), BodyStream::new(body));
        AxumBody::new(StreamBody::new(stream::poll_fn(move |cx| match ended.poll_unpin(cx) {
            Poll::Ready(()) => Poll::Ready(Some(Err("the key has ended".into()))),
            Poll::Pending => frames.poll_next_unpin(cx),
        })))
    }
}
