//! Actions that receive messages, delete them and change their visibility. A receipt handle is the lease of a job.

use std::collections::BTreeMap;

use base::jobs::api::{
    Ending, Extend, Finish, FinishedJob, JobLease, LeaseExtension, LeaseState, LongPayload,
    QueueId, ReadPiece, Renew, Take, TakeOnce, TakenJob, UNIQUE_BYTES_MAX,
};
use entity::{Problem, RequestContext};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::call::{BatchResults, ReceiveWait, SqsCall, SqsReply, check, compact};
use crate::errors::{NOT_IN_FLIGHT, PARAMETER};
use crate::message::{self, SqsMessageContent, TRACE_HEADER, body_digest, digest};
use crate::names::{SqsEndpoint, at, is_fifo, lease, message_id, receipt, recent};
use crate::queues::QueueAttributes;
use crate::send::sequence_number;

/// Most messages of one call. Source: the model of SQS.
const MESSAGES_MAX: u32 = 10;

/// Longest wait, in seconds. Source: the model of SQS.
const WAIT_SECONDS_MAX: u32 = 20;

/// Most pieces of a long message that are requested at once. Together they are shorter than one answer may be.
const PIECES_AT_ONCE: usize = 16;

/// Longest time for which a message is hidden, in seconds. Source: the quotas of SQS.
const HIDDEN_SECONDS_MAX: u32 = 43_200;

/// Receives messages, and hides them from others for a time.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase", deny_unknown_fields)]
pub(crate) struct ReceiveMessage {
    queue_url: String,
    #[serde(default)]
    attribute_names: Vec<String>,
    #[serde(default)]
    message_system_attribute_names: Vec<String>,
    #[serde(default)]
    message_attribute_names: Vec<String>,
    #[serde(default)]
    max_number_of_messages: Option<u32>,
    #[serde(default)]
    visibility_timeout: Option<u32>,
    #[serde(default)]
    wait_time_seconds: Option<u32>,
    /// Only FIFO queues use it.
    #[serde(default)]
    receive_request_attempt_id: Option<String>,
}

impl SqsCall for ReceiveMessage {
    async fn run(&self, site: &SqsEndpoint, cx: &RequestContext) -> Result<SqsReply, Problem> {
        self.check()?;
        let queue = at(&self.queue_url, cx)?;
        let attributes = QueueAttributes::of(&recent(&queue, cx).await?);
        let take = Take {
            limit: self.max_number_of_messages.unwrap_or(1),
            lease_seconds: self.visibility_timeout,
            worker: None,
            is_group_whole: is_fifo(&queue),
        };
        let partition = queue.partitions().next().expect("a queue has one");
        let taken = match self.receive_request_attempt_id.clone().filter(|_| is_fifo(&queue)) {
            Some(key) if key.len() > UNIQUE_BYTES_MAX => {
                let detail =
                    format!("ReceiveRequestAttemptId has at most {UNIQUE_BYTES_MAX} bytes.");
                return Err(PARAMETER.because(detail));
            }
            Some(key) => cx.call(&partition, &TakeOnce { take, key }).await?,
            None => cx.call(&partition, &take).await?,
        };
        let mut jobs = Vec::new();
        for job in taken.jobs {
            jobs.extend(with_payload(job, &queue, cx).await?);
        }
        if jobs.is_empty() {
            let seconds = self.wait_time_seconds.unwrap_or(attributes.wait_seconds());
            let wait = (seconds > 0).then_some(ReceiveWait { partition, seconds });
            return Ok(SqsReply { wait, ..SqsReply::empty() });
        }
        let messages: Vec<Value> = jobs.iter().map(|it| self.show(&queue, it, site)).collect();
        Ok(json!({ "Messages": messages }).into())
    }
}

impl ReceiveMessage {
    fn check(&self) -> Result<(), Problem> {
        let limits = [
            ("MaxNumberOfMessages", self.max_number_of_messages, 1..=MESSAGES_MAX),
            ("VisibilityTimeout", self.visibility_timeout, 0..=HIDDEN_SECONDS_MAX),
            ("WaitTimeSeconds", self.wait_time_seconds, 0..=WAIT_SECONDS_MAX),
        ];
        for (name, value, range) in limits {
            if let Some(value) = value.filter(|it| !range.contains(it)) {
                let (from, to) = (range.start(), range.end());
                let detail = format!("{name} is {value}; use {from} to {to}.");
                return Err(PARAMETER.because(detail));
            }
        }
        Ok(())
    }

