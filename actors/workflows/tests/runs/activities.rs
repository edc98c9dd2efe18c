//! Activities that plain actors run.

use std::collections::BTreeSet;
use std::iter::from_fn;

use base::jobs::api::{
    ControlQueue, Ending, Finish, FinishedJob, JobLease, QueueId, ReadPartition, Sweep, Take,
};
use roost::limits::OUTCOME_BYTES_MAX;
use roost::prelude::*;
use roost::sim::TestCluster;

use crate::app::*;

/// What happens to the job of a [`Charge`].
#[derive(Clone, Copy, Debug)]
enum JobEvent {
    /// An attempt begins.
    Begin,
    /// The attempt with this index reports its result.
    Succeed(usize),
    Fail,
    Reject,
    Overflow,
    /// The timeout and the back-off pass.
    Wait,
    Cancel,
    Purge,
}

fn queue() -> QueueId {
    QueueId::of_activity(Charge::NAME)
}

fn charging() -> TestCluster {
    let mut cluster = TestCluster::new(service);
    act(&mut cluster, |diary, cx| diary.job = Some(cx.run_then(&Charge { cents: 1 }, &Charged {})));
    cluster
}

/// The jobs of the queue that wait or run, and its dead letters.
fn jobs(cluster: &mut TestCluster) -> (u64, u64) {
    queue().partitions().fold((0, 0), |(live, dead), partition| {
        let it = cluster.ask(&partition, &ReadPartition {}).expect("it is open").counts;
        (live + it.ready + it.delayed + it.running, dead + it.dead)
    })
}

fn play(events: &[JobEvent]) -> TestCluster {
    let (mut cluster, mut attempts) = (charging(), Vec::new());
    for event in events {
        let last = attempts.len().saturating_sub(1);
        let mut finish =
            |index: usize, result| cluster.finish_activity::<Charge>(&attempts[index], result);
        match *event {
            JobEvent::Succeed(index) => finish(index, Ok(format!("paid {index}"))),
            JobEvent::Fail => finish(last, Err(Failure::retry(format!("busy {last}")))),
            JobEvent::Reject => finish(last, Err(Failure::Permanent("no card".to_owned()))),
            JobEvent::Overflow => finish(last, Ok("x".repeat(OUTCOME_BYTES_MAX))),
            JobEvent::Begin => attempts.push(cluster.take_activity().expect("one is ready")),
            JobEvent::Wait => cluster.advance(HOUR),
            JobEvent::Cancel => {
                act(&mut cluster, |it, cx| cx.cancel_activity(it.job.as_ref().expect("it runs")));
            }
            JobEvent::Purge => {
                let purge = ControlQueue::Sweep(Sweep::Purge);
                cluster.call(&queue().first_partition(), &purge).expect("no other sweep runs");
            }
        }
    }
    assert!(attempts.iter().all(|it| it.key() == attempts[0].key()));
    cluster
}

#[test]
fn each_end_of_a_job_is_reported_once() {
    use JobEvent::{Begin, Cancel, Fail, Overflow, Purge, Reject, Succeed, Wait};
    let cases: &[(&[JobEvent], &str)] = &[
        (&[Begin, Succeed(0)], "paid 0"),
        (&[Begin, Fail, Wait, Begin, Succeed(1)], "paid 1"),
        (&[Begin, Reject], "Permanent false no card"),
        (&[Begin, Fail, Wait, Begin, Reject], "Permanent true no card"),
        (&[Begin, Wait, Begin, Reject], "Permanent true no card"),
        (&[Begin, Fail, Wait, Begin, Wait, Begin, Fail], "AttemptsExhausted true busy 2"),
        (&[Begin, Overflow], "ResultTooLarge true"),
        // Late and doubled results.
        (&[Begin, Succeed(0), Succeed(0), Fail], "paid 0"),
        (&[Begin, Wait, Succeed(0)], "paid 0"),
        (&[Begin, Wait, Begin, Succeed(0), Succeed(1)], "paid 1"),
        (
            &[Begin, Wait, Begin, Wait, Begin, Wait, Succeed(2)],
            "AttemptsExhausted true the lease ended",
        ),
        // Cancellations.
        (&[Cancel, Cancel], "Cancelled false"),
        (&[Begin, Fail, Cancel], "Cancelled true busy 0"),
        (&[Begin, Cancel, Succeed(0)], "paid 0"),
        (&[Begin, Cancel, Fail], "Cancelled true"),
        (&[Begin, Cancel, Wait, Succeed(0)], "Cancelled true"),
        (&[Begin, Succeed(0), Cancel], "paid 0"),
        (&[Purge], "Cancelled false"),
        (&[Begin, Purge, Wait, Succeed(0)], "Cancelled true"),
    ];
    for (events, expected) in cases {
        let mut cluster = play(events);
        cluster.advance(HOUR);
        let log = log(&mut cluster, 1);
        assert_eq!(
            log.iter().filter_map(|it| it.split(':').next()).collect::<Vec<_>>(),
            [*expected],
            "{events:?}"
        );
        assert_eq!((jobs(&mut cluster), cluster.dead_letters().len()), ((0, 0), 0), "{events:?}");
    }
}

