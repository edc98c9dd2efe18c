//! Workers: each runs the jobs of one queue, as an async function of a job and its handle.

use std::any::{Any, type_name};
use std::sync::{Arc, LazyLock};
use std::time::Duration;
use std::{fmt, io};

use base::jobs::api::{
    CHECKPOINT_BYTES_MAX, JobId, JobLease, Progress, QueueId, QueueSettings, TakenJob,
    activity_input, activity_settings,
};
use bytes::Bytes;
pub use entity::activity::Failure;
use entity::activity::{ActivityType, Attempt, ProvidedValues};
use futures::future::BoxFuture;
use futures::{FutureExt, TryFutureExt};
use runtime::client::Client;
use runtime::costs::WorkClass;
use serde_json::Error;
use tasks::{BlockingPool, ThreadPriority};

use crate::job_runner::partition::PartitionState;

/// Default job timeout. A job that hangs costs an attempt.
const TIMEOUT: Duration = Duration::from_hours(1);

/// Default number of concurrent jobs of a queue on one node.
const AT_ONCE: u32 = 16;

/// Concurrent attempts of an activity on one node. They mostly wait for I/O.
const ACTIVITY_AT_ONCE: u32 = 512;

/// Runs a job. That of an activity returns its encoded result.
type JobHandlerFn =
    dyn Fn(Job, JobHandle) -> BoxFuture<'static, Result<Option<Bytes>, Failure>> + Send + Sync;

/// Runs the jobs of a queue.
#[derive(Clone)]
pub struct Worker {
    pub queue: QueueId,
    pub settings: QueueSettings,
    /// How many jobs run at once on a node.
    pub at_once: u32,
    /// How long a job may run.
    pub timeout: Duration,
    /// The values of [`JobHandle::provided`]. A node sets them when it starts.
    pub values: Arc<ProvidedValues>,
    /// Whether it takes no job before the queue has its settings, even without a `running_max`.
    pub(crate) needs_settings: bool,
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
        Self {
            queue,
            settings: QueueSettings::default(),
            at_once: AT_ONCE,
            timeout: TIMEOUT,
            values: Arc::default(),
            needs_settings: false,
            run: Arc::new(move |job, handle| run(job, handle).map_ok(|()| None).boxed()),
        }
    }

    /// Runs the attempts of an activity with a function from the encoded input to the encoded result.
    pub fn of_activity<F, W>(activity: &ActivityType, run: W) -> Self
    where
        F: Future<Output = Result<Bytes, Failure>> + Send + 'static,
        W: Fn(Vec<u8>, Attempt) -> F + Send + Sync + 'static,
    {
        let run = move |job: Job, JobHandle { client, values, .. }| {
            let Job { id, attempt: number, is_last, payload, .. } = job;
            let attempt = Attempt { job: id.0, number, is_last, cx: client.context(), values };
            let running = activity_input(&payload).map(|input| run(input, attempt));
            // An operator can enqueue any text.
            let foreign = || Failure::Permanent("the payload is no input of an activity".into());
            async move { running.ok_or_else(foreign)?.await.map(Some) }.boxed()
        };
        Self {
            queue: QueueId::of_activity(activity.name),
            settings: activity_settings(&activity.options),
            // The queue enforces a lower limit. Here it would let a partition without jobs hold up the others.
            at_once: ACTIVITY_AT_ONCE.max(activity.options.at_once.unwrap_or(0)),
            timeout: activity.options.timeout,
            values: Arc::default(),
            needs_settings: true,
            run: Arc::new(run),
        }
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
    pub(crate) values: Arc<ProvidedValues>,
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

    /// Client for commands and queries to entities: `handle.client().context().call(&key, &command)`.
    pub fn client(&self) -> &Client {
        &self.client
    }

    /// A value that the program provides, such as its settings or the `HttpClient`.
    ///
    /// # Errors
    ///
    /// When it provides none of this type. The job is retried, because a later program may.
    pub fn provided<T: Any>(&self) -> Result<&T, Failure> {
        self.values.get().ok_or_else(|| {
            Failure::retry(format_args!(
                "provided_value_missing: the worker needs a `{}`. Add it with `App::provide`.",
                type_name::<T>()
            ))
        })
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
