//! The cache, from request to response.

use std::sync::Arc;
use std::time::SystemTime;
use std::{fmt, io};

use futures::future::{BoxFuture, join_all};
use http::{Method, Request, Response};

use super::body::Body;
use super::counts::{CacheCounters, CacheOutcome, CacheStats};
use super::fetch::OriginRequest;
use super::flights::InflightFetches;
use super::index::{BodyTier, Purge};
use super::second_tier::SecondTier;
use super::store::{CacheStore, DiskTierConfig};
use crate::http_cache::rules::headers::remove_of_connection;
use crate::http_cache::rules::invalidation::{invalidates, named};
use crate::http_cache::rules::status::{CacheHandling, ForwardReason};

/// What is in front of: an async function from request to response.
pub type Origin = Arc<
    dyn Fn(Request<Body>) -> BoxFuture<'static, Result<Response<Body>, OriginError>> + Send + Sync,
>;

/// Source of the current time.
type Clock = Arc<dyn Fn() -> SystemTime + Send + Sync>;

/// Starts a task.
type Spawn = Arc<dyn Fn(BoxFuture<'static, ()>) + Send + Sync>;

/// Why an origin has no response.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
pub enum OriginError {
    /// It cannot be reached, or does not speak HTTP.
    #[error("the origin cannot be reached: {0}")]
    Unreachable(String),
    /// It does not respond in time.
    #[error("the origin does not respond in time")]
    Late,
}

/// What a cache works with.
pub struct HttpCacheConfig {
    /// Most bytes in memory.
    pub memory_bytes_max: u64,
    /// Space for large bodies. None: they are not stored.
    pub disk: Option<DiskTierConfig>,
    /// Source of the current time.
    pub clock: Clock,
    /// Starts a task that belongs to the node.
    pub spawn: Spawn,
}

/// A shared HTTP cache. Clones share state.
#[derive(Clone)]
pub struct HttpCache(pub(crate) Arc<HttpCacheInner>);

pub(crate) struct HttpCacheInner {
    pub(crate) store: Arc<CacheStore>,
    pub(crate) flights: Arc<InflightFetches>,
    pub(crate) clock: Clock,
    pub(crate) spawn: Spawn,
    pub(crate) counters: CacheCounters,
}

impl HttpCache {
    /// An empty cache.
    ///
    /// # Errors
    ///
    /// When the folder cannot be emptied.
    pub fn open(setup: HttpCacheConfig) -> io::Result<Self> {
        let HttpCacheConfig { memory_bytes_max, disk, clock, spawn } = setup;
        let store = Arc::new(CacheStore::open(memory_bytes_max, disk)?);
        let (flights, counters) = (Arc::default(), CacheCounters::default());
        Ok(Self(Arc::new(HttpCacheInner { store, flights, clock, spawn, counters })))
    }

    /// Answers a request, with a stored response if there is one. `site`, such as `https://example.com`, is put before path
    /// and query of the request: this is the address by which the response is stored and purged.
    ///
    /// # Errors
    ///
    /// When the origin fails and there is no stored response that may be served instead.
    pub async fn serve(
        &self,
        site: &str,
        request: Request<Body>,
        origin: &Origin,
    ) -> Result<Response<Body>, OriginError> {
        self.serve_with(None, site, request, origin).await
    }

    /// As [`HttpCache::serve`], but a second tier is asked before the origin, and gets what the origin responds.
    ///
    /// # Errors
    ///
    /// As [`HttpCache::serve`].
    pub async fn serve_with(
        &self,
        second_tier: Option<Arc<dyn SecondTier>>,
        site: &str,
        request: Request<Body>,
        origin: &Origin,
    ) -> Result<Response<Body>, OriginError> {
        let key = address(site, request.uri().path_and_query().map_or("/", |it| it.as_str()));
        let response = if matches!(*request.method(), Method::GET | Method::HEAD) {
            let (head, _no_body) = request.into_parts();
            self.read(OriginRequest {
                key: key.into(),
                head,
                origin: Arc::clone(origin),
                second_tier,
            })
            .await
        } else {
            self.change(second_tier, site, key, request, origin).await
        };
        if response.is_err() {
            self.0.counters.count(CacheOutcome::Failed);
        }
        response
    }

    /// Drops stored responses. Those that were asked for before and arrive later are not stored.
    pub fn purge(&self, purge: Purge) {
        self.0.store.index.with(|it| it.purge(purge));
    }

    /// Deletes files until `bytes` are freed, or no file is left.
    pub fn free_disk(&self, bytes: u64) {
        self.0.store.evict(BodyTier::Disk, bytes);
    }

    /// Counters and sizes of the cache.
    pub fn counts(&self) -> CacheStats {
        let HttpCacheInner { store, counters, .. } = &*self.0;
        CacheStats {
            requests: counters.read(),
            entries: store.index.with(|it| it.len()) as u64,
            memory_bytes: store.memory.taken(),
            disk_bytes: store.disk.taken(),
        }
    }

    /// Forwards a request that may change something, and drops what it makes invalid.
    async fn change(
        &self,
        second_tier: Option<Arc<dyn SecondTier>>,
        site: &str,
        key: String,
        mut request: Request<Body>,
        origin: &Origin,
    ) -> Result<Response<Body>, OriginError> {
        let (method, uri) = (request.method().clone(), request.uri().clone());
        remove_of_connection(request.headers_mut());
        let response = origin(request).await?;
        if invalidates(&method, response.status()) {
            let named = named(&uri, site, response.headers());
            let mut deletions = Vec::new();
            for key in named.iter().map(|it| address(site, it)).chain([key]) {
                // The second tier first, or a request in between would bring the response back from there.
                deletions.extend(second_tier.clone().map(|it| it.invalidate(&key)));
                self.purge(Purge::Address(key));
            }
            join_all(deletions).await;
        }
        Ok(self.forwarded(response, ForwardReason::Method))
    }

    /// Finishes a response that is not stored.
    pub(crate) fn forwarded(
        &self,
        mut response: Response<Body>,
        why: ForwardReason,
    ) -> Response<Body> {
        self.0.counters.count(CacheOutcome::Bypass);
        remove_of_connection(response.headers_mut());
        let handling = CacheHandling::Forwarded { why, is_stored: false, is_collapsed: false };
        handling.add_to(response.headers_mut());
        response
    }
}

/// The address by which a response is stored.
fn address(site: &str, path_and_query: &str) -> String {
    format!("{site}{path_and_query}")
}

impl fmt::Debug for HttpCache {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Cache({:?})", self.counts())
    }
}
