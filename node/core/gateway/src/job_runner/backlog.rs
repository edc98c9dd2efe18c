//! Load on a queue, as probe jobs make it: jobs are enqueued one by one or many at once, leased and finished.

use std::collections::BTreeMap;
use std::time::Duration;

use base::jobs::api::{
    ENQUEUED_MAX, Ending, Enqueue, Finish, FinishedJob, JobId, NewJob, PartitionId, QueueId, Take,
    TakenJob,
};
use entity::Id;
use futures::future::{try_join, try_join_all};
use futures::stream::{StreamExt, TryStreamExt, iter};
use runtime::calls::call;
use runtime::client::Client;
use tokio::time::sleep;

use crate::job_runner::probe::ProbeJob;
use crate::job_runner::worker::Failure;

/// Commands of one probe job that are under way at once.
const COMMANDS_AT_ONCE: usize = 128;

/// Commands with many jobs each that are under way at once. More would only wait, and time out on a busy machine.
const BATCHES_AT_ONCE: usize = 16;

/// Jobs that are spread over the partitions together. Each partition rarely gets more than fit into one command.
const FILLED_AT_ONCE: u64 = 600;

/// Jobs that are leased at once, as a worker pool does.
const TAKEN_AT_ONCE: u32 = 64;

/// Before a partition without jobs is asked again.
const PAUSE: Duration = Duration::from_millis(20);

/// Enqueues a number of jobs without steps, each with a command of its own. Their ids follow `first`: another
/// attempt enqueues none twice.
pub(crate) async fn enqueue(
    client: &Client,
    queue: &QueueId,
    first: JobId,
    count: u64,
) -> Result<(), Failure> {
    let jobs = iter(1..=count).map(|it| {
        let job = job(first, it);
        send(client, job.partition(queue), vec![job])
    });
    jobs.buffer_unordered(COMMANDS_AT_ONCE).try_collect().await
}

/// Like [`enqueue`], but with as few commands as possible.
pub(crate) async fn fill(
    client: &Client,
    queue: &QueueId,
    first: JobId,
    count: u64,
) -> Result<(), Failure> {
    let batches = (0..count.div_ceil(FILLED_AT_ONCE)).flat_map(|it| {
        let from = it * FILLED_AT_ONCE;
        let mut partitions: BTreeMap<PartitionId, Vec<NewJob>> = BTreeMap::new();
        for number in from + 1..=count.min(from + FILLED_AT_ONCE) {
            let job = job(first, number);
            partitions.entry(job.partition(queue)).or_default().push(job);
        }
        let batches = partitions.into_iter().flat_map(|(partition, jobs)| {
            let batches: Vec<_> = jobs.chunks(ENQUEUED_MAX).map(<[_]>::to_vec).collect();
            batches.into_iter().map(move |it| (partition.clone(), it))
        });
        batches.collect::<Vec<_>>()
    });
    let sent = iter(batches).map(|(partition, jobs)| send(client, partition, jobs));
    sent.buffer_unordered(BATCHES_AT_ONCE).try_collect().await
}

/// Enqueues a number of jobs, and leases and finishes as many of those that wait for longest: in each
/// partition as many as were enqueued there.
pub(crate) async fn pass(
    client: &Client,
    queue: &QueueId,
    first: JobId,
    count: u64,
) -> Result<(), Failure> {
    let mut counts: BTreeMap<PartitionId, u64> = BTreeMap::new();
    for number in 1..=count {
        *counts.entry(job(first, number).partition(queue)).or_default() += 1;
    }
    let finished = try_join_all(counts.into_iter().map(|(it, count)| finish(client, it, count)));
    try_join(enqueue(client, queue, first, count), finished).await.map(drop)
}

async fn finish(client: &Client, partition: PartitionId, count: u64) -> Result<(), Failure> {
    let mut left = count;
    while left > 0 {
        let limit = u32::try_from(left).unwrap_or(u32::MAX).min(TAKEN_AT_ONCE);
        let take = Take { limit, lease_seconds: None, worker: None, is_group_whole: false };
        let taken = call(client, &partition, &take).await.map_err(Failure::retry)?;
        let taken = taken.map_err(|it| Failure::retry(format!("{it:?}")))?.jobs;
        if taken.is_empty() {
            sleep(PAUSE).await;
            continue;
        }
        left -= taken.len() as u64;
        let done =
            |it: TakenJob| FinishedJob { lease: it.lease, ending: Ending::Done, checkpoint: None };
        let finish = Finish { jobs: taken.into_iter().map(done).collect() };
        let finished = call(client, &partition, &finish).await.map_err(Failure::retry)?;
        finished.map_err(|it| Failure::retry(format!("{it:?}")))?;
    }
    Ok(())
}

fn job(first: JobId, number: u64) -> NewJob {
    NewJob::new(JobId(Id(first.0.0.wrapping_add(number.into()))), &ProbeJob::default())
}

async fn send(client: &Client, to: PartitionId, jobs: Vec<NewJob>) -> Result<(), Failure> {
    let answer = call(client, &to, &Enqueue { jobs }).await;
    answer.map_err(Failure::retry)?.map(drop).map_err(|it| Failure::retry(format!("{it:?}")))
}
