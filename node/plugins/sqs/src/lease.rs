//! Calls that delete received messages, or change how long they are hidden: a receipt handle is a lease.

use base::jobs::api::{
    Ending, Extend, Extension, Finish, FinishedJob, Lease, LeaseState, QueueId, Renew,
};
use entity::{Operating, Problem, Stop};
use serde::Deserialize;
use serde_json::json;

use crate::batch::{BatchResults, check};
use crate::call::{SqsCall, SqsReply};
use crate::errors::{NOT_IN_FLIGHT, PARAMETER};
use crate::names::{SqsEndpoint, at, is_fifo, lease, recent};
use crate::receive::HIDDEN_SECONDS_MAX;

/// Deletes a message that was received, unless it was received again since.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase", deny_unknown_fields)]
pub(crate) struct DeleteMessage {
    queue_url: String,
    receipt_handle: String,
}

impl SqsCall for DeleteMessage {
    fn run(&self, _: &SqsEndpoint, cx: &mut Operating<'_>) -> Result<SqsReply, Stop> {
        let queue = existing(&self.queue_url, cx)?;
        let lease = lease(&queue, &self.receipt_handle).map_err(Stop::Refused)?;
        delete(&queue, vec![lease], cx)?;
        Ok(SqsReply::empty())
    }
}

/// Deletes up to 10 messages.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase", deny_unknown_fields)]
pub(crate) struct DeleteMessageBatch {
    queue_url: String,
    entries: Vec<Received>,
}

/// An entry of a batch.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase", deny_unknown_fields)]
struct Received {
    id: String,
    receipt_handle: String,
    #[serde(default)]
    visibility_timeout: u32,
}

impl SqsCall for DeleteMessageBatch {
    fn run(&self, _: &SqsEndpoint, cx: &mut Operating<'_>) -> Result<SqsReply, Stop> {
        check(self.entries.iter().map(|it| &it.id))?;
        let queue = existing(&self.queue_url, cx)?;
        let (mut results, mut leases) = (BatchResults::default(), Vec::new());
        for Received { id, receipt_handle, .. } in &self.entries {
            match lease(&queue, receipt_handle) {
                Ok(lease) => {
                    leases.push(lease);
                    results.succeed(json!({ "Id": id }));
                }
                Err(problem) => results.fail(id, &problem),
            }
        }
        delete(&queue, leases, cx)?;
        Ok(results.body().into())
    }
}

/// Changes for how long a received message is hidden, from now on.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase", deny_unknown_fields)]
pub(crate) struct ChangeMessageVisibility {
    queue_url: String,
    receipt_handle: String,
    visibility_timeout: u32,
}

impl SqsCall for ChangeMessageVisibility {
    fn run(&self, _: &SqsEndpoint, cx: &mut Operating<'_>) -> Result<SqsReply, Stop> {
        let Self { queue_url, receipt_handle, visibility_timeout } = self;
        let queue = existing(queue_url, cx)?;
        let extension =
            extension(&queue, receipt_handle, *visibility_timeout).map_err(Stop::Refused)?;
        let states = extend(&queue, vec![extension], cx)?;
        is_hidden(states[0]).map_err(Stop::Refused)?;
        Ok(SqsReply::empty())
    }
}

/// Changes for how long up to 10 messages are hidden.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase", deny_unknown_fields)]
pub(crate) struct ChangeMessageVisibilityBatch {
    queue_url: String,
    entries: Vec<Received>,
}

impl SqsCall for ChangeMessageVisibilityBatch {
    fn run(&self, _: &SqsEndpoint, cx: &mut Operating<'_>) -> Result<SqsReply, Stop> {
        check(self.entries.iter().map(|it| &it.id))?;
        let queue = existing(&self.queue_url, cx)?;
        let (mut results, mut ids, mut leases) = (BatchResults::default(), Vec::new(), Vec::new());
        for Received { id, receipt_handle, visibility_timeout } in &self.entries {
            match extension(&queue, receipt_handle, *visibility_timeout) {
                Ok(extension) => {
                    ids.push(id);
                    leases.push(extension);
                }
                Err(problem) => results.fail(id, &problem),
            }
        }
        for (id, state) in ids.into_iter().zip(extend(&queue, leases, cx)?) {
            match is_hidden(state) {
                Ok(()) => results.succeed(json!({ "Id": id })),
                Err(problem) => results.fail(id, &problem),
            }
        }
        Ok(results.body().into())
    }
}

/// The queue with this URL, if it exists.
fn existing(url: &str, cx: &mut Operating<'_>) -> Result<QueueId, Stop> {
    Ok(recent(&at(url, cx)?, cx)?.queue)
}

fn delete(queue: &QueueId, leases: Vec<Lease>, cx: &mut Operating<'_>) -> Result<(), Stop> {
    let done = |lease| FinishedJob { lease, ending: Ending::Done, checkpoint: None };
    let finish = Finish { jobs: leases.into_iter().map(done).collect() };
    for partition in queue.partitions() {
        // An old receipt handle deletes nothing, and that is no error.
        cx.call(&partition, &finish)??;
    }
    Ok(())
}

fn extension(queue: &QueueId, receipt: &str, seconds: u32) -> Result<Extension, Problem> {
    if seconds > HIDDEN_SECONDS_MAX {
        let detail = format!("VisibilityTimeout is {seconds}; use 0 to {HIDDEN_SECONDS_MAX}.");
        return Err(PARAMETER.because(detail));
    }
    Ok(Extension { lease: lease(queue, receipt)?, seconds, checkpoint: None, progress: None })
}

fn extend(
    queue: &QueueId,
    leases: Vec<Extension>,
    cx: &mut Operating<'_>,
) -> Result<Vec<LeaseState>, Stop> {
    let partition = queue.partitions().next().expect("a queue has one");
    let mut states = cx.call(&partition, &Extend { leases: leases.clone() })??.leases;
    // In a standard queue a receipt handle outlasts its timeout, until the message is received again.
    let lost = states.iter_mut().zip(leases).filter(|it| *it.0 == LeaseState::Lost);
    let (lost, leases): (Vec<_>, Vec<_>) = lost.unzip();
    if !leases.is_empty() && !is_fifo(queue) {
        let renewed = cx.call(&partition, &Renew { leases })??;
        for (state, renewed) in lost.into_iter().zip(renewed.leases) {
            *state = renewed;
        }
    }
    Ok(states)
}

fn is_hidden(state: LeaseState) -> Result<(), Problem> {
    match state {
        LeaseState::Held | LeaseState::Cancelled => Ok(()),
        LeaseState::Lost => Err(NOT_IN_FLIGHT.because(
            "The message is not hidden any more: it was deleted or received again, or its visibility timeout in a FIFO queue has passed.",
        )),
    }
}
