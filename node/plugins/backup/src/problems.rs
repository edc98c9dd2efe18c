//! Error codes of backups and restores.

use std::fmt::Display;
use std::time::Duration;

use entity::{Problem, ProblemClass};
use tokio::time::{Instant, sleep};

/// The target cannot be read or written.
pub(crate) const TARGET_FAILED: ProblemClass =
    ProblemClass { status: 503, code: "backup_target_failed" };

/// A local backup would take the room that the node needs.
pub(crate) const DISK_LOW: ProblemClass = ProblemClass { status: 507, code: "backup_disk_low" };

/// The target holds something else than the backups of this cluster.
pub(crate) const TARGET_FOREIGN: ProblemClass =
    ProblemClass { status: 409, code: "backup_target_foreign" };

/// An object of the target is missing, or does not fit its checksum.
pub const DAMAGED: ProblemClass = ProblemClass { status: 500, code: "backup_damaged" };

/// The backup lacks blobs that the cluster cannot read now.
pub(crate) const INCOMPLETE: ProblemClass = ProblemClass { status: 500, code: "backup_incomplete" };

/// The cluster does not answer.
pub(crate) const UNAVAILABLE: ProblemClass =
    ProblemClass { status: 503, code: "backup_cluster_unavailable" };

/// The replicas have purged entries of the log that were not copied yet.
pub(crate) const LOG_PURGED: ProblemClass = ProblemClass { status: 503, code: "backup_log_purged" };

/// The target has no backup, or none that is old enough.
pub const NOT_FOUND: ProblemClass = ProblemClass { status: 404, code: "backup_not_found" };

/// The new cluster has the name of the one that made the backup.
pub(crate) const NAME_IN_USE: ProblemClass =
    ProblemClass { status: 409, code: "restore_name_in_use" };

/// The peers of a restore were not started alike.
pub(crate) const PEERS_DIFFER: ProblemClass =
    ProblemClass { status: 409, code: "restore_peers_differ" };

/// The data folder does not take what a restore writes there.
pub const FOLDER_FAILED: ProblemClass = ProblemClass { status: 507, code: "restore_folder_failed" };

/// Rows refer to blobs, and the program has no blob store.
const STORE_MISSING: ProblemClass = ProblemClass { status: 409, code: "backup_blob_store_missing" };

/// The backup does not have the requested store or bucket.
pub const SOURCE_UNKNOWN: ProblemClass =
    ProblemClass { status: 404, code: "restore_source_unknown" };

/// A later release has written the backup.
pub(crate) const NEWER: ProblemClass = ProblemClass { status: 409, code: "backup_newer" };

/// The backup is complete, but expired ones could not be removed.
pub(crate) const RETENTION_FAILED: ProblemClass =
    ProblemClass { status: 503, code: "backup_retention_failed" };

/// The target has encrypted backups, and this node would write a plain one.
pub(crate) const RECIPIENTS_MISSING: ProblemClass =
    ProblemClass { status: 409, code: "backup_recipients_missing" };

/// The backup is encrypted, and no identity was given.
pub(crate) const IDENTITY_MISSING: ProblemClass =
    ProblemClass { status: 422, code: "backup_identity_missing" };

/// The backup is encrypted to other keys than those that were given.
pub(crate) const IDENTITY_WRONG: ProblemClass =
    ProblemClass { status: 422, code: "backup_identity_wrong" };

/// The given identity is not valid.
pub(crate) const IDENTITY_INVALID: ProblemClass =
    ProblemClass { status: 422, code: "backup_identity_invalid" };

/// The folders of a recovery are not those of one cluster.
pub(crate) const CLUSTERS_DIFFER: ProblemClass =
    ProblemClass { status: 409, code: "recover_clusters_differ" };

/// A recovery would write into a folder that it reads.
pub(crate) const SOURCE_AS_TARGET: ProblemClass =
    ProblemClass { status: 409, code: "recover_source_as_target" };

/// The folders of a recovery are damaged, or lack shards or blobs.
pub(crate) const DATA_MISSING: ProblemClass =
    ProblemClass { status: 409, code: "recover_data_missing" };

/// Time for which a step is retried while the cluster is unavailable: longer than an election or a restart.
const RETRY_TIMEOUT: Duration = Duration::from_secs(30);

const RETRY_PAUSE: Duration = Duration::from_millis(50);

pub(crate) fn store_missing() -> Problem {
    STORE_MISSING.because(
        "The data refers to files, and this program has no blob store. Add the plugin `blob-maintenance`.",
    )
}

/// The problem of a cluster that does not answer.
pub fn unavailable(why: impl Display) -> Problem {
    UNAVAILABLE.because(format!("The cluster does not answer: {why}"))
}

/// Retries a step while it fails with [`unavailable`], and returns the result of the last attempt.
pub async fn retry<T>(mut step: impl AsyncFnMut() -> Result<T, Problem>) -> Result<T, Problem> {
    let mut deadline = None;
    loop {
        match step().await {
            Err(it)
                if it.class == UNAVAILABLE
                    && Instant::now() < *deadline.get_or_insert(Instant::now() + RETRY_TIMEOUT) =>
            {
                sleep(RETRY_PAUSE).await;
            }
            done => return done,
        }
    }
}
