//! A fetch: requests a response from the origin, and decides whether it is stored. It goes on when its client has gone.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::SystemTime;

use http::header::CONTENT_LENGTH;
use http::request::Parts;
use http::response::Parts as ResponseParts;
use http::{HeaderMap, Method, Request, Response, StatusCode};
use http_body::Body as _;
use tokio::sync::{oneshot, watch};

use super::body::{Body, body, empty};
use super::entry::{CacheEntry, ENTRY_BYTES};
use super::flights::{InflightFetch, SharedFetchResult};
use super::index::BodyTier;
use super::recording::BodyRecorder;
use super::second_tier::{LocalOnly, SecondTier, SecondTierLookup, WholeResponse};
use super::serving::{HttpCacheInner, Origin};
use super::track::{BufferedContent, SharedBody};
use crate::http_cache::rules::freshness::{Exchange, Freshness, OriginFailure};
use crate::http_cache::rules::headers::remove_of_connection;
use crate::http_cache::rules::storing::storable;
use crate::http_cache::rules::tags::tags;
use crate::http_cache::rules::validation::{ask_for_all, ask_if_modified, updated};
use crate::http_cache::rules::vary::VarySelection;

/// A request for a response that is not stored, or stale.
#[derive(Clone)]
pub(crate) struct OriginRequest {
    pub(crate) key: Arc<str>,
    pub(crate) head: Parts,
    pub(crate) origin: Origin,
    pub(crate) second_tier: Option<Arc<dyn SecondTier>>,
}

/// One fetch.
pub(crate) struct OriginFetch {
    pub(crate) shared: Arc<HttpCacheInner>,
    pub(crate) asked: OriginRequest,
    pub(crate) stale: Option<Arc<CacheEntry>>,
    /// Those that wait for it.
    pub(crate) flight: Option<InflightFetch>,
    /// The client that has begun it. None in the background.
    pub(crate) client: Option<oneshot::Sender<OriginFetchResult>>,
}

/// Result of a fetch, for the client that began it.
pub(crate) enum OriginFetchResult {
    /// A response that others may read as well. The receiver keeps it arriving until the client reads it.
    Shared(SharedFetchResult, Option<watch::Receiver<BufferedContent>>),
    /// A response of the second tier, with a receiver as for `HttpCacheInner`.
    Adopted(Arc<CacheEntry>, watch::Receiver<BufferedContent>),
    /// A response for this client only.
    Own(Response<Body>),
}

/// A response that is about to be stored.
struct PendingEntry {
    entry: Arc<CacheEntry>,
    tier: BodyTier,
}

/// A response of the origin that was stored.
struct RecordedResponse {
    head: ResponseParts,
    exchange: Exchange,
    track: Arc<SharedBody>,
}

impl OriginRequest {
    /// The request as it goes to the origin.
    pub(crate) fn request(&self) -> Request<Body> {
        let mut head = self.head.clone();
        remove_of_connection(&mut head.headers);
        // No body is forwarded that it could be the length of.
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
        if let Some(RecordedResponse { head, exchange, track }) = self.ask_origin(purge_count).await
            && let Some(share) = share.filter(|_| head.extensions.get::<LocalOnly>().is_none())
            && let Some(body) = track.whole()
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
        self.land(SharedFetchResult::Stored(entry), None);
        Some(recording)
    }

    /// Asks the origin, and reads a response that may be stored to its end.
    async fn ask_origin(mut self, purge_count: u64) -> Option<RecordedResponse> {
        let mut request = self.asked.request();
        // It may be begun by a client that wants the headers only.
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
                self.land(fallback.unwrap_or(SharedFetchResult::Failed(error)), None);
                return None;
            }
        };
        let exchange = Exchange { sent_at, received_at: (self.shared.clock)() };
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
            self.land(fallback, None);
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
        let (reading, track) = (entry.body.content.subscribe(), Arc::clone(&entry.body));
        self.shared.flights.set_shared(&entry.key);
        self.land(SharedFetchResult::Stored(entry), Some(reading));
        recording.run(body).await;
        Some(RecordedResponse { head, exchange, track })
    }

    /// The stale response, if it may be served after this failure.
    fn fallback(&self, failure: OriginFailure) -> Option<SharedFetchResult> {
        let now = (self.shared.clock)();
        let stale = self.stale.as_ref().filter(|it| it.freshness.serves_in(failure, now))?;
        Some(SharedFetchResult::Fallback(Arc::clone(stale)))
    }

    /// The response as an entry, if it may be stored and there is a place for it.
    fn store(&self, head: &ResponseParts, exchange: Exchange) -> Option<PendingEntry> {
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
        exchange: Exchange,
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
            // Without space for its headers it is gone.
            self.land(SharedFetchResult::Unshared, None);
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
            flight.land(SharedFetchResult::Unshared);
        }
        self.land(SharedFetchResult::Stored(storing.entry), None);
        is_stored.then(|| RecordedResponse { head, exchange, track: Arc::clone(&stale.body) })
    }

    /// Gives a response that is not stored to the client that has begun the fetch.
    fn pass(mut self, head: ResponseParts, body: Body) {
        if let Some(stale) = self.stale.take().filter(|_| !head.status.is_server_error()) {
            self.shared.store.remove(&stale);
        }
        if let Some(flight) = self.flight {
            self.shared.flights.set_unshared(&self.asked.key, (self.shared.clock)());
            flight.land(SharedFetchResult::Unshared);
        }
        if let Some(client) = self.client {
            // A client that has gone needs no response.
            client.send(OriginFetchResult::Own(Response::from_parts(head, body))).ok();
        }
    }

    fn land(
        &mut self,
        landing: SharedFetchResult,
        reading: Option<watch::Receiver<BufferedContent>>,
    ) {
        if let Some(client) = self.client.take() {
            client.send(OriginFetchResult::Shared(landing.clone(), reading)).ok();
        }
        if let Some(flight) = self.flight.take() {
            flight.land(landing);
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
