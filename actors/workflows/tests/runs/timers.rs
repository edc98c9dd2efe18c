//! Named timers.

use roost::sim::TestCluster;

use crate::app::*;
use crate::shard::BareShard;

#[test]
fn a_timer_replaces_the_one_of_its_name_and_outlasts_a_restart() {
    let mut cluster = TestCluster::new(service);
    act(&mut cluster, |_, cx| {
        cx.set_timer("a", cx.now() + SECOND, &note("replaced at once"));
        cx.set_timer("a", cx.now() + SECOND, &note("replaced later"));
        cx.set_timer("b", cx.now() + 2 * SECOND, &note("b"));
    });
    cluster.restart();
    let at = cluster.now() + 3 * SECOND;
    act(&mut cluster, move |_, cx| {
        cx.set_timer("a", at, &note("a"));
        assert_eq!(cx.timer("a"), Some(at));
    });
    cluster.advance(2 * SECOND);
    assert_eq!(log(&mut cluster, 1), ["b"]);
    cluster.restart();
    cluster.advance(HOUR);
    assert_eq!(log(&mut cluster, 1), ["b", "a"]);
    act(&mut cluster, |_, cx| assert_eq!((cx.timer("a"), cx.cancel_timer("b")), (None, false)));
}

#[test]
fn a_timer_that_is_cancelled_or_replaced_leaves_no_wake_up() {
    let mut shard = BareShard::default();
    let set = handler(|_, cx| cx.set_timer("a", cx.now() + HOUR, &note("a")));
    for _ in 0..3 {
        shard.call(1, &set);
        assert_eq!(shard.wake_ups(), 1);
    }
    shard.call(1, &Disarm { name: "a".to_owned() });
    assert_eq!(shard.wake_ups(), 0);
    shard.restart(roost::Release::NEWEST);
    assert_eq!((shard.wake_ups(), shard.rows::<Diary>(1).len()), (0, 1), "only the head is left");
    shard.pass(2 * HOUR);
    assert_eq!(shard.log(1), ["disarmed true"]);
}

#[test]
fn a_run_has_one_wake_up_however_many_timeouts_it_has_had() {
    deploy(async |wf, _| {
        for _ in 0..10 {
            wf.timeout(HOUR, wf.call(&2, &note("a"))).await??;
        }
        done(wf.signal::<Go>().await.0)
    });
    let mut shard = BareShard::default();
    shard.call(1, &input(0));
    assert_eq!((shard.log(2).len(), shard.wake_ups()), (10, 0));
    shard.call(1, &Go(0));
    assert_eq!(shard.wake_ups(), 1, "that of its deletion");
}
