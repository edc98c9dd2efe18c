//! Workers: each runs the jobs of one queue, as an async function of a job and its handle.

use std::future::Future;
use std::pin::Pin;
use std::sync::{Arc, LazyLock};
use std::time::Duration;
use std::{fmt, io};

use base::jobs::api::{
    CHECKPOINT_BYTES_MAX, JobId, JobLease, Progress, QueueId, QueueSettings, TakenJob,
};
pub use entity::activity::Failure;
use runtime::client::Client;
use runtime::costs::WorkClass;
use serde_json::Error;
use tasks::{BlockingPool, ThreadPriority};

use crate::job_runner::partition::PartitionState;

/// Default job timeout. A job that hangs costs an attempt.
const TIMEOUT: Duration = Duration::from_hours(1);

/// Default number of concurrent jobs of a queue on one node.
const AT_ONCE: u32 = 16;

type JobHandlerFn = dyn Fn(Job, JobHandle) -> Pin<Box<dyn Future<Output = Result<(), Failure>> + Send>>
    + Send
    + Sync;

/// Runs the jobs of a queue.
#[derive(Clone)]
pub struct Worker {
    pub queue: QueueId,
    pub settings: QueueSettings,
    /// How many jobs run at once on a node.
    pub at_once: u32,
    /// How long a job may run.
    pub timeout: Duration,
    pub(crate) run: Arc<JobHandlerFn>,
}

impl Worker {
    /// Runs jobs with a function. A job may restart after any crash, so its side effects carry the id of the
    /// job ([`Job::key`]).
    pub fn new<F, W>(queue: QueueId, run: W) -> Self
    where
        F: Future<Output = Result<(), Failure>> + Send + 'static,
        W: Fn(Job, JobHandle) -> F + Send + Sync + 'static,
    {
        let run = Arc::new(move |job, handle| Box::pin(run(job, handle)) as Pin<Box<_>>);
        let settings = QueueSettings::default();
        Self { queue, settings, at_once: AT_ONCE, timeout: TIMEOUT, run }
    }
}

impl fmt::Debug for Worker {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Worker").field("queue", &self.queue).finish_non_exhaustive()
    }
}

#[derive(Clone, Debug)]
pub struct Job {
    /// Its id, the same for every attempt.
    pub id: JobId,
    /// The number of this attempt, from 1.
    pub attempt: u32,
    pub is_last: bool,
    pub payload: String,
    /// The last checkpoint of an earlier attempt.
    pub checkpoint: Option<String>,
}

impl Job {
    pub(crate) fn of(taken: TakenJob) -> Self {
        let TakenJob { lease, attempt, is_last, payload, checkpoint, .. } = taken;
        Self { id: lease.job, attempt, is_last, payload, checkpoint }
    }

    /// Parses the payload as JSON. A parse error is a permanent failure.
    pub fn read<T: serde::de::DeserializeOwned>(&self) -> Result<T, Failure> {
        let permanent = |error: Error| Failure::Permanent(format!("the payload: {error}"));
        serde_json::from_str(&self.payload).map_err(permanent)
    }

    /// The idempotency key for the job's external effects. It is the same for every attempt.
    pub fn key(&self) -> String {
        format!("job-{}", self.id)
    }
}

/// The context of a running job: checkpoints, progress and calls to entities. Clones share state.
#[derive(Clone)]
pub struct JobHandle {
    pub(crate) partition: Arc<PartitionState>,
    pub(crate) lease: JobLease,
    pub(crate) client: Client,
}

impl JobHandle {
    /// Saves a checkpoint, from which the next attempt resumes. It is durable when this returns.
    ///
    /// # Errors
    ///
    /// When it has more than [`CHECKPOINT_BYTES_MAX`] bytes, or the lease has ended: another attempt has begun then.
    pub async fn checkpoint(&self, checkpoint: impl Into<String>) -> Result<(), Failure> {
        let checkpoint = checkpoint.into();
        let bytes = checkpoint.len();
        if bytes > CHECKPOINT_BYTES_MAX {
            let most = format!("use at most {CHECKPOINT_BYTES_MAX}");
            return Err(Failure::Permanent(format!("the checkpoint has {bytes} bytes; {most}")));
        }
        let saved = self.partition.save(self.lease, checkpoint).await;
        saved.map_err(|_ended| Failure::retry("the lease has ended"))
    }

    /// Reports progress for display. It becomes visible some seconds later.
    pub fn progress(&self, done: u64, total: Option<u64>) {
        self.partition.progress(self.lease, Progress { done, total });
    }

    /// Client for commands and queries to entities.
    pub fn client(&self) -> &Client {
        &self.client
    }
}

impl fmt::Debug for JobHandle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("JobHandle").field("lease", &self.lease).finish_non_exhaustive()
    }
}

// Low-priority threads for the computations of bulk jobs.
//
// The rest of such a job keeps the normal priority: it starts disk threads and connections that requests share, and
// those would inherit the lower one.

/// Most computations of a process at once. Bounds their memory.
const THREADS_MAX: usize = 4;

static THREADS: LazyLock<BlockingPool> =
    LazyLock::new(|| BlockingPool::pool("bulk", THREADS_MAX, ThreadPriority::Bulk));

/// Runs a computation at [`ThreadPriority::Bulk`], and records its wait for a thread. Processes that it starts inherit the
/// priority. Fails if the work panics.
pub async fn run_bulk<T: Send + 'static>(
    client: &Client,
    work: impl FnOnce() -> T + Send + 'static,
) -> io::Result<T> {
    let context = client.router().peers().context().clone();
    let (costs, queued_at) = (Arc::clone(client.node().costs()), context.now());
    let timed = move || {
        let now = context.now();
        costs.note_wait(now, WorkClass::Bulk, now - queued_at);
        work()
    };
    THREADS.run(timed).await
}
