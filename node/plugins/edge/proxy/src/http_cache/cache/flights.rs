//! Single flight: requests that miss the same response wait for one fetch.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use tokio::sync::watch;

use super::entry::CacheEntry;
use super::locked::Locked;
use super::serving::OriginError;
use crate::http_cache::rules::vary::VarySelection;

/// How long requests for an address do not wait for each other after a response that was not stored.
const UNSHARED: Duration = Duration::from_mins(1);

/// Most addresses of which that is remembered.
const UNSHARED_MAX: usize = 10_000;

/// Fetches in flight.
#[derive(Debug, Default)]
pub(crate) struct InflightFetches {
    flying: Locked<BTreeMap<FlightKey, watch::Receiver<Option<SharedFetchResult>>>>,
    unshared: Locked<BTreeMap<Arc<str>, SystemTime>>,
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
    /// No response.
    Failed(OriginError),
}

/// A fetch on its way. Those that wait try again if it is dropped.
#[derive(Debug)]
pub(crate) struct InflightFetch {
    flights: Arc<InflightFetches>,
    key: FlightKey,
    landing: watch::Sender<Option<SharedFetchResult>>,
}

/// Role of a request after a cache miss.
pub(crate) enum SingleFlightRole {
    /// It fetches the response.
    Lead(InflightFetch),
    /// It waits for another one that does.
    Wait(watch::Receiver<Option<SharedFetchResult>>),
}

impl InflightFetches {
    pub(crate) fn enter(self: &Arc<Self>, key: FlightKey) -> SingleFlightRole {
        self.flying.with(|flying| {
            if let Some(flight) = flying.get(&key) {
                return SingleFlightRole::Wait(flight.clone());
            }
            let (landing, waiting) = watch::channel(None);
            flying.insert(key.clone(), waiting);
            SingleFlightRole::Lead(InflightFetch { flights: Arc::clone(self), key, landing })
        })
    }

    /// Remembers that responses of an address are for one client each.
    pub(crate) fn set_unshared(&self, key: &Arc<str>, now: SystemTime) {
        self.unshared.with(|it| {
            if it.len() >= UNSHARED_MAX {
                it.retain(|_, until| *until > now);
            }
            if it.len() < UNSHARED_MAX {
                it.insert(Arc::clone(key), now + UNSHARED);
            }
        });
    }

    pub(crate) fn set_shared(&self, key: &str) {
        self.unshared.with(|it| it.remove(key));
    }

    pub(crate) fn is_unshared(&self, key: &str, now: SystemTime) -> bool {
        self.unshared.with(|it| it.get(key).is_some_and(|until| *until > now))
    }
}

impl InflightFetch {
    /// Notifies the waiting requests.
    pub(crate) fn land(self, landing: SharedFetchResult) {
        self.landing.send_replace(Some(landing));
    }
}

impl Drop for InflightFetch {
    fn drop(&mut self) {
        self.flights.flying.with(|it| it.remove(&self.key));
    }
}
