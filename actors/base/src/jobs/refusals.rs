//! Errors of job queues: HTTP status, stable code, and message.

use entity::refusals;

use crate::jobs::api::{
    CHECKPOINT_BYTES_MAX, ENQUEUED_MAX, GROUP_BYTES_MAX, LABELS_BYTES_MAX, LEASE_SECONDS_MAX,
    LEASES_MAX, PAYLOAD_BYTES_MAX, PIECE_BYTES_MAX, PIECES_MAX, QUEUES_MAX, UNIQUE_BYTES_MAX,
    UNIQUE_SECONDS_MAX,
};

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
