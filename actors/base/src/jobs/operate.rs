//! Operations for operators: queues with their counts, running jobs, dead letters, pause.

use std::collections::BTreeMap;

use entity::builtin::prelude::*;

use crate::dated::WithCreationTime;
use crate::jobs::leases::{CancelJob, RetryJob};
use crate::jobs::owner::ListQueues;
use crate::jobs::partition::{
    ControlQueue, IsControlApplied, ListJobs, Pause, ReadJob, ReadPartition, StartSweep,
};
use crate::jobs::queue::{QueueId, QueuePartitionId};
use crate::jobs::types::{
    Counts, Enqueue, EnqueueError, EnqueuedJob, JobError, JobId, JobView, ListedJobs, NewJob,
    PartitionView, Priority, QueueOwnerId, Start, Sweep, SweepError, SweepView,
};
use crate::outcome::{PARTLY_DONE, UNFINISHED, await_messages, partly_done};
use crate::page::PageLimit;

/// Queues for operators.
#[json]
pub struct QueueStatusPage {
    /// At most as many as were wanted.
    pub items: Vec<QueueStatus>,
    /// The cursor of the next page, if there is one.
    pub next: Option<QueueId>,
}

/// How a queue is doing, all its partitions together.
#[json]
pub struct QueueStatus {
    /// Which one.
    pub queue: QueueId,
    /// Whether a partition hands out nothing.
    pub is_paused: bool,
    /// Its jobs.
    pub counts: Counts,
    /// Since when the job waits that has been ready for longest.
    pub oldest_ready_at: Option<Time>,
    /// The bulk actions that are running in its partitions.
    pub sweeps: Vec<SweepView>,
    /// How many partitions have not answered: their jobs are not counted.
    #[serde(default)]
    pub silent_partitions: u32,
}

/// Asks for the queues of the system, or of an account, with their counts.
#[operation]
async fn inspect_queues(
    cx: &RequestContext,
    /// Of which account; of the system when not given.
    #[serde(default)]
    account: Option<QueueOwnerId>,
    /// The `next` of the page before; the first page when not given.
    #[serde(default)]
    cursor: Option<QueueId>,
    /// Most queues wanted: 1 to 100, 20 when not given.
    #[serde(default)]
    limit: PageLimit,
) -> Result<QueueStatusPage, Problem> {
    let owner = account.unwrap_or(QueueOwnerId::SYSTEM);
    let list = ListQueues { prefix: String::new(), cursor, limit };
    let list = cx.ask(&owner, &list).await?;
    let partitions: Vec<_> = list.queues.iter().flat_map(QueueId::partitions).collect();
    let answers =
        cx.ask_reachable(partitions.iter().map(|it| (it.clone(), ReadPartition {}))).await?;
    let mut queues: BTreeMap<QueueId, QueueStatus> = BTreeMap::new();
    for (partition, answer) in partitions.iter().zip(answers) {
        // The queue may have been deleted since it was listed.
        let Ok(view) = answer.transpose() else { continue };
        let status = queues.entry(partition.queue().clone());
        status.or_insert_with(|| QueueStatus::new(partition.queue().clone())).add(view);
    }
    Ok(QueueStatusPage { items: queues.into_values().collect(), next: list.next })
}

impl QueueStatus {
    fn new(queue: QueueId) -> Self {
        let (is_paused, counts) = Default::default();
        let (sweeps, silent_partitions) = Default::default();
        Self { queue, is_paused, counts, oldest_ready_at: None, sweeps, silent_partitions }
    }

    /// Adds a partition. `None` is one that has not answered.
    fn add(&mut self, of: Option<PartitionView>) {
        let Some(of) = of else { return self.silent_partitions += 1 };
        self.is_paused |= of.is_paused;
        self.counts = self.counts.plus(of.counts);
        self.oldest_ready_at =
            [self.oldest_ready_at, of.oldest_ready_at].into_iter().flatten().min();
        self.sweeps.extend(of.sweep);
    }
}

/// Jobs of a queue for operators.
#[json]
pub struct JobPage {
    /// At most as many as were wanted.
    pub items: Vec<JobView>,
    /// The cursor of the next page, if there is one.
    pub next: Option<JobId>,
    /// How many partitions have not answered: their jobs are missing.
    pub silent_partitions: u32,
}

/// Asks for the running jobs or the dead letters of a queue, the oldest first.
#[operation]
async fn inspect_jobs(
    cx: &RequestContext,
    /// Which queue.
    queue: QueueId,
    /// Which of its jobs.
    of: ListedJobs,
    /// The `next` of the page before; the first page when not given.
    #[serde(default)]
    cursor: Option<JobId>,
    /// Most jobs wanted: 1 to 100, 20 when not given.
    #[serde(default)]
    limit: PageLimit,
) -> Result<JobPage, Problem> {
    let list = ListJobs { of, cursor, limit };
    let lists = cx.ask_reachable(queue.partitions().map(|it| (it, list.clone()))).await?;
    let silent_partitions = lists.iter().map(|it| u32::from(it.is_none())).sum();
    let lists: Vec<_> = lists.into_iter().flatten().flatten().collect();
    let has_more = lists.iter().any(|it| it.next.is_some());
    let jobs = lists.into_iter().flat_map(|it| it.jobs);
    let by_age: BTreeMap<JobId, JobView> = jobs.map(|it| (it.job, it)).collect();
    let Page { items, next } =
        Page::of_rows(by_age.into_iter().collect(), limit.items()).map(|it| it.1);
    // One partition alone may have filled the page.
    let next = next.or_else(|| items.last().filter(|_| has_more).map(|it| it.job));
    Ok(JobPage { items, next, silent_partitions })
}

