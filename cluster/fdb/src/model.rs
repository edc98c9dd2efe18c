//! Model of the documented behaviour of `FoundationDB`, in memory and on tokio's clock: versions, conflicts, limits, short
//! pages, errors, and commits that land after their timeout.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cluster::record::Record;
use cluster::slots::ShardId;
use entity::Time;
use entity::transaction::{Range, ScanOrder};
use futures::future::BoxFuture;
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use tasks::Shared;
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep_until};

use crate::layout::{BackupHold, FdbShardHead, ShardKeys};
use crate::log;
use crate::port::{
    FdbDatabasePort, FdbErrorCode, FdbMutation, FdbRangePage, FdbRow, FdbTransactionPort,
    ReadIsolation, ReadVersionPriority,
};

/// Most bytes of a transaction, a key and a value.
const BYTES_MAX: [usize; 3] = [10_000_000, 10_000, 100_000];

/// Overhead of a mutation besides its key and value, in bytes.
const MUTATION_BYTES: usize = 32;

/// A read version expires after this time.
const VERSION_AGE_MAX: Duration = Duration::from_secs(5);

/// Latencies and faults of the simulated database.
#[derive(Clone, Copy, Debug, Default)]
pub struct FdbFaults {
    /// How long a read takes. The first of a transaction takes twice that, with its read version.
    pub read: Duration,
    /// How long a commit takes.
    pub commit: Duration,
    /// Reads and commits per thousand that fail; as many reads take twenty times as long.
    pub failures: u32,
    /// Most rows of a page, if they are short.
    pub page_rows: Option<usize>,
    /// The error of all calls: the database is locked, throttled or unreachable.
    pub outage: Option<FdbErrorCode>,
}

/// A database. Clones share state.
#[derive(Clone)]
pub struct FdbModel(Arc<Shared<FdbModelState>>);

/// Callback with the shard, the activation and the records of each claim and commit.
type CommitObserver = Box<dyn Fn(ShardId, u64, Vec<Record>) + Send>;

struct FdbModelState {
    faults: FdbFaults,
    /// The wait for a read version.
    delay: Duration,
    chance: SmallRng,
    version: u64,
    /// All values of each key, with the version from which they hold.
    values: BTreeMap<Bytes, Vec<(u64, Option<Bytes>)>>,
    /// The last version that has conflicted on each key.
    guards: BTreeMap<Vec<u8>, u64>,
    /// Commits by when they land.
    under_way: Vec<(Instant, ModelCommit)>,
    watched: Option<(Vec<ShardKeys>, CommitObserver)>,
}

struct ModelCommit {
    read: ModelReadState,
    mutations: Vec<FdbMutation>,
    guard: Vec<u8>,
    result: oneshot::Sender<Result<(), FdbErrorCode>>,
}

#[derive(Default)]
struct ModelReadState {
    version: Option<(u64, Instant)>,
    conflicts: Vec<Range>,
}

struct ModelTransaction {
    model: FdbModel,
    /// When it gets a read version.
    admitted_at: Instant,
    deadline: Instant,
    read: Shared<ModelReadState>,
}

impl FdbModel {
    pub fn new(seed: u64, faults: FdbFaults) -> Self {
        let (delay, values, guards, under_way, watched) = Default::default();
        let chance = SmallRng::seed_from_u64(seed);
        let state =
            FdbModelState { faults, delay, chance, version: 0, values, guards, under_way, watched };
        Self(Arc::new(Shared::new(state)))
    }

    pub fn set(&self, faults: FdbFaults) {
        self.0.with(|it| it.faults = faults);
    }

    /// Delays each read version and refuses batch priority, as a saturated database does. Zero ends that.
    pub fn throttle(&self, delay: Duration) {
        self.0.with(|it| it.delay = delay);
    }

    /// Reports the claims and records of shards when they land, whatever their node learns of that. It holds their logs.
    pub fn watch(&self, prefix: &str, shards: u32, watcher: CommitObserver) {
        let all: Vec<_> = (0..shards).map(|it| ShardKeys::new(prefix, ShardId(it))).collect();
        let hold = Bytes::from(BackupHold { read: 0, until: Time::MAX }.encode());
        self.0.with(|state| {
            let holds = all.iter().map(|it| (it.hold("").into(), vec![(0, Some(hold.clone()))]));
            state.values.extend(holds);
            state.watched = Some((all, watcher));
        });
    }

