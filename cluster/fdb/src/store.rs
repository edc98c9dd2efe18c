//! The rows of one cluster in a database: its registration, and reads that all other parts use.

use std::convert::Infallible;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cluster::backup::LogPosition;
use cluster::slots::ShardId;
use entity::Backoff;
use entity::transaction::{Range, ScanOrder};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use tasks::Shared;
use tokio::time::{Instant, sleep};

use crate::layout::{
    BackupHold, FdbShardHead, IN_PARTS, ShardKeys, VERSION, WHOLE, cluster_key, prefixed,
};
use crate::port::{
    FdbDatabasePort, FdbErrorCode, FdbMutation, FdbRangePage, FdbRow, FdbTransactionPort,
    ReadIsolation, ReadVersionPriority,
};

/// Timeout of a transaction, besides the wait for its read version.
const TIMEOUT: Duration = Duration::from_secs(2);

/// How long a page of a scan is tried at batch priority. Backups have to progress even if that priority is refused.
const BATCH_PERIOD: Duration = Duration::from_secs(1);

/// How long transactions are retried.
const RETRY_TIMEOUT: Duration = Duration::from_secs(10);

/// First and longest pause before a transaction is repeated.
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(2), Duration::from_millis(250));

/// Bytes of a page of a long range.
pub(crate) const PAGE_BYTES: usize = 128 << 10;

/// A key after all rows of a shard.
pub(crate) const END: [u8; 3] = [u8::MAX; 3];

/// The shards of a cluster in `FoundationDB`. Clones share state.
#[derive(Clone)]
pub struct Fdb(Arc<FdbInner>);

struct FdbInner {
    database: Arc<dyn FdbDatabasePort>,
    prefix: String,
    /// The value of the cluster's key.
    identity: String,
    cache_bytes_max: usize,
    health: Shared<FdbHealth>,
    jitter: Shared<SmallRng>,
}

/// Why a prefix is not used.
#[derive(Debug, Eq, PartialEq, thiserror::Error)]
pub enum RegisterError {
    /// The database is unavailable.
    #[error(
        "ledger_unavailable: {0}. Check the cluster file of `ledger` with `fdbcli -C FILE --exec status`."
    )]
    Unavailable(FdbErrorCode),
    /// The prefix holds other data.
    #[error(
        "ledger_prefix_foreign: the prefix in FoundationDB has other data ({0}). Name the cluster file and the \
         `ledger_prefix` of this cluster; a new cluster needs a prefix of its own."
    )]
    Foreign(String),
    /// The rows of the cluster are not there.
    #[error(
        "ledger_prefix_empty: the prefix in FoundationDB is empty, but this cluster has been founded. Name the \
         cluster file and the `ledger_prefix` that its other nodes have."
    )]
    Empty,
}

/// Back-off between the attempts at a transaction.
pub(crate) struct TransactionRetry<'a> {
    fdb: &'a Fdb,
    began: Instant,
    retries: u32,
}

impl Fdb {
    /// The shards below a prefix. `id` is random, and the same on all nodes of the cluster. The caches of all ledgers
    /// together take `cache_bytes_max`.
    pub fn new(
        database: Arc<dyn FdbDatabasePort>,
        prefix: &str,
        (id, name): (&str, &str),
        cache_bytes_max: usize,
    ) -> Self {
        let identity = format!("layout {VERSION}, cluster {name}, id {id}");
        let (prefix, health) = (prefix.to_owned(), Shared::default());
        let jitter = Shared::new(SmallRng::seed_from_u64(0));
        Self(Arc::new(FdbInner { database, prefix, identity, cache_bytes_max, health, jitter }))
    }

    /// Checks that the prefix is that of this cluster. A founder takes an empty one.
    pub async fn register(&self, is_founder: bool) -> Result<(), RegisterError> {
        let (key, mut retry) = (cluster_key(&self.0.prefix), self.retry());
        let all = Range { limit: 1, ..prefixed(key[..key.len() - 1].to_vec()) };
        loop {
            let attempt = async {
                let transaction = self.begin()?;
                let first = read_all(&*transaction, &all, ReadIsolation::Serializable).await?.pop();
                Ok(match first {
                    Some((_, value)) if value == self.0.identity => Ok(()),
                    Some((first, value)) if first == key => Err(RegisterError::Foreign(
                        value.escape_ascii().take(200).map(char::from).collect(),
                    )),
                    Some(_) => Err(RegisterError::Foreign("not of roost".to_owned())),
                    None if is_founder => {
                        let set = FdbMutation::Set(key.clone(), self.0.identity.clone().into());
                        Ok(transaction.commit(vec![set], key.clone()).await?)
                    }
                    None => Err(RegisterError::Empty),
                })
            };
            match attempt.await {
                Ok(judged) => return judged,
                Err(error) => retry.pause(error).await.map_err(RegisterError::Unavailable)?,
            }
        }
    }

