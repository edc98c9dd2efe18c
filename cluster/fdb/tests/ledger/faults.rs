//! Commits in doubt, and a database that is locked, throttled or unreachable.

use std::sync::Arc;
use std::time::Duration;

use cluster::ledger::{Ledger, LedgerCompletion};
use cluster::record::{Fence, Record, RowWrite};
use entity::Time;
use entity::transaction::{RowReadResult, RowRequest};
use fdb::model::{FdbFaults, FdbModel};
use fdb::port::FdbErrorCode;
use fdb::{Fdb, RegisterError};
use probe::{Mutant, assert_kills};
use tasks::{ClockDrift, NodeContext};
use tokio::time::{Instant, sleep, timeout};

use crate::suite::{CALM, SHARD, ledger, next, open};

/// Commits a row while many calls fail and another node takes over. Returns the completion, and whether the row exists.
async fn commit_in_a_storm(seed: u64) -> (LedgerCompletion, bool) {
    let model = FdbModel::new(seed, CALM);
    let fdb = open(Arc::new(model.clone()), "a", 0).await;
    let write = RowWrite { key: "k".into(), value: Some("v".into()) };
    let records = [next(fdb.claim(SHARD, 1).await.unwrap(), vec![write])];
    model.set(FdbFaults { failures: 400, ..CALM });
    let take_over = async {
        sleep(Duration::from_millis(seed % 3 * 1_500)).await;
        fdb.claim(SHARD, 2).await
    };
    let (mut ends, _) = tokio::join!(fdb.commit(SHARD, &records), take_over);
    model.set(CALM);
    sleep(Duration::from_secs(10)).await;
    (ends.remove(0), !fdb.rows_from(SHARD, Vec::new()).await.unwrap().is_empty())
}

/// How often a record was reported as committed, lost and unknown, and how often that report was false.
async fn storms() -> [u32; 4] {
    let mut counts = [0; 4];
    for seed in 0..300 {
        counts[match commit_in_a_storm(seed).await {
            (LedgerCompletion::Committed { .. }, true) => 0,
            (LedgerCompletion::Lost { .. }, false) => 1,
            (LedgerCompletion::Unknown { .. }, _) => 2,
            _ => 3,
        }] += 1;
    }
    counts
}

#[tokio::test(start_paused = true)]
async fn what_is_told_of_a_commit_is_true_however_late_it_lands() {
    let counts = storms().await;
    assert!(counts[..3].iter().all(|it| *it > 5) && counts[3] == 0, "{counts:?}");
}

#[tokio::test(start_paused = true)]
async fn an_outage_of_an_hour_is_shown_and_outlived() {
    for (outage, state) in [
        (FdbErrorCode::LOCKED, "locked"),
        (FdbErrorCode::THROTTLED[5], "throttled"),
        (FdbErrorCode::TIMED_OUT, "unreachable"),
    ] {
        let model = FdbModel::new(1, CALM);
        let fdb = open(Arc::new(model.clone()), "a", 0).await;
        let record = next(fdb.claim(SHARD, 1).await.unwrap(), Vec::new());
        model.set(FdbFaults { outage: Some(outage), ..CALM });
        assert_eq!(
            fdb.commit(SHARD, std::slice::from_ref(&record)).await,
            [LedgerCompletion::Lost { fence: record.fence }]
        );
        assert_eq!(fdb.register(false).await, Err(RegisterError::Unavailable(outage)));
        timeout(Duration::from_hours(1), fdb.probe()).await.unwrap_err();
        assert_eq!(fdb.health().state(), state);

        model.set(CALM);
        timeout(Duration::from_secs(1), fdb.probe()).await.unwrap_err();
        assert_eq!(
            (fdb.health().state(), fdb.claim(SHARD, 2).await.unwrap().fence.activation),
            ("available", 2)
        );
    }
}

#[tokio::test(start_paused = true)]
async fn commits_go_on_while_read_versions_are_delayed() {
    let model = FdbModel::new(1, CALM);
    let fdb = open(Arc::new(model.clone()), "a", 0).await;
    let records = [next(fdb.claim(SHARD, 1).await.unwrap(), Vec::new())];
    model.throttle(Duration::from_secs(7));
    let probes = timeout(Duration::from_mins(1), fdb.probe());
    let (ends, _) = tokio::join!(fdb.commit(SHARD, &records), probes);
    assert_eq!(ends, [LedgerCompletion::Committed { fence: records[0].fence }]);
    assert_eq!((fdb.health().state(), fdb.health().failure), ("throttled", None));
}

#[tokio::test(start_paused = true)]
async fn a_short_failure_leaves_the_node_ready() {
    let model = FdbModel::new(1, CALM);
    let fdb = open(Arc::new(model.clone()), "a", 0).await;
    for outage in [FdbErrorCode::UPGRADED, FdbErrorCode::THROTTLED[0], FdbErrorCode::TIMED_OUT] {
        model.set(FdbFaults { outage: Some(outage), ..CALM });
        timeout(Duration::from_secs(9), fdb.probe()).await.unwrap_err();
        assert_eq!(fdb.health().failure, None);
    }
}