    /// Lands the commits that are due, and then does some work.
    fn now<T>(&self, work: impl FnOnce(&mut FdbModelState) -> T) -> T {
        self.0.with(|state| {
            state.under_way.sort_by_key(|it| it.0);
            let due = state.under_way.partition_point(|it| it.0 <= Instant::now());
            for (at, commit) in state.under_way.drain(..due).collect::<Vec<_>>() {
                let result = state.land(at, &commit);
                // The committing node may be gone.
                commit.result.send(result).ok();
            }
            work(state)
        })
    }
}

impl FdbModelState {
    fn fails(&mut self) -> bool {
        self.chance.random_range(0..1_000) < self.faults.failures
    }

    fn refusal(&mut self) -> FdbErrorCode {
        FdbErrorCode::THROTTLED[self.chance.random_range(0..FdbErrorCode::THROTTLED.len())]
    }

    fn page(&mut self, range: &Range, bytes_max: usize, version: u64) -> FdbRangePage {
        let short = self.faults.page_rows.map_or(usize::MAX, |it| self.chance.random_range(1..=it));
        let keys =
            Bytes::from(range.from.clone())..Bytes::from(range.to.clone().max(range.from.clone()));
        let mut rows = self.values.range(keys).filter_map(|(key, values)| {
            Some((key.clone(), values.iter().rfind(|it| it.0 <= version)?.1.clone()?))
        });
        let (mut page, mut bytes) = (FdbRangePage::default(), 0);
        while !page.has_more
            && let Some(row) =
                if range.order == ScanOrder::Up { rows.next() } else { rows.next_back() }
        {
            bytes += row.0.len() + row.1.len();
            page.rows.push(row);
            page.has_more = page.rows.len() >= range.limit.min(short) || bytes >= bytes_max;
        }
        page
    }

    fn land(
        &mut self,
        at: Instant,
        ModelCommit { read, mutations, guard, .. }: &ModelCommit,
    ) -> Result<(), FdbErrorCode> {
        if let Some((version, since)) = read.version {
            let mut guards = read
                .conflicts
                .iter()
                .flat_map(|it| self.guards.range(it.from.clone()..it.to.clone()));
            if at > since + VERSION_AGE_MAX {
                return Err(FdbErrorCode::TOO_OLD);
            } else if guards.any(|it| *it.1 > version) {
                return Err(FdbErrorCode::CONFLICT);
            }
        }
        self.version += 1;
        self.guards.insert(guard.clone(), self.version);
        for mutation in mutations.iter().cloned() {
            match mutation {
                FdbMutation::Set(key, value) => {
                    self.values
                        .entry(key.into())
                        .or_default()
                        .push((self.version, Some(value.into())));
                }
                FdbMutation::Clear(key) => {
                    self.values.entry(key.into()).or_default().push((self.version, None));
                }
                FdbMutation::ClearRange(from, to) => {
                    let all = self.values.range_mut(Bytes::from(from)..Bytes::from(to));
                    all.for_each(|it| it.1.push((self.version, None)));
                }
            }
        }
        self.report(mutations, guard);
        Ok(())
    }

    fn report(&self, mutations: &[FdbMutation], guard: &[u8]) -> Option<()> {
        let (all, watcher) = self.watched.as_ref()?;
        let (shard, keys) = (0..).zip(all).find(|it| it.1.head() == guard)?;
        let FdbMutation::Set(_, head) = mutations.last()? else { return None };
        let part = |mutation: &FdbMutation| match mutation {
            FdbMutation::Set(key, part) if (keys.log(0)..keys.log(u64::MAX)).contains(key) => {
                Some((key.clone().into(), part.clone().into()))
            }
            FdbMutation::Set(..) | FdbMutation::Clear(_) | FdbMutation::ClearRange(..) => None,
        };
        let parts: Vec<FdbRow> = mutations.iter().filter_map(part).collect();
        let records =
            log::sealed(&parts).iter().map(|it| Record::decode(it).ok()).collect::<Option<_>>()?;
        watcher(
            ShardId(shard),
            FdbShardHead::decode(head).ok()?.position.fence.activation,
            records,
        );
        Some(())
    }
}

