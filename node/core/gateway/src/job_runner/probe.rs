//! Probe worker: its jobs take as long as they say, with a checkpoint after each step. Tests and measurements use it.

use std::collections::BTreeMap;
use std::time::Duration;

use base::jobs::api::{
    ENQUEUED_MAX, Ending, Enqueue, Finish, FinishedJob, JobBackoff, JobId, NewJob, QueueId,
    QueuePartitionId, QueueSettings, Take, TakenJob,
};
use entity::{Id, data};
use futures::future::{try_join, try_join_all};
use futures::stream::{StreamExt, TryStreamExt, iter};
use runtime::client::Client;
use tokio::time::sleep;

use crate::job_runner::worker::{Failure, Job, JobHandle, Worker};

pub const QUEUE: &str = "jobs.probe";

/// The queue of jobs that wait: no worker takes them.
pub const BACKLOG: &str = "jobs.backlog";

/// Jobs that run at once on a node.
const AT_ONCE: u32 = 256;

/// The payload of a probe job.
#[data(json)]
#[derive(Default)]
#[serde(default)]
pub struct ProbeJob {
    /// How many steps it has.
    pub steps: u64,
    /// How long each takes, in milliseconds.
    pub step_millis: u64,
    /// How many jobs without steps it enqueues first, each with a command of its own.
    pub enqueues: u64,
    /// How many jobs it adds to [`BACKLOG`], many with each command.
    pub fills: u64,
    /// How many jobs it runs through [`BACKLOG`]: each is enqueued by a command of its own, and as many are leased and
    /// finished in batches.
    pub passes: u64,
}

/// How far a probe job is.
#[data(json)]
#[derive(Copy, Default)]
pub struct ProbeCheckpoint {
    /// Steps that are done.
    pub done: u64,
    /// How long the job had waited when its first attempt began, in microseconds.
    pub waited_micros: u64,
}

pub fn worker() -> Worker {
    let backoff = JobBackoff { first_seconds: 1, max_seconds: 60 };
    let settings = QueueSettings { backoff, ..QueueSettings::default() };
    Worker { settings, at_once: AT_ONCE, ..Worker::new(QueueId::system(QUEUE), run) }
}

async fn run(job: Job, handle: JobHandle) -> Result<(), Failure> {
    let ProbeJob { steps, step_millis, enqueues, fills, passes } = job.read()?;
    let waited = handle.client().now().since(job.id.0.time()).as_micros();
    let begun = match &job.checkpoint {
        Some(checkpoint) => serde_json::from_str(checkpoint)?,
        None => ProbeCheckpoint { done: 0, waited_micros: waited.try_into().unwrap_or(u64::MAX) },
    };
    let client = handle.client();
    enqueue(client, &QueueId::system(QUEUE), job.id, enqueues).await?;
    fill(client, &QueueId::system(BACKLOG), job.id, fills).await?;
    pass(client, &QueueId::system(BACKLOG), job.id, passes).await?;
    for done in begun.done + 1..=steps {
        sleep(Duration::from_millis(step_millis)).await;
        handle.progress(done, Some(steps));
        let checkpoint = ProbeCheckpoint { done, ..begun };
        handle.checkpoint(serde_json::to_string(&checkpoint)?).await?;
    }
    if steps > 0 {
        let (attempt, from) = (job.attempt, begun.done);
        tracing::info!(job = %job.id, attempt, from, "probe job done");
    }
    Ok(())
}

/// Most commands of one probe job in flight.
const COMMANDS_AT_ONCE: usize = 128;

/// Most batch commands in flight. More would only wait, and time out on a busy machine.
const BATCHES_AT_ONCE: usize = 16;

/// Jobs that are spread over the partitions together. Each partition rarely gets more than fit into one command.
const FILLED_AT_ONCE: u64 = 600;

/// Jobs that are leased at once, as a worker pool does.
const TAKEN_AT_ONCE: u32 = 64;

/// Delay before polling an empty partition again.
const PAUSE: Duration = Duration::from_millis(20);

/// Enqueues a number of jobs without steps, each with a command of its own. Their ids follow `first`: a retry enqueues
/// no duplicates.
async fn enqueue(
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
        let mut partitions: BTreeMap<QueuePartitionId, Vec<NewJob>> = BTreeMap::new();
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

/// Enqueues a number of jobs, then leases and finishes the oldest waiting ones: in each partition as many as were
/// enqueued there.
pub(crate) async fn pass(
    client: &Client,
    queue: &QueueId,
    first: JobId,
    count: u64,
) -> Result<(), Failure> {
    let mut counts: BTreeMap<QueuePartitionId, u64> = BTreeMap::new();
    for number in 1..=count {
        *counts.entry(job(first, number).partition(queue)).or_default() += 1;
    }
    let finished = try_join_all(counts.into_iter().map(|(it, count)| finish(client, it, count)));
    try_join(enqueue(client, queue, first, count), finished).await.map(drop)
}

async fn finish(client: &Client, partition: QueuePartitionId, count: u64) -> Result<(), Failure> {
    let (cx, mut left) = (client.context(), count);
    while left > 0 {
        let limit = u32::try_from(left).unwrap_or(u32::MAX).min(TAKEN_AT_ONCE);
        let take = Take { limit, lease_seconds: None, worker: None, is_group_whole: false };
        let taken = cx.call(&partition, &take).await.map_err(Failure::retry)?.jobs;
        if taken.is_empty() {
            sleep(PAUSE).await;
            continue;
        }
        left -= taken.len() as u64;
        let done =
            |it: TakenJob| FinishedJob { lease: it.lease, ending: Ending::Done, checkpoint: None };
        let finish = Finish { jobs: taken.into_iter().map(done).collect() };
        cx.call(&partition, &finish).await.map_err(Failure::retry)?;
    }
    Ok(())
}

fn job(first: JobId, number: u64) -> NewJob {
    NewJob::new(JobId(Id(first.0.0.wrapping_add(number.into()))), &ProbeJob::default())
}

async fn send(client: &Client, to: QueuePartitionId, jobs: Vec<NewJob>) -> Result<(), Failure> {
    client.context().call(&to, &Enqueue { jobs }).await.map(drop).map_err(Failure::retry)
}
