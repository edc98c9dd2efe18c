//! Jobs, leases, settings, views, limits and refusals of job queues.
//!
//! A queue has partitions, each an entity. [`NewJob::enqueue`] sends a job to its partition from any handler; the
//! worker pool of each node takes it, and adapters for protocols do the same with the commands below.

use std::panic::resume_unwind;
use std::time::Duration;

use entity::Key;
use entity::builtin::prelude::*;
use entity::kind::JsonType;
use entity::transaction::{TransactionLimit, UnwindReason};

use crate::jobs::queue::{QueueId, QueuePartitionId};

/// Names a job. Its sender chooses the id, and may keep it to ask for the job. Outside effects carry it as their
/// idempotency key.
#[data(json)]
#[derive(Copy, Default, Ord, PartialOrd)]
#[schemars(inline)]
pub struct JobId(pub Id);

/// Names an account as the owner of queues. Lives where the account lives.
#[data(json)]
#[derive(Copy, Ord, PartialOrd)]
#[schemars(inline)]
pub struct QueueOwnerId(pub Id);

entity::key! { JobId(Id) QueueOwnerId(Id) }

/// Most jobs in one [`Enqueue`]. All of them have to fit into a command of 64,000 bytes.
pub const ENQUEUED_MAX: usize = 100;

/// Longest payload of a job, in bytes of UTF-8. With the job's metadata it fits into the reply to [`Take`].
pub const PAYLOAD_BYTES_MAX: usize = 50_000;

/// Longest checkpoint, in bytes of UTF-8. A longer one belongs into a file whose name is the checkpoint.
pub const CHECKPOINT_BYTES_MAX: usize = 8_000;

/// Longest name of a group, in bytes. Source: the quotas of SQS.
pub const GROUP_BYTES_MAX: usize = 128;

/// Longest deduplication key, in bytes. Source: the quotas of SQS.
pub const UNIQUE_BYTES_MAX: usize = 128;

/// Longest deduplication window, in seconds: a week.
pub const UNIQUE_SECONDS_MAX: u32 = 7 * 24 * 60 * 60;

/// Most jobs that one [`Take`] leases.
pub const TAKEN_MAX: usize = 100;

/// Most leases in one [`Extend`], [`Finish`]. All of them have to fit into a command of 64,000 bytes.
pub const LEASES_MAX: usize = 500;

/// Longest lease, in seconds: 12 hours. Source: the quotas of SQS.
pub const LEASE_SECONDS_MAX: u32 = 43_200;

/// Longest description of a failure that is kept, in bytes. The rest is cut off.
pub const ERROR_BYTES_MAX: usize = 1_000;

/// Bytes of a payload that `ListJobs` shows.
pub const PREVIEW_BYTES_MAX: usize = 500;

/// Most queues of one owner.
pub const QUEUES_MAX: u32 = 1_000;

/// Most bytes of the labels of a queue.
pub const LABELS_BYTES_MAX: usize = 16_000;

/// Longest piece, in bytes of UTF-8. It fits into a command.
pub const PIECE_BYTES_MAX: usize = 60_000;

/// Most pieces of a payload: enough for 1 MiB of text in which JSON doubles every character.
pub const PIECES_MAX: u32 = 36;

/// Enqueues jobs, all or none. A job whose id the partition knows, or whose deduplication key was used within its
/// window, is not enqueued again: the reply names the first one.
#[data]
pub struct Enqueue {
    /// 1 to [`ENQUEUED_MAX`], each in its partition ([`NewJob::partition`]).
    pub jobs: Vec<NewJob>,
}

/// The result of an [`Enqueue`] for each job.
#[data]
pub struct EnqueueResults {
    /// One for each, in order: at most [`ENQUEUED_MAX`].
    pub jobs: Vec<EnqueuedJob>,
}

/// A job that waits in its queue.
#[data(json)]
#[derive(Copy)]
pub struct EnqueuedJob {
    /// Which one: that of the first, if this is a duplicate.
    pub job: JobId,
    /// Its number in the partition. Later jobs have larger ones.
    pub sequence: u64,
    /// Whether it was there already.
    pub is_duplicate: bool,
}

impl JobId {
    pub const MIN: Self = Self(Id::MIN);
    pub const MAX: Self = Self(Id::MAX);
}

impl QueueOwnerId {
    /// The system. No account has this id.
    pub const SYSTEM: Self = Self(Id::MIN);
}

