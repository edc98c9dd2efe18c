//! Operations on the queues of the calling account: create, change, delete.
//!
//! When one has ended, the queue's partitions know of it: the next command finds it as it should be.

use entity::{Operating, Operation, ProblemClass, Refusal, Stop, data};

use crate::accounts::api::UserId;
use crate::jobs::api::{
    ChangeQueue, CloseQueue, Configure, OpenQueue, QueueClosed, QueueError, QueueId, QueueOwnerId,
    QueueSettings, QueueView, SettingsError,
};

/// The text is no name of a queue.
const NO_NAME: ProblemClass = ProblemClass { status: 422, code: "queue_name" };

/// Creates a queue. A repeat with the same settings and labels changes nothing.
#[data]
pub struct CreateQueue {
    /// Its name: 1 to 80 characters of A-Z, a-z, 0-9, `-` and `_`, which may end in `.fifo`.
    pub name: String,
    /// How it hands out jobs.
    pub settings: QueueSettings,
    /// Names and values that are kept with it: at most 16,000 bytes.
    pub labels: Vec<(String, String)>,
}

/// Replaces settings and labels of a queue.
#[data]
pub struct ReplaceQueue {
    /// Its name.
    pub name: String,
    /// The new settings.
    pub settings: QueueSettings,
    /// The new labels: at most 16,000 bytes.
    pub labels: Vec<(String, String)>,
}

/// Deletes a queue with all its jobs.
#[data]
pub struct DeleteQueue {
    /// Its name.
    pub name: String,
}

impl Operation for CreateQueue {
    type Reply = QueueView;

    fn problems() -> Vec<ProblemClass> {
        [SettingsError::PROBLEMS, &[NO_NAME]].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<QueueView, Stop> {
        let (owner, queue) = find(&self.name, cx)?;
        let Self { settings, labels, .. } = self.clone();
        let view = cx.call(&owner, &OpenQueue { queue, settings, labels })??;
        configure(&view, cx)?;
        Ok(view)
    }
}

impl Operation for ReplaceQueue {
    type Reply = QueueView;

    fn problems() -> Vec<ProblemClass> {
        CreateQueue::problems()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<QueueView, Stop> {
        let (owner, queue) = find(&self.name, cx)?;
        let Self { settings, labels, .. } = self.clone();
        let view = cx.call(&owner, &ChangeQueue { queue, settings, labels })??;
        configure(&view, cx)?;
        Ok(view)
    }
}

impl Operation for DeleteQueue {
    type Reply = QueueClosed;

    fn problems() -> Vec<ProblemClass> {
        [QueueError::PROBLEMS, &[NO_NAME]].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<QueueClosed, Stop> {
        let (owner, queue) = find(&self.name, cx)?;
        let closed = cx.call(&owner, &CloseQueue { queue: queue.clone() })??;
        let configure = Configure { settings: None, changed_at: closed.changed_at };
        for partition in queue.partitions() {
            cx.call(&partition, &configure)?.unwrap_or_else(|never| match never {});
        }
        Ok(closed)
    }
}

fn find(name: &str, cx: &Operating<'_>) -> Result<(QueueOwnerId, QueueId), Stop> {
    let account = cx.account()?;
    let queue = QueueId::of_account(UserId(account), name);
    let queue = queue.map_err(|error| Stop::Refused(NO_NAME.because(error.to_string())))?;
    Ok((QueueOwnerId(account), queue))
}

fn configure(view: &QueueView, cx: &mut Operating<'_>) -> Result<(), Stop> {
    let (settings, changed_at) = (Some(view.settings.clone()), view.changed_at);
    let configure = Configure { settings, changed_at };
    for partition in view.queue.partitions() {
        cx.call(&partition, &configure)?.unwrap_or_else(|never| match never {});
    }
    Ok(())
}
