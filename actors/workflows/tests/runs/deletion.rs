//! Deletion and expiry.

use roost::prelude::*;
use roost::sim::TestCluster;
use roost::workflows::{Run, RunError};

use crate::app::*;
use crate::shard::BareShard;

#[test]
fn a_deletion_leaves_only_the_offsets_of_streams() {
    // The larger one does not fit into a record.
    for bytes in [1, 1_000] {
        let mut shard = BareShard::default();
        shard.call(2, &note("a neighbour"));
        for page in 0..5 {
            let fill = handler(move |diary, cx| {
                cx.allow_bulk();
                (0..1_000).for_each(|it| cx.put::<Pages>(&(1_000 * page + it), &"x".repeat(bytes)));
                (0..300).for_each(|it| _ = cx.append::<Changes>(&it));
                cx.set_timer(&page.to_string(), cx.now() + HOUR, &note("timer"));
                diary.log.push("filled".to_owned());
            });
            shard.call(1, &fill);
        }
        shard.restart(roost::Release::NEWEST);
        let delete = handler(|_, cx| {
            cx.delete();
            cx.put::<Pages>(&9_999, &String::new());
            cx.set_timer("last", cx.now() + HOUR, &note("timer"));
            cx.send(&2, &note("farewell"));
        });
        shard.call(1, &delete);
        shard.pass(SECOND);
        assert_eq!((shard.rows::<Diary>(1).len(), shard.wake_ups()), (1, 0));
        assert_eq!((shard.log(1).len(), shard.log(2).len()), (0, 2));
        let reuse = handler(|_, cx| {
            assert!(
                cx.scan_all::<Pages>(1).is_empty() && cx.read::<Changes>(Offset(0), 1).is_empty()
            );
            assert_eq!(cx.append::<Changes>(&0), Offset(1_501));
        });
        shard.call(1, &reuse);
    }
}

#[test]
fn messages_and_outcomes_under_way_reach_a_new_entity() {
    let mut cluster = TestCluster::new(service);
    act(&mut cluster, |diary, cx| {
        diary.log.push("old".to_owned());
        cx.run_then(&Charge { cents: 1 }, &Charged {});
    });
    act(&mut cluster, |_, cx| {
        cx.send(&1, &note("message"));
        cx.call_then(&2, &note("a"), &Noted {});
        cx.delete();
    });
    answer(&mut cluster, Ok("paid"));
    cluster.restart();
    assert_eq!(log(&mut cluster, 1), ["message", "1", "paid"]);
}

#[test]
fn only_an_accepted_command_postpones_the_expiry() {
    let mut shard = BareShard::default();
    for _ in 0..3 {
        shard.call(1, &Visit { is_valid: true });
        shard.pass(HOUR * 3 / 4);
    }
    shard.restart(roost::Release::NEWEST);
    assert_eq!(shard.try_call(1, &Visit { is_valid: false }), Ok(Err(NoteError::Empty)));
    assert_eq!((shard.ask(1, &Visits {}), shard.wake_ups()), (Ok(3), 1));
    shard.pass(HOUR / 4);
    assert_eq!((shard.ask(1, &Visits {}), shard.wake_ups()), (Ok(0), 0));
    assert_eq!(shard.rows::<Session>(1).len(), 0);
}

#[test]
fn a_run_is_deleted_after_its_end_and_so_are_signals_without_a_run() {
    deploy(async |wf, number| done((number, wf.call(&2, &note("a")).await?)));
    let mut shard = BareShard::default();
    shard.call(1, &input(0));
    shard.call(2, &Go(0));
    shard.pass(Script::KEEP.saturating_sub(SECOND));
    assert_eq!(shard.try_call(1, &input(5)), Ok(Err(RunError::Exists)));
    shard.pass(SECOND);
    assert_eq!(
        ([1, 2].map(|it| shard.rows::<Run<Script>>(it).len()), shard.wake_ups()),
        ([0, 0], 0)
    );
    assert_eq!(shard.result(1), "workflow_unknown");
    shard.call(1, &input(5));
    assert_eq!(shard.result(1), "(5, 2)");
}

#[test]
fn an_outcome_for_a_deleted_run_does_not_reach_the_next_run_of_its_key() {
    // The child of the first run ends only after its compensation.
    let mut cluster = started(async |wf, number| {
        if number < 2 {
            return wf.start(&(2 + number), &input(2)).await;
        }
        wf.on_failure_run(&Charge { cents: 0 });
        done(wf.signal::<Go>().await.0)
    });
    cluster.call(&1, &Script::terminate()).unwrap();
    cluster.advance(Script::KEEP);
    cluster.call(&1, &input(1)).unwrap();
    answer(&mut cluster, Ok("refunded"));
    assert_eq!(
        [2, 1].map(|it| result(&mut cluster, it)),
        ["workflow_cancelled", "workflow_running"]
    );
    cluster.call(&3, &Go(7)).unwrap();
    assert_eq!(result(&mut cluster, 1), "7");
}
