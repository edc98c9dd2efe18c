//! Calls that send messages: each is a job.

use base::jobs::api::{
    DeduplicationKey, Enqueue, EnqueuedJob, JobId, LongPayload, NewJob, PAYLOAD_BYTES_MAX,
    PIECE_BYTES_MAX, PIECES_MAX, QueueId, Start, StorePiece,
};
use entity::digest::{hex, sha256};
use entity::{Id, Problem, Refusal, RequestContext};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::call::{BatchResults, SqsCall, SqsReply, check};
use crate::errors::{BATCH_LENGTH, MISSING_PARAMETER, PARAMETER};
use crate::message::{
    self, MESSAGE_BYTES_MAX, SqsMessageContent, SqsMessageHeader, body_digest, digest,
};
use crate::names::{SqsEndpoint, at, is_fifo, message_id, recent};
use crate::queues::QueueAttributes;

/// The deduplication interval. Source: the guide of SQS.
const DEDUPLICATED_SECONDS: u32 = 5 * 60;

/// Longest delay, in seconds. Source: the quotas of SQS.
const DELAY_SECONDS_MAX: u32 = 900;

/// Longest payloads of a request together, in bytes: they also hold the JSON of attributes. It bounds the steps of a call.
const PAYLOADS_BYTES_MAX: usize = PIECES_MAX as usize * (PIECE_BYTES_MAX - char::MAX.len_utf8());

/// Most bytes of jobs in one command, which has at most 64,000 including their metadata.
const COMMAND_BYTES_MAX: usize = 60_000;

/// Overhead of a job in a command besides its payload, in bytes, rounded up.
const JOB_BYTES: usize = 600;

#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase", deny_unknown_fields)]
pub(crate) struct SqsSendMessage {
    queue_url: String,
    #[serde(flatten)]
    message: PreparedSqsMessage,
}

/// Sends up to 10 messages.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase", deny_unknown_fields)]
pub(crate) struct SendMessageBatch {
    queue_url: String,
    entries: Vec<SendBatchEntry>,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase", deny_unknown_fields)]
struct SendBatchEntry {
    id: String,
    #[serde(flatten)]
    message: PreparedSqsMessage,
}

/// A message that is to be sent. Its checksums are computed when the request is read, not during its turn.
#[derive(Debug, Deserialize)]
#[serde(from = "SqsMessageInput")]
struct PreparedSqsMessage {
    /// The payload of its job, unless its content is refused.
    payload: Result<String, Problem>,
    /// Size as SQS counts it.
    bytes: usize,
    /// The deduplication id in a queue with content-based deduplication.
    content_id: String,
    /// The checksums, in the form of the reply.
    digests: Value,
    delay_seconds: Option<u32>,
    deduplication_id: Option<String>,
    group_id: Option<String>,
}

/// A message as its sender writes it.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct SqsMessageInput {
    #[serde(rename = "MessageBody")]
    body: String,
    #[serde(default)]
    delay_seconds: Option<u32>,
    #[serde(default, rename = "MessageAttributes")]
    attributes: message::SqsAttributes,
    #[serde(default, rename = "MessageSystemAttributes")]
    system: message::SqsAttributes,
    #[serde(default, rename = "MessageDeduplicationId")]
    deduplication_id: Option<String>,
    #[serde(default, rename = "MessageGroupId")]
    group_id: Option<String>,
}

/// The job of a message, and the pieces of its payload if that is too long for a job.
struct MessageJob<'a> {
    job: NewJob,
    pieces: Vec<&'a str>,
}

impl From<SqsMessageInput> for PreparedSqsMessage {
    fn from(written: SqsMessageInput) -> Self {
        let SqsMessageInput { body, delay_seconds, attributes, system, deduplication_id, group_id } =
            written;
        let digests = json!({
            "MD5OfMessageBody": body_digest(&body),
            "MD5OfMessageAttributes": digest(&attributes),
            "MD5OfMessageSystemAttributes": digest(&system),
        });
        let content =
            SqsMessageContent { heading: SqsMessageHeader { attributes, system }, body: &body };
        let (payload, bytes) = (content.check().map(|()| content.payload()), content.bytes());
        let content_id = hex(&sha256(body.as_bytes()));
        Self { payload, bytes, content_id, digests, delay_seconds, deduplication_id, group_id }
    }
}

impl SqsCall for SqsSendMessage {
    async fn run(&self, _: &SqsEndpoint, cx: &RequestContext) -> Result<SqsReply, Problem> {
        let queue = at(&self.queue_url, cx)?;
        let attributes = QueueAttributes::of(&recent(&queue, cx).await?);
        let id = JobId(cx.request().await?);
        let job = self.message.job(id, &queue, &attributes)?;
        let jobs = enqueue(&queue, vec![job], cx).await?;
        Ok(self.message.sent(&queue, jobs[0]).into())
    }
}