    /// The first rows of a range of a shard; none only if it has none. It has a lower priority than requests.
    ///
    /// # Errors
    ///
    /// The last error, after ten seconds of attempts.
    pub async fn rows(&self, shard: ShardId, range: &Range) -> Result<Vec<FdbRow>, FdbErrorCode> {
        let (keys, mut retry) = (self.keys(shard), self.retry());
        loop {
            let transaction = if retry.began.elapsed() < BATCH_PERIOD {
                self.begin_with(ReadVersionPriority::Batch, BATCH_PERIOD)
            } else {
                self.begin()
            };
            match async { read_rows(&*transaction?, &keys, range, PAGE_BYTES).await }.await {
                Ok(page) if page.rows.is_empty() && page.has_more => {}
                Ok(page) => return Ok(page.rows),
                Err(error) => retry.pause(error).await?,
            }
        }
    }

    /// As [`Fdb::rows`], from a key to the end of the shard.
    pub async fn rows_from(
        &self,
        shard: ShardId,
        from: Vec<u8>,
    ) -> Result<Vec<FdbRow>, FdbErrorCode> {
        self.rows(shard, &Range { from, to: END.to_vec(), order: ScanOrder::Up, limit: usize::MAX })
            .await
    }

    /// The position of the last record of a shard.
    pub async fn position(&self, shard: ShardId) -> Result<LogPosition, FdbErrorCode> {
        Ok(read_head(&*self.begin()?, &self.keys(shard), ReadIsolation::Snapshot).await?.0.position)
    }

    /// Allows twice the wait that the probes have seen. An attempt that gives up loses its place in the queue.
    pub(crate) fn begin(&self) -> Result<Box<dyn FdbTransactionPort>, FdbErrorCode> {
        self.begin_with(ReadVersionPriority::Default, TIMEOUT + 2 * self.health().delay)
    }

    fn begin_with(
        &self,
        priority: ReadVersionPriority,
        timeout: Duration,
    ) -> Result<Box<dyn FdbTransactionPort>, FdbErrorCode> {
        self.0.database.begin(priority, timeout)
    }

    /// Makes the pauses of this node differ from those of others.
    pub(crate) fn seed_jitter(&self, seed: u64) {
        self.0.jitter.with(|it| *it = SmallRng::seed_from_u64(seed));
    }

    pub(crate) fn keys(&self, shard: ShardId) -> ShardKeys {
        ShardKeys::new(&self.0.prefix, shard)
    }

    pub(crate) fn retry(&self) -> TransactionRetry<'_> {
        TransactionRetry { fdb: self, began: Instant::now(), retries: 0 }
    }

    pub(crate) fn note<T>(&self, note: impl FnOnce(&mut FdbHealth) -> T) -> T {
        self.0.health.with(note)
    }

    pub(crate) fn cache_bytes_max(&self) -> usize {
        self.0.cache_bytes_max
    }

    /// Fails unless the prefix is still that of this cluster: the database may have been emptied or replaced.
    pub(crate) async fn check_identity(
        &self,
        transaction: &dyn FdbTransactionPort,
    ) -> Result<(), FdbErrorCode> {
        let key = prefixed(cluster_key(&self.0.prefix));
        let found = read_all(transaction, &key, ReadIsolation::Snapshot).await?;
        if found.first().is_some_and(|it| it.1 == self.0.identity) {
            Ok(())
        } else {
            Err(FdbErrorCode::FOREIGN)
        }
    }
}

impl fmt::Debug for Fdb {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Fdb").field(&self.0.prefix).finish()
    }
}

impl TransactionRetry<'_> {
    /// Counts an error, and backs off before the next attempt. Returns the error if there is to be no retry.
    pub(crate) async fn pause(&mut self, error: FdbErrorCode) -> Result<(), FdbErrorCode> {
        self.fdb.note(|it| it.count(error));
        if self.began.elapsed() >= RETRY_TIMEOUT || FdbErrorCode::TOO_LARGE.contains(&error) {
            return Err(error);
        }
        let bits = self.fdb.0.jitter.with(RngExt::random::<u64>);
        sleep(BACKOFF.jittered(self.retries, bits)).await;
        self.retries += 1;
        Ok(())
    }
}

/// The remainder of a range after its first rows.
pub(crate) fn rest(range: &Range, rows: &[FdbRow]) -> Range {
    let mut rest = Range { limit: range.limit.saturating_sub(rows.len()), ..range.clone() };
    match (rows.last(), range.order) {
        (Some((last, _)), ScanOrder::Up) => rest.from = [&last[..], &[0]].concat(),
        (Some((last, _)), ScanOrder::Down) => rest.to = last.to_vec(),
        (None, _) => {}
    }
    rest
}

/// Reads a short range of the database to its end, or its limit.
pub(crate) async fn read_all(
    transaction: &dyn FdbTransactionPort,
    range: &Range,
    isolation: ReadIsolation,
) -> Result<Vec<FdbRow>, FdbErrorCode> {
    let mut rows = Vec::new();
    loop {
        let page = transaction.read(&rest(range, &rows), PAGE_BYTES, isolation).await?;
        rows.extend(page.rows);
        if !page.has_more || rows.len() == range.limit {
            return Ok(rows);
        }
    }
}

