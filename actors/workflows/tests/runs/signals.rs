//! Signals.

use std::iter::from_fn;

use roost::sim::TestCluster;
use roost::workflows::{RunError, Workflow};
use roost::{Caller, Id};

use crate::app::*;

#[test]
fn each_signal_is_taken_once_and_in_order_and_none_after_the_end() {
    let mut cluster = started(async |wf, _| {
        let text = wf.signal::<Text>().await.0;
        done((
            text,
            wf.signal::<Go>().await.0,
            wf.signal::<Go>().await.0,
            wf.signal::<Go>().await.0,
        ))
    });
    for number in [7, 7, 8, 9] {
        cluster.call(&1, &Go(number)).unwrap();
    }
    cluster.call(&1, &Text("a".to_owned())).unwrap();
    assert_eq!(cluster.call(&1, &Go(0)), Err(RunError::Ended));
    assert_eq!(result(&mut cluster, 1), r#"("a", 7, 7, 8)"#);
}

#[test]
fn signals_before_the_start_are_there_when_the_function_begins() {
    deploy(async |wf, _| {
        done(from_fn(|| wf.try_signal::<Go>()).map(|it| it.0).collect::<Vec<_>>())
    });
    let mut cluster = TestCluster::new(service);
    for number in [1, 2] {
        cluster.call(&1, &Go(number)).unwrap();
    }
    assert_eq!(result(&mut cluster, 1), "workflow_unknown");
    cluster.call(&1, &input(0)).unwrap();
    assert_eq!(result(&mut cluster, 1), "[1, 2]");
}

#[test]
fn a_wait_that_times_out_takes_no_signal() {
    let mut cluster = started(async |wf, _| {
        let first = wf.timeout(SECOND, wf.signal::<Go>()).await;
        let second = wf.race(wf.sleep(HOUR), wf.signal::<Go>()).await;
        done((first, second))
    });
    cluster.advance(2 * SECOND);
    cluster.call(&1, &Go(7)).unwrap();
    assert_eq!(result(&mut cluster, 1), "(Err(Timeout), Second(Go(7)))");
}

#[test]
fn a_run_starts_and_signals_another_which_then_runs_an_activity() {
    let mut cluster = started(async |wf, number| {
        if number == 0 {
            wf.send(&2, &input(1));
            wf.send(&2, &Go(7));
            return done(wf.call(&2, &Go(8)).await);
        }
        let cents = wf.signal::<Go>().await.0;
        Ok(wf.run(&Charge { cents }).await?)
    });
    assert_eq!(result(&mut cluster, 1), "Ok(())");
    cluster.run_activities::<Charge>(|it| Ok(it.input.cents.to_string()));
    assert_eq!(result(&mut cluster, 2), "7");
}

#[test]
fn signals_that_were_not_taken_outlast_a_continuation() {
    let mut cluster = started(async |wf, number| {
        if number == 0 {
            wf.signal::<Text>().await;
            return wf.continue_as(&input(1)).await;
        }
        match wf.try_signal::<Go>() {
            Some(Go(digit)) => wf.continue_as(&input(10 * number + digit)).await,
            None => done(number),
        }
    });
    for digit in [2, 3, 4] {
        cluster.call(&1, &Go(digit)).unwrap();
    }
    cluster.call(&1, &Text(String::new())).unwrap();
    cluster.advance(SECOND);
    assert_eq!(result(&mut cluster, 1), "1234");
}

#[test]
fn an_operator_takes_back_the_signals_of_a_run_that_has_not_started() {
    deploy(async |wf, _| done(wf.try_signal::<Go>().map(|it| it.0)));
    let mut cluster = TestCluster::new(service);
    cluster.call(&1, &Go(4)).unwrap();
    assert_eq!(view(&mut cluster, 1).timeline[0].signal.as_deref(), Some("4"));
    cluster.act_as(Caller::Account(Id(1)));
    assert_eq!(cluster.call(&1, &Script::cancel()), Err(RunError::Unknown));
    cluster.act_as(Caller::Operator);
    assert_eq!(cluster.call(&1, &Script::cancel()), Ok(()));
    cluster.call(&1, &input(0)).unwrap();
    assert_eq!(result(&mut cluster, 1), "None");
}