/// Enqueues a job by hand.
#[json]
pub struct EnqueueJob {
    /// In which queue.
    pub queue: QueueId,
    /// The input of the job, as the worker of the queue reads it: at most 50,000 bytes.
    pub payload: String,
    /// How urgent it is.
    #[serde(default)]
    pub priority: Priority,
    /// When it may begin.
    #[serde(default)]
    pub start: Start,
    /// Jobs of one group run one after the other: at most 128 bytes.
    #[serde(default)]
    pub group: Option<String>,
}

#[operation(errors(EnqueueError))]
async fn enqueue_job(
    request: &EnqueueJob,
    cx: &RequestContext,
) -> Result<WithCreationTime<EnqueuedJob>, Problem> {
    let id = JobId(cx.request().await?);
    let EnqueueJob { queue, payload, priority, start, group } = request.clone();
    let job = NewJob { priority, start, group, ..NewJob::of_text(id, payload) };
    let enqueued = cx.call(&job.partition(&queue), &Enqueue { jobs: vec![job] }).await?;
    Ok(WithCreationTime { created_at: id.0.time(), thing: enqueued.jobs[0] })
}

/// Pauses a queue, or lets it go on. Jobs that run are not interrupted.
#[operation(errors(UNFINISHED))]
async fn pause_queue(
    cx: &RequestContext,
    /// Which one.
    queue: QueueId,
    /// Whether it hands out nothing.
    is_paused: bool,
) -> Result<(), Problem> {
    if control(&queue, &ControlQueue::Pause(is_paused), cx).await? {
        return Ok(());
    }
    let pause = Pause { is_paused };
    for partition in queue.partitions() {
        cx.call(&partition, &pause).await?;
    }
    Ok(())
}

/// Does something with all jobs of a queue, in the background.
#[operation(errors(SweepError, PARTLY_DONE, UNFINISHED))]
async fn sweep_queue(
    cx: &RequestContext,
    /// Which queue.
    queue: QueueId,
    /// The bulk action.
    sweep: Sweep,
) -> Result<(), Problem> {
    let views = cx.ask_many(queue.partitions().map(|it| (it, ReadPartition {}))).await?;
    if views.iter().flatten().any(|it| it.sweep.is_some()) {
        return Err(SweepError::Busy.into());
    }
    if control(&queue, &ControlQueue::Sweep(sweep.clone()), cx).await? {
        return Ok(());
    }
    let start = StartSweep { sweep };
    cx.call(&queue.first_partition(), &start).await?;
    for partition in queue.partitions().skip(1) {
        cx.try_call(&partition, &start).await?.map_err(partly_done)?;
    }
    Ok(())
}

/// Waits for all partitions, so that a purge spares the jobs that are enqueued after the reply. In a cluster of release 4
/// it does nothing and returns false: each partition then needs a command of its own.
async fn control(
    queue: &QueueId,
    control: &ControlQueue,
    cx: &RequestContext,
) -> Result<bool, Problem> {
    let first = queue.first_partition();
    let Some(number) = cx.if_supported(cx.call(&first, control)).await? else {
        return Ok(false);
    };
    await_messages(cx, async || {
        let others =
            cx.ask_many(queue.partitions().skip(1).map(|it| (it, IsControlApplied(number))));
        Ok(others.await?.into_iter().all(|Ok(is_applied)| is_applied).then_some(true))
    })
    .await
}

/// Asks for a job of a queue.
#[operation(errors(JobError))]
async fn inspect_job(
    cx: &RequestContext,
    /// Which queue.
    queue: QueueId,
    /// Which job.
    job: JobId,
) -> Result<JobView, Problem> {
    Ok(find(&queue, job, cx).await?.1)
}

/// Sends a dead letter again, with all its attempts.
#[operation(errors(JobError))]
async fn retry_dead_letter(
    cx: &RequestContext,
    /// Which queue.
    queue: QueueId,
    /// Which job.
    job: JobId,
) -> Result<(), Problem> {
    let (partition, _) = find(&queue, job, cx).await?;
    cx.call(&partition, &RetryJob { job }).await
}

/// Cancels a job that waits or runs, or discards a dead letter.
#[operation(errors(JobError))]
async fn drop_job(
    cx: &RequestContext,
    /// Which queue.
    queue: QueueId,
    /// Which job.
    job: JobId,
) -> Result<(), Problem> {
    let (partition, _) = find(&queue, job, cx).await?;
    cx.call(&partition, &CancelJob { job }).await
}

/// Finds a job in any partition: its id does not say which.
async fn find(
    queue: &QueueId,
    job: JobId,
    cx: &RequestContext,
) -> Result<(QueuePartitionId, JobView), Problem> {
    let read = |it: QueuePartitionId| (it, ReadJob { job });
    let mut silent = Vec::new();
    let answers = cx.ask_reachable(queue.partitions().map(read)).await?;
    for (partition, answer) in queue.partitions().zip(answers) {
        match answer {
            Some(Ok(view)) => return Ok((partition, view)),
            Some(Err(_unknown)) => {}
            None => silent.push(partition),
        }
    }
    // The job may be in a partition that has not answered. If that fails again, the request ends with its problem.
    let answers = cx.ask_many(silent.iter().cloned().map(read)).await?;
    let found = silent.into_iter().zip(answers).find_map(|(it, job)| Some((it, job.ok()?)));
    found.ok_or_else(|| JobError::Unknown.into())
}