/// Names one life of the worker pool of a node.
#[data(json)]
#[derive(Copy, Ord, PartialOrd)]
pub struct WorkerId {
    /// The node.
    pub node: u32,
    /// Which life: a node that starts again has lost the jobs of the one before.
    pub life: u64,
}

/// Takes jobs: the most urgent first, then the oldest. Each costs an attempt, and belongs to the caller until its lease
/// ends.
#[data(json)]
pub struct Take {
    /// How many at most. More than [`TAKEN_MAX`] are not handed out at once.
    pub limit: u32,
    /// For how long: at most [`LEASE_SECONDS_MAX`]. The queue's own time when not given.
    pub lease_seconds: Option<u32>,
    /// Which worker pool takes them; none if it is a client of a protocol.
    pub worker: Option<WorkerId>,
    /// Whether several jobs of one group may come together, in their order. The group then waits for all of them.
    pub is_group_whole: bool,
}

#[data]
pub struct TakenJobs {
    /// In the order in which they are to begin: at most [`TAKEN_MAX`], and 60,000 bytes unless it is one.
    pub jobs: Vec<TakenJob>,
    /// How many more could be taken now.
    pub left: u64,
}

/// The right to work on a job. It ends when it expires, or when another lease is granted.
#[data]
#[derive(Copy, Ord, PartialOrd)]
pub struct JobLease {
    pub job: JobId,
    /// Fencing token: unique within the partition, and increasing.
    pub fence: u64,
}

/// A job as the holder of its lease gets it.
#[data]
pub struct TakenJob {
    pub lease: JobLease,
    /// The number of this attempt, from 1.
    pub attempt: u32,
    /// Whether this is the last attempt.
    pub is_last: bool,
    /// The input of the job: at most [`PAYLOAD_BYTES_MAX`].
    pub payload: String,
    /// The checkpoint of earlier attempts: at most [`CHECKPOINT_BYTES_MAX`].
    pub checkpoint: Option<String>,
    /// Its group: at most [`GROUP_BYTES_MAX`].
    pub group: Option<String>,
    /// Its deduplication key: at most [`UNIQUE_BYTES_MAX`].
    pub unique: Option<String>,
    /// Its number in the partition.
    pub sequence: u64,
    pub enqueued_at: Time,
    pub first_taken_at: Time,
    /// The queue that gave it up, if it is a dead letter of another one.
    pub source: Option<QueueId>,
}

/// How far a job has come, for people.
#[data(json)]
#[derive(Copy, Default)]
pub struct Progress {
    /// Parts that are done.
    pub done: u64,
    /// All parts, if that is known.
    pub total: Option<u64>,
}

/// Extends leases, and records the progress of their jobs.
#[data]
pub struct Extend {
    /// At most [`LEASES_MAX`].
    pub leases: Vec<LeaseExtension>,
}

/// Extends leases that may have expired. One is valid again if its job is ready and has had no other lease since.
#[data]
pub struct Renew {
    /// At most [`LEASES_MAX`].
    pub leases: Vec<LeaseExtension>,
}

/// An update of a running job.
#[data]
pub struct LeaseExtension {
    pub lease: JobLease,
    /// How long it lasts from now on: at most [`LEASE_SECONDS_MAX`]. With 0 the job is ready again at once.
    pub seconds: u32,
    /// A new checkpoint for the next attempt: at most [`CHECKPOINT_BYTES_MAX`].
    pub checkpoint: Option<String>,
    /// The progress, if it has changed.
    pub progress: Option<Progress>,
}

/// The result of an [`Extend`] for each lease.
#[data]
pub struct ExtendResults {
    /// One for each, in order: at most [`LEASES_MAX`].
    pub leases: Vec<LeaseState>,
}

/// The state of a lease after an extension.
#[data]
#[derive(Copy)]
pub enum LeaseState {
    Held,
    /// The lease is held, but the job is cancelled: the worker should stop, and report that with [`Finish`].
    Cancelled,
    Lost,
}

/// Reports how jobs ended. Only the last lease of a job counts: late and repeated reports change nothing.
#[data]
pub struct Finish {
    /// At most [`LEASES_MAX`].
    pub jobs: Vec<FinishedJob>,
}

