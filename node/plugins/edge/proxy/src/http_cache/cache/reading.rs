//! Way of a GET or HEAD request: to a stored response, to the fetch of another request, or to the origin.

use std::sync::Arc;

use http::header::{AUTHORIZATION, RANGE};
use http::{Method, Response, StatusCode};
use tokio::sync::{oneshot, watch};

use super::answer::{AHEAD_BYTES_MAX, answer};
use super::body::{Body, empty};
use super::counts::Traffic;
use super::entry::Entry;
use super::fetch::{Asked, Fetch, Fetched};
use super::flights::{Entrance, Flight, FlightKey, Landing};
use super::serving::{Cache, OriginError};
use crate::http_cache::rules::directives::Directives;
use crate::http_cache::rules::status::{Forwarded, Handling};
use crate::http_cache::rules::vary::Selection;

/// Most times that a request waits for a fetch whose response may be for other request headers.
const WAITS_MAX: usize = 3;

type Served = Result<Response<Body>, OriginError>;

/// What is stored for a request.
struct Found {
    entry: Option<Arc<Entry>>,
    /// What the responses of the address depend on, if none answers the request.
    others: Option<Selection>,
    /// Why it is forwarded, if it is.
    why: Forwarded,
}

impl Found {
    fn key(&self, asked: &Asked) -> FlightKey {
        let selection = self.entry.as_ref().map(|it| &it.selection).or(self.others.as_ref());
        (Arc::clone(&asked.key), selection.cloned())
    }
}

/// What becomes of a request that is forwarded.
enum Way {
    /// It goes to the origin as it is.
    Pass,
    /// It fetches a response that may be stored.
    Fetch(Option<Flight>),
    /// It waits for another one that does.
    Wait(watch::Receiver<Option<Landing>>),
}

