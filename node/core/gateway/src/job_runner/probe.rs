//! Probe worker: its jobs take as long as they say, with a checkpoint after each step. Tests and measurements use it.

use std::time::Duration;

use base::jobs::api::{Backoff, QueueId, QueueSettings};
use entity::data;

use crate::job_runner::backlog;
use crate::job_runner::handle::JobHandle;
use crate::job_runner::worker::{Failure, Job, Worker};

/// The queue of probe jobs.
pub const QUEUE: &str = "jobs.probe";

/// The queue of jobs that wait: no worker takes them.
pub const BACKLOG: &str = "jobs.backlog";

/// Jobs that run at once on a node.
const AT_ONCE: u32 = 256;

/// The payload of a probe job.
#[data]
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
#[data]
#[derive(Copy, Default)]
pub struct ProbeCheckpoint {
    /// Steps that are done.
    pub done: u64,
    /// How long the job had waited when its first attempt began, in microseconds.
    pub waited_micros: u64,
}

/// The worker of probe jobs.
pub fn worker() -> Worker {
    let backoff = Backoff { first_seconds: 1, max_seconds: 60 };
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
    backlog::enqueue(client, &QueueId::system(QUEUE), job.id, enqueues).await?;
    backlog::fill(client, &QueueId::system(BACKLOG), job.id, fills).await?;
    backlog::pass(client, &QueueId::system(BACKLOG), job.id, passes).await?;
    for done in begun.done + 1..=steps {
        tokio::time::sleep(Duration::from_millis(step_millis)).await;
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
