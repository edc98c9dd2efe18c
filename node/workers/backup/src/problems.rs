//! Error codes of backups and restores.

use std::fmt::Display;
use std::time::Duration;

use entity::{Problem, ProblemClass};
use tokio::time::{Instant, sleep};

/// The target cannot be read or written.
pub(crate) const TARGET_FAILED: ProblemClass =
    ProblemClass { status: 503, code: "backup_target_failed" };

/// The target holds something else than the backups of this cluster.
pub(crate) const TARGET_FOREIGN: ProblemClass =
    ProblemClass { status: 409, code: "backup_target_foreign" };

/// An object of the target is missing, or does not fit its checksum.
pub(crate) const DAMAGED: ProblemClass = ProblemClass { status: 500, code: "backup_damaged" };

/// The backup lacks blobs that the cluster cannot read now.
pub(crate) const INCOMPLETE: ProblemClass = ProblemClass { status: 500, code: "backup_incomplete" };

/// The cluster does not answer.
pub(crate) const UNAVAILABLE: ProblemClass =
    ProblemClass { status: 503, code: "backup_cluster_unavailable" };

/// The replicas have purged entries of the log that were not copied yet.
pub(crate) const LOG_PURGED: ProblemClass = ProblemClass { status: 503, code: "backup_log_purged" };

/// The target has no backup, or none that is old enough.
pub(crate) const NOT_FOUND: ProblemClass = ProblemClass { status: 404, code: "backup_not_found" };

/// The new cluster has the name of the one that made the backup.
pub(crate) const NAME_IN_USE: ProblemClass =
    ProblemClass { status: 409, code: "restore_name_in_use" };

/// A later release has written the backup.
pub(crate) const NEWER: ProblemClass = ProblemClass { status: 409, code: "backup_newer" };

/// For how long a step is tried while the cluster does not answer: longer than an election or a restart.
const RETRY_TIMEOUT: Duration = Duration::from_secs(30);

const RETRY_PAUSE: Duration = Duration::from_millis(50);

pub(crate) fn unavailable(why: impl Display) -> Problem {
    UNAVAILABLE.because(format!("The cluster does not answer: {why}"))
}

/// Repeats a step while it fails with [`UNAVAILABLE`].
pub(crate) async fn retry<T>(
    mut step: impl AsyncFnMut() -> Result<T, Problem>,
) -> Result<T, Problem> {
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
