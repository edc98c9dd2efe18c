//! Port to a second tier: a store outside the process, in which the caches of several nodes share responses.

use std::sync::Arc;
use std::time::{Duration, SystemTime};

use bytes::Bytes;
use futures::future::BoxFuture;
use http::HeaderMap;
use http::response::Parts;

use crate::http_cache::rules::freshness::{ExchangeTimes, Freshness, storable};

/// A store that is checked after a miss, before the origin. It returns no errors: a failure is a miss.
pub trait SecondTier: Send + Sync {
    /// Looks up a fresh response to a request with these headers, which no purge has dropped.
    fn look_up(
        self: Arc<Self>,
        address: Arc<str>,
        request: HeaderMap,
    ) -> BoxFuture<'static, SecondTierLookup>;

    /// Drops the responses of an address: for this cache at once, for others when the future ends.
    fn invalidate(self: Arc<Self>, address: &str) -> BoxFuture<'static, ()>;
}

pub enum SecondTierLookup {
    Hit(Box<WholeResponse>),
    /// No response is stored. The callback stores one that is fetched from now on.
    Miss(Box<dyn FnOnce(WholeResponse) -> BoxFuture<'static, ()> + Send>),
    /// The store cannot be used now.
    Unavailable,
}

/// A response with all of its body.
#[derive(Debug)]
pub struct WholeResponse {
    /// Status and headers, as the origin has sent them.
    pub head: Parts,
    /// When it was fetched. Its age counts from there, on every node.
    pub exchange: ExchangeTimes,
    pub body: Bytes,
}

/// Extension of a response that keeps it out of the second tier.
#[derive(Clone, Copy, Debug)]
pub struct LocalOnly;

impl WholeResponse {
    /// When it becomes stale. None if it never was fresh.
    pub fn fresh_until(&self) -> Option<SystemTime> {
        let received_at = self.exchange.received_at;
        let freshness = self.freshness().filter(|it| it.is_fresh(received_at))?;
        let seconds = freshness.remaining_seconds(received_at).cast_unsigned();
        received_at.checked_add(Duration::from_secs(seconds))
    }

    /// The cache that fetched it has judged the credentials of the request.
    pub(crate) fn freshness(&self) -> Option<Freshness> {
        storable(&HeaderMap::new(), &self.head, self.exchange)
    }
}
