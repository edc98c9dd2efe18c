//! Promises that a mutant breaks.

use probe::{Mutant, assert_kills};
use roost::sim::{Call, Simulation, TestCluster};

use crate::app::*;

#[test]
fn each_reply_is_that_of_a_call_that_has_committed() {
    assert_kills(Mutant::ReplyBeforeCommit, || {
        Simulation::new(service)
            .workload(|rng, _| Call::command(&rng.range(1..=8), &Relay {}))
            .invariant("each caller knows the places of its notes", |view, history| {
                let Ok(notes) = view.ask(&0, &Log {});
                assert_eq!(notes.len(), history.commands::<Relay>().count());
                for caller in 1..=8_u64 {
                    let own = (1_u64..).zip(&notes).filter(|it| *it.1 == caller.to_string());
                    assert_eq!(
                        view.ask(&caller, &Log {}),
                        Ok(own.map(|it| it.0.to_string()).collect())
                    );
                }
            })
            .seeds(0..10)
            .run();
    });
}

#[test]
fn a_timer_that_is_cancelled_when_it_is_due_does_not_fire() {
    assert_kills(Mutant::CancelledTimerFires, || {
        let mut cluster = TestCluster::new(service);
        act(&mut cluster, |_, cx| {
            cx.set_timer("a", cx.now() + SECOND, &Disarm { name: "b".to_owned() });
            cx.set_timer("b", cx.now() + SECOND, &note("fired"));
        });
        cluster.advance(HOUR);
        assert_eq!(log(&mut cluster, 1), ["disarmed true"]);
    });
}

#[test]
fn a_race_has_the_same_winner_in_each_replay() {
    assert_kills(Mutant::CompletionsInStepOrder, || {
        let mut cluster = started(async |wf, _| {
            let (mut slow, fast) = (wf.sleep(2 * SECOND), wf.sleep(SECOND));
            let winner = wf.race(&mut slow, fast).await;
            wf.sleep(HOUR).await;
            done(winner)
        });
        cluster.advance(2 * HOUR);
        assert_eq!(result(&mut cluster, 1), "Second(())");
    });
}

#[test]
fn a_signal_before_the_start_is_kept() {
    assert_kills(Mutant::EarlySignalLost, || {
        deploy(async |wf, _| done(wf.signal::<Go>().await.0));
        let mut cluster = TestCluster::new(service);
        cluster.call(&1, &Go(7)).unwrap();
        cluster.restart();
        cluster.call(&1, &input(0)).unwrap();
        assert_eq!(result(&mut cluster, 1), "7");
    });
}