/// The report on one job in a [`Finish`].
#[data]
pub struct FinishedJob {
    pub lease: JobLease,
    pub ending: Ending,
    /// A new checkpoint for the next attempt: at most [`CHECKPOINT_BYTES_MAX`].
    pub checkpoint: Option<String>,
}

/// The outcome of an attempt.
#[data]
pub enum Ending {
    /// The job is done, and forgotten.
    Done,
    /// It failed, and is tried again unless this was its last attempt.
    Failed(FailedAttempt),
    /// It can never succeed, for this reason: it is a dead letter at once. The first [`ERROR_BYTES_MAX`] bytes are kept.
    #[serde(rename = "hopeless")]
    Permanent(String),
    /// The worker gives it back, and it costs no attempt: the node is drained.
    Returned,
}

impl From<Failure> for Ending {
    fn from(failure: Failure) -> Self {
        let cut = |mut error: String| {
            error.truncate(error.floor_char_boundary(ERROR_BYTES_MAX));
            error
        };
        match failure {
            Failure::Permanent(error) => Self::Permanent(cut(error)),
            Failure::Retry { error, after } => {
                let seconds = |it: Duration| u32::try_from(it.as_secs()).unwrap_or(u32::MAX);
                Self::Failed(FailedAttempt { error: cut(error), retry_seconds: after.map(seconds) })
            }
        }
    }
}

#[data]
pub struct FailedAttempt {
    /// The first [`ERROR_BYTES_MAX`] bytes are kept.
    pub error: String,
    /// After how many seconds the next one may begin. The queue's back-off when not given.
    pub retry_seconds: Option<u32>,
}

/// The result of a [`Finish`] for each report.
#[data]
pub struct FinishResults {
    /// One for each, in order: at most [`LEASES_MAX`]. A lease that had ended is not counted.
    pub counted: Vec<bool>,
}

/// Ends the leases of a worker pool that is gone. Its jobs are ready again.
#[data(json)]
pub struct Release {
    /// The node of the worker pool.
    pub node: u32,
    /// The node's current incarnation, whose leases are kept.
    pub living: Option<u64>,
    /// The scan starts after this job, or at the first when not given. The partition continues it by itself.
    pub cursor: Option<JobId>,
}

/// A bulk action on all jobs of a partition.
#[data(json)]
pub enum Sweep {
    /// All are deleted, dead letters too, and their deduplication keys are forgotten.
    Purge,
    /// Those that wait go to another queue: the one that gave them up when not given.
    Move(Option<QueueId>),
    /// Dead letters are jobs again.
    RetryDead,
    /// Dead letters are discarded.
    DiscardDead,
}

/// Notes that the system has a queue: its first job has come. A repeat changes nothing.
#[data]
pub struct NoteQueue {
    pub queue: QueueId,
}

/// An event of a partition, for worker pools and adapters that wait for jobs. A stream has them.
#[data]
#[derive(Copy)]
pub enum QueueEvent {
    /// There was nothing to take, and now there is.
    Ready,
    /// A running job is cancelled.
    Cancelled(JobId),
}