impl SqsCall for SendMessageBatch {
    async fn run(&self, _: &SqsEndpoint, cx: &RequestContext) -> Result<SqsReply, Problem> {
        check(self.entries.iter().map(|it| &it.id))?;
        let queue = at(&self.queue_url, cx)?;
        let attributes = QueueAttributes::of(&recent(&queue, cx).await?);
        self.check(&queue, &attributes)?;
        let first = cx.request().await?;
        let (mut results, mut entries, mut jobs) =
            (BatchResults::default(), Vec::new(), Vec::new());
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
        for (entry, job) in entries.into_iter().zip(enqueue(&queue, jobs, cx).await?) {
            let mut sent = entry.message.sent(&queue, job);
            sent["Id"] = json!(entry.id);
            results.succeed(sent);
        }
        Ok(results.body().into())
    }
}

impl SendMessageBatch {
    /// Checks what refuses the whole batch.
    fn check(&self, queue: &QueueId, attributes: &QueueAttributes) -> Result<(), Problem> {
        let messages = || self.entries.iter().map(|it| &it.message);
        let payloads: usize = messages().flat_map(|it| &it.payload).map(String::len).sum();
        let bytes: usize = messages().map(|it| it.bytes).sum();
        if bytes > MESSAGE_BYTES_MAX || payloads > PAYLOADS_BYTES_MAX {
            let detail = format!("The batch has {bytes} bytes; send at most {MESSAGE_BYTES_MAX}.");
            return Err(BATCH_LENGTH.because(detail));
        }
        for message in messages().filter(|_| is_fifo(queue)) {
            if message.group_id.is_none() {
                return Err(
                    PARAMETER.because("Each entry for a FIFO queue needs a MessageGroupId.")
                );
            }
            message.unique(queue, attributes)?;
        }
        Ok(())
    }
}

impl PreparedSqsMessage {
    /// The job that the message is.
    fn job(
        &self,
        id: JobId,
        queue: &QueueId,
        attributes: &QueueAttributes,
    ) -> Result<MessageJob<'_>, Problem> {
        let payload = self.payload.as_ref().map_err(Problem::clone)?;
        let bytes_max = attributes.message_bytes_max();
        if self.bytes > bytes_max || payload.len() > PAYLOADS_BYTES_MAX {
            return Err(PARAMETER.because(format!(
                "One or more parameters are invalid. Reason: Message must be shorter than {} bytes.",
                bytes_max + 1
            )));
        }
        let start = match self.delay_seconds {
            None => Start::Usual,
            // Some clients always send a delay of zero.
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
        let mut job = NewJob { start, group, unique, ..NewJob::of_text(id, String::new()) };
        job.check().map_err(|it| it.problem())?;
        if payload.len() <= PAYLOAD_BYTES_MAX {
            job.payload.clone_from(payload);
            return Ok(MessageJob { job, pieces: Vec::new() });
        }
        let pieces = pieces(payload);
        let count = u32::try_from(pieces.len()).expect("it was in a request");
        job.payload = LongPayload { partition: job.partition(queue), count }.reference(id);
        Ok(MessageJob { job, pieces })
    }

    fn unique(
        &self,
        queue: &QueueId,
        attributes: &QueueAttributes,
    ) -> Result<Option<DeduplicationKey>, Problem> {
        let key = match &self.deduplication_id {
            Some(_) if !is_fifo(queue) => {
                let detail = "MessageDeduplicationId is for FIFO queues only.";
                return Err(PARAMETER.because(detail));
            }
            Some(id) => id.clone(),
            None if !is_fifo(queue) => return Ok(None),
            None if attributes.is_deduplicated_by_content() => self.content_id.clone(),
            None => {
                return Err(PARAMETER.because(
                    "Give a MessageDeduplicationId, or set ContentBasedDeduplication of the queue.",
                ));
            }
        };
        Ok(Some(DeduplicationKey { key, seconds: DEDUPLICATED_SECONDS }))
    }

    /// The reply to the sender.
    fn sent(&self, queue: &QueueId, job: EnqueuedJob) -> Value {
        let mut sent = self.digests.clone();
        sent["MessageId"] = json!(message_id(job.job));
        sent["SequenceNumber"] = json!(is_fifo(queue).then(|| sequence_number(job.sequence)));
        sent
    }
}

/// The number of a message in its queue, as SQS writes it.
pub(crate) fn sequence_number(sequence: u64) -> String {
    format!("{sequence:020}")
}

fn pieces(mut rest: &str) -> Vec<&str> {
    let mut pieces = Vec::new();
    while !rest.is_empty() {
        let (piece, after) = rest.split_at(rest.floor_char_boundary(PIECE_BYTES_MAX));
        pieces.push(piece);
        rest = after;
    }
    pieces
}

/// Stores the pieces of jobs, and then enqueues the jobs in as few commands as they fit into.
async fn enqueue(
    queue: &QueueId,
    jobs: Vec<MessageJob<'_>>,
    cx: &RequestContext,
) -> Result<Vec<EnqueuedJob>, Problem> {
    let mut commands: Vec<(usize, Vec<NewJob>)> = Vec::new();
    for MessageJob { job, pieces } in jobs {
        for (text, number) in pieces.into_iter().zip(0..) {
            let piece = StorePiece { job: job.id, number, text: text.to_owned() };
            cx.call(&job.partition(queue), &piece).await?;
        }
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
        enqueued.extend(cx.call(&partition, &Enqueue { jobs }).await?.jobs);
    }
    Ok(enqueued)
}
