//! Edge cache of a node, with its disk space monitor, metrics and purges.

use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use axum::body::Body as AxumBody;
use axum::extract::Request;
use axum::http::Uri;
use axum::response::Response;
use boot::world;
use cluster::stream::{PAGE_ITEMS_MAX, StreamId};
use config::Config;
use entity::{Data, Offset, Stream};
use files::purges::api::{PURGES_MAX, Purge as LoggedPurge, PurgeLog, PurgeLogId, Purges, Target};
use futures::FutureExt;
use gateway::metrics::{add, as_float};
use gateway::part::OpenError;
use http_body_util::BodyExt;
use prometheus::proto::MetricFamily;
use prometheus::{GaugeVec, IntCounterVec, IntGauge, Opts, Registry};
use runtime::client::{Client, address};
use runtime::follow::StreamReaderEvent;
use schemars::JsonSchema;
use serde::Serialize;
use tasks::NodeContext;

use crate::http_cache::{
    CacheBody, CacheOrigin, CacheOutcome, CachePurge, CacheStats, DiskTierConfig, HttpCache,
    HttpCacheConfig, OriginError, SecondTier,
};
use crate::routes::host_name;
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

    pub(crate) fn counts(&self) -> CacheStats {
        self.cache.counts()
    }

    /// Counters of the shared cache, if there is one.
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
        request: Request<CacheBody>,
        origin: &CacheOrigin,
    ) -> Result<Response<CacheBody>, OriginError> {
        self.cache.serve_with(self.second_tier(), site, request, origin).await
    }

    fn second_tier(&self) -> Option<Arc<dyn SecondTier>> {
        Some(self.shared.clone()?)
    }
}

/// The prefix of an upstream's cache keys. It has the scheme, since many upstreams redirect from
/// http to https.
pub(crate) fn site(scheme: &str, host: &str) -> String {
    format!("{scheme}://{host}")
}

/// Serves a request out of a cache in front of a function.
pub async fn within<F>(
    cache: &HttpCache,
    second_tier: Option<Arc<dyn SecondTier>>,
    request: Request,
    origin: impl Fn(Request) -> F + Send + Sync + 'static,
) -> Result<Response, OriginError>
where
    F: Future<Output = Response> + Send + 'static,
{
    let origin: CacheOrigin = Arc::new(move |request| {
        let response = origin(request.map(AxumBody::new));
        response.map(|it| Ok(it.map(streaming))).boxed()
    });
    let response = cache.serve_with(second_tier, "", request.map(streaming), &origin).await?;
    Ok(response.map(AxumBody::new))
}

pub(crate) fn streaming(body: AxumBody) -> CacheBody {
    if hyper::body::Body::is_end_stream(&body) {
        // An empty body needs no allocation.
        return CacheBody::default();
    }
    body.map_err(Into::into).boxed_unsync()
}

impl fmt::Debug for EdgeCache {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("EdgeCache").field("cache", &self.cache).finish_non_exhaustive()
    }
}

// Disk space monitor of the edge cache: its files give way before the disk counts as nearly full.

/// Poll interval for free disk space.
const PERIOD: Duration = Duration::from_secs(1);

/// The margin kept free above the configured minimum is that minimum divided by this.
const MARGIN_DIVISOR: u64 = 4;

/// Deletes files of the cache while fewer than this many bytes are free, and some more, until the node ends.
async fn keep_free(context: NodeContext, folder: PathBuf, free_bytes_min: u64, cache: HttpCache) {
    let wanted = free_bytes_min + free_bytes_min / MARGIN_DIVISOR;
    loop {
        // The node itself reports a disk that cannot be measured.
        if let Ok(found) = rustix::fs::statvfs(&folder) {
            let free = found.f_bavail.saturating_mul(found.f_frsize);
            cache.free_disk(wanted.saturating_sub(free));
        }
        context.sleep(PERIOD).await;
    }
}

/// The cache's metrics, for Prometheus.
pub(crate) fn metrics(counts: &CacheStats, shared: Option<SharedCounts>) -> Vec<MetricFamily> {
    let registry = Registry::new();
    let requests = "Requests to the edge cache by result.";
    let requests = Opts::new("roost_cache_requests_total", requests);
    let requests = IntCounterVec::new(requests, &["result"]).expect("sound names");
    for outcome in CacheOutcome::ALL {
        requests.with_label_values(&[outcome.name()]).inc_by(counts.of(outcome));
    }
    add(&registry, requests);
    let bytes = Opts::new("roost_cache_bytes", "Size of the edge cache by tier.");
    let bytes = GaugeVec::new(bytes, &["tier"]).expect("sound names");
    for (tier, size) in [("memory", counts.memory_bytes), ("disk", counts.disk_bytes)] {
        bytes.with_label_values(&[tier]).set(as_float(size));
    }
    add(&registry, bytes);
    if let Some(shared) = shared {
        add_shared(&registry, shared);
    }
    registry.gather()
}

fn add_shared(registry: &Registry, counts: SharedCounts) {
    let SharedCounts { is_up, hits, misses, writes, errors } = counts;
    let operations = "Operations on the shared cache by result.";
    let operations = Opts::new("roost_shared_cache_operations_total", operations);
    let operations = IntCounterVec::new(operations, &["result"]).expect("sound names");
    for (result, count) in [("hit", hits), ("miss", misses), ("written", writes), ("error", errors)]
    {
        operations.with_label_values(&[result]).inc_by(count);
    }
    add(registry, operations);
    let up = IntGauge::new("roost_shared_cache_up", "Whether the node uses the shared cache.");
    let up = up.expect("sound names");
    up.set(is_up.into());
    add(registry, up);
}

