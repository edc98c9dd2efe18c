//! Runs whose code is wrong. They wait for a correction, and compensate nothing.

use std::future::{pending, poll_fn};
use std::task::Poll;

use roost::limits::OUTCOME_BYTES_MAX;
use roost::prelude::*;
use roost::sim::TestCluster;
use roost::workflows::RunError;
use roost::workflows::journal::RunStatus;

use crate::app::*;

#[track_caller]
pub fn assert_parked(cluster: &mut TestCluster, parts: &[&str]) {
    let view = view(cluster, 1);
    assert_eq!(view.status, RunStatus::Parked, "{parts:?}");
    let reason = view.parked.expect("it is parked").reason;
    assert!(parts.iter().all(|it| reason.contains(it)), "{reason} lacks one of {parts:?}");
}

async fn first_step(wf: &Flow<Script>) {
    wf.on_failure(&9, &note("undone"));
    wf.call(&2, &note("a")).await.expect("it has a text");
}

async fn second_step(wf: &Flow<Script>) {
    first_step(wf).await;
    wf.call(&3, &note("b")).await.expect("it has a text");
}

async fn correct(wf: &Flow<Script>, _: u64) -> Ended<Script> {
    second_step(wf).await;
    done((wf.signal::<Go>().await.0, wf.signal::<Go>().await.0))
}

/// Deploys wrong code under a run, and then the correction.
fn check(
    wrong: impl AsyncFn(&Flow<Script>, u64) -> Ended<Script> + Copy + 'static,
    reason: &[&str],
) {
    let mut cluster = started(correct);
    assert_eq!(cluster.call(&1, &Script::resume()), Err(RunError::NotParked));
    deploy(wrong);
    for number in [1, 2] {
        cluster.call(&1, &Go(number)).expect("a parked run takes signals");
        cluster.advance(SECOND * 60);
        assert_parked(&mut cluster, reason);
    }
    deploy(correct);
    cluster.advance(HOUR);
    assert_eq!(result(&mut cluster, 1), "(1, 2)");
    assert_eq!([2, 3, 4, 9].map(|it| log(&mut cluster, it).len()), [1, 1, 0, 0], "{reason:?}");
}

#[test]
fn code_that_takes_another_path_is_parked() {
    let (first, recorded) =
        ("after step 0 (call diary 2: Note)", "where the journal has call diary 3: Note");
    let other_step = async |wf: &Flow<Script>, _| {
        first_step(wf).await;
        done(wf.call(&4, &note("b")).await?)
    };
    check(other_step, &[first, "call diary 4: Note", recorded]);
    let early_failure = async |wf: &Flow<Script>, _| {
        first_step(wf).await;
        Err(NoteError::Empty.into())
    };
    check(early_failure, &[first, "undo by diary 9", recorded]);
    check(async |_, _| done(()), &["before the first step", "no further step"]);
    let further_step = async |wf: &Flow<Script>, _| {
        second_step(wf).await;
        wf.send(&4, &note("c"));
        done(wf.signal::<Go>().await)
    };
    check(
        further_step,
        &["after step 1", "send diary 4: Note, where the journal has no further step"],
    );
}

#[test]
fn code_that_cannot_go_on_is_parked() {
    const REASONS: [&str; 6] = [
        "a future that is no step",
        "wakes itself without end",
        "panicked: a bug",
        "its result has",
        "the input of send diary 4: Note has",
        "its progress has",
    ];
    for (case, reason) in REASONS.into_iter().enumerate() {
        let wrong = async move |wf: &Flow<Script>, _| {
            second_step(wf).await;
            wf.signal::<Go>().await;
            let large = "x".repeat(OUTCOME_BYTES_MAX);
            match case {
                0 => pending().await,
                1 => {
                    poll_fn(|cx| {
                        cx.waker().wake_by_ref();
                        Poll::<()>::Pending
                    })
                    .await;
                }
                2 => panic!("a bug"),
                3 => {}
                4 => wf.send(&4, &note(&large)),
                _ => wf.set_progress(&large),
            }
            Ok(large)
        };
        check(wrong, &["after step 1 (call diary 3: Note)", reason]);
    }
}

#[test]
fn code_that_waits_for_a_sleep_that_it_has_cancelled_is_parked() {
    let mut cluster = started(async |wf, _| {
        drop(wf.sleep(SECOND));
        done(wf.signal::<Go>().await)
    });
    deploy(async |wf, _| done(wf.all([wf.sleep(SECOND)]).await));
    cluster.call(&1, &Go(0)).unwrap();
    assert_parked(&mut cluster, &["a wait for step 0"]);
    cluster.call(&1, &Script::terminate()).unwrap();
    assert_eq!(result(&mut cluster, 1), "workflow_cancelled");
}

#[test]
fn outcomes_join_the_journal_of_a_parked_run_and_its_sleeps_go_on() {
    let code = async |wf: &Flow<Script>, _| {
        let sleep = wf.sleep(SECOND);
        let paid = wf.run(&Charge { cents: 1 }).await?;
        sleep.await;
        Ok(paid)
    };
    let mut cluster = started(code);
    deploy(async |_, _| pending().await);
    answer(&mut cluster, Ok("paid"));
    cluster.advance(2 * SECOND);
    assert_parked(&mut cluster, &["no further step"]);
    deploy(code);
    cluster.call(&1, &Script::resume()).unwrap();
    assert_eq!(result(&mut cluster, 1), "paid");
}

#[test]
fn a_compensation_that_fails_is_tried_again_and_holds_up_the_earlier_ones() {
    let mut cluster = started(async |wf, _| {
        wf.on_failure(&2, &note("undone"));
        wf.on_failure_run(&Charge { cents: 0 });
        Err(NoteError::Empty.into())
    });
    let reject = |cluster: &mut TestCluster| {
        answer(cluster, Err(Failure::Permanent("closed".to_owned())));
        assert_parked(cluster, &["undo by bank.charge, has failed"]);
        assert_eq!(log(cluster, 2).len(), 0);
    };
    reject(&mut cluster);
    cluster.advance(SECOND);
    reject(&mut cluster);
    cluster.call(&1, &Script::resume()).unwrap();
    answer(&mut cluster, Ok("refunded"));
    assert_eq!((result(&mut cluster, 1), log(&mut cluster, 2).len()), ("note_empty".to_owned(), 1));
}

/// Sends a message when it is dropped.
struct Farewell<'a>(&'a Flow<Script>);

impl Drop for Farewell<'_> {
    fn drop(&mut self) {
        self.0.send(&4, &note("farewell"));
    }
}

#[test]
fn a_destructor_takes_its_step_once_and_cannot_abort_the_process() {
    let code = async |wf: &Flow<Script>, _| {
        let _farewell = Farewell(wf);
        correct(wf, 0).await
    };
    let mut cluster = started(code);
    deploy(async |wf, _| {
        let _farewell = Farewell(wf);
        panic!("a bug")
    });
    cluster.call(&1, &Go(1)).unwrap();
    assert_parked(&mut cluster, &["a bug"]);
    deploy(code);
    cluster.call(&1, &Script::resume()).unwrap();
    assert_eq!(log(&mut cluster, 4).len(), 0);
    cluster.call(&1, &Go(2)).unwrap();
    assert_eq!((result(&mut cluster, 1), log(&mut cluster, 4).len()), ("(1, 2)".to_owned(), 1));
}
