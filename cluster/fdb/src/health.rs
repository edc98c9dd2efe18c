//! State of the database as one node sees it, and counters of its transactions.

use std::convert::Infallible;
use std::time::Duration;

use tokio::time::{Instant, sleep};

use crate::port::{Error, Priority};
use crate::store::{Fdb, RETRY_TIMEOUT};

/// Pause between two probes.
const PROBE_PAUSE: Duration = Duration::from_secs(1);

/// A probe that takes longer has been held back: the database throttles by delaying read versions.
const THROTTLED_ABOVE: Duration = Duration::from_millis(250);

/// Health of the database. Counters start with the node.
#[derive(Clone, Copy, Debug, Default)]
pub struct Health {
    /// Why the database is unavailable: it is locked or foreign, or probes have failed for ten seconds.
    pub failure: Option<Error>,
    /// How long the last probe took: a read version and one read.
    pub latency: Duration,
    /// Transactions that have committed records.
    pub commits: u64,
    /// How long those took together, each from its read version to its commit.
    pub commit_time: Duration,
    /// Pages that were read because the cache lacked a row.
    pub pages: u64,
    /// Attempts that have conflicted.
    pub conflicts: u64,
    /// Attempts that were refused for load.
    pub throttled: u64,
    /// Attempts that have timed out, or whose result is unknown.
    pub timeouts: u64,
    /// Attempts that have failed otherwise.
    pub errors: u64,
    /// Memory of the caches of rows.
    pub cache_bytes: usize,
    /// The longest recent latency of a probe that was answered. It halves with each faster one.
    pub(crate) delay: Duration,
    /// Ledgers that share the budget of those.
    pub(crate) ledgers: usize,
}

impl Health {
    /// `available`, `throttled`, `locked`, `foreign` or `unreachable`.
    pub fn state(&self) -> &'static str {
        match self.failure {
            None if self.latency <= THROTTLED_ABOVE => "available",
            Some(Error::LOCKED) => "locked",
            Some(Error::FOREIGN) => "foreign",
            Some(error) if !Error::THROTTLED.contains(&error) => "unreachable",
            None | Some(_) => "throttled",
        }
    }

    pub(crate) fn count(&mut self, error: Error) {
        *match error {
            Error::CONFLICT => &mut self.conflicts,
            Error::TIMED_OUT | Error::UNKNOWN_RESULT | Error::UPGRADED => &mut self.timeouts,
            _ if Error::THROTTLED.contains(&error) => &mut self.throttled,
            _ => &mut self.errors,
        } += 1;
    }
}

impl Fdb {
    pub fn health(&self) -> Health {
        self.note(|it| *it)
    }

    /// Probes the database again and again, so that a node that leads no shard knows its state too.
    pub async fn probe(&self) -> Infallible {
        let mut failing_since: Option<Instant> = None;
        loop {
            let began = Instant::now();
            let transaction = self.begin_with(Priority::Default, RETRY_TIMEOUT);
            let error = async { self.check_identity(&*transaction?).await }.await.err();
            if error.is_none() {
                self.note(|it| it.delay = began.elapsed().max(it.delay / 2));
            }
            // Shards outlast a shorter failure, which would take all nodes out of the load balancer at once.
            failing_since = error.map(|_| failing_since.unwrap_or(began));
            let has_lasted = failing_since.is_some_and(|it| it.elapsed() >= RETRY_TIMEOUT);
            let failure =
                error.filter(|it| has_lasted || [Error::LOCKED, Error::FOREIGN].contains(it));
            match (self.health().failure, failure) {
                (None, Some(error)) => tracing::error!(%error, "the ledger is unavailable"),
                (Some(_), None) => tracing::info!("the ledger is available again"),
                (None, None) | (Some(_), Some(_)) => {}
            }
            self.note(|it| (it.failure, it.latency) = (failure, began.elapsed()));
            sleep(PROBE_PAUSE).await;
        }
    }
}