impl FdbDatabasePort for FdbModel {
    fn begin(
        &self,
        priority: ReadVersionPriority,
        timeout: Duration,
    ) -> Result<Box<dyn FdbTransactionPort>, FdbErrorCode> {
        let delay = self.0.with(|it| it.delay);
        if priority == ReadVersionPriority::Batch && !delay.is_zero() {
            return Err(FdbErrorCode::BATCH_THROTTLED);
        }
        Ok(Box::new(ModelTransaction {
            model: self.clone(),
            admitted_at: Instant::now() + delay,
            deadline: Instant::now() + timeout,
            read: Shared::default(),
        }))
    }
}

impl ModelTransaction {
    /// Returns a result after some time, unless the transaction times out first.
    async fn after<T>(
        &self,
        time: Duration,
        result: Result<T, FdbErrorCode>,
    ) -> Result<T, FdbErrorCode> {
        let is_away = result.as_ref().is_err_and(|it| *it == FdbErrorCode::TIMED_OUT);
        let at = if is_away { self.deadline } else { self.deadline.min(Instant::now() + time) };
        sleep_until(at).await;
        if at < self.deadline { result } else { Err(FdbErrorCode::TIMED_OUT) }
    }
}

impl FdbTransactionPort for ModelTransaction {
    fn read(
        &self,
        range: &Range,
        bytes: usize,
        isolation: ReadIsolation,
    ) -> BoxFuture<'_, Result<FdbRangePage, FdbErrorCode>> {
        let wait = self.admitted_at.saturating_duration_since(Instant::now());
        if !wait.is_zero() {
            let range = range.clone();
            return Box::pin(async move {
                self.after(wait, Ok(())).await?;
                self.read(&range, bytes, isolation).await
            });
        }
        let (time, page) = self.model.now(|state| {
            let (version, since) = self.read.with(|read| {
                read.conflicts
                    .extend((isolation == ReadIsolation::Serializable).then(|| range.clone()));
                *read.version.get_or_insert((state.version, Instant::now()))
            });
            let waits = if state.fails() { 20 } else { 1 + u32::from(since == Instant::now()) };
            let failure = state.faults.outage.or_else(|| state.fails().then(|| state.refusal()));
            (
                waits * state.faults.read,
                failure.map_or_else(|| Ok(state.page(range, bytes, version)), Err),
            )
        });
        Box::pin(self.after(time, page))
    }

    fn commit(
        self: Box<Self>,
        mutations: Vec<FdbMutation>,
        guard: Vec<u8>,
    ) -> BoxFuture<'static, Result<(), FdbErrorCode>> {
        let ((result, mut landed), too_large) = (oneshot::channel(), too_large(&mutations));
        let commit = ModelCommit { read: self.read.with(std::mem::take), mutations, guard, result };
        let (time, told) = self.model.now(|state| {
            let usual = state.faults.commit;
            let late = Duration::from_millis(state.chance.random_range(0..6_000));
            let fate = if state.fails() { state.chance.random_range(1..=4) } else { 0 };
            let (lands, told) = match (too_large.or(state.faults.outage), fate) {
                (Some(error), _) => (None, Err(error)),
                (None, 0) => (Some(usual / 2), Ok(())),
                (None, 1) => (None, Err(state.refusal())),
                (None, 2) => (
                    state.chance.random_bool(0.5).then_some(usual / 2),
                    Err(FdbErrorCode::UNKNOWN_RESULT),
                ),
                (None, _) => (Some(late), Err(FdbErrorCode::TIMED_OUT)),
            };
            state.under_way.extend(lands.map(|it| (Instant::now() + it, commit)));
            (usual, told)
        });
        Box::pin(async move {
            let told = self.after(time, told).await;
            self.model.now(|_| told.and_then(|()| landed.try_recv().expect("it has landed by now")))
        })
    }
}

fn too_large(mutations: &[FdbMutation]) -> Option<FdbErrorCode> {
    let mut sizes = [0; 3];
    for mutation in mutations {
        let (key, value) = match mutation {
            FdbMutation::Set(key, value) | FdbMutation::ClearRange(key, value) => {
                (key.len(), value.len())
            }
            FdbMutation::Clear(key) => (key.len(), key.len() + 1),
        };
        sizes = [sizes[0] + MUTATION_BYTES + key + value, sizes[1].max(key), sizes[2].max(value)];
    }
    (0..3).find(|it| sizes[*it] > BYTES_MAX[*it]).map(|it| FdbErrorCode::TOO_LARGE[it])
}
