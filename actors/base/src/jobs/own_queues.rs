//! Operations on the queues of the calling account: create, change, delete.
//!
//! When one has ended, the queue's partitions know of it: the next command finds it as it should be.

use entity::builtin::prelude::*;

use crate::accounts::api::UserId;
use crate::jobs::owner::{ChangeQueue, CloseQueue, OpenQueue, QueueClosed, QueueView};
use crate::jobs::partition::Configure;
use crate::jobs::queue::QueueId;
use crate::jobs::types::{QueueError, QueueOwnerId, QueueSettings, SettingsError};

const NO_NAME: ProblemClass = ProblemClass { status: 422, code: "queue_name" };

/// Creates a queue. A repeat with the same settings and labels changes nothing.
#[operation(errors(SettingsError, NO_NAME))]
async fn create_queue(
    cx: &RequestContext,
    /// Its name: 1 to 80 characters of A-Z, a-z, 0-9, `-` and `_`, which may end in `.fifo`.
    name: String,
    /// How it hands out jobs.
    settings: QueueSettings,
    /// Names and values that are kept with it: at most 16,000 bytes.
    labels: Vec<(String, String)>,
) -> Result<QueueView, Problem> {
    let (owner, queue) = find(&name, cx)?;
    let view = cx.call(&owner, &OpenQueue { queue, settings, labels }).await?;
    configure(&view, cx).await?;
    Ok(view)
}

/// Replaces settings and labels of a queue.
#[operation(errors(CreateQueue::problems()))]
async fn replace_queue(
    cx: &RequestContext,
    /// Its name.
    name: String,
    /// The new settings.
    settings: QueueSettings,
    /// The new labels: at most 16,000 bytes.
    labels: Vec<(String, String)>,
) -> Result<QueueView, Problem> {
    let (owner, queue) = find(&name, cx)?;
    let view = cx.call(&owner, &ChangeQueue { queue, settings, labels }).await?;
    configure(&view, cx).await?;
    Ok(view)
}

/// Deletes a queue with all its jobs.
#[operation(errors(QueueError, NO_NAME))]
async fn delete_queue(
    cx: &RequestContext,
    /// Its name.
    name: String,
) -> Result<QueueClosed, Problem> {
    let (owner, queue) = find(&name, cx)?;
    let closed = cx.call(&owner, &CloseQueue { queue: queue.clone() }).await?;
    let configure = Configure { settings: None, changed_at: closed.changed_at };
    for partition in queue.partitions() {
        cx.call(&partition, &configure).await?;
    }
    Ok(closed)
}

fn find(name: &str, cx: &RequestContext) -> Result<(QueueOwnerId, QueueId), Problem> {
    let account = cx.account()?;
    let queue = QueueId::of_account(UserId(account), name);
    let queue = queue.map_err(|error| NO_NAME.because(error.to_string()))?;
    Ok((QueueOwnerId(account), queue))
}

async fn configure(view: &QueueView, cx: &RequestContext) -> Result<(), Problem> {
    let (settings, changed_at) = (Some(view.settings.clone()), view.changed_at);
    let configure = Configure { settings, changed_at };
    for partition in view.queue.partitions() {
        cx.call(&partition, &configure).await?;
    }
    Ok(())
}
