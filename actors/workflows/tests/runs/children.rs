//! Runs that start other runs.

use roost::prelude::*;
use roost::workflows::journal::RunStatus;

use crate::app::*;

/// Returns the number of its signal, and fails for 0.
async fn child(wf: &Flow<Script>) -> Ended<Script> {
    wf.on_failure(&9, &note("undone"));
    match wf.signal::<Go>().await.0 {
        0 => Err(NoteError::Empty.into()),
        number => done(number),
    }
}

#[test]
fn a_parent_signals_its_children_and_retries_those_that_fail() {
    let mut cluster = started(async |wf, _| {
        if wf.key() > 1 {
            return child(wf).await;
        }
        let mut outcomes = Vec::new();
        for (key, number) in [(2, 0), (3, 0), (4, 7)] {
            let child = wf.start(&key, &input(0));
            wf.send(&key, &Go(number));
            outcomes.push(shown(child.await));
        }
        Ok(outcomes.join(" "))
    });
    assert_eq!([1, 4].map(|it| result(&mut cluster, it)), ["note_empty note_empty 7", "7"]);
}

#[test]
fn a_second_start_with_another_input_fails_and_a_terminated_child_is_reported() {
    let mut cluster = started(async |wf, _| {
        if wf.key() > 1 {
            return child(wf).await;
        }
        let outcomes = wf.all([0, 1, 0].map(|it| wf.start(&2, &input(it)))).await;
        Ok(outcomes.into_iter().map(shown).collect::<Vec<_>>().join(" "))
    });
    cluster.call(&2, &Script::terminate()).unwrap();
    assert_eq!(result(&mut cluster, 1), "workflow_cancelled workflow_exists workflow_cancelled");
}

#[test]
fn a_timeout_cancels_a_child_but_not_a_run_that_was_only_awaited() {
    let mut cluster = started(async |wf, _| {
        if wf.key() > 1 {
            return child(wf).await;
        }
        wf.send(&3, &input(0));
        done(wf.timeout(SECOND, wf.all([2, 3].map(|it| wf.start(&it, &input(0))))).await)
    });
    cluster.advance(2 * SECOND);
    assert_eq!(
        [1, 2, 3].map(|it| result(&mut cluster, it)),
        ["Err(Timeout)", "workflow_cancelled", "workflow_running"]
    );
    assert_eq!(cluster.dead_letters().len(), 0);
}

#[test]
fn a_parent_can_wait_for_the_end_of_a_child_that_it_cancels() {
    let mut cluster = started(async |wf, _| {
        if wf.key() > 1 {
            wf.on_failure_run(&Charge { cents: 0 });
            return child(wf).await;
        }
        let (second, third) = (wf.start(&2, &input(0)), wf.start(&3, &input(0)));
        wf.call(&3, &Script::cancel()).await?;
        wf.send(&8, &note("requested"));
        Ok(format!("{} {}", shown(second.cancel().await), shown(third.await)))
    });
    assert_eq!(log(&mut cluster, 8), ["requested"]);
    assert_eq!(
        [1, 2, 3].map(|it| view(&mut cluster, it).status),
        [RunStatus::Running, RunStatus::Compensating, RunStatus::Compensating]
    );
    assert_eq!(cluster.run_activities::<Charge>(|_| Ok(String::new())), 2);
    assert_eq!(result(&mut cluster, 1), "workflow_cancelled workflow_cancelled");
}
