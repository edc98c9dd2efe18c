//! Shared types of job queues: ids, limits, replies and refusals.
//!
//! A queue has partitions, each an entity. [`NewJob::enqueue`] sends a job to its partition from any handler; the
//! worker pool of each node takes it, and adapters for protocols do the same with the commands below.

use entity::builtin::prelude::*;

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

/// Longest payload of a job, in bytes of UTF-8. With what is known of a job it fits into the reply to [`Take`].
pub const PAYLOAD_BYTES_MAX: usize = 50_000;

/// Longest checkpoint, in bytes of UTF-8. A longer one belongs into a file whose name is the checkpoint.
pub const CHECKPOINT_BYTES_MAX: usize = 8_000;

/// Longest name of a group, in bytes. Source: the quotas of SQS.
pub const GROUP_BYTES_MAX: usize = 128;

/// Longest deduplication key, in bytes. Source: the quotas of SQS.
pub const UNIQUE_BYTES_MAX: usize = 128;

/// Longest deduplication window, in seconds: a week.
pub const UNIQUE_SECONDS_MAX: u32 = 7 * 24 * 60 * 60;

/// Most jobs that one [`Take`] hands out.
pub const TAKEN_MAX: usize = 100;

/// Most leases in one [`Extend`], [`Finish`]. All of them have to fit into a command of 64,000 bytes.
pub const LEASES_MAX: usize = 500;

/// Longest lease, in seconds: 12 hours. Source: the quotas of SQS.
pub const LEASE_SECONDS_MAX: u32 = 43_200;

/// Longest description of a failure that is kept, in bytes. The rest is cut off.
pub const ERROR_BYTES_MAX: usize = 1_000;

/// Bytes of a payload that [`ListJobs`] shows.
pub const PREVIEW_BYTES_MAX: usize = 500;

/// Most queues of one owner.
pub const QUEUES_MAX: u32 = 1_000;

/// Most bytes of the labels of a queue.
pub const LABELS_BYTES_MAX: usize = 16_000;

/// Enqueues jobs, all or none. A job whose id the partition knows, or whose deduplication key was used within its
/// window, is not enqueued again: the reply names the first one.
#[data]
pub struct Enqueue {
    /// 1 to [`ENQUEUED_MAX`], each in its partition ([`NewJob::partition`]).
    pub jobs: Vec<NewJob>,
}

/// The result of an [`Enqueue`] for each job.
#[data]
pub struct Enqueued {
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
    /// Before every job that there is.
    pub const MIN: Self = Self(Id::MIN);
    /// Behind every job that there is.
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

/// Jobs that were taken.
#[data]
pub struct Taken {
    /// In the order in which they are to begin: at most [`TAKEN_MAX`], and 60,000 bytes unless it is one.
    pub jobs: Vec<TakenJob>,
    /// How many more could be taken now.
    pub left: u64,
}

/// A right to work on a job. It ends by time, or when another one is given.
#[data]
#[derive(Copy, Ord, PartialOrd)]
pub struct Lease {
    /// On which job.
    pub job: JobId,
    /// Tells the lease from all others of the partition. Later ones are larger.
    pub fence: u64,
}

/// A job for the one who has its lease.
#[data]
pub struct TakenJob {
    /// The lease.
    pub lease: Lease,
    /// Which attempt this is, from 1.
    pub attempt: u32,
    /// Whether no other one follows.
    pub is_last: bool,
    /// The input of the job: at most [`PAYLOAD_BYTES_MAX`].
    pub payload: String,
    /// How far the attempts before have come: at most [`CHECKPOINT_BYTES_MAX`].
    pub checkpoint: Option<String>,
    /// Its group: at most [`GROUP_BYTES_MAX`].
    pub group: Option<String>,
    /// Its deduplication key: at most [`UNIQUE_BYTES_MAX`].
    pub unique: Option<String>,
    /// Its number in the partition.
    pub sequence: u64,
    /// When it was enqueued.
    pub enqueued_at: Time,
    /// When it was taken for the first time.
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

/// Extends leases, and notes how far their jobs have come.
#[data]
pub struct Extend {
    /// At most [`LEASES_MAX`].
    pub leases: Vec<Extension>,
}

/// Extends leases that may have ended: one counts again if its job is ready and has had no other lease since.
#[data]
pub struct Renew {
    /// At most [`LEASES_MAX`].
    pub leases: Vec<Extension>,
}

/// An update of a running job.
#[data]
pub struct Extension {
    pub lease: Lease,
    /// How long it lasts from now on: at most [`LEASE_SECONDS_MAX`]. With 0 the job is ready again at once.
    pub seconds: u32,
    /// Where the next attempt can go on, if that is new: at most [`CHECKPOINT_BYTES_MAX`].
    pub checkpoint: Option<String>,
    /// How far it is, if that is new.
    pub progress: Option<Progress>,
}

/// The result of an [`Extend`] for each lease.
#[data]
pub struct Extended {
    /// One for each, in order: at most [`LEASES_MAX`].
    pub leases: Vec<LeaseState>,
}

/// How a lease stands.
#[data]
#[derive(Copy)]
pub enum LeaseState {
    /// It lasts.
    Held,
    /// It lasts, but the job is cancelled: the worker should stop, and say so with [`Finish`].
    Cancelled,
    /// It has ended.
    Lost,
}

/// Reports how jobs ended. Only the last lease of a job counts: late and repeated reports change nothing.
#[data]
pub struct Finish {
    /// At most [`LEASES_MAX`].
    pub jobs: Vec<FinishedJob>,
}

/// How a job ended.
#[data]
pub struct FinishedJob {
    /// Under which lease.
    pub lease: Lease,
    /// The outcome of the attempt.
    pub ending: Ending,
    /// Where the next attempt can go on, if that is new: at most [`CHECKPOINT_BYTES_MAX`].
    pub checkpoint: Option<String>,
}

/// How an attempt ended.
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

/// An attempt that failed.
#[data]
pub struct FailedAttempt {
    /// Why: the first [`ERROR_BYTES_MAX`] bytes are kept.
    pub error: String,
    /// After how many seconds the next one may begin. The queue's back-off when not given.
    pub retry_seconds: Option<u32>,
}

/// Which reports of a [`Finish`] counted.
#[data]
pub struct Finished {
    /// One for each, in order: at most [`LEASES_MAX`]. A lease that had ended is not counted.
    pub counted: Vec<bool>,
}

/// Ends the leases of a worker pool that is gone. Its jobs are ready again.
#[data(json)]
pub struct Release {
    /// Of which node.
    pub node: u32,
    /// Except those of this life of it.
    pub living: Option<u64>,
    /// Begins behind this job, with the first when not given: a partition goes on by itself.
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
