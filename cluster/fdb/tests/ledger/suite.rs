//! Checks for any database, and their run on the model.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cluster::backup::LogPosition;
use cluster::conformance::{self, LedgerFixture};
use cluster::ledger::{Ledger, LedgerCompletion};
use cluster::record::{Fence, Record, RowWrite};
use cluster::slots::ShardId;
use entity::Time;
use entity::limits::RECORD_BYTES_MAX;
use entity::transaction::{Range, RowReadResult, RowSource, ScanOrder};
use fdb::model::{FdbFaults, FdbModel};
use fdb::port::FdbDatabasePort;
use fdb::{Fdb, FdbLedger, RegisterError};
use probe::{Mutant, assert_kills};
use tasks::{BlockingPool, ClockDrift, NodeContext, ThreadPriority};
use tokio::runtime::{Builder, Runtime};

pub(crate) const SHARD: ShardId = ShardId(3);

/// The latencies that `FoundationDB` documents for a healthy cluster.
pub(crate) const CALM: FdbFaults = FdbFaults {
    read: Duration::from_micros(500),
    commit: Duration::from_millis(2),
    failures: 0,
    page_rows: None,
    outage: None,
};

struct FdbFixture<'a>(&'a Runtime, [FdbLedger; 2]);

impl LedgerFixture for FdbFixture<'_> {
    fn node(&mut self, node: u32) -> Box<dyn Ledger + '_> {
        Box::new(&mut self.1[node as usize])
    }

    fn settle(&mut self) {
        self.0.block_on(async { tokio::time::sleep(Duration::from_millis(10)).await });
    }
}

/// The longest prefix that the settings allow.
fn prefix(name: &str) -> String {
    format!("{name:-<32}")
}

pub(crate) async fn open(
    database: Arc<dyn FdbDatabasePort>,
    name: &str,
    cache_bytes: usize,
) -> Fdb {
    let fdb = Fdb::new(database, &prefix(name), ("1", "test"), cache_bytes);
    fdb.register(true).await.unwrap();
    fdb
}

pub(crate) fn ledger(fdb: &Fdb, shard: ShardId, seed: u64) -> FdbLedger {
    FdbLedger::new(fdb.clone(), shard, &NodeContext::new(seed << 32, ClockDrift::default()))
}

/// The record behind a position.
pub(crate) fn next(at: LogPosition, writes: Vec<RowWrite>) -> Record {
    let fence = Fence { sequence: at.fence.sequence + 1, ..at.fence };
    Record { fence, time: Time(at.time.0 + 1), writes }
}

/// Runs the conformance suite, each case on a shard of its own.
pub(crate) fn conform(runtime: &Runtime, fdb: &Fdb) {
    let mut shards = (0..).map(ShardId);
    conformance::run(|| {
        let shard = shards.next().unwrap();
        FdbFixture(runtime, runtime.block_on(async { [1, 2].map(|seed| ledger(fdb, shard, seed)) }))
    });
}

/// A prefix belongs to the cluster that has taken it.
pub(crate) async fn check_prefixes(database: Arc<dyn FdbDatabasePort>, name: &str) {
    let of = |id| Fdb::new(Arc::clone(&database), &prefix(name), (id, "test"), 0);
    assert_eq!(of("1").register(false).await, Err(RegisterError::Empty));
    for is_founder in [true, true, false] {
        assert_eq!(of("1").register(is_founder).await, Ok(()));
    }
    let owner = "layout 1, cluster test, id 1".to_owned();
    assert_eq!(of("2").register(true).await, Err(RegisterError::Foreign(owner)));
}

/// The largest record of the smallest rows commits, and a backup reads it between two others.
pub(crate) async fn check_largest_record(fdb: &Fdb) {
    let mut at = fdb.claim(SHARD, 1).await.unwrap();
    let first = fdb.hold(SHARD, "target", 0, Time(4)).await.unwrap();
    let row = |it: usize| RowWrite { key: format!("{it:024}").into(), value: Some(Bytes::new()) };
    let mut sealed = Vec::new();
    for rows in [1, RECORD_BYTES_MAX / row(0).bytes(), 1] {
        let record = next(at, (0..rows).map(row).collect());
        at = LogPosition { index: at.index + 1, fence: record.fence, time: record.time };
        sealed.push(Bytes::from(record.encode()));
        assert_eq!(
            fdb.commit(SHARD, &[record]).await,
            [LedgerCompletion::Committed { fence: at.fence }]
        );
    }
    let (mut read, mut position) = (Vec::new(), first);
    for _ in &sealed {
        let records;
        (records, position) = fdb.records(SHARD, position).await.unwrap().unwrap();
        read.extend(records);
    }
    assert!(read == sealed && position == at);

    // One hold has expired by the time of the next record, and another is ended.
    fdb.hold(SHARD, "other", u64::MAX, Time::MAX).await.unwrap();
    fdb.commit(SHARD, &[next(at, Vec::new())]).await;
    assert_eq!(fdb.records(SHARD, first).await, Ok(None));
}

#[test]
fn the_model_conforms() {
    let short = FdbFaults { page_rows: Some(2), ..CALM };
    for (faults, cache_bytes) in [(CALM, 1 << 30), (short, 1 << 30), (short, 0)] {
        let runtime =
            Builder::new_current_thread().enable_time().start_paused(true).build().unwrap();
        let fdb = runtime.block_on(open(Arc::new(FdbModel::new(1, faults)), "a", cache_bytes));
        conform(&runtime, &fdb);
    }
}

#[tokio::test(start_paused = true)]
async fn the_model_keeps_prefixes_apart_and_takes_the_largest_record() {
    let model = Arc::new(FdbModel::new(1, FdbFaults { page_rows: Some(7), ..CALM }));
    check_prefixes(Arc::clone(&model) as _, "a").await;
    check_largest_record(&open(model, "b", 0).await).await;
}

#[tokio::test]
async fn a_read_on_a_thread_of_a_pool_waits_for_its_rows() {
    let fdb = open(Arc::new(FdbModel::new(1, CALM)), "a", 0).await;
    let (key, row) = (Bytes::from_static(b"key"), Bytes::from_static(b"row"));
    let write = RowWrite { key: key.clone(), value: Some(row.clone()) };
    fdb.commit(SHARD, &[next(fdb.claim(SHARD, 1).await.unwrap(), vec![write])]).await;
    let (mut ledger, threads) =
        (ledger(&fdb, SHARD, 2), BlockingPool::pool("test", 1, ThreadPriority::Interactive));
    ledger.claim();
    ledger.notifier().notified().await;
    assert_eq!(ledger.rows(&BlockingPool::inline()).get(&key), RowReadResult::Miss);

    let read = async |rows: Box<dyn RowSource + Send>| {
        let all = Range { from: b"a".into(), to: b"z".into(), order: ScanOrder::Up, limit: 9 };
        threads.run(move || (rows.get(b"key"), rows.scan(&all))).await.unwrap()
    };
    let [first, second] = [(); 2].map(|()| Box::new(ledger.rows(&threads)));
    assert_eq!(
        read(first).await,
        (RowReadResult::Ready(Some(row.clone())), RowReadResult::Ready(vec![(key, row)]))
    );
    drop(ledger);
    assert_eq!(read(second).await, (RowReadResult::Miss, RowReadResult::Miss));
}

#[test]
fn mutants_are_killed() {
    assert_kills(Mutant::BarrierVersionOld, the_model_conforms);
    assert_kills(Mutant::ShortPageEndsRange, the_model_conforms);
}
