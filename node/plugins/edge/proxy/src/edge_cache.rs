//! The edge cache of a node.

use std::fmt;
use std::sync::Arc;

use axum::body::Body as AxumBody;
use axum::extract::Request;
use axum::response::Response;
use boot::world;
use config::Config;
use futures::FutureExt;
use gateway::part::OpenError;
use http_body_util::BodyExt;
use runtime::client::Client;

use crate::disk_space::keep_free;
use crate::http_cache::{
    Body, CacheStats, DiskTierConfig, HttpCache, HttpCacheConfig, Origin, OriginError, SecondTier,
};
use crate::purges::follow;
use crate::shared::{SharedCache, SharedCounts};

/// The folder within the data folder that has large bodies.
const FOLDER: &str = "cache";

/// The edge cache of a node.
pub struct EdgeCache {
    cache: HttpCache,
    shared: Option<Arc<SharedCache>>,
}

impl EdgeCache {
    /// An empty cache, as the configuration says. Call it within a runtime: it follows the purges of the cluster.
    pub(crate) fn open(
        config: &Config,
        client: &Client,
        shared: Option<Arc<SharedCache>>,
    ) -> Result<Self, OpenError> {
        let context = client.router().peers().context().clone();
        let disk = DiskTierConfig {
            folder: config.data.join(FOLDER),
            bytes_max: config.cache_disk_mib << 20,
        };
        let supervisor = client.supervisor().clone();
        let cache = HttpCache::open(HttpCacheConfig {
            memory_bytes_max: config.memory_shares().cache_mib << 20,
            disk: Some(disk),
            clock: Arc::new(world::wall),
            spawn: Arc::new(move |task| drop(supervisor.spawn("cache.fetch", task))),
        });
        let cache = cache.map_err(|error| {
            OpenError::Io("cannot empty the folder of the edge cache".to_owned(), error)
        })?;
        let (folder, free_bytes_min) = (config.data.clone(), config.disk_free_min_mib << 20);
        let freed = cache.clone();
        client.supervisor().keep("cache.disk", move || {
            keep_free(context.clone(), folder.clone(), free_bytes_min, freed.clone())
        });
        let (follower, purged) = (client.clone(), cache.clone());
        let tier = shared.clone();
        let follow = move || follow(follower.clone(), purged.clone(), tier.clone());
        client.supervisor().keep("cache.purges", follow);
        Ok(Self { cache, shared })
    }

    /// What it has done, and has.
    pub(crate) fn counts(&self) -> CacheStats {
        self.cache.counts()
    }

    /// What it has done with the shared cache, if there is one.
    pub(crate) fn shared_counts(&self) -> Option<SharedCounts> {
        self.shared.as_ref().map(|it| it.counts())
    }

    /// Serves a request out of the cache, with responses of an origin inside the node: an async function that gets the
    /// requests which the cache cannot answer. They are purged by their path: `/media/…`.
    ///
    /// # Errors
    ///
    /// When the origin has not responded, because the node stops or the function has panicked.
    pub async fn serve<F>(
        &self,
        request: Request,
        origin: impl Fn(Request) -> F + Send + Sync + 'static,
    ) -> Result<Response, OriginError>
    where
        F: Future<Output = Response> + Send + 'static,
    {
        within(&self.cache, None, request, origin).await
    }

    /// As [`EdgeCache::serve`], for responses that are expensive to make: nodes share them, if there is a shared cache.
    ///
    /// # Errors
    ///
    /// As [`EdgeCache::serve`].
    pub async fn serve_shared<F>(
        &self,
        request: Request,
        origin: impl Fn(Request) -> F + Send + Sync + 'static,
    ) -> Result<Response, OriginError>
    where
        F: Future<Output = Response> + Send + 'static,
    {
        within(&self.cache, self.second_tier(), request, origin).await
    }

    /// Serves a request to the [`site`] of an upstream.
    pub(crate) async fn serve_site(
        &self,
        site: &str,
        request: Request<Body>,
        origin: &Origin,
    ) -> Result<Response<Body>, OriginError> {
        self.cache.serve_with(self.second_tier(), site, request, origin).await
    }

    fn second_tier(&self) -> Option<Arc<dyn SecondTier>> {
        Some(self.shared.clone()?)
    }
}

/// What the addresses of an upstream begin with in the cache. Many upstreams redirect from http to https.
pub(crate) fn site(scheme: &str, host: &str) -> String {
    format!("{scheme}://{host}")
}

/// Serves a request out of a cache in front of a function.
///
/// # Errors
///
/// [`OriginError`] from the cache.
pub async fn within<F>(
    cache: &HttpCache,
    second_tier: Option<Arc<dyn SecondTier>>,
    request: Request,
    origin: impl Fn(Request) -> F + Send + Sync + 'static,
) -> Result<Response, OriginError>
where
    F: Future<Output = Response> + Send + 'static,
{
    let origin: Origin = Arc::new(move |request| {
        let response = origin(request.map(AxumBody::new));
        response.map(|it| Ok(it.map(streaming))).boxed()
    });
    let response = cache.serve_with(second_tier, "", request.map(streaming), &origin).await?;
    Ok(response.map(AxumBody::new))
}

pub(crate) fn streaming(body: AxumBody) -> Body {
    if hyper::body::Body::is_end_stream(&body) {
        // This one needs no allocation.
        return Body::default();
    }
    body.map_err(Into::into).boxed_unsync()
}

impl fmt::Debug for EdgeCache {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("EdgeCache").field("cache", &self.cache).finish_non_exhaustive()
    }
}
