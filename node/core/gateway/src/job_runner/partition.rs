//! State of a partition in the pool: whether it may have ready jobs, which of them run here, and the listener that
//! follows its events.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use base::jobs::api::{
    Ending, Extension, FinishedJob, JobId, Lease, LeaseState, Partition, PartitionId, Progress,
    QueueEvent,
};
use base::jobs::partition::Events;
use cluster::stream::StreamId;
use entity::{Data, Stream};
use runtime::client::{Client, address};
use runtime::follow::Event;
use tasks::{Moment, Shared};
use tokio::sync::{Notify, oneshot};
use tokio::task::AbortHandle;

/// Lease duration, in seconds. Dead nodes are usually detected sooner; expiry is the fallback.
pub(crate) const LEASE_SECONDS: u32 = 10;

/// A partition as the pool sees it.
pub(crate) struct PartitionState {
    pub(crate) id: PartitionId,
    /// The partition may have ready jobs.
    pub(crate) is_ready: AtomicBool,
    /// Jobs are being taken.
    pub(crate) is_taking: AtomicBool,
    /// Woken with [`PartitionState::is_ready`].
    pub(crate) ready: Notify,
    /// Woken when there is something to report.
    pub(crate) reports: Notify,
    jobs: Shared<PartitionJobs>,
}

#[derive(Default)]
struct PartitionJobs {
    running: BTreeMap<Lease, LeasedJobTask>,
    finished: Vec<FinishedJob>,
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
    pub(crate) fn new(id: PartitionId) -> Self {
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
    pub(crate) fn begin(&self, lease: Lease, checkpoint: Option<String>, now: Moment) {
        self.jobs.with(|jobs| {
            jobs.held.get_or_insert(now);
            jobs.running.insert(lease, LeasedJobTask { checkpoint, ..LeasedJobTask::default() });
        });
    }

    /// The task of a job, to be aborted when its lease is lost. It may have ended already.
    pub(crate) fn attach(&self, lease: Lease, task: AbortHandle) {
        self.jobs.with(|jobs| {
            if let Some(running) = jobs.running.get_mut(&lease) {
                running.task = Some(task);
            }
        });
    }

    /// Records the result of a job.
    pub(crate) fn end(&self, lease: Lease, ending: Ending) {
        self.jobs.with(|jobs| jobs.end(lease, ending));
        self.reports.notify_one();
    }

    /// Queues a checkpoint. The receiver resolves once the partition has stored it, and closes if the lease ends.
    pub(crate) fn save(&self, lease: Lease, checkpoint: String) -> oneshot::Receiver<()> {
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
    pub(crate) fn progress(&self, lease: Lease, progress: Progress) {
        self.jobs.with(|jobs| {
            if let Some(running) = jobs.running.get_mut(&lease) {
                running.progress = Some(progress);
            }
        });
    }

    /// Takes the finished jobs to report. They count as in flight until [`PartitionState::reported`].
    pub(crate) fn take_finished(&self) -> Vec<FinishedJob> {
        self.jobs.with(|jobs| {
            jobs.is_reporting = true;
            std::mem::take(&mut jobs.finished)
        })
    }

    /// Marks the report as delivered, or as abandoned after several attempts.
    pub(crate) fn reported(&self) {
        self.jobs.with(|jobs| jobs.is_reporting = false);
    }

    /// The lease extensions to send: for all leases, or for those with updates. Each comes with the length of the
    /// checkpoint that the partition writes with it.
    pub(crate) fn extensions(&self, is_due: bool) -> Vec<(usize, Extension)> {
        self.jobs.with(|jobs| {
            let wanted = jobs.running.iter_mut().filter(|(_, it)| is_due || it.is_new);
            let extension = |(lease, running): (&Lease, &mut LeasedJobTask)| {
                let checkpoint = running.checkpoint.clone().filter(|_| running.is_new);
                running.is_new = false;
                let (lease, progress) = (*lease, running.progress.take());
                let bytes = running.checkpoint.as_ref().map_or(0, String::len);
                (bytes, Extension { lease, seconds: LEASE_SECONDS, checkpoint, progress })
            };
            wanted.map(extension).collect()
        })
    }

    /// Requeues extensions that got no answer.
    pub(crate) fn resend(&self, extensions: &[Extension]) {
        self.jobs.with(|jobs| {
            for it in extensions {
                if let Some(running) = jobs.running.get_mut(&it.lease) {
                    running.is_new |= it.checkpoint.is_some();
                }
            }
        });
    }

    /// Records the results of extensions that were requested at `asked`.
    pub(crate) fn extended(&self, extensions: &[Extension], states: &[LeaseState], asked: Moment) {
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

    /// Gives all jobs back.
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
                jobs.running.is_empty() && jobs.finished.is_empty() && !jobs.is_reporting
            })
    }
}

impl PartitionJobs {
    fn end(&mut self, lease: Lease, ending: Ending) {
        // A stopped job is no longer tracked, and was already reported if necessary.
        if let Some(running) = self.running.remove(&lease) {
            let checkpoint = running.checkpoint.filter(|_| running.is_new);
            self.finished.push(FinishedJob { lease, ending, checkpoint });
        }
    }

    /// Aborts the task of a job, and reports `ending`. Pass `None` if the lease has ended: nothing is reported then.
    fn stop(&mut self, lease: Lease, ending: Option<Ending>) {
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

// Listener of a partition: follows its events, so that the pool need not poll.

/// Delay before resubscribing to the stream.
const RETRY: Duration = Duration::from_millis(200);

/// Listens until the node ends.
pub(crate) async fn listen(client: Client, partition: Arc<PartitionState>) -> Result<(), String> {
    let context = client.router().peers().context().clone();
    let stream = StreamId { entity: address::<Partition>(&partition.id), stream: Events::TAG };
    loop {
        // Subscribing fails until the node has the cluster metadata.
        if let Ok(mut events) = client.follower().read_in_background(&stream) {
            while let Some(event) = events.recv().await {
                match event {
                    Event::Item(_, item) => match QueueEvent::decode(&item) {
                        Ok(QueueEvent::Cancelled(job)) => partition.cancel(job),
                        Ok(QueueEvent::Ready) | Err(_) => partition.wake(),
                    },
                    // A missed item may have announced jobs.
                    Event::Begin(_) | Event::Gap(_) => partition.wake(),
                    Event::Silence => {}
                }
            }
        }
        context.sleep(RETRY).await;
    }
}
