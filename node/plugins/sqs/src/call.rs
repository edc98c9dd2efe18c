//! Calls of the protocol by name, and their replies.
//!
//! A field that a call does not declare is refused. One that is declared and has no effect begins with `_`, and says why.

use base::jobs::api::PartitionId;
use entity::{Operating, Problem, Stop};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use crate::dead::{ListDeadLetterSourceQueues, ListMessageMoveTasks, StartMessageMoveTask};
use crate::errors::{PARAMETER, UNSUPPORTED};
use crate::lease::{
    ChangeMessageVisibility, ChangeMessageVisibilityBatch, DeleteMessage, DeleteMessageBatch,
};
use crate::names::SqsEndpoint;
use crate::queues::{
    CreateQueue, DeleteQueue, GetQueueAttributes, GetQueueUrl, ListQueues, PurgeQueue,
    SetQueueAttributes,
};
use crate::receive::ReceiveMessage;
use crate::send::{SendMessage, SendMessageBatch};
use crate::tags::{ListQueueTags, TagQueue, UntagQueue};

/// A request of a client, which runs as an operation does: again and again until everything is known.
pub(crate) trait SqsCall: Send + Sync {
    /// Runs from the start.
    ///
    /// # Errors
    ///
    /// [`Stop`]
    fn run(&self, site: &SqsEndpoint, cx: &mut Operating<'_>) -> Result<SqsReply, Stop>;
}

/// What a call replies.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) struct SqsReply {
    /// The body.
    pub(crate) body: Value,
    /// What the client wants to wait for before it gets this answer.
    pub(crate) wait: Option<ReceiveWait>,
}

/// A wait for messages. When some may have come, the call runs again.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) struct ReceiveWait {
    /// Where they come.
    pub(crate) partition: PartitionId,
    /// For how long at most, from the arrival of the request on.
    pub(crate) seconds: u32,
}

impl From<Value> for SqsReply {
    fn from(body: Value) -> Self {
        Self { body: compact(body), wait: None }
    }
}

/// An object without the fields that are null: SQS leaves them out.
pub(crate) fn compact(mut object: Value) -> Value {
    if let Value::Object(fields) = &mut object {
        fields.retain(|_, value| !value.is_null());
    }
    object
}

impl SqsReply {
    /// That of calls that reply nothing.
    pub(crate) fn empty() -> Self {
        json!({}).into()
    }
}

/// Reads a call: `target` is the header `X-Amz-Target`.
///
/// # Errors
///
/// There is no such call, or the body does not fit it.
pub(crate) fn read(target: &str, body: &[u8]) -> Result<Box<dyn SqsCall>, Problem> {
    let name = target.strip_prefix("AmazonSQS.").unwrap_or(target);
    let read = match name {
        "ChangeMessageVisibility" => parse::<ChangeMessageVisibility>,
        "ChangeMessageVisibilityBatch" => parse::<ChangeMessageVisibilityBatch>,
        "CreateQueue" => parse::<CreateQueue>,
        "DeleteMessage" => parse::<DeleteMessage>,
        "DeleteMessageBatch" => parse::<DeleteMessageBatch>,
        "DeleteQueue" => parse::<DeleteQueue>,
        "GetQueueAttributes" => parse::<GetQueueAttributes>,
        "GetQueueUrl" => parse::<GetQueueUrl>,
        "ListDeadLetterSourceQueues" => parse::<ListDeadLetterSourceQueues>,
        "ListMessageMoveTasks" => parse::<ListMessageMoveTasks>,
        "ListQueueTags" => parse::<ListQueueTags>,
        "ListQueues" => parse::<ListQueues>,
        "PurgeQueue" => parse::<PurgeQueue>,
        "ReceiveMessage" => parse::<ReceiveMessage>,
        "SendMessage" => parse::<SendMessage>,
        "SendMessageBatch" => parse::<SendMessageBatch>,
        "SetQueueAttributes" => parse::<SetQueueAttributes>,
        "StartMessageMoveTask" => parse::<StartMessageMoveTask>,
        "TagQueue" => parse::<TagQueue>,
        "UntagQueue" => parse::<UntagQueue>,
        _ => return Err(UNSUPPORTED.because(format!("{name} is not supported."))),
    };
    read(body).map_err(|error| PARAMETER.because(format!("The request is no {name}: {error}.")))
}

