//! State of a partition in the pool: whether it may have ready jobs, which of them run here, and the listener that
//! follows its events.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use base::jobs::api::{
    COMPLETED_MAX, CompleteActivities, CompletedActivity, Ending, Extend, Finish, FinishedJob,
    JobId, JobLease, LeaseExtension, LeaseState, Progress, QueueEvent, QueuePartition,
    QueuePartitionId,
};
use base::jobs::partition::JobQueueEvents;
use cluster::stream::StreamId;
use entity::{Command, Data, Stream};
use futures::future::join;
use runtime::client::{Client, address};
use runtime::follow::StreamReaderEvent;
use tasks::{Moment, Shared};
use tokio::sync::{Notify, oneshot};
use tokio::task::AbortHandle;

/// Lease duration, in seconds. Dead nodes are usually detected sooner; expiry is the fallback.
pub(crate) const LEASE_SECONDS: u32 = 10;

/// The pool's state of one partition.
pub(crate) struct PartitionState {
    pub(crate) id: QueuePartitionId,
    /// The partition may have ready jobs.
    pub(crate) is_ready: AtomicBool,
    /// Jobs are being taken.
    pub(crate) is_taking: AtomicBool,
    /// Woken with [`PartitionState::is_ready`].
    pub(crate) ready: Notify,
    /// Notified of a finished job or a new checkpoint.
    pub(crate) reports: Notify,
    jobs: Shared<PartitionJobs>,
}

#[derive(Default)]
struct PartitionJobs {
    running: BTreeMap<JobLease, LeasedJobTask>,
    finished: Vec<FinishedJob>,
    /// Attempts of activities that have succeeded.
    completed: Vec<CompletedActivity>,
    /// Whether a report of finished jobs is in flight.
    is_reporting: bool,
    /// When the leases were last confirmed.
    held: Option<Moment>,
}

/// A job that runs here.
#[derive(Default)]
struct LeasedJobTask {
    task: Option<AbortHandle>,
    checkpoint: Option<String>,
    progress: Option<Progress>,
    /// Whether the checkpoint is not yet in the partition, and the callers that wait for that.
    is_new: bool,
    waiting: Vec<oneshot::Sender<()>>,
}

impl PartitionState {
    pub(crate) fn new(id: QueuePartitionId) -> Self {
        Self {
            id,
            is_ready: AtomicBool::new(true),
            is_taking: AtomicBool::new(false),
            ready: Notify::new(),
            reports: Notify::new(),
            jobs: Shared::default(),
        }
    }

    /// Signals that the partition may have ready jobs.
    pub(crate) fn wake(&self) {
        self.is_ready.store(true, Ordering::Release);
        self.ready.notify_one();
    }

    /// Registers a started job, with the checkpoint of an earlier attempt.
    pub(crate) fn begin(&self, lease: JobLease, checkpoint: Option<String>, now: Moment) {
        self.jobs.with(|jobs| {
            jobs.held.get_or_insert(now);
            jobs.running.insert(lease, LeasedJobTask { checkpoint, ..LeasedJobTask::default() });
        });
    }

    /// The task of a job, to be aborted when its lease is lost. It may have ended already.
    pub(crate) fn attach(&self, lease: JobLease, task: AbortHandle) {
        self.jobs.with(|jobs| {
            if let Some(running) = jobs.running.get_mut(&lease) {
                running.task = Some(task);
            }
        });
    }

    pub(crate) fn end(&self, lease: JobLease, ending: Ending) {
        self.jobs.with(|jobs| jobs.end(lease, ending));
        self.reports.notify_one();
    }

    /// Ends an attempt of an activity with its encoded result.
    pub(crate) fn complete(&self, lease: JobLease, result: &[u8]) {
        let completed = CompletedActivity::new(lease, result);
        self.jobs.with(|jobs| {
            // A stopped job was already reported if necessary.
            if jobs.running.remove(&lease).is_some() {
                jobs.completed.push(completed);
            }
        });
        self.reports.notify_one();
    }

