//! The cancellation of runs and of their steps.

use roost::prelude::*;
use roost::workflows::RunError;
use roost::workflows::journal::RunStatus;

use crate::app::*;

/// Run 1 waits for run 2, which waits for what `number` selects.
async fn family(wf: &Flow<Script>, number: u64) -> Ended<Script> {
    wf.on_failure(&9, &note(&format!("undo {}", wf.key())));
    match (wf.key(), number) {
        (1, _) => wf.start(&2, &input(wf.signal::<Go>().await.0)).await,
        (_, 0) => done(wf.signal::<Go>().await),
        (_, 1) => Ok(wf.run(&Charge { cents: 1 }).await?),
        _ => done(wf.timeout(HOUR, wf.sleep(2 * HOUR)).await),
    }
}

#[test]
fn a_cancellation_reaches_children_which_compensate_first() {
    for number in 0..3 {
        let mut cluster = started(family);
        cluster.call(&1, &Go(number)).unwrap();
        if number == 0 {
            act(&mut cluster, |_, cx| cx.send(&1, &Script::cancel()));
        } else {
            cluster.call(&1, &Script::cancel()).unwrap();
        }
        assert_eq!(log(&mut cluster, 9), ["undo 2", "undo 1"]);
        assert_eq!([1, 2].map(|it| view(&mut cluster, it).status), [RunStatus::Cancelled; 2]);
        assert!(cluster.take_activity::<Charge>().is_none());
        assert_eq!(
            [1, 3].map(|it| cluster.call(&it, &Script::cancel())),
            [Err(RunError::Ended), Err(RunError::Unknown)]
        );
    }
}

#[test]
fn a_terminated_run_compensates_nothing_and_its_children_are_cancelled() {
    let mut cluster = started(family);
    cluster.call(&1, &Go(1)).unwrap();
    cluster.call(&1, &Script::terminate()).unwrap();
    assert_eq!([1, 2].map(|it| result(&mut cluster, it)), ["workflow_cancelled"; 2]);
    assert_eq!(log(&mut cluster, 9), ["undo 2"]);
}

#[test]
fn a_dropped_activity_is_cancelled_at_once_and_a_spawned_one_goes_on() {
    let mut cluster = started(async |wf, _| {
        wf.spawn(&Charge { cents: 1 });
        done(wf.race(wf.run(&Charge { cents: 2 }), wf.signal::<Go>()).await)
    });
    cluster.call(&1, &Go(0)).unwrap();
    assert_eq!(result(&mut cluster, 1), "Second(Go(0))");
    assert_eq!(cluster.take_activity::<Charge>().unwrap().input.cents, 1);
    assert!(cluster.take_activity::<Charge>().is_none());
}

#[test]
fn a_run_can_wait_for_the_outcome_of_a_step_that_it_cancels() {
    for (outcome, expected) in
        [(Ok("paid".to_owned()), "paid"), (Err(Failure::retry("stopped")), "activity_cancelled")]
    {
        let mut cluster = started(async |wf, _| {
            let (charge, sleep) = (wf.run(&Charge { cents: 1 }), wf.sleep(HOUR));
            wf.signal::<Go>().await;
            sleep.cancel().await;
            Ok(charge.cancel().await?)
        });
        let attempt = cluster.take_activity::<Charge>().unwrap();
        cluster.call(&1, &Go(0)).unwrap();
        assert_eq!(result(&mut cluster, 1), "workflow_running");
        cluster.finish_activity(&attempt, outcome);
        assert_eq!(result(&mut cluster, 1), expected);
    }
}

#[test]
fn a_cancellation_outlasts_a_continuation() {
    let mut cluster = started(async |_, _| std::future::pending().await);
    cluster.call(&1, &Script::cancel()).unwrap();
    deploy(async |wf, number| {
        wf.send(&2, &note("begun"));
        if number < 9 { wf.continue_as(&input(number + 1)).await } else { done(number) }
    });
    cluster.advance(HOUR);
    assert_eq!(
        (view(&mut cluster, 1).status, log(&mut cluster, 2).len()),
        (RunStatus::Cancelled, 1)
    );
}