fn parse<C: SqsCall + DeserializeOwned + 'static>(
    body: &[u8],
) -> Result<Box<dyn SqsCall>, serde_json::Error> {
    Ok(Box::new(serde_json::from_slice::<C>(body)?))
}

#[cfg(test)]
mod tests {
    use entity::{Caller, Id};

    use super::*;

    #[test]
    fn calls_are_read() {
        let cases = [
            ("AmazonSQS.GetQueueUrl", r#"{"QueueName":"a"}"#, None),
            ("GetQueueUrl", r#"{"QueueName":"a","Other":1}"#, Some("InvalidParameterValue")),
            ("ListQueues", r#"{"MaxResults":1,"NextToken":"a"}"#, None),
            ("ListQueues", r#"{"Other":1}"#, Some("InvalidParameterValue")),
            ("SendMessage", r#"{"QueueUrl":"a","MessageBody":"a","MessageAttributes":{}}"#, None),
            (
                "SendMessage",
                r#"{"QueueUrl":"a","MessageBody":"a","Other":1}"#,
                Some("InvalidParameterValue"),
            ),
            ("AmazonSQS.GetQueueUrl", "{}", Some("InvalidParameterValue")),
            ("AmazonSQS.GetQueueUrl", "", Some("InvalidParameterValue")),
            ("AmazonSQS.AddPermission", "{}", Some("UnsupportedOperation")),
            ("", "{}", Some("UnsupportedOperation")),
        ];
        for (target, body, expected) in cases {
            let read = read(target, body.as_bytes());
            assert_eq!(read.err().map(|it| it.class.code), expected, "{target} {body}");
        }
    }

    /// The first line names the call, the rest is its body.
    #[test]
    fn arbitrary_calls_run_or_are_refused() {
        let caller = Caller::Account(Id(1));
        let site = SqsEndpoint { origin: "http://a".to_owned(), region: "b".to_owned() };
        let url = format!("http://a/{}/q", Id(1));
        let seeds = [
            r#"CreateQueue {"QueueName":"a.fifo","Attributes":{"FifoQueue":"true"}}"#.to_owned(),
            format!(r#"SendMessage {{"QueueUrl":"{url}","MessageBody":"a","DelaySeconds":1}}"#),
            format!(r#"ReceiveMessage {{"QueueUrl":"{url}","MaxNumberOfMessages":10}}"#),
            format!(r#"DeleteMessage {{"QueueUrl":"{url}","ReceiptHandle":"{}-1"}}"#, Id(1)),
            format!(r#"DeleteMessageBatch {{"QueueUrl":"{url}","Entries":[{{"Id":"a"}}]}}"#),
            format!(r#"StartMessageMoveTask {{"SourceArn":"arn:aws:sqs:b:{}:q"}}"#, Id(1)),
        ];
        fuzz::target("sqs-call").seeds(seeds).run(|bytes| {
            let text = String::from_utf8_lossy(bytes);
            let (target, body) = text.split_once(' ').unwrap_or_default();
            let Ok(call) = read(target, body.as_bytes()) else { return };
            let mut cx = Operating::new(&caller, &[]);
            match call.run(&site, &mut cx) {
                Ok(reply) => panic!("nothing is known yet: {reply:?}"),
                Err(Stop::Suspended) => assert!(cx.into_step().is_some()),
                Err(Stop::Refused(problem)) => assert_eq!(problem.class.status, 400, "{problem:?}"),
            }
        });
    }
}
