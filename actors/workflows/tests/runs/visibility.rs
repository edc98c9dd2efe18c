//! Who may see and control a run.

use roost::prelude::*;
use roost::sim::TestCluster;
use roost::workflows::RunError;
use roost::workflows::view::StepState;

use crate::app::*;

const OWNER: Caller = Caller::Account(Id(1));

/// A cluster with a run of [`OWNER`] that is parked after its signal.
fn owned() -> TestCluster {
    deploy(async |wf, _| {
        wf.set_progress(&wf.call(&2, &note("")).await.is_err());
        wf.race(wf.sleep(HOUR), wf.signal::<Go>()).await;
        wf.signal::<Go>().await;
        std::future::pending().await
    });
    let mut cluster = TestCluster::new(service);
    cluster.act_as(OWNER);
    assert_eq!(cluster.call(&1, &input(0)), Ok(()));
    cluster
}

#[test]
fn other_clients_neither_see_nor_control_a_run() {
    let mut cluster = owned();
    for caller in [Caller::Account(Id(2)), Caller::Anyone] {
        cluster.act_as(caller);
        assert_eq!(cluster.call(&1, &input(0)), Err(RunError::Exists));
        assert_eq!(cluster.ask(&1, &Script::result()), Err(RunError::Unknown));
        assert_eq!(cluster.ask(&1, &Script::show()), Err(RunError::Unknown));
        assert_eq!(cluster.call(&1, &Script::cancel()), Err(RunError::Unknown));
        assert_eq!(cluster.call(&1, &Script::terminate()), Err(RunError::Unknown));
        assert_eq!(cluster.call(&1, &Script::resume()), Err(RunError::Unknown));
    }
    // Approvals and webhooks come from others, so the route decides who may signal.
    assert_eq!(cluster.call(&1, &Go(0)), Ok(()));
    cluster.act_as(OWNER);
    assert_eq!(cluster.call(&1, &Script::terminate()), Err(RunError::Forbidden));
    assert_eq!(cluster.call(&1, &Script::cancel()), Ok(()));
    assert_eq!(result(&mut cluster, 1), "workflow_cancelled");
}

#[test]
fn its_client_sees_the_progress_and_an_operator_sees_everything() {
    let mut cluster = owned();
    for _ in 0..2 {
        cluster.call(&1, &Go(0)).unwrap();
    }
    let seen = view(&mut cluster, 1);
    assert_eq!(
        (seen.progress.as_deref(), seen.input, seen.parked, seen.timeline.len()),
        (Some("true"), None, None, 0)
    );

    cluster.act_as(Caller::Operator);
    let seen = view(&mut cluster, 1);
    assert_eq!(
        (seen.input.as_deref(), seen.parked.is_some()),
        (Some(r#"{"number":0,"padding":""}"#), true)
    );
    let entries: Vec<_> =
        seen.timeline.iter().map(|it| (it.step, it.state, it.error.as_deref())).collect();
    let signal = (None, StepState::Done, None);
    let refused = (Some(0), StepState::Failed, Some("note_empty: A note has a text."));
    assert_eq!(entries, [refused, (Some(1), StepState::Cancelled, None), signal, signal]);
}

#[test]
#[should_panic(expected = "`number` in /runs/{number} is the key of the run")]
fn the_input_cannot_name_another_key_than_the_path() {
    let _route = Route::start::<Script>("/runs/{number}");
}