refusals! {
    /// Why jobs are not enqueued. None of the command is.
    pub EnqueueError {
        Unknown => 404 "queue_unknown" "There is no such queue; it may have been deleted.",
        Count { count: u64 } => 422 "job_count" "{count} jobs were given; give 1 to {ENQUEUED_MAX} at once.",
        Payload { bytes: u64 } => 422 "job_payload_size" "The payload has {bytes} bytes; use at most {PAYLOAD_BYTES_MAX}, and the name of a file for more.",
        Group { bytes: u64 } => 422 "job_group_size" "The group has {bytes} bytes; use 1 to {GROUP_BYTES_MAX}.",
        Unique { bytes: u64 } => 422 "job_unique_size" "The deduplication key has {bytes} bytes; use 1 to {UNIQUE_BYTES_MAX}.",
        Window { seconds: u32 } => 422 "job_unique_window" "The deduplication window has {seconds} seconds; use 1 to {UNIQUE_SECONDS_MAX}.",
    }

    /// Why leases are neither extended nor ended.
    pub LeaseError {
        Count { count: u64 } => 422 "job_lease_count" "{count} leases were given; give at most {LEASES_MAX} at once.",
        Lasting { seconds: u32 } => 422 "job_lease_seconds" "The lease would last {seconds} seconds; use at most {LEASE_SECONDS_MAX}.",
        Checkpoint { bytes: u64 } => 422 "job_checkpoint_size" "The checkpoint has {bytes} bytes; use at most {CHECKPOINT_BYTES_MAX}, and the name of a file for more.",
    }

    /// Why a piece of a long payload is not stored.
    pub PieceError {
        Unknown => 404 "queue_unknown" "There is no such queue; it may have been deleted.",
        Size => 422 "job_piece_size" "A payload has at most {PIECES_MAX} pieces of {PIECE_BYTES_MAX} bytes.",
        Enqueued => 409 "job_enqueued" "The job is enqueued already; its payload cannot change.",
        #[retired]
        NotFinalized => 409 "cluster_not_finalized" "The cluster was being upgraded; send a new request.",
    }

    /// Why there is nothing to do with a queue.
    pub QueueError {
        Unknown => 404 "queue_unknown" "There is no such queue; it may have been deleted.",
    }

    /// Why there is nothing to do with a job.
    pub JobError {
        Unknown => 404 "job_unknown" "There is no such job; it may be done.",
        Alive => 409 "job_not_dead" "The job is no dead letter; it still waits or runs.",
    }

    /// Why a sweep does not begin.
    pub SweepError {
        Busy => 409 "queue_sweep_running" "Jobs of this queue are being moved or deleted; try again when that is done.",
        Itself => 422 "queue_sweep_target" "A queue cannot be moved into itself; name another one.",
    }

    /// Why a queue is not created, or not changed.
    pub SettingsError {
        Unknown => 404 "queue_unknown" "There is no such queue; it may have been deleted.",
        Exists => 409 "queue_exists" "There is a queue of this name with other settings; change it, or choose another name.",
        Foreign => 403 "queue_foreign" "The queue belongs to another account.",
        Count => 409 "queue_count" "There are {QUEUES_MAX} queues already; delete one first.",
        Labels { bytes: u64 } => 422 "queue_labels_size" "The labels have {bytes} bytes; use at most {LABELS_BYTES_MAX}.",
        Lease { seconds: u32 } => 422 "queue_lease" "The lease has {seconds} seconds; use at most {LEASE_SECONDS_MAX}.",
        Zero => 422 "queue_limit_zero" "A limit is 0; allow at least 1, or leave it out.",
    }
}

/// A job that is to be enqueued.
#[data]
pub struct NewJob {
    /// Names it. Choose an id that nothing else has, such as `cx.id()`.
    pub id: JobId,
    /// The input of the job, mostly as JSON: at most 50,000 bytes of UTF-8.
    pub payload: String,
    #[serde(default)]
    pub priority: Priority,
    #[serde(default)]
    pub start: Start,
    /// Jobs of one group run one after the other, in their order, unless the queue allows more at once: at most 128
    /// bytes.
    pub group: Option<String>,
    pub unique: Option<DeduplicationKey>,
    /// The queue that gave it up, if it is a dead letter.
    pub source: Option<QueueId>,
}

/// How urgent a job is. Less urgent ones wait while there are more urgent ones.
#[data(json)]
#[derive(Copy, Default, Ord, PartialOrd)]
pub enum Priority {
    /// People wait for it.
    Urgent,
    /// Before most.
    High,
    /// As most.
    #[default]
    Normal,
    /// When there is nothing else to do.
    Low,
}

/// When a job may begin.
#[data(json)]
#[derive(Copy, Default)]
pub enum Start {
    /// After the usual delay of its queue, which is none for those of the system.
    #[default]
    Usual,
    /// So many seconds after it was enqueued.
    After(u32),
    /// At a time, or at once if it has passed.
    At(Time),
}

/// A deduplication key: no other job with it is enqueued within its window.
#[data]
pub struct DeduplicationKey {
    /// The key: 1 to 128 bytes.
    pub key: String,
    /// The window, from the first job on: at most a week.
    pub seconds: u32,
}

/// Where a job is found.
#[data(json)]
pub struct JobLocation {
    /// Its partition.
    pub partition: QueuePartitionId,
    /// Its id there.
    pub job: JobId,
}

impl NewJob {
    /// A job that may begin at once, with the JSON of `payload`.
    pub fn new(id: JobId, payload: &impl JsonType) -> Self {
        let payload = serde_json::to_string(payload).expect("plain data has a JSON form");
        Self::of_text(id, payload)
    }