    fn show(&self, queue: &QueueId, job: &TakenJob, site: &SqsEndpoint) -> Value {
        let content = SqsMessageContent::read(&job.payload);
        let mut known = system_attributes(queue, job, &content, site);
        let wanted = [&self.attribute_names[..], &self.message_system_attribute_names].concat();
        if !wanted.iter().any(|it| it == "All") {
            known.retain(|name, _| wanted.iter().any(|it| it == name));
        }
        let mut attributes = content.heading.attributes;
        attributes.retain(|name, _| self.message_attribute_names.iter().any(|it| fits(name, it)));
        compact(json!({
            "MessageId": message_id(job.lease.job),
            "ReceiptHandle": receipt(queue, job.lease),
            "Body": content.body,
            "MD5OfBody": body_digest(content.body),
            "Attributes": (!known.is_empty()).then_some(known),
            "MD5OfMessageAttributes": digest(&attributes),
            "MessageAttributes": (!attributes.is_empty()).then_some(attributes),
        }))
    }
}

/// A job with all of its payload. None if that is gone: the message was deleted since it was taken.
async fn with_payload(
    job: TakenJob,
    queue: &QueueId,
    cx: &RequestContext,
) -> Result<Option<TakenJob>, Problem> {
    let id = job.lease.job;
    let Some(LongPayload { partition, count }) = LongPayload::read(&job.payload, id, queue) else {
        return Ok(Some(job));
    };
    let mut payload = String::new();
    for first in (0..count).step_by(PIECES_AT_ONCE) {
        let numbers = (first..count).take(PIECES_AT_ONCE);
        let asked = numbers.map(|number| (partition.clone(), ReadPiece { job: id, number }));
        for piece in cx.ask_many(asked).await? {
            let Ok(piece) = piece else { return Ok(None) };
            payload.push_str(&piece);
        }
    }
    Ok(Some(TakenJob { payload, ..job }))
}

/// Whether `wanted` selects an attribute: as one of all, by a prefix, or by its name.
fn fits(name: &str, wanted: &str) -> bool {
    match wanted.strip_suffix(".*") {
        Some(prefix) => name.starts_with(prefix),
        None => ["All", "*", name].contains(&wanted),
    }
}

fn system_attributes(
    queue: &QueueId,
    job: &TakenJob,
    content: &SqsMessageContent<'_>,
    site: &SqsEndpoint,
) -> BTreeMap<&'static str, String> {
    let millis = |it: entity::Time| (it.micros() / 1_000).to_string();
    let mut known = BTreeMap::from([
        ("ApproximateFirstReceiveTimestamp", millis(job.first_taken_at)),
        ("ApproximateReceiveCount", job.attempt.to_string()),
        ("SentTimestamp", millis(job.enqueued_at)),
    ]);
    let sender = queue.account().map(|it| it.to_string());
    let sequence = is_fifo(queue).then(|| sequence_number(job.sequence));
    let trace = content.heading.system.get(TRACE_HEADER).and_then(message::SqsAttribute::text);
    // A message that was moved has its own id for that, as in SQS.
    let moved = job.source.as_ref().filter(|_| is_fifo(queue)).map(|_| message_id(job.lease.job));
    let others = [
        (TRACE_HEADER, trace),
        ("DeadLetterQueueSourceArn", job.source.as_ref().map(|it| site.arn(it))),
        ("MessageDeduplicationId", job.unique.clone().or(moved)),
        ("MessageGroupId", job.group.clone()),
        ("SenderId", sender),
        ("SequenceNumber", sequence),
    ];
    known.extend(others.into_iter().filter_map(|(name, value)| Some((name, value?))));
    known
}

// Calls that delete received messages, or change how long they are hidden: a receipt handle is a lease.

/// Deletes a message that was received, unless it was received again since.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase", deny_unknown_fields)]
pub(crate) struct DeleteMessage {
    queue_url: String,
    receipt_handle: String,
}

impl SqsCall for DeleteMessage {
    async fn run(&self, _: &SqsEndpoint, cx: &RequestContext) -> Result<SqsReply, Problem> {
        let queue = existing(&self.queue_url, cx).await?;
        let lease = lease(&queue, &self.receipt_handle)?;
        delete(&queue, vec![lease], cx).await?;
        Ok(SqsReply::empty())
    }
}

/// Deletes up to 10 messages.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase", deny_unknown_fields)]
pub(crate) struct DeleteMessageBatch {
    queue_url: String,
    entries: Vec<ReceiptBatchEntry>,
}

