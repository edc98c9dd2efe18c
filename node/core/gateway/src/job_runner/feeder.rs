//! Feeder of a queue's worker: takes jobs of one partition as capacity allows, and starts them.

use std::panic::{AssertUnwindSafe, resume_unwind};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use base::jobs::api::{
    Configure, Ending, QueuePartition, QueuePartitionId, ReadPartition, Take, TakenJob, WorkerId,
};
use cluster::trace::{Span, SpanKind};
use entity::Problem;
use futures::FutureExt;
use runtime::client::{Client, address};
use runtime::supervisor::panic_text;
use tokio::runtime::Handle;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, watch};
use tokio::time::timeout;

use crate::job_runner::partition::{LEASE_SECONDS, PartitionState};
use crate::job_runner::worker::{Failure, Job, JobHandle, Worker};

/// Most jobs that are taken at once.
const TAKEN_MAX: usize = 64;

/// Head start of a partition's leader in taking its jobs: running them there saves network hops.
const HEAD_START: Duration = Duration::from_millis(30);

/// The head start doubles up to this while the leader takes all jobs, because each look at a partition costs a query.
const HEAD_START_MAX: Duration = Duration::from_millis(480);

/// Poll interval for a partition that has sent no notification.
const PERIOD: Duration = Duration::from_secs(10);

/// Delay before retrying a partition that did not answer.
const RETRY: Duration = Duration::from_millis(200);

/// Feeds one worker from one partition.
#[derive(Clone)]
pub(crate) struct JobFeeder {
    pub(crate) client: Client,
    pub(crate) worker: Arc<Worker>,
    pub(crate) partition: Arc<PartitionState>,
    /// One permit for each job of the queue that may run at once.
    pub(crate) capacity: Arc<Semaphore>,
    /// Threads of the jobs.
    pub(crate) threads: Handle,
    pub(crate) me: WorkerId,
    pub(crate) draining: watch::Receiver<bool>,
    /// The worker's settings, once the owner of the queue has them.
    pub(crate) configured: watch::Sender<Option<Configure>>,
}

impl JobFeeder {
    /// Takes jobs, except while the pool is drained.
    pub(crate) async fn feed(mut self) -> Result<(), String> {
        let context = self.client.router().peers().context().clone();
        if self.worker.needs_settings || self.worker.settings.running_max.is_some() {
            self.configure_partition().await?;
        }
        let (mut has_backlog, mut head_start) = (false, HEAD_START);
        while self.draining.wait_for(|it| !it).await.is_ok() {
            let is_notified = self.partition.is_ready.swap(false, Ordering::AcqRel);
            if !is_notified {
                tokio::select! {
                    biased;
                    () = self.partition.ready.notified() => continue,
                    changed = self.draining.changed() => if changed.is_err() { break } else { continue },
                    () = context.tick(PERIOD) => {}
                }
            }
            let Ok(first) = Arc::clone(&self.capacity).acquire_owned().await else { break };
            if !self.is_led_here() && is_notified && !has_backlog {
                context.sleep(head_start).await;
            }
            let taken = self.take(first, is_notified).await;
            has_backlog = matches!(taken, Ok(Some(1..)));
            let was_late = is_notified && matches!(taken, Ok(None));
            head_start = if was_late { HEAD_START_MAX.min(2 * head_start) } else { HEAD_START };
            match taken {
                Ok(Some(1..)) => self.partition.wake(),
                Ok(Some(0) | None) => {}
                Err(failure) => {
                    tracing::debug!(partition = %self.partition.id, %failure, "taking jobs failed");
                    context.sleep(RETRY).await;
                    self.partition.wake();
                }
            }
        }
        // Never return: the supervisor would restart the task.
        std::future::pending().await
    }

    /// Waits until the partition has the worker's limits. Jobs from before the first start would ignore them otherwise.
    async fn configure_partition(&self) -> Result<(), String> {
        let mut configured = self.configured.subscribe();
        let configure = configured.wait_for(Option::is_some).await.ok().and_then(|it| it.clone());
        let configure = configure.ok_or("the settings of the queue are gone")?;
        let cx = self.client.context();
        while let Err(failure) = cx.try_call(&self.partition.id, &configure).await {
            tracing::debug!(partition = %self.partition.id, %failure, "sending settings failed");
            self.client.router().peers().context().sleep(RETRY).await;
        }
        Ok(())
    }

    fn is_led_here(&self) -> bool {
        is_led_here(&self.client, &self.partition.id)
    }