    /// A job that may begin at once, with a payload of any text.
    pub fn of_text(id: JobId, payload: String) -> Self {
        let (priority, start) = Default::default();
        Self { id, payload, priority, start, group: None, unique: None, source: None }
    }

    /// The partition of the queue that the job belongs to. Jobs that have to know of each other share it: those of one
    /// group, otherwise those with one deduplication key.
    pub fn partition(&self, queue: &QueueId) -> QueuePartitionId {
        let key = self.group.as_deref().or(self.unique.as_ref().map(|it| it.key.as_str()));
        match key {
            Some(key) => queue.partition_of(key.as_bytes()),
            None => queue.partition_of(&self.id.to_bytes()),
        }
    }

    /// Enqueues the job if and once the transaction of `cx` commits. A job that breaks a limit refuses the command with
    /// `message_too_large`; [`NewJob::check`] reports which limit.
    pub fn enqueue<E: Entity>(self, cx: &mut Context<'_, E>, queue: &QueueId) -> JobLocation {
        let partition = self.partition(queue);
        self.send(cx, partition)
    }

    /// Enqueues a job without group and deduplication key, in one partition with all that have the same `key`:
    /// priority and order hold among them.
    pub fn enqueue_with<E: Entity>(
        self,
        key: Id,
        cx: &mut Context<'_, E>,
        queue: &QueueId,
    ) -> JobLocation {
        assert!(self.group.is_none() && self.unique.is_none(), "these decide the partition");
        self.send(cx, queue.partition_of(&key.to_bytes()))
    }

    fn send<E: Entity>(self, cx: &mut Context<'_, E>, partition: QueuePartitionId) -> JobLocation {
        // The partition would refuse it when the command has long been acknowledged.
        if self.check().is_err() {
            resume_unwind(Box::new(UnwindReason::Limit(TransactionLimit::BodyBytes)));
        }
        let place = JobLocation { partition, job: self.id };
        cx.send(&place.partition, &Enqueue { jobs: vec![self] });
        place
    }

    pub fn check(&self) -> Result<(), EnqueueError> {
        let bytes = self.payload.len();
        if bytes > PAYLOAD_BYTES_MAX {
            return Err(EnqueueError::Payload { bytes: bytes as u64 });
        }
        let group = self.group.as_ref().map(String::len);
        if let Some(bytes) = group.filter(|it| !(1..=GROUP_BYTES_MAX).contains(it)) {
            return Err(EnqueueError::Group { bytes: bytes as u64 });
        }
        let Some(DeduplicationKey { key, seconds }) = &self.unique else { return Ok(()) };
        if !(1..=UNIQUE_BYTES_MAX).contains(&key.len()) {
            return Err(EnqueueError::Unique { bytes: key.len() as u64 });
        }
        let is_allowed = (1..=UNIQUE_SECONDS_MAX).contains(seconds);
        is_allowed.then_some(()).ok_or(EnqueueError::Window { seconds: *seconds })
    }
}

#[data]
pub struct PartitionView {
    pub settings: QueueSettings,
    pub is_paused: bool,
    pub counts: Counts,
    /// Since when the job waits that has been ready for longest.
    pub oldest_ready_at: Option<Time>,
    /// The bulk action that is running.
    pub sweep: Option<SweepView>,
}

/// Jobs of a partition by what they are doing, and how many have ended.
#[data(json)]
#[derive(Copy, Default)]
pub struct Counts {
    /// Can be taken.
    pub ready: u64,
    /// Wait for others of their group.
    pub blocked: u64,
    /// Wait for their time.
    pub delayed: u64,
    /// Run.
    pub running: u64,
    /// Are dead letters.
    pub dead: u64,
    /// Were done, ever.
    pub done: u64,
    /// Failed attempts, ever.
    pub failed: u64,
}

impl Counts {
    #[must_use]
    pub fn plus(self, other: Self) -> Self {
        Self {
            ready: self.ready + other.ready,
            blocked: self.blocked + other.blocked,
            delayed: self.delayed + other.delayed,
            running: self.running + other.running,
            dead: self.dead + other.dead,
            done: self.done + other.done,
            failed: self.failed + other.failed,
        }
    }
}

/// A sweep that is under way.
#[data(json)]
pub struct SweepView {
    /// The bulk action.
    pub sweep: Sweep,
    /// With how many jobs it was done so far.
    pub handled: u64,
}