/// An entry of a batch.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase", deny_unknown_fields)]
struct ReceiptBatchEntry {
    id: String,
    receipt_handle: String,
    #[serde(default)]
    visibility_timeout: u32,
}

impl SqsCall for DeleteMessageBatch {
    async fn run(&self, _: &SqsEndpoint, cx: &RequestContext) -> Result<SqsReply, Problem> {
        check(self.entries.iter().map(|it| &it.id))?;
        let queue = existing(&self.queue_url, cx).await?;
        let (mut results, mut leases) = (BatchResults::default(), Vec::new());
        for ReceiptBatchEntry { id, receipt_handle, .. } in &self.entries {
            match lease(&queue, receipt_handle) {
                Ok(lease) => {
                    leases.push(lease);
                    results.succeed(json!({ "Id": id }));
                }
                Err(problem) => results.fail(id, &problem),
            }
        }
        delete(&queue, leases, cx).await?;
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
    async fn run(&self, _: &SqsEndpoint, cx: &RequestContext) -> Result<SqsReply, Problem> {
        let Self { queue_url, receipt_handle, visibility_timeout } = self;
        let queue = existing(queue_url, cx).await?;
        let extension = extension(&queue, receipt_handle, *visibility_timeout)?;
        let states = extend(&queue, vec![extension], cx).await?;
        is_hidden(states[0])?;
        Ok(SqsReply::empty())
    }
}

/// Changes for how long up to 10 messages are hidden.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase", deny_unknown_fields)]
pub(crate) struct ChangeMessageVisibilityBatch {
    queue_url: String,
    entries: Vec<ReceiptBatchEntry>,
}

impl SqsCall for ChangeMessageVisibilityBatch {
    async fn run(&self, _: &SqsEndpoint, cx: &RequestContext) -> Result<SqsReply, Problem> {
        check(self.entries.iter().map(|it| &it.id))?;
        let queue = existing(&self.queue_url, cx).await?;
        let (mut results, mut ids, mut leases) = (BatchResults::default(), Vec::new(), Vec::new());
        for ReceiptBatchEntry { id, receipt_handle, visibility_timeout } in &self.entries {
            match extension(&queue, receipt_handle, *visibility_timeout) {
                Ok(extension) => {
                    ids.push(id);
                    leases.push(extension);
                }
                Err(problem) => results.fail(id, &problem),
            }
        }
        for (id, state) in ids.into_iter().zip(extend(&queue, leases, cx).await?) {
            match is_hidden(state) {
                Ok(()) => results.succeed(json!({ "Id": id })),
                Err(problem) => results.fail(id, &problem),
            }
        }
        Ok(results.body().into())
    }
}

/// The queue with this URL, if it exists.
async fn existing(url: &str, cx: &RequestContext) -> Result<QueueId, Problem> {
    Ok(recent(&at(url, cx)?, cx).await?.queue)
}

async fn delete(
    queue: &QueueId,
    leases: Vec<JobLease>,
    cx: &RequestContext,
) -> Result<(), Problem> {
    let done = |lease| FinishedJob { lease, ending: Ending::Done, checkpoint: None };
    let finish = Finish { jobs: leases.into_iter().map(done).collect() };
    for partition in queue.partitions() {
        // An old receipt handle deletes nothing, and that is no error.
        cx.call(&partition, &finish).await?;
    }
    Ok(())
}

fn extension(queue: &QueueId, receipt: &str, seconds: u32) -> Result<LeaseExtension, Problem> {
    if seconds > HIDDEN_SECONDS_MAX {
        let detail = format!("VisibilityTimeout is {seconds}; use 0 to {HIDDEN_SECONDS_MAX}.");
        return Err(PARAMETER.because(detail));
    }
    Ok(LeaseExtension { lease: lease(queue, receipt)?, seconds, checkpoint: None, progress: None })
}

async fn extend(
    queue: &QueueId,
    leases: Vec<LeaseExtension>,
    cx: &RequestContext,
) -> Result<Vec<LeaseState>, Problem> {
    let partition = queue.partitions().next().expect("a queue has one");
    let mut states = cx.call(&partition, &Extend { leases: leases.clone() }).await?.leases;
    // In a standard queue a receipt handle outlasts its timeout, until the message is received again.
    let (lost, leases): (Vec<_>, Vec<_>) =
        states.iter_mut().zip(leases).filter(|it| *it.0 == LeaseState::Lost).unzip();
    if !leases.is_empty() && !is_fifo(queue) {
        let renewed = cx.call(&partition, &Renew { leases }).await?;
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
