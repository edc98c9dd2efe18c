//! The steps of a workflow, their combinators, and compensations.

use std::collections::BTreeSet;
use std::iter::from_fn;

use roost::prelude::*;
use roost::workflows::RunError;
use roost::workflows::journal::RunStatus;

use crate::app::*;

#[test]
fn calls_and_messages_arrive_once_and_in_order_across_restarts() {
    let mut cluster = started(async |wf, _| {
        wf.send(&2, &note("a"));
        let second = wf.call(&2, &note("b"));
        wf.send(&2, &note("c"));
        let (seen, count) = (wf.ask(&2, &Log {}).await?, second.await?);
        wf.sleep(SECOND).await;
        wf.send(&2, &note("d"));
        done((count, seen.concat(), wf.run(&Charge { cents: 1 }).await?))
    });
    cluster.restart();
    assert_eq!(log(&mut cluster, 2), ["a", "b", "c"]);
    cluster.advance(SECOND);
    cluster.restart();
    assert_eq!(cluster.run_activities::<Charge>(|_| Ok("paid".to_owned())), 1);
    assert_eq!(result(&mut cluster, 1), r#"(2, "abc", "paid")"#);
    assert_eq!(log(&mut cluster, 2), ["a", "b", "c", "d"]);
}

#[test]
fn a_repeated_start_changes_nothing_and_another_input_is_refused() {
    let mut cluster = started(async |wf, _| {
        wf.send(&2, &note("a"));
        done(wf.signal::<Go>().await.0)
    });
    for signal in [Ok(()), Err(RunError::Ended)] {
        assert_eq!([0, 1].map(|it| cluster.call(&1, &input(it))), [Ok(()), Err(RunError::Exists)]);
        assert_eq!(cluster.call(&1, &Go(7)), signal);
    }
    assert_eq!((result(&mut cluster, 1), log(&mut cluster, 2).len()), ("7".to_owned(), 1));
}

#[test]
fn sleeps_end_at_their_times_across_restarts() {
    let mut cluster = started(async |wf, _| {
        let began = wf.now();
        let sleep = async |hours| {
            wf.sleep(hours * HOUR).await;
            wf.now().since(began).as_secs() / 3_600
        };
        done(wf.all([9_000, 0, 2, 1, 2].map(sleep)).await)
    });
    for hours in [1, 8_998] {
        cluster.advance(hours * HOUR);
        cluster.restart();
        assert_eq!(result(&mut cluster, 1), "workflow_running");
    }
    cluster.advance(HOUR);
    assert_eq!(result(&mut cluster, 1), "[9000, 0, 2, 1, 2]");
}

#[test]
fn activities_run_at_the_same_time_and_keep_their_order() {
    let mut cluster = started(async |wf, _| {
        let charges = wf.all((0..3).map(|cents| wf.run(&Charge { cents }))).await;
        Ok(charges.into_iter().collect::<Result<String, _>>()?)
    });
    let mut attempts: Vec<_> = from_fn(|| cluster.take_activity::<Charge>()).collect();
    attempts.sort_by_key(|it| it.input.cents);
    for attempt in attempts.iter().rev() {
        cluster.finish_activity(attempt, Ok(attempt.input.cents.to_string()));
    }
    assert_eq!(result(&mut cluster, 1), "012");
}

#[test]
fn a_run_sees_the_last_error_of_an_activity_and_its_client_does_not() {
    let mut cluster = started(async |wf, _| {
        let failure = wf.run(&Charge { cents: 1 }).await.unwrap_err();
        wf.send(&2, &note(&failure.error));
        Err(failure.into())
    });
    for _ in 0..4 {
        cluster.run_activities::<Charge>(|it| Err(Failure::retry(format!("secret {}", it.number))));
        cluster.advance(HOUR);
    }
    assert_eq!(log(&mut cluster, 2), ["secret 3"]);
    let problem = cluster.ask(&1, &Script::result()).unwrap_err().problem();
    assert_eq!(
        (problem.class.code, problem.detail.contains("secret")),
        ("activity_attempts_exhausted", false)
    );
}

#[test]
fn the_first_success_of_many_can_be_awaited() {
    let mut cluster = started(async |wf, _| {
        let mut charges: Vec<_> = (0..3).map(|cents| wf.run(&Charge { cents })).collect();
        loop {
            match wf.any(&mut charges).await {
                (_, Ok(paid)) => return Ok(paid),
                (index, Err(_)) => drop(charges.remove(index)),
            }
        }
    });
    answer(&mut cluster, Err(Failure::Permanent("no card".to_owned())));
    answer(&mut cluster, Ok("paid"));
    assert_eq!(result(&mut cluster, 1), "paid");
    assert!(cluster.take_activity::<Charge>().is_none(), "the third is cancelled");
}

#[test]
fn a_refusal_reaches_the_client_whole_and_compensations_run_last_to_first() {
    let mut cluster = started(async |wf, _| {
        wf.on_failure(&2, &note("committed"));
        wf.commit();
        wf.on_failure(&2, &note("first"));
        wf.on_failure_run(&Charge { cents: 0 });
        wf.on_failure(&2, &note("last"));
        wf.call(&2, &note("kept")).await?;
        done(wf.call(&2, &note("")).await?)
    });
    assert_eq!(view(&mut cluster, 1).status, RunStatus::Compensating);
    assert_eq!(log(&mut cluster, 2), ["kept", "last"]);
    answer(&mut cluster, Ok("refunded"));
    assert_eq!(log(&mut cluster, 2), ["kept", "last", "first"]);
    assert_eq!(
        cluster.ask(&1, &Script::result()).map_err(|it| it.problem()),
        Err(NoteError::Empty.problem())
    );
    assert_eq!(view(&mut cluster, 1).status, RunStatus::Failed);
}

#[test]
fn a_run_that_handles_a_refusal_compensates_nothing() {
    let mut cluster = started(async |wf, _| {
        wf.on_failure(&2, &note("undone"));
        done(wf.call(&2, &note("")).await)
    });
    assert_eq!(
        (result(&mut cluster, 1), log(&mut cluster, 2).len()),
        ("Err(Refused(Empty))".to_owned(), 0)
    );
}

#[test]
fn compensations_wait_for_a_provider_that_answers_after_the_timeout() {
    let mut cluster = started(async |wf, _| {
        wf.on_failure(&2, &note("undone"));
        Ok(wf.timeout(SECOND, wf.run(&Charge { cents: 1 })).await??)
    });
    let attempt = cluster.take_activity::<Charge>().unwrap();
    cluster.advance(2 * SECOND);
    assert_eq!(
        (view(&mut cluster, 1).status, log(&mut cluster, 2).len()),
        (RunStatus::Compensating, 0)
    );
    cluster.finish_activity(&attempt, Ok("paid".to_owned()));
    assert_eq!(result(&mut cluster, 1), "workflow_timeout");
    assert_eq!(log(&mut cluster, 2), ["undone"]);
}

#[test]
fn ids_and_random_numbers_are_the_same_in_each_replay_and_differ_between_executions() {
    let mut cluster = started(async |wf, number| {
        let drawn = [wf.id().to_string(), wf.id().to_string(), wf.entropy().to_string()];
        for it in &drawn {
            wf.send(&2, &note(it));
        }
        if number < 2 {
            return wf.continue_as(&input(number + 1)).await;
        }
        wf.sleep(SECOND).await;
        Ok(drawn.concat())
    });
    cluster.advance(HOUR);
    let log = log(&mut cluster, 2);
    assert_eq!(log.iter().collect::<BTreeSet<_>>().len(), 9, "{log:?}");
    assert_eq!(result(&mut cluster, 1), log[6..].concat());
}

#[test]
fn a_run_continues_with_an_empty_journal_and_without_its_open_steps() {
    let mut cluster = started(async |wf, number| {
        if number == 3 {
            return done(wf.call(&2, &note("")).await?);
        }
        wf.on_failure(&2, &note("undone"));
        let _open = wf.run(&Charge { cents: 1 });
        wf.sleep(SECOND).await;
        wf.continue_as(&input(number + 1)).await
    });
    cluster.advance(HOUR);
    assert_eq!(result(&mut cluster, 1), "note_empty");
    assert_eq!((view(&mut cluster, 1).timeline.len(), log(&mut cluster, 2).len()), (1, 0));
    assert!(cluster.take_activity::<Charge>().is_none());
    assert_eq!(cluster.call(&1, &input(0)), Ok(()), "its first input still names it");
}