/// The state of a job.
#[data(json)]
#[derive(Copy)]
pub enum JobStage {
    /// It can be taken.
    Ready,
    /// It waits for others of its group.
    Blocked,
    /// It waits until then.
    Delayed(Time),
    /// It runs.
    Running(LeaseView),
    /// It is a dead letter since then.
    Dead(Time),
}

/// A lease, for people.
#[data(json)]
#[derive(Copy)]
pub struct LeaseView {
    /// Since when the job runs.
    pub since: Time,
    /// When the lease ends, unless it is extended.
    pub until: Time,
    /// In which worker pool the job runs; none if a client of a protocol has it.
    pub worker: Option<WorkerId>,
    /// Whether the job should stop.
    pub is_cancelled: bool,
}

/// A job, for people.
#[data(json)]
pub struct JobView {
    /// Which one.
    pub job: JobId,
    /// Its state.
    pub stage: JobStage,
    /// Attempts so far, the present one included.
    pub attempts: u32,
    /// The input of the job: at most 50,000 bytes; in a list the first 500.
    pub payload: String,
    /// How urgent it is.
    pub priority: Priority,
    /// Its group, at most 128 bytes.
    pub group: Option<String>,
    /// How far it is.
    pub progress: Progress,
    /// How far the next attempt need not begin anew: at most 8,000 bytes; none in a list.
    pub checkpoint: Option<String>,
    /// Why the last attempt failed, at most 1,000 bytes.
    pub error: Option<String>,
}

/// Which jobs are listed.
#[data(json)]
#[derive(Copy)]
pub enum ListedJobs {
    /// Those that run.
    Running,
    /// Dead letters.
    Dead,
}

#[data]
pub struct JobList {
    /// At most as many as were wanted.
    pub jobs: Vec<JobView>,
    /// The cursor of the next page, if there is one.
    pub next: Option<JobId>,
}

/// Settings of a queue. The default is that of the queues of the system.
#[data(json)]
pub struct QueueSettings {
    /// Attempts before a job is a dead letter; without a limit when not given.
    pub attempts_max: Option<u32>,
    /// How long a failed job waits.
    pub backoff: JobBackoff,
    /// How long a lease lasts that is given without a time, in seconds.
    pub lease_seconds: u32,
    /// How long a job waits that is enqueued without a time, in seconds.
    pub delay_seconds: u32,
    /// How many jobs of the whole queue may run at once; without a limit when not given.
    pub running_max: Option<u32>,
    /// How many jobs of a group may run at once. With 1 they run in their order.
    pub running_per_group_max: u32,
    /// After how many seconds a job is deleted that is not done; never when not given.
    pub retention_seconds: Option<u32>,
    /// Which queue gets dead letters; they stay in this one when not given.
    pub dead_letters: Option<QueueId>,
}

impl Default for QueueSettings {
    fn default() -> Self {
        Self {
            attempts_max: Some(10),
            backoff: JobBackoff { first_seconds: 2, max_seconds: 600 },
            lease_seconds: 30,
            delay_seconds: 0,
            running_max: None,
            running_per_group_max: 1,
            retention_seconds: None,
            dead_letters: None,
        }
    }
}

impl QueueSettings {
    pub fn check(&self) -> Result<(), SettingsError> {
        let seconds = self.lease_seconds;
        if seconds > LEASE_SECONDS_MAX {
            return Err(SettingsError::Lease { seconds });
        }
        let limits = [
            self.attempts_max,
            self.running_max,
            self.retention_seconds,
            Some(self.running_per_group_max),
        ];
        if limits.contains(&Some(0)) { Err(SettingsError::Zero) } else { Ok(()) }
    }
}

/// Exponential back-off with full jitter: attempt `n` fails, and the next one begins after a random time of at most
/// `first_seconds` * 2^(n-1), and of at most `max_seconds`.
#[data(json)]
#[derive(Copy)]
pub struct JobBackoff {
    /// Longest time after the first failure, in seconds.
    pub first_seconds: u32,
    /// Longest time after any, in seconds.
    pub max_seconds: u32,
}

impl JobBackoff {
    /// The delay after a number of failures, with jitter from 64 random bits.
    pub fn after(self, failures: u32, bits: u64) -> Duration {
        let [min, max] =
            [self.first_seconds, self.max_seconds].map(|it| Duration::from_secs(it.into()));
        entity::Backoff::new(min, max).fully_jittered(failures.saturating_sub(1), bits)
    }
}