/// The head of a shard, and its holds with their keys.
pub(crate) async fn read_head(
    transaction: &dyn FdbTransactionPort,
    keys: &ShardKeys,
    isolation: ReadIsolation,
) -> Result<(FdbShardHead, Vec<(Bytes, BackupHold)>), FdbErrorCode> {
    let (range, mut head, mut holds) = (prefixed(keys.head()), FdbShardHead::default(), Vec::new());
    for (key, value) in read_all(transaction, &range, isolation).await? {
        if key == range.from {
            head = FdbShardHead::decode(&value)?;
        } else {
            holds.push((key, BackupHold::decode(&value)?));
        }
    }
    Ok((head, holds))
}

/// A page of the rows of a shard, by their own keys, and each of them whole.
pub(crate) async fn read_rows(
    transaction: &dyn FdbTransactionPort,
    keys: &ShardKeys,
    range: &Range,
    bytes: usize,
) -> Result<FdbRangePage, FdbErrorCode> {
    if range.from >= range.to || range.limit == 0 {
        return Ok(FdbRangePage::default());
    }
    let stored = Range { from: keys.row(&range.from), to: keys.row(&range.to), ..*range };
    let mut page = transaction.read(&stored, bytes, ReadIsolation::Snapshot).await?;
    let (mut whole, mut whole_bytes) = (0, 0);
    for (key, value) in &mut page.rows {
        *key = key.slice(stored.from.len() - range.from.len()..);
        *value = match value.first() {
            Some(&WHOLE) => value.slice(1..),
            Some(&IN_PARTS) if whole_bytes > bytes => break,
            Some(&IN_PARTS) => {
                join(&read_all(transaction, &keys.parts(key), ReadIsolation::Snapshot).await?)
            }
            Some(_) | None => return Err(FdbErrorCode::MALFORMED),
        };
        (whole, whole_bytes) = (whole + 1, whole_bytes + value.len());
    }
    page.has_more |= whole < page.rows.len();
    page.rows.truncate(whole);
    Ok(page)
}

/// Concatenates the values of parts.
pub(crate) fn join(parts: &[FdbRow]) -> Bytes {
    parts.iter().map(|it| &it.1[..]).collect::<Vec<_>>().concat().into()
}

// State of the database as one node sees it, and counters of its transactions.

/// Pause between two probes.
const PROBE_PAUSE: Duration = Duration::from_secs(1);

/// A probe that takes longer has been held back: the database throttles by delaying read versions.
const THROTTLED_ABOVE: Duration = Duration::from_millis(250);

/// Health of the database. Counters start with the node.
#[derive(Clone, Copy, Debug, Default)]
pub struct FdbHealth {
    /// Why the database is unavailable: it is locked or foreign, or probes have failed for ten seconds.
    pub failure: Option<FdbErrorCode>,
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
    /// Ledgers that share the cache budget.
    pub(crate) ledgers: usize,
}

impl FdbHealth {
    /// `available`, `throttled`, `locked`, `foreign` or `unreachable`.
    pub fn state(&self) -> &'static str {
        match self.failure {
            None if self.latency <= THROTTLED_ABOVE => "available",
            Some(FdbErrorCode::LOCKED) => "locked",
            Some(FdbErrorCode::FOREIGN) => "foreign",
            Some(error) if !FdbErrorCode::THROTTLED.contains(&error) => "unreachable",
            None | Some(_) => "throttled",
        }
    }

    fn count(&mut self, error: FdbErrorCode) {
        *match error {
            FdbErrorCode::CONFLICT => &mut self.conflicts,
            FdbErrorCode::TIMED_OUT | FdbErrorCode::UNKNOWN_RESULT | FdbErrorCode::UPGRADED => {
                &mut self.timeouts
            }
            _ if FdbErrorCode::THROTTLED.contains(&error) => &mut self.throttled,
            _ => &mut self.errors,
        } += 1;
    }
}

impl Fdb {
    pub fn health(&self) -> FdbHealth {
        self.note(|it| *it)
    }

    /// Probes the database periodically, so that a node that leads no shard knows its state too.
    pub async fn probe(&self) -> Infallible {
        let mut failing_since: Option<Instant> = None;
        loop {
            let began = Instant::now();
            let transaction = self.begin_with(ReadVersionPriority::Default, RETRY_TIMEOUT);
            let error = async { self.check_identity(&*transaction?).await }.await.err();
            if error.is_none() {
                self.note(|it| it.delay = began.elapsed().max(it.delay / 2));
            }
            // Shards outlast a shorter failure, which would take all nodes out of the load balancer at once.
            failing_since = error.map(|_| failing_since.unwrap_or(began));
            let has_lasted = failing_since.is_some_and(|it| it.elapsed() >= RETRY_TIMEOUT);
            let failure = error.filter(|it| {
                has_lasted || [FdbErrorCode::LOCKED, FdbErrorCode::FOREIGN].contains(it)
            });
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
