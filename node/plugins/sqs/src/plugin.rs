//! The SQS plugin: signed requests and long polls at `POST /` and at the URLs of queues.

use std::sync::Arc;
use std::time::Duration;

use axum::body::{Body, Bytes};
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderValue, Method, StatusCode, Uri, header};
use axum::response::Response;
use config::{Config, SettingError};
use entity::Problem;
use entity::route::Access;
use gateway::Plugin;
use gateway::adapter::AdapterRequest;
use gateway::admission::{Credentials, Pass};
use gateway::middleware::ClientWaitTime;
use gateway::part::{Mount, OpenError, Part};
use serde::de::DeserializeOwned;
use serde_json::Value;
use tokio::time::{Instant, sleep_until};

use crate::access::{FORM, SigningKeys, SqsSignature};
use crate::call::{BoxedSqsCall, ReceiveWait, SqsCall};
use crate::errors::{PARAMETER, SqsFailure, UNSUPPORTED};
use crate::long_poll::{LongPolls, PollTurn};
use crate::message::MESSAGE_BYTES_MAX;
use crate::names::{SqsEndpoint, is_queue_path};
use crate::queues::{
    CreateQueue, DeleteQueue, GetQueueAttributes, GetQueueUrl, ListDeadLetterSourceQueues,
    ListMessageMoveTasks, ListQueueTags, PurgeQueue, SetQueueAttributes, SqsListQueues,
    StartMessageMoveTask, TagQueue, UntagQueue,
};
use crate::receive::{
    ChangeMessageVisibility, ChangeMessageVisibilityBatch, DeleteMessage, DeleteMessageBatch,
    ReceiveMessage,
};
use crate::send::{SendMessageBatch, SqsSendMessage};

/// Adds the API of SQS to the job queues.
pub fn plugin() -> Plugin {
    Plugin::new("sqs").part::<Sqs>()
}

/// Header that names the action. A request without it is not an SQS request.
const TARGET: &str = "x-amz-target";

/// Longest request that sends messages, in bytes: JSON may write a byte of a message as six.
const SEND_BYTES_MAX: usize = 6 * MESSAGE_BYTES_MAX + (64 << 10);

const QUERY_ERROR: &str = "x-amzn-query-error";

/// The header that clients log as the id of a request.
const REQUEST_ID: &str = "x-amzn-requestid";

const AMAZON_JSON: HeaderValue = HeaderValue::from_static("application/x-amz-json-1.0");

/// The protocol of SQS, at the root, where its clients expect it.
#[derive(Debug)]
pub struct Sqs;

struct SqsState {
    keys: SigningKeys,
    polls: LongPolls,
}

impl Part for Sqs {
    fn read(_: &Config) -> Result<Self, SettingError> {
        Ok(Self)
    }

    fn open(self, node: &mut Mount<'_>) -> Result<(), OpenError> {
        let keys = SigningKeys { gateway: Arc::clone(&node.gateway), objects: node.find() };
        node.scope_form(FORM);
        node.claim("Sqs", is_sqs, &Arc::new(SqsState { keys, polls: LongPolls::default() }), serve);
        Ok(())
    }
}

fn is_sqs(head: &Parts) -> bool {
    let path = head.uri.path();
    head.method == Method::POST
        && head.headers.contains_key(TARGET)
        && (path == "/" || is_queue_path(path))
}

async fn serve(
    state: Arc<SqsState>,
    mut request: AdapterRequest,
    body: Body,
) -> Result<Response, Problem> {
    // Rate limits see every call at the root.
    let signed = std::mem::replace(&mut request.head.uri, Uri::from_static("/"));
    let target = value(&request.head.headers, TARGET).unwrap_or_default();
    let mut response = match attempt(&state, &request, signed.path(), body, &target).await {
        Ok((body, waited)) => {
            let mut response = Response::new(Body::from(body.to_string()));
            response.extensions_mut().insert(ClientWaitTime(waited));
            response
        }
        Err(problem) => {
            let failure = SqsFailure::of(&problem, &target);
            let mut response = Response::new(Body::from(failure.body));
            let status = StatusCode::from_u16(failure.status);
            *response.status_mut() = status.expect("classes have HTTP statuses");
            let code = HeaderValue::from_str(&failure.query_error).expect("codes are ASCII");
            response.headers_mut().insert(QUERY_ERROR, code);
            response
        }
    };
    let trace = request.arrival.trace.to_string();
    let headers = response.headers_mut();
    headers.insert(header::CONTENT_TYPE, AMAZON_JSON);
    headers.insert(REQUEST_ID, HeaderValue::from_str(&trace).expect("digits are ASCII"));
    Ok(response)
}

