//! Calls that send messages: each is a job.

use base::jobs::api::{Enqueue, EnqueueError, EnqueuedJob, JobId, NewJob, QueueId, Start, Unique};
use entity::digest::{hex, sha256};
use entity::{Id, Operating, Problem, Refusal, Stop};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::attributes::Attributes;
use crate::batch::{Results, check};
use crate::call::{Call, Reply};
use crate::errors::{MISSING_PARAMETER, PARAMETER};
use crate::message::{Content, Heading, body_digest, digest};
use crate::names::{Site, at, is_fifo, message_id, recent};

/// For how long a deduplication id counts, in seconds. Source: the guide of SQS.
const DEDUPLICATED_SECONDS: u32 = 5 * 60;

/// Longest delay, in seconds. Source: the quotas of SQS.
const DELAY_SECONDS_MAX: u32 = 900;

/// Most bytes of jobs in one command, which has at most 64,000 with what it says of them.
const COMMAND_BYTES_MAX: usize = 60_000;

/// What a job takes in a command besides its payload, in bytes, rounded up.
const JOB_BYTES: usize = 600;

/// Sends a message.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct SendMessage {
    queue_url: String,
    #[serde(flatten)]
    message: Message,
}

/// Sends up to 10 messages.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct SendMessageBatch {
    queue_url: String,
    entries: Vec<Entry>,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Entry {
    id: String,
    #[serde(flatten)]
    message: Message,
}

/// A message that is to be sent.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Message {
    #[serde(rename = "MessageBody")]
    body: String,
    #[serde(default)]
    delay_seconds: Option<u32>,
    #[serde(flatten)]
    heading: Heading,
    #[serde(default, rename = "MessageDeduplicationId")]
    deduplication_id: Option<String>,
    #[serde(default, rename = "MessageGroupId")]
    group_id: Option<String>,
}

impl Call for SendMessage {
    fn run(&self, _: &Site, cx: &mut Operating<'_>) -> Result<Reply, Stop> {
        let queue = at(&self.queue_url, cx)?;
        let attributes = Attributes::of(&recent(&queue, cx)?);
        let id = JobId(cx.request()?);
        let job = self.message.job(id, &queue, &attributes).map_err(Stop::Refused)?;
        let jobs = enqueue(&queue, vec![job], cx)?;
        Ok(self.message.sent(&queue, jobs[0]).into())
    }
}

impl Call for SendMessageBatch {
    fn run(&self, _: &Site, cx: &mut Operating<'_>) -> Result<Reply, Stop> {
        check(self.entries.iter().map(|it| &it.id))?;
        let queue = at(&self.queue_url, cx)?;
        let attributes = Attributes::of(&recent(&queue, cx)?);
        let first = cx.request()?;
        let (mut results, mut entries, mut jobs) = (Results::default(), Vec::new(), Vec::new());
        for (entry, number) in self.entries.iter().zip(0..) {
            // Ids end in random bits: the next ones are as unique.
            let id = JobId(Id(first.0.wrapping_add(number)));
            match entry.message.job(id, &queue, &attributes) {
                Ok(job) => {
                    entries.push(entry);
                    jobs.push(job);
                }
                Err(problem) => results.fail(&entry.id, &problem),
            }
        }
        for (entry, job) in entries.into_iter().zip(enqueue(&queue, jobs, cx)?) {
            let mut sent = entry.message.sent(&queue, job);
            sent["Id"] = json!(entry.id);
            results.succeed(sent);
        }
        Ok(results.body().into())
    }
}

impl Message {
    fn content(&self) -> Content<'_> {
        Content { heading: self.heading.clone(), body: &self.body }
    }

    /// The job that the message is.
    fn job(&self, id: JobId, queue: &QueueId, attributes: &Attributes) -> Result<NewJob, Problem> {
        let content = self.content();
        content.check()?;
        let payload = content.payload();
        let bytes_max = attributes.payload_bytes_max();
        if payload.len() > bytes_max {
            return Err(PARAMETER.because(format!(
                "One or more parameters are invalid. Reason: Message must be shorter than {} bytes.",
                bytes_max + 1
            )));
        }
        let start = match self.delay_seconds {
            None => Start::Usual,
            // Some programs always say so.
            Some(0) if is_fifo(queue) => Start::Usual,
            Some(seconds) if seconds <= DELAY_SECONDS_MAX && !is_fifo(queue) => {
                Start::After(seconds)
            }
            Some(seconds) => {
                return Err(PARAMETER.because(format!(
                    "DelaySeconds is {seconds}; use 0 to {DELAY_SECONDS_MAX}, and none with FIFO queues."
                )));
            }
        };
        let unique = self.unique(queue, attributes)?;
        let group = self.group_id.clone();
        if is_fifo(queue) && group.is_none() {
            return Err(MISSING_PARAMETER.because("A FIFO queue needs a MessageGroupId."));
        }
        let job = NewJob { start, group, unique, ..NewJob::of_text(id, payload) };
        job.check().map_err(|it| it.problem())?;
        Ok(job)
    }

    fn unique(&self, queue: &QueueId, attributes: &Attributes) -> Result<Option<Unique>, Problem> {
        let key = match &self.deduplication_id {
            Some(_) if !is_fifo(queue) => {
                let detail = "MessageDeduplicationId is for FIFO queues only.";
                return Err(PARAMETER.because(detail));
            }
            Some(id) => id.clone(),
            None if !is_fifo(queue) => return Ok(None),
            None if attributes.is_deduplicated_by_content() => hex(&sha256(self.body.as_bytes())),
            None => {
                return Err(PARAMETER.because(
                    "Give a MessageDeduplicationId, or set ContentBasedDeduplication of the queue.",
                ));
            }
        };
        Ok(Some(Unique { key, seconds: DEDUPLICATED_SECONDS }))
    }

    /// The reply to the sender.
    fn sent(&self, queue: &QueueId, job: EnqueuedJob) -> Value {
        json!({
            "MessageId": message_id(job.job),
            "MD5OfMessageBody": body_digest(&self.body),
            "MD5OfMessageAttributes": digest(&self.heading.attributes),
            "MD5OfMessageSystemAttributes": digest(&self.heading.system),
            "SequenceNumber": is_fifo(queue).then(|| sequence_number(job.sequence)),
        })
    }
}

/// The number of a message in its queue, as SQS writes it.
pub(crate) fn sequence_number(sequence: u64) -> String {
    format!("{sequence:020}")
}

/// Enqueues jobs in as few commands as they fit into.
fn enqueue(
    queue: &QueueId,
    jobs: Vec<NewJob>,
    cx: &mut Operating<'_>,
) -> Result<Vec<EnqueuedJob>, Stop> {
    let mut commands: Vec<(usize, Vec<NewJob>)> = Vec::new();
    for job in jobs {
        let bytes = job.payload.len() + JOB_BYTES;
        match commands.last_mut().filter(|it| it.0 + bytes <= COMMAND_BYTES_MAX) {
            Some((sum, jobs)) => {
                *sum += bytes;
                jobs.push(job);
            }
            None => commands.push((bytes, vec![job])),
        }
    }
    let mut enqueued = Vec::new();
    for (_, jobs) in commands {
        let partition = jobs[0].partition(queue);
        let done: Result<_, EnqueueError> = cx.call(&partition, &Enqueue { jobs })?;
        enqueued.extend(done?.jobs);
    }
    Ok(enqueued)
}
