//! Operations for operators: queues with their counts, running jobs, dead letters, pause.

use std::collections::BTreeMap;

use entity::{Operating, Operation, ProblemClass, Refusal, Stop, Time, data};

use crate::dated::Dated;
use crate::jobs::api::{
    CancelJob, ControlQueue, Counts, Enqueue, EnqueueError, EnqueuedJob, IsControlApplied,
    JobError, JobId, JobView, ListJobs, ListQueues, ListedJobs, NewJob, PartitionId, PartitionView,
    Pause, Priority, QueueId, QueueOwnerId, ReadJob, ReadPartition, RetryJob, Start, StartSweep,
    Sweep, SweepError, SweepView,
};
use crate::outcome::{PARTLY_DONE, UNFINISHED, await_messages, partly_done};
use crate::page::{PageLimit, page};

/// Asks for the queues of the system, or of an account, with their counts.
#[data]
pub struct InspectQueues {
    /// Of which account; of the system when not given.
    #[serde(default)]
    pub account: Option<QueueOwnerId>,
    /// The `next` of the page before; the first page when not given.
    #[serde(default)]
    pub cursor: Option<QueueId>,
    /// Most queues wanted: 1 to 100, 20 when not given.
    #[serde(default)]
    pub limit: PageLimit,
}

/// Queues for operators.
#[data]
pub struct QueueStatusPage {
    /// At most as many as were wanted.
    pub items: Vec<QueueStatus>,
    /// The cursor of the next page, if there is one.
    pub next: Option<QueueId>,
}

/// How a queue is doing, all its partitions together.
#[data]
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

impl Operation for InspectQueues {
    type Reply = QueueStatusPage;

    fn problems() -> Vec<ProblemClass> {
        Vec::new()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<QueueStatusPage, Stop> {
        let owner = self.account.unwrap_or(QueueOwnerId::SYSTEM);
        let list =
            ListQueues { prefix: String::new(), cursor: self.cursor.clone(), limit: self.limit };
        let list = cx.ask(&owner, &list)?.unwrap_or_else(|never| match never {});
        let partitions: Vec<_> = list.queues.iter().flat_map(QueueId::partitions).collect();
        let asked = partitions.iter().map(|it| (it.clone(), ReadPartition {}));
        let answers = cx.ask_reachable(asked)?;
        let mut queues: BTreeMap<QueueId, QueueStatus> = BTreeMap::new();
        for (partition, answer) in partitions.iter().zip(answers) {
            // One that was deleted a moment ago is not there any more.
            let Ok(view) = answer.transpose() else { continue };
            let status = queues.entry(partition.queue().clone());
            status.or_insert_with(|| QueueStatus::new(partition.queue().clone())).add(view);
        }
        Ok(QueueStatusPage { items: queues.into_values().collect(), next: list.next })
    }
}

impl QueueStatus {
    fn new(queue: QueueId) -> Self {
        let (is_paused, counts) = Default::default();
        let (sweeps, silent_partitions) = Default::default();
        Self { queue, is_paused, counts, oldest_ready_at: None, sweeps, silent_partitions }
    }

    /// Adds a partition; none has not answered.
    fn add(&mut self, of: Option<PartitionView>) {
        let Some(of) = of else { return self.silent_partitions += 1 };
        self.is_paused |= of.is_paused;
        self.counts = self.counts.plus(of.counts);
        self.oldest_ready_at =
            [self.oldest_ready_at, of.oldest_ready_at].into_iter().flatten().min();
        self.sweeps.extend(of.sweep);
    }
}

/// Asks for the running jobs or the dead letters of a queue, the oldest first.
#[data]
pub struct InspectJobs {
    /// Which queue.
    pub queue: QueueId,
    /// Which of its jobs.
    pub of: ListedJobs,
    /// The `next` of the page before; the first page when not given.
    #[serde(default)]
    pub cursor: Option<JobId>,
    /// Most jobs wanted: 1 to 100, 20 when not given.
    #[serde(default)]
    pub limit: PageLimit,
}

/// Jobs of a queue for operators.
#[data]
pub struct JobPage {
    /// At most as many as were wanted.
    pub items: Vec<JobView>,
    /// The cursor of the next page, if there is one.
    pub next: Option<JobId>,
    /// How many partitions have not answered: their jobs are missing.
    pub silent_partitions: u32,
}

impl Operation for InspectJobs {
    type Reply = JobPage;

    fn problems() -> Vec<ProblemClass> {
        Vec::new()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<JobPage, Stop> {
        let list = ListJobs { of: self.of, cursor: self.cursor, limit: self.limit };
        let lists = cx.ask_reachable(self.queue.partitions().map(|it| (it, list.clone())))?;
        let silent_partitions = lists.iter().map(|it| u32::from(it.is_none())).sum();
        let jobs = lists.into_iter().flatten().flatten().flat_map(|it| it.jobs);
        let by_age: BTreeMap<JobId, JobView> = jobs.map(|it| (it.job, it)).collect();
        // A partition tells as many as are wanted: more of them than that are a sign of another page.
        let (jobs, next) = page(by_age.into_iter().collect(), self.limit.items());
        let jobs = jobs.into_iter().map(|(_, it)| it).collect();
        Ok(JobPage { items: jobs, next, silent_partitions })
    }
}

/// Enqueues a job by hand.
#[data]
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

impl Operation for EnqueueJob {
    type Reply = Dated<EnqueuedJob>;