/// Returns the body of the reply, and the time spent in long polling.
async fn attempt(
    SqsState { keys, polls }: &SqsState,
    request: &AdapterRequest,
    path: &str,
    body: Body,
    target: &str,
) -> Result<(Value, Duration), Problem> {
    let AdapterRequest { gateway, arrival, connection, head, .. } = request;
    let headers = |name: &str| value(&head.headers, name);
    let signature = SqsSignature::read(&headers)?;
    let (pass, body) = admit(keys, request, &signature, (path, target), body).await?;
    let (call, site) = (read(target, &body)?, site(request, signature.region));

    let mut waited = Duration::ZERO;
    let (mut poll, mut turn) = (None, None::<PollTurn>);
    loop {
        if target.ends_with("ReceiveMessage") {
            gateway.client.router().metadata().check_not_paused()?;
        }
        let reply = pass.run_anew(async |cx| call.run_boxed(&site, &cx).await).await?;
        let Some(ReceiveWait { partition, seconds }) = reply.wait else {
            return Ok((reply.body, waited));
        };

        if let Some(turn) = turn.take() {
            turn.end_empty();
        }
        let begun = Instant::now();
        let until = arrival.at + Duration::from_secs(seconds.into());
        let poll = if let Some(poll) = &mut poll {
            poll
        } else {
            let begun = polls.begin(&partition, &gateway.client);
            poll.insert(begun.map_err(|failure| failure.problem())?)
        };
        turn = tokio::select! {
            biased;
            () = connection.ended() => None,
            () = sleep_until(until) => None,
            turn = poll.turn() => turn,
        };
        waited += begun.elapsed();
        if turn.is_none() {
            return Ok((reply.body, waited));
        }
        keys.verify_anew(&signature.key_id, &pass).await?;
    }
}

/// Lets a request in, and reads its body. Its key or token is looked up first, so that no stranger has a long body read.
async fn admit(
    keys: &SigningKeys,
    request: &AdapterRequest,
    signature: &SqsSignature,
    (path, target): (&str, &str),
    body: Body,
) -> Result<(Pass, Bytes), Problem> {
    let (gateway, id) = (&request.gateway, signature.key_id.as_str());
    let Some((owner, secret)) = keys.find(id, target).await? else {
        let pass = request.enter(Access::Account, Credentials::Token(id)).await?;
        return Ok((pass, read_signed(request, (signature, id), (path, target), body).await?));
    };
    // The id of a key is no secret, so only a signed request counts against the limits of its account.
    let body = read_signed(request, (signature, &secret), (path, target), body).await?;
    if let Ok(id) = id.parse() {
        gateway.keys().note_use(id);
    }
    Ok((request.enter(Access::Account, Credentials::Key(id, owner)).await?, body))
}

async fn read_signed(
    request: &AdapterRequest,
    (signature, secret): (&SqsSignature, &str),
    (path, target): (&str, &str),
    body: Body,
) -> Result<Bytes, Problem> {
    let body = if target.contains("SendMessage") {
        request.read_at_most(body, SEND_BYTES_MAX).await?
    } else {
        request.read(body).await?
    };
    let headers = |name: &str| value(&request.head.headers, name);
    signature.check(secret, path, &headers, &body, request.gateway.client.now())?;
    Ok(body)
}

fn site(request: &AdapterRequest, region: String) -> SqsEndpoint {
    let AdapterRequest { peer, head, .. } = request;
    let headers = |name: &str| value(&head.headers, name);
    // Clients use the URLs of queues as addresses, also where TLS ends in front of this node.
    let is_secure = peer.is_secure || headers("x-forwarded-proto").is_some_and(|it| it == "https");
    let scheme = if is_secure { "https" } else { "http" };
    let origin = format!("{scheme}://{}", headers("host").unwrap_or_default());
    SqsEndpoint { origin, region }
}

/// The value of a header; several are one with commas.
fn value(headers: &HeaderMap, name: &str) -> Option<String> {
    let values = headers.get_all(name).iter().map(|it| String::from_utf8_lossy(it.as_bytes()));
    let values: Vec<_> = values.collect();
    (!values.is_empty()).then(|| values.join(","))
}

/// Parses a call: `target` is the header `X-Amz-Target`.
fn read(target: &str, body: &[u8]) -> Result<Box<dyn BoxedSqsCall>, Problem> {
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
        "ListQueues" => parse::<SqsListQueues>,
        "PurgeQueue" => parse::<PurgeQueue>,
        "ReceiveMessage" => parse::<ReceiveMessage>,
        "SendMessage" => parse::<SqsSendMessage>,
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
) -> Result<Box<dyn BoxedSqsCall>, serde_json::Error> {
    Ok(Box::new(serde_json::from_slice::<C>(body)?))
}

#[cfg(test)]
mod tests {
    use entity::{Caller, Execution, ExecutionProgress, Id, Release};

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
            let progress = Execution::new(&caller, Release::NEWEST, async |cx| {
                call.run_boxed(&site, &cx).await
            })
            .resume();
            if let ExecutionProgress::Finished(result) = progress {
                let problem = result.expect_err("nothing is known yet");
                assert_eq!(problem.class.status, 400, "{problem:?}");
            }
        });
    }
}