    /// Queues a checkpoint. The receiver resolves once the partition has stored it, and closes if the lease ends.
    pub(crate) fn save(&self, lease: JobLease, checkpoint: String) -> oneshot::Receiver<()> {
        let (sender, saved) = oneshot::channel();
        self.jobs.with(|jobs| {
            if let Some(running) = jobs.running.get_mut(&lease) {
                running.checkpoint = Some(checkpoint);
                running.is_new = true;
                running.waiting.push(sender);
            }
        });
        self.reports.notify_one();
        saved
    }

    /// Notes the progress of a job. The next extension reports it.
    pub(crate) fn progress(&self, lease: JobLease, progress: Progress) {
        self.jobs.with(|jobs| {
            if let Some(running) = jobs.running.get_mut(&lease) {
                running.progress = Some(progress);
            }
        });
    }

    /// Takes the finished jobs to report. They count as in flight until [`PartitionState::reported`].
    pub(crate) fn take_finished(&self) -> (Vec<FinishedJob>, Vec<CompletedActivity>) {
        self.jobs.with(|jobs| {
            jobs.is_reporting = true;
            (std::mem::take(&mut jobs.finished), std::mem::take(&mut jobs.completed))
        })
    }

    /// Marks the report as delivered, or as abandoned after several attempts.
    pub(crate) fn reported(&self) {
        self.jobs.with(|jobs| jobs.is_reporting = false);
    }

    /// The lease extensions to send: for all leases, or for those with updates. Each comes with the length of the
    /// checkpoint that the partition writes with it.
    pub(crate) fn extensions(&self, is_due: bool) -> Vec<(usize, LeaseExtension)> {
        self.jobs.with(|jobs| {
            let wanted = jobs.running.iter_mut().filter(|(_, it)| is_due || it.is_new);
            let extension = |(lease, running): (&JobLease, &mut LeasedJobTask)| {
                let checkpoint = running.checkpoint.clone().filter(|_| running.is_new);
                running.is_new = false;
                let (lease, progress) = (*lease, running.progress.take());
                let bytes = running.checkpoint.as_ref().map_or(0, String::len);
                (bytes, LeaseExtension { lease, seconds: LEASE_SECONDS, checkpoint, progress })
            };
            wanted.map(extension).collect()
        })
    }

    /// Requeues extensions that got no answer.
    pub(crate) fn resend(&self, extensions: &[LeaseExtension]) {
        self.jobs.with(|jobs| {
            for it in extensions {
                if let Some(running) = jobs.running.get_mut(&it.lease) {
                    running.is_new |= it.checkpoint.is_some();
                }
            }
        });
    }

    /// Records the results of extensions that were requested at `asked`.
    pub(crate) fn extended(
        &self,
        extensions: &[LeaseExtension],
        states: &[LeaseState],
        asked: Moment,
    ) {
        self.jobs.with(|jobs| {
            jobs.held = Some(asked);
            for (it, state) in extensions.iter().zip(states) {
                match state {
                    LeaseState::Held => {
                        let running = jobs.running.get_mut(&it.lease).filter(|it| !it.is_new);
                        let waiting = running.map(|it| std::mem::take(&mut it.waiting));
                        waiting.into_iter().flatten().for_each(|it| it.send(()).unwrap_or(()));
                    }
                    LeaseState::Cancelled => jobs.stop(it.lease, Some(Ending::Returned)),
                    LeaseState::Lost => jobs.stop(it.lease, None),
                }
            }
        });
        self.reports.notify_one();
    }

    /// Aborts a cancelled job, if it runs here.
    fn cancel(&self, job: JobId) {
        self.jobs.with(|jobs| {
            let lease = jobs.running.keys().find(|it| it.job == job).copied();
            if let Some(lease) = lease {
                jobs.stop(lease, Some(Ending::Returned));
            }
        });
        self.reports.notify_one();
    }

    /// Aborts all jobs, and returns them to the queue.
    pub(crate) fn return_all(&self) {
        self.jobs.with(|jobs| {
            let leases: Vec<_> = jobs.running.keys().copied().collect();
            for lease in leases {
                jobs.stop(lease, Some(Ending::Returned));
            }
        });
        self.reports.notify_one();
    }

