//! Runs and actors across releases of the application and of roost.

use cluster::request::ShardFailure;
use roost::Release;
use roost::prelude::*;

use crate::app::*;
use crate::shard::BareShard;

#[test]
fn a_run_keeps_its_release_and_the_branches_that_it_has_taken() {
    deploy(async |wf, _| {
        let mut branches = Vec::new();
        for _ in 0..3 {
            branches.push(wf.since(2));
            wf.signal::<Go>().await;
        }
        done((wf.release(), branches))
    });
    let mut shard = BareShard::default();
    shard.restart(Release::NEWEST.with_application(1));
    shard.call(1, &input(0));
    shard.call(1, &Go(0));
    shard.restart(Release::NEWEST.with_application(2));
    shard.call(2, &input(0));
    for run in [1, 1, 2, 2, 2] {
        shard.call(run, &Go(0));
    }
    assert_eq!(
        [1, 2].map(|it| shard.result(it)),
        ["(1, [false, false, true])", "(2, [true, true, true])"]
    );
}

#[test]
fn a_branch_that_is_added_behind_a_run_is_not_taken() {
    let mut cluster = started(async |wf, _| done(wf.signal::<Go>().await.0));
    deploy(async |wf, _| {
        if wf.since(2) {
            wf.send(&2, &note("new"));
        }
        done(wf.signal::<Go>().await.0)
    });
    cluster.call(&1, &Go(7)).unwrap();
    assert_eq!((result(&mut cluster, 1), log(&mut cluster, 2).len()), ("7".to_owned(), 0));
}

#[test]
fn nothing_new_is_stored_until_the_cluster_is_finalized() {
    let cases: [fn(&mut Context<'_, Diary>); 5] = [
        |cx| cx.call_then(&2, &note("a"), &Noted {}),
        |cx| cx.set_timer("a", cx.now(), &note("a")),
        |cx| _ = cx.run(&Mail {}),
        |cx| _ = cx.run_then(&Charge { cents: 1 }, &Charged {}),
        |cx| cx.start_then(&1, &input(0), &RunEnded {}),
    ];
    deploy(async |_, _| done(()));
    let mut shard = BareShard::default();
    shard.restart(Release::OLDEST);
    for case in cases {
        assert_eq!(
            shard.try_call(1, &handler(move |_, cx| case(cx))),
            Err(ShardFailure::Malformed)
        );
    }
    assert_eq!(shard.try_call(1, &input(0)), Err(ShardFailure::Malformed));
    assert_eq!(shard.try_call(1, &Go(0)), Err(ShardFailure::Malformed));
    shard.call(1, &Visit { is_valid: true });
    assert_eq!((shard.rows::<Session>(1).len(), shard.wake_ups()), (1, 0));
}