    fn problems() -> Vec<ProblemClass> {
        EnqueueError::PROBLEMS.to_vec()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<Self::Reply, Stop> {
        let id = JobId(cx.request()?);
        let Self { queue, payload, priority, start, group } = self.clone();
        let job = NewJob { priority, start, group, ..NewJob::of_text(id, payload) };
        let enqueued = cx.call(&job.partition(&queue), &Enqueue { jobs: vec![job] })??;
        Ok(Dated { created_at: id.0.time(), thing: enqueued.jobs[0] })
    }
}

/// Pauses a queue, or lets it go on. Jobs that run are not interrupted.
#[data]
pub struct PauseQueue {
    /// Which one.
    pub queue: QueueId,
    /// Whether it hands out nothing.
    pub is_paused: bool,
}

impl Operation for PauseQueue {
    type Reply = ();

    fn problems() -> Vec<ProblemClass> {
        vec![UNFINISHED]
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<(), Stop> {
        if control(&self.queue, &ControlQueue::Pause(self.is_paused), cx)? {
            return Ok(());
        }
        let pause = Pause { is_paused: self.is_paused };
        for partition in self.queue.partitions() {
            cx.call(&partition, &pause)?.unwrap_or_else(|never| match never {});
        }
        Ok(())
    }
}

/// Does something with all jobs of a queue, in the background.
#[data]
pub struct SweepQueue {
    /// Which queue.
    pub queue: QueueId,
    /// The bulk action.
    pub sweep: Sweep,
}

impl Operation for SweepQueue {
    type Reply = ();

    fn problems() -> Vec<ProblemClass> {
        [SweepError::PROBLEMS, &[PARTLY_DONE, UNFINISHED]].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<(), Stop> {
        let views = cx.ask_many(self.queue.partitions().map(|it| (it, ReadPartition {})))?;
        if views.iter().flatten().any(|it| it.sweep.is_some()) {
            return Err(SweepError::Busy.into());
        }
        if control(&self.queue, &ControlQueue::Sweep(self.sweep.clone()), cx)? {
            return Ok(());
        }
        let start = StartSweep { sweep: self.sweep.clone() };
        cx.call(&self.queue.first_partition(), &start)??;
        for partition in self.queue.partitions().skip(1) {
            cx.call(&partition, &start)?.map_err(partly_done)?;
        }
        Ok(())
    }
}

/// Waits for all partitions, so that a purge spares the jobs that are enqueued after the reply. In a cluster of release 4
/// it does nothing and yields false: each partition then needs a command of its own.
fn control(queue: &QueueId, control: &ControlQueue, cx: &mut Operating<'_>) -> Result<bool, Stop> {
    let first = queue.first_partition();
    let Some(number) = cx.if_supported(|cx| Ok(cx.call(&first, control)??))? else {
        return Ok(false);
    };
    await_messages(cx, |cx| {
        let others = queue.partitions().skip(1).map(|it| (it, IsControlApplied(number)));
        Ok(cx.ask_many(others)?.into_iter().all(|Ok(is_applied)| is_applied).then_some(true))
    })
}

/// Asks for a job of a queue.
#[data]
pub struct InspectJob {
    /// Which queue.
    pub queue: QueueId,
    /// Which job.
    pub job: JobId,
}

/// Sends a dead letter again, with all its attempts.
#[data]
pub struct RetryDeadLetter {
    /// Which queue.
    pub queue: QueueId,
    /// Which job.
    pub job: JobId,
}

/// Cancels a job that waits or runs, or discards a dead letter.
#[data]
pub struct DropJob {
    /// Which queue.
    pub queue: QueueId,
    /// Which job.
    pub job: JobId,
}

impl Operation for InspectJob {
    type Reply = JobView;

    fn problems() -> Vec<ProblemClass> {
        JobError::PROBLEMS.to_vec()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<JobView, Stop> {
        Ok(find(&self.queue, self.job, cx)?.1)
    }
}

impl Operation for RetryDeadLetter {
    type Reply = ();

    fn problems() -> Vec<ProblemClass> {
        JobError::PROBLEMS.to_vec()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<(), Stop> {
        let (partition, _) = find(&self.queue, self.job, cx)?;
        Ok(cx.call(&partition, &RetryJob { job: self.job })??)
    }
}

impl Operation for DropJob {
    type Reply = ();

    fn problems() -> Vec<ProblemClass> {
        JobError::PROBLEMS.to_vec()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<(), Stop> {
        let (partition, _) = find(&self.queue, self.job, cx)?;
        Ok(cx.call(&partition, &CancelJob { job: self.job })??)
    }
}

/// Finds a job in any partition: its id does not say which.
fn find(
    queue: &QueueId,
    job: JobId,
    cx: &mut Operating<'_>,
) -> Result<(PartitionId, JobView), Stop> {
    let read = |it: PartitionId| (it, ReadJob { job });
    let mut silent = Vec::new();
    let answers = cx.ask_reachable(queue.partitions().map(read))?;
    for (partition, answer) in queue.partitions().zip(answers) {
        match answer {
            Some(Ok(view)) => return Ok((partition, view)),
            Some(Err(_unknown)) => {}
            None => silent.push(partition),
        }
    }
    // The job may be where nothing has answered. If nothing does now, that is the problem.
    let answers = cx.ask_many(silent.iter().cloned().map(read))?;
    let found = silent.into_iter().zip(answers).find_map(|(it, job)| Some((it, job.ok()?)));
    found.ok_or_else(|| JobError::Unknown.into())
}
