//! Long runs, and the limits of a journal.

use std::time::Instant;

use roost::prelude::*;
use roost::workflows::journal::{
    JOURNAL_BYTES_MAX, OPEN_STEPS_MAX, SIGNALS_MAX, STEPS_MAX, WAITERS_MAX,
};
use roost::workflows::view::{ShowRun, TIMELINE_PAGE};
use roost::workflows::{RunError, Show};

use crate::app::*;
use crate::parking::assert_parked;
use crate::shard::BareShard;

#[test]
#[expect(clippy::disallowed_methods, reason = "it reports the time of a replay")]
fn a_run_takes_a_thousand_steps_in_sequence() {
    deploy(async |wf, _| {
        let mut sum = 0;
        for _ in 0..1_000 {
            sum += wf.call(&2, &note("a")).await?;
        }
        wf.signal::<Go>().await;
        done(sum)
    });
    let mut shard = BareShard::default();
    shard.call(1, &input(0));
    let replay = |_| {
        let began = Instant::now();
        shard.call(1, &Text(String::new()));
        began.elapsed()
    };
    eprintln!("a replay of 1,000 steps takes {:?}", (0..5).map(replay).min().unwrap());
    shard.call(1, &Go(0));
    assert_eq!(shard.result(1), "500500");
    let page = shard.ask(1, &Show::<Script>::new(ShowRun { cursor: Some(200) })).unwrap();
    assert_eq!(
        (page.timeline.len(), page.timeline[0].step, page.next),
        (TIMELINE_PAGE, Some(200), Some(400))
    );
}

#[test]
fn a_run_takes_a_thousand_steps_in_parallel() {
    deploy(async |wf, _| {
        let call = note("a");
        let counts = wf.all((0..OPEN_STEPS_MAX).map(|_| wf.call(&2, &call))).await;
        done(counts.into_iter().eq((1..=1_000).map(Ok)))
    });
    let mut shard = BareShard::default();
    shard.call(1, &input(0));
    assert_eq!(shard.result(1), "true");
}

#[test]
fn one_event_can_end_all_open_sleeps_and_begin_other_steps() {
    let mut cluster = started(async |wf, _| {
        wf.race(wf.all((0..OPEN_STEPS_MAX).map(|_| wf.sleep(HOUR))), wf.signal::<Go>()).await;
        wf.send(&2, &note("a"));
        done(wf.call(&2, &note("b")).await?)
    });
    cluster.call(&1, &Go(0)).unwrap();
    assert_eq!(result(&mut cluster, 1), "2");
}

#[test]
fn a_run_above_a_limit_is_parked_and_sends_nothing() {
    let cases = [
        (OPEN_STEPS_MAX + 1, 1, "steps are open"),
        (30, 60_000, "the steps that begin together"),
        (usize::MAX, 1, "the journal is full"),
    ];
    for (count, bytes, reason) in cases {
        let mut cluster = started(async move |wf, _| {
            let call = note(&"x".repeat(bytes));
            let mut calls = Vec::new();
            for _ in 0..count {
                calls.push(wf.call(&2, &call));
            }
            done(wf.all(calls).await.len())
        });
        assert_parked(&mut cluster, &[reason]);
        assert_eq!(log(&mut cluster, 2).len(), 0);
    }
}

#[test]
fn a_run_with_a_full_journal_goes_on_once_its_code_continues() {
    let fill = |wf: &Flow<Script>| (0..STEPS_MAX).for_each(|_| assert!(wf.since(1)));
    let mut cluster = started(async move |wf, _| {
        fill(wf);
        wf.signal::<Go>().await;
        done(wf.call(&2, &note("a")).await?)
    });
    cluster.call(&1, &Go(0)).unwrap();
    assert_parked(&mut cluster, &["the journal is full"]);
    deploy(async move |wf, number| {
        if number == 0 {
            fill(wf);
            wf.signal::<Go>().await;
            return wf.continue_as(&input(1)).await;
        }
        done(wf.call(&2, &note("a")).await?)
    });
    cluster.advance(HOUR);
    assert_eq!(result(&mut cluster, 1), "1");
}

#[test]
fn signals_are_refused_before_they_can_park_a_run() {
    deploy(async |wf, _| done(wf.call(&2, &note("a")).await?));
    let (mut shard, text) = (BareShard::default(), Text("x".repeat(60_000)));
    let taken = (0..1_000).take_while(|_| shard.try_call(1, &text) == Ok(Ok(()))).count();
    assert_eq!(taken as u64, JOURNAL_BYTES_MAX / 2 / 60_000 + 1);
    assert_eq!(shard.try_call(1, &Go(0)), Ok(Err(RunError::Full)));
    shard.call(1, &input(0));
    assert_eq!(shard.result(1), "1");
}

#[test]
fn a_run_takes_a_limited_number_of_signals() {
    let mut shard = BareShard::default();
    let refused = (0..=SIGNALS_MAX).find(|_| shard.try_call(1, &Go(0)) == Ok(Err(RunError::Full)));
    assert_eq!(refused, Some(SIGNALS_MAX));
}

#[test]
fn a_run_has_a_limited_number_of_waiters() {
    let mut cluster = started(async |wf, _| done(wf.signal::<Go>().await.0));
    act(&mut cluster, |_, cx| {
        (0..=WAITERS_MAX).for_each(|_| cx.start_then(&1, &input(0), &RunEnded {}));
    });
    cluster.call(&1, &Go(7)).unwrap();
    assert_eq!(log(&mut cluster, 1), [&["workflow_full"], &["7"; WAITERS_MAX][..]].concat());
}