#[test]
fn an_activity_without_a_continuation_fails_as_a_dead_letter_of_its_queue() {
    let mut cluster = TestCluster::new(service);
    act(&mut cluster, |_, cx| (0..2).for_each(|cents| _ = cx.run(&Charge { cents })));
    answer(&mut cluster, Ok("paid"));
    answer(&mut cluster, Err(Failure::Permanent("no card".to_owned())));
    assert_eq!((jobs(&mut cluster), log(&mut cluster, 1).len()), ((0, 1), 0));
}

fn take_leases(
    cluster: &mut TestCluster,
    limit: u32,
) -> Vec<(base::jobs::api::QueuePartitionId, JobLease)> {
    let take = Take { limit, lease_seconds: None, worker: None, is_group_whole: false };
    let mut leases = Vec::new();
    for partition in queue().partitions() {
        let jobs = cluster.call(&partition, &take).expect("it is open").jobs;
        leases.extend(jobs.iter().map(|it| (partition.clone(), it.lease)));
    }
    leases
}

#[test]
fn an_attempt_that_a_drained_node_returns_costs_nothing_and_may_have_had_an_effect() {
    let mut cluster = charging();
    let (partition, lease) = take_leases(&mut cluster, 1).remove(0);
    let jobs = vec![FinishedJob { lease, ending: Ending::Returned, checkpoint: None }];
    cluster.call(&partition, &Finish { jobs }).unwrap();
    let attempt = cluster.take_activity::<Charge>().unwrap();
    cluster.finish_activity(&attempt, Err(Failure::Permanent("no card".to_owned())));
    assert_eq!(attempt.number, 1);
    assert_eq!(log(&mut cluster, 1), ["Permanent true no card"]);
}

#[test]
fn the_rate_holds_in_every_window() {
    let (mut cluster, mut begun) = (TestCluster::new(service), Vec::new());
    act(&mut cluster, |_, cx| (0..3).for_each(|_| _ = cx.run(&Mail {})));
    for round in 0..50 {
        // A second burst comes late in the first window.
        if round == 5 {
            act(&mut cluster, |_, cx| (0..17).for_each(|_| _ = cx.run(&Mail {})));
            cluster.restart();
        }
        while let Some(attempt) = cluster.take_activity::<Mail>() {
            begun.push(cluster.now());
            cluster.finish_activity(&attempt, Ok(()));
        }
        cluster.advance(SECOND / 10);
    }
    assert_eq!(begun.len(), 20);
    assert!(begun.windows(6).all(|it| it[5].since(it[0]) >= SECOND), "{begun:?}");
}

#[test]
fn the_limit_of_attempts_at_once_holds_for_all_partitions() {
    let mut cluster = TestCluster::new(service);
    act(&mut cluster, |_, cx| (0..20).for_each(|_| _ = cx.run(&Render {})));
    let mut running = Vec::new();
    for left in (1..=20).rev() {
        running.extend(from_fn(|| cluster.take_activity::<Render>()));
        assert_eq!(running.len(), left.min(3));
        cluster.finish_activity(&running.remove(0), Ok(()));
    }
}

/// Two clusters stand for one that was restored: the run is the same, and its steps begin at other times.
#[test]
fn the_key_of_a_step_depends_on_its_run_and_input_and_not_on_the_time() {
    let keys = |pause, cents| {
        let mut cluster = started(async |wf, _| {
            let cents = wf.signal::<Go>().await.0;
            done(wf.all([wf.run(&Charge { cents }), wf.run(&Charge { cents })]).await)
        });
        cluster.advance(pause);
        cluster.call(&1, &Go(cents)).unwrap();
        let attempts = from_fn(|| cluster.take_activity::<Charge>());
        attempts.map(|it| it.key()).collect::<BTreeSet<_>>()
    };
    let first = keys(SECOND, 5);
    assert_eq!((first.len(), &first), (2, &keys(HOUR, 5)));
    assert!(first.is_disjoint(&keys(SECOND, 6)));
}
