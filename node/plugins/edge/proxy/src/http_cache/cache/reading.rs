//! Way of a GET or HEAD request: to a stored response, to the fetch of another request, or to the origin.

use std::sync::Arc;

use http::header::{AUTHORIZATION, RANGE};
use http::{Method, Response, StatusCode};
use tokio::sync::{oneshot, watch};

use super::answer::{AHEAD_BYTES_MAX, answer};
use super::body::{Body, empty};
use super::counts::CacheOutcome;
use super::entry::CacheEntry;
use super::fetch::{OriginFetch, OriginFetchResult, OriginRequest};
use super::flights::{FlightKey, InflightFetch, SharedFetchResult, SingleFlightRole};
use super::serving::{HttpCache, OriginError};
use crate::http_cache::rules::directives::Directives;
use crate::http_cache::rules::status::{CacheHandling, ForwardReason};
use crate::http_cache::rules::vary::VarySelection;

/// Most times that a request waits for a fetch whose response may be for other request headers.
const WAITS_MAX: usize = 3;

type Served = Result<Response<Body>, OriginError>;

/// What is stored for a request.
struct CacheLookup {
    entry: Option<Arc<CacheEntry>>,
    /// What the responses of the address depend on, if none answers the request.
    others: Option<VarySelection>,
    /// Why it is forwarded, if it is.
    why: ForwardReason,
}

impl CacheLookup {
    fn key(&self, asked: &OriginRequest) -> FlightKey {
        let selection = self.entry.as_ref().map(|it| &it.selection).or(self.others.as_ref());
        (Arc::clone(&asked.key), selection.cloned())
    }
}

/// What becomes of a request that is forwarded.
enum ForwardPlan {
    /// It goes to the origin as it is.
    Pass,
    /// It fetches a response that may be stored.
    Fetch(Option<InflightFetch>),
    /// It waits for another one that does.
    Wait(watch::Receiver<Option<SharedFetchResult>>),
}

impl HttpCache {
    pub(crate) async fn read(&self, asked: OriginRequest) -> Served {
        for _ in 0..WAITS_MAX {
            let found = self.find(&asked);
            if let Some(entry) = self.servable(&asked, &found) {
                return self.hit(&entry, &asked).await;
            }
            if Directives::of(&asked.head.headers).has("only-if-cached") {
                return Ok(not_stored(found.why));
            }
            match self.way(&asked, &found) {
                ForwardPlan::Pass => return self.pass(&asked, found.why).await,
                ForwardPlan::Fetch(flight) => return self.fetch(asked, found, flight).await,
                ForwardPlan::Wait(mut landing) => {
                    let landed =
                        landing.wait_for(Option::is_some).await.ok().and_then(|it| it.clone());
                    if let Some(served) = self.share(&asked, landed, found).await {
                        return served;
                    }
                }
            }
        }
        let found = self.find(&asked);
        self.fetch(asked, found, None).await
    }

    fn find(&self, asked: &OriginRequest) -> CacheLookup {
        let find = |it: &mut super::index::CacheIndex| it.find(&asked.key, &asked.head.headers);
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

    fn way(&self, asked: &OriginRequest, found: &CacheLookup) -> ForwardPlan {
        let headers = &asked.head.headers;
        let is_unshared = self.0.flights.is_unshared(&asked.key, (self.0.clock)());
        if asked.head.method == Method::HEAD || is_unshared && headers.contains_key(RANGE) {
            return ForwardPlan::Pass;
        }
        // What is asked for with credentials is hardly ever for others.
        if is_unshared || headers.contains_key(AUTHORIZATION) {
            return ForwardPlan::Fetch(None);
        }
        match self.0.flights.enter(found.key(asked)) {
            SingleFlightRole::Lead(flight) => ForwardPlan::Fetch(Some(flight)),
            SingleFlightRole::Wait(landing) => ForwardPlan::Wait(landing),
        }
    }

    /// Answers with what another request has fetched. None if that is no answer to this one.
    async fn share(
        &self,
        asked: &OriginRequest,
        landed: Option<SharedFetchResult>,
        found: CacheLookup,
    ) -> Option<Served> {
        match landed? {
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
    ) -> Served {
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
            // The whole response is not what it wants.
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
    async fn pass(&self, asked: &OriginRequest, why: ForwardReason) -> Served {
        let response = (asked.origin)(asked.request()).await?;
        Ok(self.forwarded(response, why))
    }

    async fn hit(&self, entry: &CacheEntry, asked: &OriginRequest) -> Served {
        let remaining = entry.freshness.remaining_seconds((self.0.clock)());
        let traffic = if remaining > 0 { CacheOutcome::Hit } else { CacheOutcome::Stale };
        self.answer(entry, asked, CacheHandling::Hit { remaining }, traffic).await
    }

    async fn answer(
        &self,
        entry: &CacheEntry,
        asked: &OriginRequest,
        handling: CacheHandling,
        traffic: CacheOutcome,
    ) -> Served {
        let answer = |ahead_max| answer(entry, &asked.head, handling, (self.0.clock)(), ahead_max);
        let mut response = answer(AHEAD_BYTES_MAX);
        if response.is_none() {
            let part = (asked.origin)(asked.request()).await?;
            if part.status() == StatusCode::PARTIAL_CONTENT {
                return Ok(self.forwarded(part, ForwardReason::UriMiss));
            }
            // An origin without ranges: the whole is on its way already.
            response = answer(u64::MAX);
        }
        self.0.counters.count(traffic);
        Ok(response.expect("nothing is too far ahead"))
    }
}

/// The response to a client that wants none of the origin.
fn not_stored(why: ForwardReason) -> Response<Body> {
    let mut response = Response::new(empty());
    *response.status_mut() = StatusCode::GATEWAY_TIMEOUT;
    let handling = CacheHandling::Forwarded { why, is_stored: false, is_collapsed: false };
    handling.add_to(response.headers_mut());
    response
}
