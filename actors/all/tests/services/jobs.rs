//! Jobs that break a limit, and queues with several partitions: `running_max` and sweeps concern all of them.

use std::collections::BTreeSet;
use std::time::Duration;

use actors::jobs::QueueOwner;
use actors::jobs::api::{
    ChangeQueue, ControlQueue, Counts, Ending, Enqueue, Finish, FinishedJob, JobId, JobLease,
    NewJob, OpenQueue, QueueId, QueueOwnerId, QueuePartitionId, QueueSettings, ReadPartition,
    StartSweep, Sweep, Take,
};
use entity::transaction::{TransactionLimit, UnwindReason};
use entity::{Caller, Id, Release};

use crate::world::World;

const JOBS_PER_PARTITION: u128 = 3;

fn queue() -> QueueId {
    QueueId::system("mail.send")
}

fn settings(running_max: Option<u32>) -> QueueSettings {
    QueueSettings { running_max, ..QueueSettings::default() }
}

fn enqueue(world: &mut World, partition: &QueuePartitionId, id: u128) {
    world
        .call(partition, &Enqueue { jobs: vec![NewJob::new(JobId(Id(id)), &())] })
        .expect("a valid job");
}

/// A queue with jobs in each partition.
fn backlog(world: &mut World, running_max: Option<u32>) {
    let open = OpenQueue { queue: queue(), settings: settings(running_max), labels: Vec::new() };
    world.call(&QueueOwnerId::SYSTEM, &open).expect("a new queue");
    world.settle();
    for partition in queue().partitions() {
        (0..JOBS_PER_PARTITION).for_each(|id| enqueue(world, &partition, id));
    }
}

fn change_limit(world: &mut World, running_max: Option<u32>) {
    let change =
        ChangeQueue { queue: queue(), settings: settings(running_max), labels: Vec::new() };
    world.call(&QueueOwnerId::SYSTEM, &change).expect("a queue");
    world.settle();
}

/// Leases all jobs that are ready now.
fn take(world: &mut World) -> Vec<(QueuePartitionId, JobLease)> {
    let take = Take { limit: 100, lease_seconds: None, worker: None, is_group_whole: false };
    let mut leases = Vec::new();
    for partition in queue().partitions() {
        let jobs = world.call(&partition, &take).expect("a queue").jobs;
        leases.extend(jobs.into_iter().map(|it| (partition.clone(), it.lease)));
    }
    leases
}

fn settle_and_take(world: &mut World) -> Vec<(QueuePartitionId, JobLease)> {
    world.settle();
    take(world)
}

fn finish(world: &mut World, (partition, lease): (QueuePartitionId, JobLease), ending: Ending) {
    let jobs = vec![FinishedJob { lease, ending, checkpoint: None }];
    world.call(&partition, &Finish { jobs }).expect("one lease");
}

fn counts(world: &World) -> Counts {
    let queue = queue();
    let views = queue.partitions().map(|it| world.ask(&it, &ReadPartition {}).expect("a queue"));
    views.fold(Counts::default(), |sum, it| sum.plus(it.counts))
}

#[test]
fn a_job_that_breaks_a_limit_refuses_its_command() {
    let job = |bytes| NewJob::of_text(JobId(Id(1)), "a".repeat(bytes));
    let refused = Err(UnwindReason::Limit(TransactionLimit::BodyBytes));
    let cases = [
        (job(50_000), Ok(1)),
        (job(50_001), refused.clone()),
        (NewJob { group: Some("g".repeat(129)), ..job(1) }, refused),
    ];
    let world = World::new(0);
    for (job, expected) in cases {
        let ran = world.try_handler::<QueueOwner>(|cx| drop(job.enqueue(cx, &queue())));
        assert_eq!(ran.map(|it| it.messages.len()), expected);
    }
}

#[test]
fn running_max_holds_for_the_whole_queue_in_any_order_of_messages() {
    for seed in 0..20 {
        let (mut world, mut running) = (World::new(seed), Vec::new());
        let limit = [1, 2, 5, 11][world.below(4)];
        backlog(&mut world, Some(limit));
        let is_done = (0..2_000).any(|_| {
            match world.below(12) {
                0..8 => drop(world.deliver()),
                8 => running.extend(take(&mut world)),
                _ if running.is_empty() => {}
                choice => {
                    let job = running.swap_remove(world.below(running.len()));
                    finish(
                        &mut world,
                        job,
                        if choice == 9 { Ending::Returned } else { Ending::Done },
                    );
                }
            }
            assert!(running.len() <= limit as usize, "seed {seed}");
            running.is_empty() && counts(&world).done == 24
        });
        assert!(is_done, "seed {seed}");

        // No permit is lost, and one partition can have all of them.
        (0..20).for_each(|id| enqueue(&mut world, &queue().partition_of(b"a"), id));
        assert_eq!(settle_and_take(&mut world).len(), limit as usize, "seed {seed}");
    }
}

#[test]
fn partitions_take_turns_and_a_lapsed_lease_returns_its_permit() {
    let (mut world, mut served) = (World::new(0), BTreeSet::new());
    backlog(&mut world, Some(1));
    // The first partition to request permits may get its second turn before the others have requested any.
    for _ in 0..9 {
        let [(partition, _)] = settle_and_take(&mut world).try_into().unwrap();
        served.insert(partition);
        world.pass(Duration::from_secs(31));
    }
    assert_eq!(served.len(), 8);
}

#[test]
fn a_new_limit_counts_the_jobs_that_run() {
    let mut world = World::new(0);
    backlog(&mut world, Some(3));
    let mut running = settle_and_take(&mut world);
    assert_eq!(running.len(), 3);

    change_limit(&mut world, Some(1));
    assert_eq!(take(&mut world), []);
    let last = running.pop().unwrap();
    for it in running {
        finish(&mut world, it, Ending::Returned);
    }
    assert_eq!(settle_and_take(&mut world), []);
    finish(&mut world, last, Ending::Returned);
    assert_eq!(settle_and_take(&mut world).len(), 1);

    change_limit(&mut world, None);
    assert_eq!(take(&mut world).len(), 23);
}

#[test]
fn a_limit_of_release_4_is_shared_once_the_cluster_is_finalized() {
    let mut world = World::new(0);
    world.finalized = Release(4);
    backlog(&mut world, Some(2));
    let running = settle_and_take(&mut world);
    assert_eq!(running.len(), 16);

    world.finalized = Release::NEWEST;
    for it in running {
        finish(&mut world, it, Ending::Done);
    }
    assert_eq!(settle_and_take(&mut world).len(), 2);
}

#[test]
fn a_busy_partition_refuses_the_whole_sweep_or_runs_it_later() {
    let (mut world, last) = (World::new(0), queue().partitions().last().unwrap());
    backlog(&mut world, None);
    world.call(&last, &StartSweep { sweep: Sweep::RetryDead }).unwrap();
    let line = "POST /v2/operator/queues/mail.send/sweep";
    let refused = world.request(&Caller::Operator, line, r#"{"sweep":"purge"}"#);
    assert_eq!(refused, Err((409, "queue_sweep_running")));
    assert_eq!(world.ask(&queue().first_partition(), &ReadPartition {}).unwrap().sweep, None);

    // Simulates a request that checked for a running sweep before the other one began.
    world.call(&queue().first_partition(), &ControlQueue::Sweep(Sweep::Purge)).unwrap();
    world.settle();
    enqueue(&mut world, &last, 99);
    world.pass(Duration::from_secs(2));
    assert_eq!(counts(&world).ready, 1);
}
