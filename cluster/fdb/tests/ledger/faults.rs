//! Commits in doubt, and a database that is locked, throttled or away.

use std::sync::Arc;
use std::time::Duration;

use cluster::ledger::{Completion, Ledger};
use cluster::record::Write;
use fdb::model::{Model, Weather};
use fdb::port::Error;
use fdb::{Fdb, RegisterError};
use probe::{Mutant, Setting};
use tasks::{Drift, NodeContext};
use tokio::time::{sleep, timeout};

use crate::suite::{CALM, SHARD, ledger, next, open};

/// Commits a row while many calls fail and another node takes over. Yields what is told, and whether the row is there.
async fn commit_in_a_storm(seed: u64) -> (Completion, bool) {
    let model = Model::new(seed, CALM);
    let fdb = open(Arc::new(model.clone()), "a", 0).await;
    let write = Write { key: "k".into(), value: Some("v".into()) };
    let records = [next(fdb.claim(SHARD, 1).await.unwrap(), vec![write])];
    model.set(Weather { failures: 400, ..CALM });
    let take_over = async {
        sleep(Duration::from_millis(seed % 3 * 1_500)).await;
        fdb.claim(SHARD, 2).await
    };
    let (mut ends, _) = tokio::join!(fdb.commit(SHARD, &records), take_over);
    model.set(CALM);
    sleep(Duration::from_secs(10)).await;
    (ends.remove(0), !fdb.rows_from(SHARD, Vec::new()).await.unwrap().is_empty())
}

/// How often a record was committed, lost and unknown, and how often what was told is false.
async fn storms() -> [u32; 4] {
    let mut counts = [0; 4];
    for seed in 0..300 {
        counts[match commit_in_a_storm(seed).await {
            (Completion::Committed { .. }, true) => 0,
            (Completion::Lost { .. }, false) => 1,
            (Completion::Unknown { .. }, _) => 2,
            _ => 3,
        }] += 1;
    }
    counts
}

#[tokio::test(start_paused = true)]
async fn what_is_told_of_a_commit_is_true_however_late_it_lands() {
    let counts = storms().await;
    assert!(counts[..3].iter().all(|it| *it > 5) && counts[3] == 0, "{counts:?}");
    let _in_force =
        Setting { mutant: Some(Mutant::DoubtCountedAsLost), ..Setting::default() }.enforce();
    assert!(storms().await[3] > 0, "the mutant survives");
}

#[tokio::test(start_paused = true)]
async fn an_outage_of_a_minute_is_shown_and_outlived() {
    for (outage, state) in [
        (Error::LOCKED, "locked"),
        (Error::THROTTLED[5], "throttled"),
        (Error::TIMED_OUT, "unreachable"),
    ] {
        let model = Model::new(1, CALM);
        let fdb = open(Arc::new(model.clone()), "a", 0).await;
        let record = next(fdb.claim(SHARD, 1).await.unwrap(), Vec::new());
        model.set(Weather { outage: Some(outage), ..CALM });
        assert_eq!(
            fdb.commit(SHARD, std::slice::from_ref(&record)).await,
            [Completion::Lost { fence: record.fence }]
        );
        assert_eq!(fdb.register(false).await, Err(RegisterError::Unavailable(outage)));
        timeout(Duration::from_mins(1), fdb.probe()).await.unwrap_err();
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
async fn no_shard_is_claimed_below_the_prefix_of_another_cluster() {
    let fdb = Fdb::new(Arc::new(Model::new(1, CALM)), "a", ("1", "test"), 0);
    assert_eq!(fdb.claim(SHARD, 1).await, Err(Error::FOREIGN));
}

#[tokio::test(start_paused = true)]
async fn an_idle_activation_notices_the_next() {
    let fdb = open(Arc::new(Model::new(1, CALM)), "a", 0).await;
    let mut idle = ledger(&fdb, SHARD, 1).with_heartbeat(&NodeContext::new(1, Drift::default()));
    idle.claim();
    sleep(Duration::from_secs(5)).await;
    assert!(matches!((idle.poll(), idle.poll()), (Some(Completion::Claimed { .. }), None)));
    fdb.claim(SHARD, 2).await.unwrap();
    sleep(Duration::from_millis(1_100)).await;
    assert_eq!(idle.poll(), Some(Completion::Unreadable));
}
