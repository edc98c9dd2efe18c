//! Calls between actors.

use roost::limits::{CONTINUATION_BYTES_MAX, OUTCOME_BYTES_MAX};
use roost::operation::StepRequest;
use roost::prelude::*;
use roost::sim::TestCluster;
use roost::{Key, Kind};

use crate::app::*;
use crate::shard::BareShard;

#[test]
fn replies_refusals_and_answers_come_back_once_and_in_order() {
    let mut cluster = TestCluster::new(service);
    act(&mut cluster, |_, cx| {
        cx.call_then(&2, &note("a"), &Noted {});
        cx.call_then(&2, &note(""), &Noted {});
        cx.send(&2, &note("b"));
        cx.ask_then(&2, &Log {}, &Read { prefix: "read".to_owned() });
        cx.call_then(&2, &note("c"), &Noted {});
    });
    cluster.restart();
    assert_eq!(log(&mut cluster, 1), ["1", "Empty", "read a b", "3"]);
    assert_eq!(log(&mut cluster, 2), ["a", "b", "c"]);
    assert_eq!(cluster.dead_letters().len(), 0);
}

#[test]
fn a_call_that_reaches_a_limit_fails_and_changes_nothing() {
    let max = u32::try_from(OUTCOME_BYTES_MAX).unwrap();
    for (row, reply, outcome, effects) in [
        (1, max - 20, "61980", 1),
        (1, max, "reply_too_large", 0),
        (1, 70_000, "reply_too_large", 0),
        (70_000, 1, "row_too_large", 0),
    ] {
        let mut cluster = TestCluster::new(service);
        act(&mut cluster, move |_, cx| cx.call_then(&2, &Fill { row, reply }, &Filled {}));
        assert_eq!(log(&mut cluster, 1), [outcome]);
        assert_eq!([2, 3].map(|it| log(&mut cluster, it).len()), [effects; 2], "{outcome}");
    }
}

#[test]
fn a_continuation_that_is_too_large_refuses_the_caller() {
    let (mut shard, prefix) = (BareShard::default(), "x".repeat(CONTINUATION_BYTES_MAX));
    let act = handler(move |_, cx| cx.ask_then(&2, &Log {}, &Read { prefix: prefix.clone() }));
    assert_eq!(shard.try_call(1, &act).unwrap_err().problem().class.code, "message_too_large");
}

#[test]
fn a_call_whose_handler_panics_waits_for_the_corrected_program() {
    deploy(async |wf, _| {
        wf.on_failure(&3, &note("undone"));
        done(wf.call(&2, &note("a")).await?)
    });
    let mut shard = BareShard::default();
    IS_BROKEN.set(true);
    shard.call(1, &input(0));
    assert_eq!(shard.result(1), "workflow_running");

    IS_BROKEN.set(false);
    shard.restart(roost::Release::NEWEST);
    shard.pass(HOUR);
    assert_eq!(shard.result(1), "1");
    assert_eq!((shard.log(2).len(), shard.log(3).len()), (1, 0));
}

#[test]
fn a_call_that_no_handler_takes_is_a_dead_letter_and_no_refusal() {
    for (kind, tag, is_query) in
        [(Diary::TAG, 99, false), (Diary::TAG, 99, true), (Diary::TAG ^ 1, 2, false)]
    {
        let to = roost::EntityAddress { kind, key: 2_u64.to_bytes() };
        let request = move || StepRequest { to: to.clone(), tag, body: Vec::new().into() };
        let mut shard = BareShard::default();
        shard.call(1, &handler(move |_, cx| cx.request_then(request(), is_query, &Noted {})));
        assert_eq!((shard.status().dead_letters, shard.log(1).len()), (1, 0));
    }
}

#[test]
fn a_client_cannot_send_a_continuation() {
    let failure = BareShard::default().try_call(1, &Noted {}).unwrap_err();
    assert_eq!(failure.problem().class.code, "malformed");
}

#[test]
fn an_actor_gets_the_outcome_of_a_run() {
    deploy(async |wf, _| done(wf.signal::<Go>().await.0));
    let mut cluster = TestCluster::new(service);
    let too_large = Script { number: 0, padding: "x".repeat(OUTCOME_BYTES_MAX) };
    act(&mut cluster, move |_, cx| {
        for input in [&too_large, &input(0), &input(0), &input(1)] {
            cx.start_then(&1, input, &RunEnded {});
        }
    });
    cluster.call(&1, &Go(7)).unwrap();
    act(&mut cluster, |_, cx| cx.start_then(&1, &input(0), &RunEnded {}));
    assert_eq!(log(&mut cluster, 1), ["message_too_large", "workflow_exists", "7", "7", "7"]);
}