    /// Cancels all jobs if their leases may have expired: other nodes may have restarted them.
    pub(crate) fn lose_all(&self) {
        self.jobs.with(|jobs| {
            let leases: Vec<_> = jobs.running.keys().copied().collect();
            for lease in leases {
                jobs.stop(lease, None);
            }
        });
    }

    /// When the leases were last confirmed; `None` if there are no leases.
    pub(crate) fn held_since(&self) -> Option<Moment> {
        self.jobs.with(|jobs| {
            if jobs.running.is_empty() {
                jobs.held = None;
            }
            jobs.held
        })
    }

    /// Whether nothing runs, and nothing is to be reported.
    pub(crate) fn is_idle(&self) -> bool {
        !self.is_taking.load(Ordering::Acquire)
            && self.jobs.with(|jobs| {
                let is_reported = jobs.finished.is_empty() && jobs.completed.is_empty();
                jobs.running.is_empty() && is_reported && !jobs.is_reporting
            })
    }
}

impl PartitionJobs {
    fn end(&mut self, lease: JobLease, ending: Ending) {
        // A stopped job is no longer tracked, and was already reported if necessary.
        if let Some(running) = self.running.remove(&lease) {
            let checkpoint = running.checkpoint.filter(|_| running.is_new);
            self.finished.push(FinishedJob { lease, ending, checkpoint });
        }
    }

    /// Aborts the task of a job, and reports `ending`. Pass `None` if the lease has ended: nothing is reported then.
    fn stop(&mut self, lease: JobLease, ending: Option<Ending>) {
        let Some(running) = self.running.get(&lease) else { return };
        if let Some(task) = &running.task {
            task.abort();
        }
        match ending {
            Some(ending) => self.end(lease, ending),
            None => drop(self.running.remove(&lease)),
        }
    }
}

/// Delay before resubscribing to the stream.
const RETRY: Duration = Duration::from_millis(200);

/// Follows the events of a partition, so that the pool need not poll. Never returns.
pub(crate) async fn listen(client: Client, partition: Arc<PartitionState>) -> Result<(), String> {
    let context = client.router().peers().context().clone();
    let stream =
        StreamId { entity: address::<QueuePartition>(&partition.id), stream: JobQueueEvents::TAG };
    loop {
        // Subscribing fails until the node has the cluster metadata.
        if let Ok(mut events) = client.follower().read_in_background(&stream) {
            while let Some(event) = events.recv().await {
                match event {
                    StreamReaderEvent::Item(_, item) => match QueueEvent::decode(&item) {
                        Ok(QueueEvent::Cancelled(job)) => partition.cancel(job),
                        Ok(QueueEvent::Ready) | Err(_) => partition.wake(),
                    },
                    // A missed item may have announced jobs.
                    StreamReaderEvent::Begin(_) | StreamReaderEvent::Gap(_) => partition.wake(),
                    StreamReaderEvent::Silence => {}
                }
            }
        }
        context.sleep(RETRY).await;
    }
}

/// Interval between extensions of a lease: two may be lost before it expires.
const PERIOD: Duration = Duration::from_secs(3);

/// A job whose lease was not extended for this long is cancelled, before another node restarts it.
const HELD_MAX: Duration = Duration::from_secs(LEASE_SECONDS as u64 - 1);

/// Most reports in one command.
const REPORTS_MAX: usize = 200;
const _: () = assert!(REPORTS_MAX <= COMPLETED_MAX);

/// Most bytes of texts or results in one command, whose size limit is 64,000. A longer result is sent alone.
const TEXT_BYTES_MAX: usize = 30_000;

/// Size that the report of a failed or returned job counts for besides its texts: the partition moves the job's whole
/// record.
const MOVED_BYTES: usize = 5_000;

/// Attempts to report how jobs ended. Their leases expire soon after that.
const ATTEMPTS: usize = 3;

