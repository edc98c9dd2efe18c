//! Handle of a running job: checkpoints and progress.

use std::fmt;
use std::sync::Arc;

use base::jobs::api::{CHECKPOINT_BYTES_MAX, Lease, Progress};
use runtime::client::Client;

use crate::job_runner::partition::PartitionState;
use crate::job_runner::worker::Failure;

/// The context of a running job: checkpoints, progress and calls to entities. Clones share state.
#[derive(Clone)]
pub struct JobHandle {
    pub(crate) partition: Arc<PartitionState>,
    pub(crate) lease: Lease,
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