#[tokio::test(start_paused = true)]
async fn scans_give_way_and_do_not_starve() {
    let model = FdbModel::new(1, CALM);
    let fdb = open(Arc::new(model.clone()), "a", 0).await;
    model.throttle(Duration::from_millis(10));
    let mut times = Vec::new();
    for token in [1, 2] {
        fdb.claim(SHARD, token).await.unwrap();
        let began = Instant::now();
        fdb.rows_from(SHARD, Vec::new()).await.unwrap();
        times.push(began.elapsed());
    }
    assert!(times.iter().all(|it| it.as_secs() == 1), "{times:?}");
    assert_ne!(times[0], times[1], "the pauses have jitter");
}

#[tokio::test(start_paused = true)]
async fn a_hot_shard_refuses_a_commit_and_an_upgrade_leaves_it_in_doubt() {
    let fence = Fence { activation: 1, sequence: 1 };
    for (code, end) in
        [(1235, LedgerCompletion::Lost { fence }), (1039, LedgerCompletion::Unknown { fence })]
    {
        let model = FdbModel::new(1, FdbFaults { read: Duration::from_millis(100), ..CALM });
        let fdb = open(Arc::new(model.clone()), "a", 0).await;
        let records = [next(fdb.claim(SHARD, 1).await.unwrap(), Vec::new())];
        let fail_after_the_read = async {
            sleep(Duration::from_millis(10)).await;
            model.set(FdbFaults { outage: Some(FdbErrorCode(code)), ..CALM });
        };
        let (ends, ()) = tokio::join!(fdb.commit(SHARD, &records), fail_after_the_read);
        assert_eq!((ends, fdb.health().errors), (vec![end], 0));
    }
}

#[tokio::test(start_paused = true)]
async fn no_shard_is_claimed_below_the_prefix_of_another_cluster() {
    let fdb = Fdb::new(Arc::new(FdbModel::new(1, CALM)), "a", ("1", "test"), 0);
    assert_eq!(fdb.claim(SHARD, 1).await, Err(FdbErrorCode::FOREIGN));
}

#[tokio::test(start_paused = true)]
async fn an_idle_activation_notices_the_next() {
    let fdb = open(Arc::new(FdbModel::new(1, CALM)), "a", 0).await;
    let mut idle =
        ledger(&fdb, SHARD, 1).with_heartbeat(&NodeContext::new(1, ClockDrift::default()));
    idle.claim();
    sleep(Duration::from_secs(5)).await;
    assert!(matches!((idle.poll(), idle.poll()), (Some(LedgerCompletion::Claimed { .. }), None)));
    fdb.claim(SHARD, 2).await.unwrap();
    sleep(Duration::from_millis(1_100)).await;
    assert_eq!(idle.poll(), Some(LedgerCompletion::Unreadable));
}

#[tokio::test(start_paused = true)]
async fn a_commit_that_a_claim_overtakes_is_lost() {
    let model = FdbModel::new(1, CALM);
    let fdb = open(Arc::new(model.clone()), "a", 0).await;
    let records = [next(fdb.claim(SHARD, 1).await.unwrap(), Vec::new())];
    model.set(FdbFaults { commit: Duration::from_secs(1), ..CALM });
    let take_over = async {
        sleep(Duration::from_millis(100)).await;
        model.set(CALM);
        fdb.claim(SHARD, 2).await.unwrap();
    };
    let (ends, ()) = tokio::join!(fdb.commit(SHARD, &records), take_over);
    assert_eq!(ends, [LedgerCompletion::Lost { fence: records[0].fence }]);
}

#[tokio::test(start_paused = true)]
async fn a_fetch_that_a_commit_overtakes_leaves_the_cache_current() {
    let model = FdbModel::new(1, CALM);
    let mut ledger = ledger(&open(Arc::new(model.clone()), "a", 1 << 20).await, SHARD, 1);
    ledger.claim();
    sleep(Duration::from_secs(1)).await;
    let Some(LedgerCompletion::Claimed { activation, time }) = ledger.poll() else {
        panic!("the claim failed")
    };
    model.set(FdbFaults { read: Duration::from_millis(200), ..CALM });
    ledger.fetch(1, RowRequest::Row("k".into()));
    sleep(Duration::from_millis(10)).await;
    model.set(CALM);
    let writes = vec![RowWrite { key: "k".into(), value: Some("v".into()) }];
    ledger.commit(Record {
        fence: Fence { activation, sequence: 1 },
        time: Time(time.0 + 1),
        writes,
    });
    sleep(Duration::from_secs(1)).await;
    assert_eq!(ledger.get(b"k"), RowReadResult::Ready(Some("v".into())));
}

#[tokio::main(flavor = "current_thread", start_paused = true)]
async fn false_reports() -> u32 {
    storms().await[3]
}

#[test]
fn mutants_are_killed() {
    assert_kills(Mutant::DoubtCountedAsLost, || assert_eq!(false_reports(), 0));
    assert_kills(Mutant::FenceReadAsSnapshot, a_commit_that_a_claim_overtakes_is_lost);
    assert_kills(Mutant::LateFetchCached, a_fetch_that_a_commit_overtakes_leaves_the_cache_current);
}