/// Extends the leases of the jobs that run here, and reports their results. Both are batched, and run apart from
/// the jobs themselves. Never returns.
pub(crate) async fn report(client: Client, partition: Arc<PartitionState>) -> Result<(), String> {
    let context = client.router().peers().context().clone();
    let mut extended = context.now();
    loop {
        tokio::select! {
            biased;
            () = partition.reports.notified() => {}
            () = context.sleep_until(extended + PERIOD) => {}
        }
        finish(&client, &partition).await;
        let now = context.now();
        let is_due = now - extended >= PERIOD;
        if is_due {
            extended = now;
        }
        for batch in batches(partition.extensions(is_due), |it| it.0) {
            let extensions: Vec<_> = batch.into_iter().map(|it| it.1).collect();
            extend(&client, &partition, &extensions).await;
        }
        if partition.held_since().is_some_and(|it| context.now() - it > HELD_MAX) {
            tracing::warn!(partition = %partition.id, "leases not extended; jobs aborted");
            partition.lose_all();
        }
    }
}

async fn finish(client: &Client, partition: &PartitionState) {
    let text = |it: &FinishedJob| {
        let error = match &it.ending {
            Ending::Done => 0,
            Ending::Returned => MOVED_BYTES,
            Ending::Failed(attempt) => MOVED_BYTES + attempt.error.len(),
            Ending::Permanent(error) => MOVED_BYTES + error.len(),
        };
        error + it.checkpoint.as_ref().map_or(0, String::len)
    };
    let (finished, completed) = partition.take_finished();
    let finished = batches(finished, text).into_iter().map(|jobs| Finish { jobs });
    let completed = batches(completed, |it| it.result.as_ref().map_or(0, Vec::len));
    let completed = completed.into_iter().map(|jobs| CompleteActivities { jobs });
    let id = &partition.id;
    join(deliver(client, id, finished.collect()), deliver(client, id, completed.collect())).await;
    partition.reported();
}

/// Sends batches of reports, one after the other.
async fn deliver<C>(client: &Client, partition: &QueuePartitionId, commands: Vec<C>)
where
    C: Command<Kind = QueuePartition>,
{
    for command in commands {
        for _ in 0..ATTEMPTS {
            match client.context().try_call(partition, &command).await {
                Ok(Ok(_)) => break,
                Ok(Err(refusal)) => {
                    tracing::error!(%partition, ?refusal, "job reports refused");
                    break;
                }
                Err(failure) => tracing::warn!(%partition, %failure, "reporting jobs failed"),
            }
        }
    }
}

/// Splits reports into batches that each fit into a command.
fn batches<T>(reports: Vec<T>, text_bytes: impl Fn(&T) -> usize) -> Vec<Vec<T>> {
    let (mut batches, mut bytes): (Vec<Vec<T>>, _) = (Vec::new(), 0);
    for report in reports {
        bytes += text_bytes(&report);
        let room =
            batches.last_mut().filter(|it| it.len() < REPORTS_MAX && bytes <= TEXT_BYTES_MAX);
        if let Some(batch) = room {
            batch.push(report);
        } else {
            bytes = text_bytes(&report);
            batches.push(vec![report]);
        }
    }
    batches
}

async fn extend(client: &Client, partition: &PartitionState, extensions: &[LeaseExtension]) {
    let asked = client.router().peers().context().now();
    match client.context().try_call(&partition.id, &Extend { leases: extensions.to_vec() }).await {
        Ok(Ok(states)) => partition.extended(extensions, &states.leases, asked),
        Ok(Err(refusal)) => {
            tracing::error!(partition = %partition.id, ?refusal, "lease extension refused");
        }
        Err(failure) => {
            tracing::warn!(partition = %partition.id, %failure, "extending leases failed");
            partition.resend(extensions);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reports_fit_into_commands() {
        let cases = [
            (vec![1; 201], vec![200, 1]),
            (vec![TEXT_BYTES_MAX; 2], vec![1, 1]),
            (vec![TEXT_BYTES_MAX / 2; 3], vec![2, 1]),
            (vec![1, TEXT_BYTES_MAX * 2, 0], vec![1, 1, 1]),
            (Vec::new(), Vec::new()),
        ];
        for (reports, expected) in cases {
            let found: Vec<_> = batches(reports, |it| *it).iter().map(Vec::len).collect();
            assert_eq!(found, expected);
        }
    }
}
