//! Request path of the cache: lookup, single-flight fetch from the origin, and responses built from stored entries.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, SystemTime};
use std::{fmt, io};

use futures::future::{BoxFuture, join_all};
use http::header::{
    ACCEPT_RANGES, AGE, AUTHORIZATION, CONTENT_LENGTH, CONTENT_RANGE, HeaderValue, RANGE,
};
use http::request::Parts;
use http::response::Parts as ResponseParts;
use http::{HeaderMap, Method, Request, Response, StatusCode};
use http_body::Body as _;
use tokio::sync::{oneshot, watch};

use super::body::{CacheBody, body, empty};
use super::locked::CacheLock;
use super::second_tier::{LocalOnly, SecondTier, SecondTierLookup, WholeResponse};
use super::shared_body::{BufferedContent, SharedBody};
use super::store::{
    BodyRecorder, BodyTier, CacheEntry, CachePurge, CacheStore, DiskTierConfig, ENTRY_BYTES,
};
use crate::http_cache::rules::freshness::{
    CacheDirectives, ExchangeTimes, Freshness, OriginFailure, storable,
};
use crate::http_cache::rules::headers::remove_of_connection;
use crate::http_cache::rules::invalidation::{invalidates, named, tags};
use crate::http_cache::rules::ranges::{RangeSelection, part};
use crate::http_cache::rules::status::{CacheHandling, ForwardReason};
use crate::http_cache::rules::validation::{
    ask_for_all, ask_if_modified, is_not_modified, updated,
};
use crate::http_cache::rules::vary::VarySelection;

/// The origin behind the cache: an async function from request to response.
pub type CacheOrigin = Arc<
    dyn Fn(Request<CacheBody>) -> BoxFuture<'static, Result<Response<CacheBody>, OriginError>>
        + Send
        + Sync,
>;

type CacheClock = Arc<dyn Fn() -> SystemTime + Send + Sync>;