    /// Takes some jobs, and returns how many are left. None if there were none.
    async fn take(
        &self,
        first: OwnedSemaphorePermit,
        is_notified: bool,
    ) -> Result<Option<u64>, Problem> {
        let (cx, id) = (self.client.context(), &self.partition.id);
        // A command costs a record, even if there is nothing to take.
        if !(is_notified && self.is_led_here()) {
            let view = cx.try_ask(id, &ReadPartition {}).await?;
            if view.is_ok_and(|it| it.is_paused || it.counts.ready == 0) {
                return Ok(None);
            }
        }
        // Leave some capacity for other partitions.
        let more = (self.capacity.available_permits() / 2).min(TAKEN_MAX - 1);
        let mut permits = vec![first];
        permits
            .extend((0..more).map_while(|_| Arc::clone(&self.capacity).try_acquire_owned().ok()));
        let limit = u32::try_from(permits.len()).expect("a few");
        let take = Take {
            limit,
            lease_seconds: Some(LEASE_SECONDS),
            worker: Some(self.me),
            is_group_whole: false,
        };
        self.partition.is_taking.store(true, Ordering::Release);
        let taken = cx.try_call(id, &take).await.map(Result::ok);
        for (job, permit) in taken.iter().flatten().flat_map(|it| &it.jobs).zip(permits) {
            self.start(job.clone(), permit);
        }
        self.partition.is_taking.store(false, Ordering::Release);
        Ok(taken?.filter(|it| !it.jobs.is_empty() || it.left > 0).map(|it| it.left))
    }

    fn start(&self, taken: TakenJob, permit: OwnedSemaphorePermit) {
        let (lease, partition) = (taken.lease, Arc::clone(&self.partition));
        let context = self.client.router().peers().context();
        partition.begin(lease, taken.checkpoint.clone(), context.now());
        if *self.draining.borrow() || self.client.router().metadata().is_paused {
            return partition.end(lease, Ending::Returned);
        }
        let span = JobSpan::begin(&self.client, &partition.id, &taken);
        let values = Arc::clone(&self.worker.values);
        let handle = JobHandle { partition, lease, client: span.client.clone(), values };
        let (worker, partition) = (Arc::clone(&self.worker), Arc::clone(&self.partition));
        let time_limit = context.true_time(worker.timeout);
        let work = async move {
            let job = async { (worker.run)(Job::of(taken), handle).await };
            let ended = timeout(time_limit, AssertUnwindSafe(job).catch_unwind()).await;
            let outcome = match ended {
                Ok(Ok(outcome)) => outcome,
                Ok(Err(panic)) => {
                    // The queue retries the job; the supervisor counts the panic.
                    partition.end(lease, Failure::retry(panic_text(&*panic)).into());
                    resume_unwind(panic);
                }
                Err(_late) => Err(Failure::retry(format!("not done within {time_limit:?}"))),
            };
            let (ending, result) =
                outcome.map_or_else(|it| (Ending::from(it), None), |it| (Ending::Done, it));
            span.end(&ending);
            match result {
                Some(result) => partition.complete(lease, &result),
                None => partition.end(lease, ending),
            }
            drop(permit);
        };
        // A job that keeps a thread busy must not hold up the node.
        let entered = self.threads.enter();
        let task = self.client.supervisor().spawn("jobs", work);
        drop(entered);
        self.partition.attach(lease, task);
    }
}

pub(crate) fn is_led_here(client: &Client, partition: &QueuePartitionId) -> bool {
    let address = address::<QueuePartition>(partition);
    let shard = client.router().metadata().shard_for(&address);
    shard.is_ok_and(|it| client.router().hosted(it).is_some_and(|it| it.inbox.is_some()))
}

/// The span of an attempt, if its trace is sampled. It continues the trace of the command that has enqueued the
/// job.
struct JobSpan {
    /// Its requests are children of the span.
    client: Client,
    span: Option<Span>,
}

impl JobSpan {
    /// Starts the span at the time when the job was enqueued.
    fn begin(client: &Client, partition: &QueuePartitionId, job: &TakenJob) -> Self {
        let shard = client.router().metadata().shard_for(&address::<QueuePartition>(partition));
        let cause = shard.ok().and_then(|it| client.tracer().cause_at(it, job.enqueued_at));
        let span = cause.map(|trace| {
            let name = format!("job {}", partition.queue().name());
            let mut span = client.tracer().begin(trace, name, SpanKind::Consumer, job.enqueued_at);
            span.waited_until(client.now());
            span.number("roost.attempt", job.attempt);
            span
        });
        let client = span.as_ref().map_or_else(|| client.clone(), |it| client.traced(it.context));
        Self { client, span }
    }

    fn end(self, ending: &Ending) {
        let error = match ending {
            Ending::Permanent(error) => Some(error.clone()),
            Ending::Failed(attempt) => Some(attempt.error.clone()),
            Ending::Done | Ending::Returned => None,
        };
        let ended = |span: Span| Span { end: self.client.now().max(span.start), error, ..span };
        self.client.tracer().record(self.span.map(ended));
    }
}