impl Cache {
    pub(crate) async fn read(&self, asked: Asked) -> Served {
        for _ in 0..WAITS_MAX {
            let found = self.find(&asked);
            if let Some(entry) = self.servable(&asked, &found) {
                return self.hit(&entry, &asked).await;
            }
            if Directives::of(&asked.head.headers).has("only-if-cached") {
                return Ok(not_stored(found.why));
            }
            match self.way(&asked, &found) {
                Way::Pass => return self.pass(&asked, found.why).await,
                Way::Fetch(flight) => return self.fetch(asked, found, flight).await,
                Way::Wait(mut landing) => {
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

    fn find(&self, asked: &Asked) -> Found {
        let find = |it: &mut super::index::Index| it.find(&asked.key, &asked.head.headers);
        let (entry, others) = self.0.store.index.with(find);
        let why = match (&entry, &others) {
            (Some(_), _) => Forwarded::Stale,
            (None, Some(_)) => Forwarded::VaryMiss,
            (None, None) => Forwarded::UriMiss,
        };
        Found { entry, others, why }
    }

    /// The stored response, if it is fresh, or may be served while it is validated in the background.
    fn servable(&self, asked: &Asked, found: &Found) -> Option<Arc<Entry>> {
        let (entry, now) = (found.entry.as_ref()?, (self.0.clock)());
        if entry.freshness.is_fresh(now) {
            return Some(Arc::clone(entry));
        }
        if !entry.freshness.serves_while_revalidating(now) {
            return None;
        }
        if let Entrance::Lead(flight) = self.0.flights.enter(found.key(asked)) {
            self.start(asked, Some(Arc::clone(entry)), Some(flight), None);
        }
        Some(Arc::clone(entry))
    }

    fn way(&self, asked: &Asked, found: &Found) -> Way {
        let headers = &asked.head.headers;
        let is_unshared = self.0.flights.is_unshared(&asked.key, (self.0.clock)());
        if asked.head.method == Method::HEAD || is_unshared && headers.contains_key(RANGE) {
            return Way::Pass;
        }
        // What is asked for with credentials is hardly ever for others.
        if is_unshared || headers.contains_key(AUTHORIZATION) {
            return Way::Fetch(None);
        }
        match self.0.flights.enter(found.key(asked)) {
            Entrance::Lead(flight) => Way::Fetch(Some(flight)),
            Entrance::Wait(landing) => Way::Wait(landing),
        }
    }

    /// Answers with what another request has fetched. None if that is no answer to this one.
    async fn share(&self, asked: &Asked, landed: Option<Landing>, found: Found) -> Option<Served> {
        match landed? {
            Landing::Stored(entry) if entry.selection.matches(&asked.head.headers) => {
                if !entry.freshness.is_fresh((self.0.clock)()) {
                    let found = Found { entry: Some(entry), ..found };
                    return Some(self.fetch(asked.clone(), found, None).await);
                }
                let why = found.why;
                let handling = Handling::Forwarded { why, is_stored: true, is_collapsed: true };
                Some(self.answer(&entry, asked, handling, Traffic::Collapsed).await)
            }
            Landing::Fallback(entry) if entry.selection.matches(&asked.head.headers) => {
                Some(self.hit(&entry, asked).await)
            }
            Landing::Failed(error) => Some(Err(error)),
            Landing::Stored(_) | Landing::Fallback(_) | Landing::Unshared => None,
        }
    }

    /// Begins a fetch, and waits for its response.
    async fn fetch(&self, asked: Asked, found: Found, flight: Option<Flight>) -> Served {
        let (client, fetched) = oneshot::channel();
        self.start(&asked, found.entry, flight, Some(client));
        let gone = |_| OriginError::Unreachable("the fetch was given up".to_owned());
        let why = found.why;
        match fetched.await.map_err(gone)? {
            Fetched::Shared(Landing::Stored(entry), _reading) => {
                let handling = Handling::Forwarded { why, is_stored: true, is_collapsed: false };
                self.answer(&entry, &asked, handling, Traffic::Miss).await
            }
            Fetched::Adopted(entry, _reading) => {
                let remaining = entry.freshness.remaining_seconds((self.0.clock)());
                let handling = Handling::SharedHit { remaining };
                self.answer(&entry, &asked, handling, Traffic::Shared).await
            }
            Fetched::Shared(Landing::Fallback(entry), _) => self.hit(&entry, &asked).await,
            Fetched::Shared(Landing::Failed(error), _) => Err(error),
            // The whole response is not what it wants.
            Fetched::Own(response)
                if response.status() == StatusCode::OK
                    && asked.head.headers.contains_key(RANGE) =>
            {
                drop(response);
                self.pass(&asked, why).await
            }
            Fetched::Own(response) => Ok(self.forwarded(response, why)),
            Fetched::Shared(Landing::Unshared, _) => self.pass(&asked, why).await,
        }
    }

    fn start(
        &self,
        asked: &Asked,
        stale: Option<Arc<Entry>>,
        flight: Option<Flight>,
        client: Option<oneshot::Sender<Fetched>>,
    ) {
        let shared = Arc::clone(&self.0);
        let fetch = Fetch { shared, asked: asked.clone(), stale, flight, client };
        (self.0.spawn)(Box::pin(fetch.run()));
    }

    /// Forwards a request as it is.
    async fn pass(&self, asked: &Asked, why: Forwarded) -> Served {
        let response = (asked.origin)(asked.request()).await?;
        Ok(self.forwarded(response, why))
    }

    async fn hit(&self, entry: &Entry, asked: &Asked) -> Served {
        let remaining = entry.freshness.remaining_seconds((self.0.clock)());
        let traffic = if remaining > 0 { Traffic::Hit } else { Traffic::Stale };
        self.answer(entry, asked, Handling::Hit { remaining }, traffic).await
    }

    async fn answer(
        &self,
        entry: &Entry,
        asked: &Asked,
        handling: Handling,
        traffic: Traffic,
    ) -> Served {
        let answer = |ahead_max| answer(entry, &asked.head, handling, (self.0.clock)(), ahead_max);
        let mut response = answer(AHEAD_BYTES_MAX);
        if response.is_none() {
            let part = (asked.origin)(asked.request()).await?;
            if part.status() == StatusCode::PARTIAL_CONTENT {
                return Ok(self.forwarded(part, Forwarded::UriMiss));
            }
            // An origin without ranges: the whole is on its way already.
            response = answer(u64::MAX);
        }
        self.0.counters.count(traffic);
        Ok(response.expect("nothing is too far ahead"))
    }
}

/// The response to a client that wants none of the origin.
fn not_stored(why: Forwarded) -> Response<Body> {
    let mut response = Response::new(empty());
    *response.status_mut() = StatusCode::GATEWAY_TIMEOUT;
    let handling = Handling::Forwarded { why, is_stored: false, is_collapsed: false };
    handling.add_to(response.headers_mut());
    response
}