/// What the edge cache of a node has done since the node started, and has.
#[derive(Clone, Copy, Debug, JsonSchema, Serialize)]
pub(crate) struct CacheLine {
    /// Requests that were answered with stored responses.
    hits: u64,
    /// Requests that went to an origin.
    misses: u64,
    /// Bytes in memory.
    memory_bytes: u64,
    /// Bytes in files.
    disk_bytes: u64,
    /// The shared cache, if there is one.
    #[serde(skip_serializing_if = "Option::is_none")]
    shared: Option<SharedCounts>,
}

impl CacheLine {
    pub(crate) fn of(counts: &CacheStats, shared: Option<SharedCounts>) -> Self {
        let sum = |all: &[CacheOutcome]| all.iter().map(|it| counts.of(*it)).sum();
        Self {
            hits: sum(&[
                CacheOutcome::Hit,
                CacheOutcome::Shared,
                CacheOutcome::Stale,
                CacheOutcome::Collapsed,
            ]),
            misses: sum(&[CacheOutcome::Miss, CacheOutcome::Bypass, CacheOutcome::Failed]),
            memory_bytes: counts.memory_bytes,
            disk_bytes: counts.disk_bytes,
            shared,
        }
    }
}

// Follower of the purges that operators order: every node drops the responses as a purge arrives.

/// Pause before the stream is followed again.
const RETRY: Duration = Duration::from_millis(200);

/// Drops what operators purge, until the node ends.
///
/// The shared cache learns of a purge first, or a request in between would bring the response back from there.
pub(crate) async fn follow(client: Client, cache: HttpCache, shared: Option<Arc<SharedCache>>) {
    let context = client.router().peers().context().clone();
    let entity = address::<PurgeLog>(&PurgeLogId::ONLY);
    let stream = StreamId { entity, stream: Purges::TAG };
    let mut known: Option<Offset> = None;
    loop {
        // While the node does not know the cluster there is nothing to follow.
        if let Ok(mut events) = client.follower().read_changes(&stream) {
            while let Some(event) = events.recv().await {
                match event {
                    StreamReaderEvent::Item(at, item) => {
                        known = Some(at);
                        let purges = purges(&item);
                        if let Some(shared) = &shared {
                            shared.invalidations.with(|it| it.purge(at, &purges));
                        }
                        for purge in purges {
                            cache.purge(purge);
                        }
                    }
                    // Purges may have been missed since the last one that is known.
                    StreamReaderEvent::Begin(at) | StreamReaderEvent::Gap(at) => {
                        if known != Some(at)
                            && let Some(shared) = &shared
                        {
                            let history = history(&client, &stream, at).await;
                            shared.invalidations.with(|it| it.resume(at, &history));
                        }
                        // A node that starts has missed nothing if the log is empty.
                        if known.unwrap_or(Offset(0)) != at {
                            cache.purge(CachePurge::All);
                        }
                        known = Some(at);
                    }
                    StreamReaderEvent::Silence => {}
                }
            }
        }
        context.sleep(RETRY).await;
    }
}

/// The purges up to `last` that the log still has. With them a node can use shared entries from before its start.
async fn history(
    client: &Client,
    stream: &StreamId,
    last: Offset,
) -> Vec<(Offset, Vec<CachePurge>)> {
    let (mut history, mut from) = (Vec::new(), Offset(last.0.saturating_sub(PURGES_MAX) + 1));
    while from <= last {
        let page = client.follower().page(stream, from, PAGE_ITEMS_MAX).await;
        let page = page.inspect_err(|failure| {
            tracing::warn!(%failure, "reading the purge log failed; ignoring older shared cache entries");
        });
        let items = page.map_or_default(|it| it.items);
        let Some((end, _)) = items.last() else { break };
        from = Offset(end.0 + 1);
        let items = items.iter().filter(|(at, _)| *at <= last);
        history.extend(items.map(|(at, item)| (*at, purges(item))));
    }
    history
}

/// The purges in an item of the log.
fn purges(item: &[u8]) -> Vec<CachePurge> {
    match LoggedPurge::decode(item).map(|it| it.target) {
        Ok(Target::Url(url)) => addresses(&url).into_iter().map(CachePurge::Address).collect(),
        Ok(Target::Tag(tag)) => vec![CachePurge::Tag(tag)],
        // An unreadable item from a later release could purge anything.
        Ok(Target::All) | Err(_) => vec![CachePurge::All],
    }
}

/// The addresses by which the cache stores responses of a URL: those of an upstream begin with its site, others with
/// their paths.
pub fn addresses(url: &str) -> Vec<String> {
    let url = url.split('#').next().unwrap_or_default();
    // An invalid URL has no cache entry.
    let Ok(uri) = url.parse::<Uri>() else { return Vec::new() };
    let path = uri.path_and_query().map_or("/", |it| it.as_str());
    let host = uri.authority().map(|it| host_name(it.as_str()));
    let sites = host.iter().flat_map(|host| ["http", "https"].map(|it| site(it, host)));
    sites.chain([String::new()]).map(|it| it + path).collect()
}