type SpawnFn = Arc<dyn Fn(BoxFuture<'static, ()>) + Send + Sync>;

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

pub struct HttpCacheConfig {
    /// Most bytes in memory.
    pub memory_bytes_max: u64,
    /// Space for large bodies. None: they are not stored.
    pub disk: Option<DiskTierConfig>,
    pub clock: CacheClock,
    /// Starts a task that belongs to the node.
    pub spawn: SpawnFn,
}

/// A shared HTTP cache. Clones share state.
#[derive(Clone)]
pub struct HttpCache(pub(crate) Arc<HttpCacheInner>);

pub(crate) struct HttpCacheInner {
    pub(crate) store: Arc<CacheStore>,
    pub(crate) flights: Arc<InflightFetches>,
    pub(crate) clock: CacheClock,
    pub(crate) spawn: SpawnFn,
    pub(crate) counters: CacheCounters,
}

impl HttpCache {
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
        request: Request<CacheBody>,
        origin: &CacheOrigin,
    ) -> Result<Response<CacheBody>, OriginError> {
        self.serve_with(None, site, request, origin).await
    }

    /// As [`HttpCache::serve`], but a second tier is checked before the origin, and stores the origin's response.
    pub async fn serve_with(
        &self,
        second_tier: Option<Arc<dyn SecondTier>>,
        site: &str,
        request: Request<CacheBody>,
        origin: &CacheOrigin,
    ) -> Result<Response<CacheBody>, OriginError> {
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

    /// Drops stored responses. Those that were requested before and arrive later are not stored.
    pub fn purge(&self, purge: CachePurge) {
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
        mut request: Request<CacheBody>,
        origin: &CacheOrigin,
    ) -> Result<Response<CacheBody>, OriginError> {
        let (method, uri) = (request.method().clone(), request.uri().clone());
        remove_of_connection(request.headers_mut());
        let response = origin(request).await?;
        if invalidates(&method, response.status()) {
            let named = named(&uri, site, response.headers());
            let mut deletions = Vec::new();
            for key in named.iter().map(|it| address(site, it)).chain([key]) {
                // The second tier first, or a request in between would bring the response back from there.
                deletions.extend(second_tier.clone().map(|it| it.invalidate(&key)));
                self.purge(CachePurge::Address(key));
            }
            join_all(deletions).await;
        }
        Ok(self.forwarded(response, ForwardReason::Method))
    }

    /// Finishes a response that is not stored.
    pub(crate) fn forwarded(
        &self,
        mut response: Response<CacheBody>,
        why: ForwardReason,
    ) -> Response<CacheBody> {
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

/// Most times that a request waits for a fetch whose response may be for other request headers.
const WAITS_MAX: usize = 3;

type CacheResult = Result<Response<CacheBody>, OriginError>;

/// The result of a cache lookup.
struct CacheLookup {
    entry: Option<Arc<CacheEntry>>,
    /// The headers by which the address's responses vary, if none matches the request.
    others: Option<VarySelection>,
    /// The reason to report if the request is forwarded.
    why: ForwardReason,
}

impl CacheLookup {
    fn key(&self, asked: &OriginRequest) -> FlightKey {
        let selection = self.entry.as_ref().map(|it| &it.selection).or(self.others.as_ref());
        (Arc::clone(&asked.key), selection.cloned())
    }
}

/// How a request is forwarded.
enum ForwardPlan {
    /// The request goes to the origin unchanged.
    Pass,
    /// It fetches a response that may be stored.
    Fetch(Option<InflightFetch>),
    /// The request waits for another one's fetch.
    Wait(watch::Receiver<Option<SharedFetchResult>>),
}

impl HttpCache {
    pub(crate) async fn read(&self, asked: OriginRequest) -> CacheResult {
        for _ in 0..WAITS_MAX {
            let found = self.find(&asked);
            if let Some(entry) = self.servable(&asked, &found) {
                return self.hit(&entry, &asked).await;
            }
            if CacheDirectives::of(&asked.head.headers).has("only-if-cached") {
                return Ok(not_stored(found.why));
            }
            match self.plan(&asked, &found) {
                ForwardPlan::Pass => return self.pass(&asked, found.why).await,
                ForwardPlan::Fetch(flight) => return self.fetch(asked, found, flight).await,
                ForwardPlan::Wait(mut result) => {
                    let fetched =
                        result.wait_for(Option::is_some).await.ok().and_then(|it| it.clone());
                    if let Some(served) = self.share(&asked, fetched, found).await {
                        return served;
                    }
                }
            }
        }
        let found = self.find(&asked);
        self.fetch(asked, found, None).await
    }

    fn find(&self, asked: &OriginRequest) -> CacheLookup {
        let find = |it: &mut super::store::CacheIndex| it.find(&asked.key, &asked.head.headers);
        let (entry, others) = self.0.store.index.with(find);
        let why = match (&entry, &others) {
            (Some(_), _) => ForwardReason::Stale,
            (None, Some(_)) => ForwardReason::VaryMiss,
            (None, None) => ForwardReason::UriMiss,
        };
        CacheLookup { entry, others, why }
    }

    /// The stored response, if it is fresh, or may be served while it is validated in the background.
    fn servable(&self, asked: &OriginRequest, found: &CacheLookup) -> Option<Arc<CacheEntry>> {
        let (entry, now) = (found.entry.as_ref()?, (self.0.clock)());
        if entry.freshness.is_fresh(now) {
            return Some(Arc::clone(entry));
        }
        if !entry.freshness.serves_while_revalidating(now) {
            return None;
        }
        if let SingleFlightRole::Lead(flight) = self.0.flights.enter(found.key(asked)) {
            self.start(asked, Some(Arc::clone(entry)), Some(flight), None);
        }
        Some(Arc::clone(entry))
    }

    fn plan(&self, asked: &OriginRequest, found: &CacheLookup) -> ForwardPlan {
        let headers = &asked.head.headers;
        let is_unshared = self.0.flights.is_unshared(&asked.key, (self.0.clock)());
        if asked.head.method == Method::HEAD || is_unshared && headers.contains_key(RANGE) {
            return ForwardPlan::Pass;
        }
        // Responses to requests with credentials can rarely be shared.
        if is_unshared || headers.contains_key(AUTHORIZATION) {
            return ForwardPlan::Fetch(None);
        }
        match self.0.flights.enter(found.key(asked)) {
            SingleFlightRole::Lead(flight) => ForwardPlan::Fetch(Some(flight)),
            SingleFlightRole::Wait(result) => ForwardPlan::Wait(result),
        }
    }

    /// Answers with what another request has fetched. None if that is no answer to this one.
    async fn share(
        &self,
        asked: &OriginRequest,
        fetched: Option<SharedFetchResult>,
        found: CacheLookup,
    ) -> Option<CacheResult> {
        match fetched? {
            SharedFetchResult::Stored(entry) if entry.selection.matches(&asked.head.headers) => {
                if !entry.freshness.is_fresh((self.0.clock)()) {
                    let found = CacheLookup { entry: Some(entry), ..found };
                    return Some(self.fetch(asked.clone(), found, None).await);
                }
                let why = found.why;
                let handling =
                    CacheHandling::Forwarded { why, is_stored: true, is_collapsed: true };
                Some(self.answer(&entry, asked, handling, CacheOutcome::Collapsed).await)
            }
            SharedFetchResult::Fallback(entry) if entry.selection.matches(&asked.head.headers) => {
                Some(self.hit(&entry, asked).await)
            }
            SharedFetchResult::Failed(error) => Some(Err(error)),
            SharedFetchResult::Stored(_)
            | SharedFetchResult::Fallback(_)
            | SharedFetchResult::Unshared => None,
        }
    }

    /// Begins a fetch, and waits for its response.
    async fn fetch(
        &self,
        asked: OriginRequest,
        found: CacheLookup,
        flight: Option<InflightFetch>,
    ) -> CacheResult {
        let (client, fetched) = oneshot::channel();
        self.start(&asked, found.entry, flight, Some(client));
        let gone = |_| OriginError::Unreachable("the fetch was given up".to_owned());
        let why = found.why;
        match fetched.await.map_err(gone)? {
            OriginFetchResult::Shared(SharedFetchResult::Stored(entry), _reading) => {
                let handling =
                    CacheHandling::Forwarded { why, is_stored: true, is_collapsed: false };
                self.answer(&entry, &asked, handling, CacheOutcome::Miss).await
            }
            OriginFetchResult::Adopted(entry, _reading) => {
                let remaining = entry.freshness.remaining_seconds((self.0.clock)());
                let handling = CacheHandling::SharedHit { remaining };
                self.answer(&entry, &asked, handling, CacheOutcome::Shared).await
            }
            OriginFetchResult::Shared(SharedFetchResult::Fallback(entry), _) => {
                self.hit(&entry, &asked).await
            }
            OriginFetchResult::Shared(SharedFetchResult::Failed(error), _) => Err(error),
            // The request wants only a range of this response.
            OriginFetchResult::Own(response)
                if response.status() == StatusCode::OK
                    && asked.head.headers.contains_key(RANGE) =>
            {
                drop(response);
                self.pass(&asked, why).await
            }
            OriginFetchResult::Own(response) => Ok(self.forwarded(response, why)),
            OriginFetchResult::Shared(SharedFetchResult::Unshared, _) => {
                self.pass(&asked, why).await
            }
        }
    }

    fn start(
        &self,
        asked: &OriginRequest,
        stale: Option<Arc<CacheEntry>>,
        flight: Option<InflightFetch>,
        client: Option<oneshot::Sender<OriginFetchResult>>,
    ) {
        let shared = Arc::clone(&self.0);
        let fetch = OriginFetch { shared, asked: asked.clone(), stale, flight, client };
        (self.0.spawn)(Box::pin(fetch.run()));
    }

    /// Forwards a request as it is.
    async fn pass(&self, asked: &OriginRequest, why: ForwardReason) -> CacheResult {
        let response = (asked.origin)(asked.request()).await?;
        Ok(self.forwarded(response, why))
    }

    async fn hit(&self, entry: &CacheEntry, asked: &OriginRequest) -> CacheResult {
        let remaining = entry.freshness.remaining_seconds((self.0.clock)());
        let outcome = if remaining > 0 { CacheOutcome::Hit } else { CacheOutcome::Stale };
        self.answer(entry, asked, CacheHandling::Hit { remaining }, outcome).await
    }

    async fn answer(
        &self,
        entry: &CacheEntry,
        asked: &OriginRequest,
        handling: CacheHandling,
        outcome: CacheOutcome,
    ) -> CacheResult {
        let answer = |ahead_max| answer(entry, &asked.head, handling, (self.0.clock)(), ahead_max);
        let mut response = answer(AHEAD_BYTES_MAX);
        if response.is_none() {
            let part = (asked.origin)(asked.request()).await?;
            if part.status() == StatusCode::PARTIAL_CONTENT {
                return Ok(self.forwarded(part, ForwardReason::UriMiss));
            }
            // The origin ignores ranges, and is already sending the whole body.
            response = answer(u64::MAX);
        }
        self.0.counters.count(outcome);
        Ok(response.expect("nothing is too far ahead"))
    }
}

/// The response to a client that wants none of the origin.
fn not_stored(why: ForwardReason) -> Response<CacheBody> {
    let mut response = Response::new(empty());
    *response.status_mut() = StatusCode::GATEWAY_TIMEOUT;
    let handling = CacheHandling::Forwarded { why, is_stored: false, is_collapsed: false };
    handling.add_to(response.headers_mut());
    response
}

// A fetch: requests a response from the origin, and decides whether it is stored. It continues after its client has disconnected.

/// A request for a response that is not stored, or stale.
#[derive(Clone)]
pub(crate) struct OriginRequest {
    pub(crate) key: Arc<str>,
    pub(crate) head: Parts,
    pub(crate) origin: CacheOrigin,
    pub(crate) second_tier: Option<Arc<dyn SecondTier>>,
}

pub(crate) struct OriginFetch {
    pub(crate) shared: Arc<HttpCacheInner>,
    pub(crate) asked: OriginRequest,
    pub(crate) stale: Option<Arc<CacheEntry>>,
    /// The single flight that other requests wait for.
    pub(crate) flight: Option<InflightFetch>,
    /// The client that started the fetch. None for a background fetch.
    pub(crate) client: Option<oneshot::Sender<OriginFetchResult>>,
}

/// Result of a fetch, for the client that began it.
pub(crate) enum OriginFetchResult {
    /// A response that others may read as well. The receiver keeps it arriving until the client reads it.
    Shared(SharedFetchResult, Option<watch::Receiver<BufferedContent>>),
    /// A response of the second tier, with a receiver as in `Shared`.
    Adopted(Arc<CacheEntry>, watch::Receiver<BufferedContent>),
    /// A response for this client only.
    Own(Response<CacheBody>),
}

/// A response that is about to be stored.
struct PendingEntry {
    entry: Arc<CacheEntry>,
    tier: BodyTier,
}

/// A response of the origin that was stored.
struct RecordedResponse {
    head: ResponseParts,
    exchange: ExchangeTimes,
    buffer: Arc<SharedBody>,
}

impl OriginRequest {
    /// The request as it goes to the origin.
    pub(crate) fn request(&self) -> Request<CacheBody> {
        let mut head = self.head.clone();
        remove_of_connection(&mut head.headers);
        // No body is forwarded, so the length would be wrong.
        head.headers.remove(CONTENT_LENGTH);
        Request::from_parts(head, empty())
    }
}

impl OriginFetch {
    pub(crate) async fn run(mut self) {
        let purge_count = self.shared.store.index.with(|it| it.purge_count());
        // A fetch without a flight is hardly ever of a response for others: it is spared the round trip.
        let lookup = match self.asked.second_tier.take().filter(|_| self.flight.is_some()) {
            Some(tier) => {
                tier.look_up(Arc::clone(&self.asked.key), self.asked.head.headers.clone()).await
            }
            None => SecondTierLookup::Unavailable,
        };
        let share = match lookup {
            SecondTierLookup::Hit(found) => match self.adopt(&found, purge_count) {
                Some(recording) => return recording.run(body(found.body)).await,
                None => None,
            },
            SecondTierLookup::Miss(share) => Some(share),
            SecondTierLookup::Unavailable => None,
        };
        if let Some(RecordedResponse { head, exchange, buffer }) =
            self.ask_origin(purge_count).await
            && let Some(share) = share.filter(|_| head.extensions.get::<LocalOnly>().is_none())
            && let Some(body) = buffer.whole()
        {
            share(WholeResponse { head, exchange, body }).await;
        }
    }

    /// Stores a response of the second tier, and answers with it. None if it is stale or purged by now, or has no place.
    fn adopt(&mut self, found: &WholeResponse, purge_count: u64) -> Option<BodyRecorder> {
        let freshness = found.freshness().filter(|it| it.is_fresh((self.shared.clock)()))?;
        let length = found.body.len() as u64;
        let tier = self.shared.store.tier(length)?;
        let ResponseParts { status, headers, .. } = &found.head;
        let entry =
            Arc::new(self.entry(*status, headers, freshness, SharedBody::new(Some(length)))?);
        if !self.insert(&PendingEntry { entry: Arc::clone(&entry), tier }, purge_count) {
            return None;
        }
        let recording = BodyRecorder::new(&self.shared.store, &entry.body, entry.number);
        if let Some(client) = self.client.take() {
            client
                .send(OriginFetchResult::Adopted(
                    Arc::clone(&entry),
                    entry.body.content.subscribe(),
                ))
                .ok();
        }
        self.complete(SharedFetchResult::Stored(entry), None);
        Some(recording)
    }

    /// Fetches from the origin, and reads a response that may be stored to its end.
    async fn ask_origin(mut self, purge_count: u64) -> Option<RecordedResponse> {
        let mut request = self.asked.request();
        // A `HEAD` request may have started the fetch, but the cache needs the body.
        *request.method_mut() = Method::GET;
        ask_for_all(request.headers_mut());
        let is_conditional = self
            .stale
            .as_ref()
            .is_some_and(|it| ask_if_modified(request.headers_mut(), &it.headers));
        let sent_at = (self.shared.clock)();
        let response = match (self.asked.origin)(request).await {
            Ok(response) => response,
            Err(error) => {
                let fallback = self.fallback(OriginFailure::Unreachable);
                self.complete(fallback.unwrap_or(SharedFetchResult::Failed(error)), None);
                return None;
            }
        };
        let exchange = ExchangeTimes { sent_at, received_at: (self.shared.clock)() };
        let (mut head, body) = response.into_parts();
        remove_of_connection(&mut head.headers);
        if head.status == StatusCode::NOT_MODIFIED
            && let Some(stale) = self.stale.take().filter(|_| is_conditional)
        {
            return self.refresh(&stale, &head.headers, exchange, purge_count);
        }
        if matches!(head.status.as_u16(), 500 | 502 | 503 | 504)
            && let Some(fallback) = self.fallback(OriginFailure::ServerError)
        {
            self.complete(fallback, None);
            return None;
        }
        if let Some(length) = body.size_hint().exact().filter(|it| *it > 0) {
            head.headers.entry(CONTENT_LENGTH).or_insert(length.into());
        }
        let storing = self.store(&head, exchange);
        let storing = storing.filter(|it| self.insert(it, purge_count));
        let Some(PendingEntry { entry, .. }) = storing else {
            self.pass(head, body);
            return None;
        };
        let recording = BodyRecorder::new(&self.shared.store, &entry.body, entry.number);
        let (reading, buffer) = (entry.body.content.subscribe(), Arc::clone(&entry.body));
        self.shared.flights.set_shared(&entry.key);
        self.complete(SharedFetchResult::Stored(entry), Some(reading));
        recording.run(body).await;
        Some(RecordedResponse { head, exchange, buffer })
    }

    /// The stale response, if it may be served after this failure.
    fn fallback(&self, failure: OriginFailure) -> Option<SharedFetchResult> {
        let now = (self.shared.clock)();
        let stale = self.stale.as_ref().filter(|it| it.freshness.serves_in(failure, now))?;
        Some(SharedFetchResult::Fallback(Arc::clone(stale)))
    }

    /// The response as an entry, if it may be stored and there is a place for it.
    fn store(&self, head: &ResponseParts, exchange: ExchangeTimes) -> Option<PendingEntry> {
        let freshness = storable(&self.asked.head.headers, head, exchange)?;
        let length = head.headers.get(CONTENT_LENGTH).and_then(|it| it.to_str().ok()?.parse().ok());
        let length = if head.status == StatusCode::NO_CONTENT { Some(0) } else { length };
        let tier = self.shared.store.tier(length.unwrap_or(0))?;
        let entry = self.entry(head.status, &head.headers, freshness, SharedBody::new(length))?;
        let is_useful = entry.is_useful(exchange.received_at);
        is_useful.then_some(PendingEntry { entry: Arc::new(entry), tier })
    }

    fn entry(
        &self,
        status: StatusCode,
        headers: &HeaderMap,
        freshness: Freshness,
        body: Arc<SharedBody>,
    ) -> Option<CacheEntry> {
        let store = &self.shared.store;
        let selection = VarySelection::of(&self.asked.head.headers, headers)?;
        let bytes: usize = headers.iter().map(|(name, it)| name.as_str().len() + it.len()).sum();
        let mut space = store.lease(BodyTier::Memory);
        let bytes = (bytes + self.asked.key.len()) as u64;
        if !store.grow(BodyTier::Memory, &mut space, ENTRY_BYTES + bytes) {
            return None;
        }
        Some(CacheEntry {
            number: store.next_number(),
            key: Arc::clone(&self.asked.key),
            status,
            headers: headers.clone(),
            freshness,
            selection,
            tags: tags(headers),
            body,
            is_used: AtomicBool::new(false),
            _space: space,
        })
    }

    fn insert(&self, storing: &PendingEntry, purge_count: u64) -> bool {
        let (request, PendingEntry { entry, tier }) = (&self.asked.head.headers, storing);
        self.shared.store.index.with(|it| it.insert(entry, *tier, request, purge_count))
    }

    /// The origin says that the stale response is still valid.
    fn refresh(
        mut self,
        stale: &CacheEntry,
        news: &HeaderMap,
        exchange: ExchangeTimes,
        purge_count: u64,
    ) -> Option<RecordedResponse> {
        let headers = updated(&stale.headers, news);
        let mut response = Response::new(());
        (*response.status_mut(), *response.headers_mut()) = (stale.status, headers);
        let (head, ()) = response.into_parts();
        let body = Arc::clone(&stale.body);
        let freshness = storable(&self.asked.head.headers, &head, exchange);
        let is_storable = freshness.is_some();
        let freshness = freshness.unwrap_or_else(|| stale.freshness.clone());
        let Some(entry) = self.entry(head.status, &head.headers, freshness, body) else {
            // The entry is dropped if there is no space for its headers.
            self.complete(SharedFetchResult::Unshared, None);
            return None;
        };
        let is_in_file = entry.body.content.borrow().file.is_some();
        let tier = if is_in_file { BodyTier::Disk } else { BodyTier::Memory };
        let storing = PendingEntry { entry: Arc::new(entry), tier };
        let is_stored = is_storable && self.insert(&storing, purge_count);
        if !is_stored {
            self.shared.store.remove(stale);
        }
        if let Some(flight) = self.flight.take_if(|_| !is_storable) {
            // The new headers are for this client only: they may have its cookie.
            flight.complete(SharedFetchResult::Unshared);
        }
        self.complete(SharedFetchResult::Stored(storing.entry), None);
        is_stored.then(|| RecordedResponse { head, exchange, buffer: Arc::clone(&stale.body) })
    }

    /// Gives a response that is not stored to the client that has begun the fetch.
    fn pass(mut self, head: ResponseParts, body: CacheBody) {
        if let Some(stale) = self.stale.take().filter(|_| !head.status.is_server_error()) {
            self.shared.store.remove(&stale);
        }
        if let Some(flight) = self.flight {
            self.shared.flights.set_unshared(&self.asked.key, (self.shared.clock)());
            flight.complete(SharedFetchResult::Unshared);
        }
        if let Some(client) = self.client {
            // A client that has gone needs no response.
            client.send(OriginFetchResult::Own(Response::from_parts(head, body))).ok();
        }
    }

    fn complete(
        &mut self,
        result: SharedFetchResult,
        reading: Option<watch::Receiver<BufferedContent>>,
    ) {
        if let Some(client) = self.client.take() {
            client.send(OriginFetchResult::Shared(result.clone(), reading)).ok();
        }
        if let Some(flight) = self.flight.take() {
            flight.complete(result);
        }
    }
}

impl CacheEntry {
    /// Whether it is worth its space: it is fresh, or can be validated.
    fn is_useful(&self, now: SystemTime) -> bool {
        let has_validator = ask_if_modified(&mut HeaderMap::new(), &self.headers);
        has_validator
            || self.freshness.is_fresh(now)
            || self.freshness.serves_while_revalidating(now)
    }
}

// Single flight: requests that miss the same response wait for one fetch.

/// How long requests for an address do not wait for each other after a response that was not stored.
const UNSHARED: Duration = Duration::from_mins(1);

/// Most addresses that are remembered as unshared.
const UNSHARED_MAX: usize = 10_000;

/// Fetches in flight.
#[derive(Debug, Default)]
pub(crate) struct InflightFetches {
    inflight: CacheLock<BTreeMap<FlightKey, watch::Receiver<Option<SharedFetchResult>>>>,
    unshared: CacheLock<BTreeMap<Arc<str>, SystemTime>>,
}

/// An address, and the request headers that its responses are known to depend on.
pub(crate) type FlightKey = (Arc<str>, Option<VarySelection>);

/// Result of a fetch, for the requests that waited for it.
#[derive(Clone, Debug)]
pub(crate) enum SharedFetchResult {
    /// A response that is stored.
    Stored(Arc<CacheEntry>),
    /// A stale response, served because the origin has none.
    Fallback(Arc<CacheEntry>),
    /// A response for one client only.
    Unshared,
    Failed(OriginError),
}

/// A fetch in flight. The waiting requests retry if it is dropped.
#[derive(Debug)]
pub(crate) struct InflightFetch {
    flights: Arc<InflightFetches>,
    key: FlightKey,
    result: watch::Sender<Option<SharedFetchResult>>,
}

/// Role of a request after a cache miss.
pub(crate) enum SingleFlightRole {
    /// It fetches the response.
    Lead(InflightFetch),
    /// The request waits for another one's fetch.
    Wait(watch::Receiver<Option<SharedFetchResult>>),
}

impl InflightFetches {
    pub(crate) fn enter(self: &Arc<Self>, key: FlightKey) -> SingleFlightRole {
        self.inflight.with(|inflight| {
            if let Some(flight) = inflight.get(&key) {
                return SingleFlightRole::Wait(flight.clone());
            }
            let (result, waiting) = watch::channel(None);
            inflight.insert(key.clone(), waiting);
            SingleFlightRole::Lead(InflightFetch { flights: Arc::clone(self), key, result })
        })
    }

    /// Remembers that responses of an address are for one client each.
    fn set_unshared(&self, key: &Arc<str>, now: SystemTime) {
        self.unshared.with(|it| {
            if it.len() >= UNSHARED_MAX {
                it.retain(|_, until| *until > now);
            }
            if it.len() < UNSHARED_MAX {
                it.insert(Arc::clone(key), now + UNSHARED);
            }
        });
    }

    fn set_shared(&self, key: &str) {
        self.unshared.with(|it| it.remove(key));
    }

    fn is_unshared(&self, key: &str, now: SystemTime) -> bool {
        self.unshared.with(|it| it.get(key).is_some_and(|until| *until > now))
    }
}

impl InflightFetch {
    /// Notifies the waiting requests.
    fn complete(self, result: SharedFetchResult) {
        self.result.send_replace(Some(result));
    }
}

impl Drop for InflightFetch {
    fn drop(&mut self) {
        self.flights.inflight.with(|it| it.remove(&self.key));
    }
}

/// How far ahead of what has arrived a range may begin. One farther ahead is requested from the origin.
const AHEAD_BYTES_MAX: u64 = 4 << 20;

/// The response to a request. None if it requests a range that begins so far ahead of what has arrived.
pub(crate) fn answer(
    entry: &CacheEntry,
    request: &Parts,
    handling: CacheHandling,
    now: SystemTime,
    ahead_bytes_max: u64,
) -> Option<Response<CacheBody>> {
    let mut headers = entry.headers.clone();
    if !matches!(handling, CacheHandling::Forwarded { is_collapsed: false, .. }) {
        headers.insert(AGE, entry.freshness.age_seconds(now).into());
    }
    handling.add_to(&mut headers);
    if entry.status == StatusCode::OK && is_not_modified(&request.headers, &entry.headers) {
        headers.remove(CONTENT_LENGTH);
        return Some(respond(StatusCode::NOT_MODIFIED, headers, empty()));
    }
    let length = entry.body.length();
    if request.method == Method::HEAD {
        return Some(respond(entry.status, headers, empty()));
    }
    let Some(length) = length else {
        return Some(respond(entry.status, headers, entry.body.read(None)));
    };
    let part = match entry.status {
        StatusCode::OK => part(&request.headers, &entry.headers, length),
        _ => RangeSelection::Whole,
    };
    match part {
        RangeSelection::Whole => {
            if entry.status != StatusCode::NO_CONTENT {
                headers.insert(CONTENT_LENGTH, length.into());
            }
            Some(respond(entry.status, headers, entry.body.read(None)))
        }
        RangeSelection::Unsatisfiable => {
            headers.insert(CONTENT_RANGE, text(&format!("bytes */{length}")));
            headers.remove(CONTENT_LENGTH);
            Some(respond(StatusCode::RANGE_NOT_SATISFIABLE, headers, empty()))
        }
        RangeSelection::Bytes(range) => {
            if range.start.saturating_sub(entry.body.arrived_bytes()) > ahead_bytes_max {
                return None;
            }
            let (first, last) = (range.start, range.end - 1);
            headers.insert(CONTENT_RANGE, text(&format!("bytes {first}-{last}/{length}")));
            headers.insert(CONTENT_LENGTH, (range.end - first).into());
            headers.entry(ACCEPT_RANGES).or_insert(HeaderValue::from_static("bytes"));
            let body = entry.body.read(Some(range));
            Some(respond(StatusCode::PARTIAL_CONTENT, headers, body))
        }
    }
}

fn respond(status: StatusCode, headers: HeaderMap, body: CacheBody) -> Response<CacheBody> {
    let mut response = Response::new(body);
    (*response.status_mut(), *response.headers_mut()) = (status, headers);
    response
}

fn text(text: &str) -> HeaderValue {
    HeaderValue::from_bytes(text.as_bytes()).expect("it has no control characters")
}

/// How a request was answered.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum CacheOutcome {
    /// With a fresh stored response.
    Hit,
    /// With a fresh response of the second tier.
    Shared,
    /// With a stale stored response.
    Stale,
    /// With the response that another request had fetched meanwhile.
    Collapsed,
    /// With a response that was fetched and is stored now.
    Miss,
    /// With a response that was fetched and is not stored.
    Bypass,
    /// With an error, because the origin has failed.
    Failed,
}

impl CacheOutcome {
    /// All outcomes, in the order of the variants.
    pub const ALL: [Self; 7] = [
        Self::Hit,
        Self::Shared,
        Self::Stale,
        Self::Collapsed,
        Self::Miss,
        Self::Bypass,
        Self::Failed,
    ];

    pub fn name(self) -> &'static str {
        match self {
            Self::Hit => "hit",
            Self::Shared => "shared",
            Self::Stale => "stale",
            Self::Collapsed => "collapsed",
            Self::Miss => "miss",
            Self::Bypass => "bypass",
            Self::Failed => "failed",
        }
    }
}

/// Counters since the start of the cache, and its current size.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub struct CacheStats {
    /// Requests, in the order of [`CacheOutcome::ALL`].
    pub requests: [u64; CacheOutcome::ALL.len()],
    /// Stored responses.
    pub entries: u64,
    pub memory_bytes: u64,
    pub disk_bytes: u64,
}

impl CacheStats {
    /// Number of requests with this outcome.
    pub fn of(&self, outcome: CacheOutcome) -> u64 {
        self.requests[outcome as usize]
    }
}

#[derive(Debug, Default)]
pub(crate) struct CacheCounters([AtomicU64; CacheOutcome::ALL.len()]);

impl CacheCounters {
    pub(crate) fn count(&self, outcome: CacheOutcome) {
        self.0[outcome as usize].fetch_add(1, Ordering::Relaxed);
    }

    pub(crate) fn read(&self) -> [u64; CacheOutcome::ALL.len()] {
        self.0.each_ref().map(|it| it.load(Ordering::Relaxed))
    }
}
