//! Errors as clients of SQS know them: a class, the code of the older query protocol, and a message.

use entity::{Problem, ProblemClass};
use serde_json::json;

const fn class(status: u16, code: &'static str) -> ProblemClass {
    ProblemClass { status, code }
}

/// Entries of a batch have one id.
pub(crate) const BATCH_IDS: ProblemClass = class(400, "BatchEntryIdsNotDistinct");
/// All messages of a batch are too long together.
pub(crate) const BATCH_LENGTH: ProblemClass = class(400, "BatchRequestTooLong");
/// A batch has no entry.
pub(crate) const BATCH_EMPTY: ProblemClass = class(400, "EmptyBatchRequest");
/// The id of a batch entry is invalid.
pub(crate) const BATCH_ID: ProblemClass = class(400, "InvalidBatchEntryId");
/// A batch has too many entries.
pub(crate) const BATCH_COUNT: ProblemClass = class(400, "TooManyEntriesInBatchRequest");
/// The text is no URL of a queue.
pub(crate) const INVALID_ADDRESS: ProblemClass = class(400, "InvalidAddress");
/// Queues have no such attribute here.
pub(crate) const ATTRIBUTE_NAME: ProblemClass = class(400, "InvalidAttributeName");
/// An attribute of a queue cannot have this value.
pub(crate) const ATTRIBUTE_VALUE: ProblemClass = class(400, "InvalidAttributeValue");
/// A message has characters that XML 1.0 does not allow.
pub(crate) const CONTENTS: ProblemClass = class(400, "InvalidMessageContents");
/// A parameter cannot have this value.
pub(crate) const PARAMETER: ProblemClass = class(400, "InvalidParameterValue");
pub(crate) const MISSING_PARAMETER: ProblemClass = class(400, "MissingParameter");
/// The message is not hidden any more.
pub(crate) const NOT_IN_FLIGHT: ProblemClass = class(400, "MessageNotInflight");
/// There are too many queues.
const OVER_LIMIT: ProblemClass = class(400, "OverLimit");
/// The queue is being purged, or its messages are being moved.
const PURGING: ProblemClass = class(400, "PurgeQueueInProgress");
/// There is no such queue, or none of the caller.
pub(crate) const NO_QUEUE: ProblemClass = class(400, "QueueDoesNotExist");
/// There is a queue of this name with other attributes.
pub(crate) const QUEUE_EXISTS: ProblemClass = class(400, "QueueNameExists");
/// The text is no receipt handle.
pub(crate) const NO_RECEIPT: ProblemClass = class(400, "ReceiptHandleIsInvalid");
/// The ARN names no queue of the caller.
pub(crate) const NO_RESOURCE: ProblemClass = class(400, "ResourceNotFoundException");
/// The operation is not supported.
pub(crate) const UNSUPPORTED: ProblemClass = class(400, "UnsupportedOperation");
/// The request was signed too long ago, or in the future.
pub(crate) const EXPIRED: ProblemClass = class(400, "RequestExpired");
pub(crate) const INCOMPLETE_SIGNATURE: ProblemClass = class(400, "IncompleteSignature");
/// The access key may not make this call.
pub(crate) const DENIED: ProblemClass = class(403, "AccessDenied");
/// The access key id is unknown, or has ended.
const NO_TOKEN: ProblemClass = class(403, "InvalidClientTokenId");
/// The request is not signed.
pub(crate) const UNSIGNED: ProblemClass = class(403, "MissingAuthenticationToken");
/// The signature is another one than that of the request.
pub(crate) const WRONG_SIGNATURE: ProblemClass = class(403, "SignatureDoesNotMatch");
/// The client sends too many requests.
const THROTTLED: ProblemClass = class(429, "RequestThrottled");
/// A defect of roost.
const INTERNAL: ProblemClass = class(500, "InternalFailure");
/// Temporarily unavailable.
const UNAVAILABLE: ProblemClass = class(503, "ServiceUnavailable");

/// Problems of roost that clients of SQS know by other names.
const KNOWN: [(&str, ProblemClass); 9] = [
    ("access_key_unknown", NO_TOKEN),
    ("api_key_invalid", NO_TOKEN),
    ("queue_count", OVER_LIMIT),
    ("queue_exists", QUEUE_EXISTS),
    ("queue_sweep_running", PURGING),
    ("queue_unknown", NO_QUEUE),
    ("token_expired", NO_TOKEN),
    ("token_invalid", NO_TOKEN),
    ("unauthenticated", NO_TOKEN),
];

/// Codes of the query protocol that begin as [`PREFIX`] does.
const PREFIXED: [ProblemClass; 9] = [
    BATCH_IDS,
    BATCH_LENGTH,
    BATCH_EMPTY,
    BATCH_ID,
    BATCH_COUNT,
    NOT_IN_FLIGHT,
    PURGING,
    UNSUPPORTED,
    NO_QUEUE,
];

const PREFIX: &str = "AWS.SimpleQueueService.";

/// An error as it is sent.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) struct SqsFailure {
    pub(crate) status: u16,
    /// Value of the header `x-amzn-query-error`: older programs compare this code.
    pub(crate) query_error: String,
    /// The body, as JSON.
    pub(crate) body: String,
}

impl SqsFailure {
    /// The SQS error for a problem with the call that `target` names.
    pub(crate) fn of(problem: &Problem, target: &str) -> Self {
        let is_long = problem.class.code == "body_too_large" && target.ends_with("Batch");
        let known = if is_long { BATCH_LENGTH } else { known(problem.class) };
        let party = if known.status < 500 { "Sender" } else { "Receiver" };
        let kind = format!("com.amazonaws.sqs#{}", known.code);
        Self {
            status: known.status,
            query_error: format!("{};{party}", query_code(known)),
            body: json!({ "__type": kind, "message": problem.detail }).to_string(),
        }
    }
}

/// The SQS error for a problem.
pub(crate) fn known(class: ProblemClass) -> ProblemClass {
    // Names of SQS begin with a capital, codes of roost do not.
    if class.code.starts_with(|it: char| it.is_ascii_uppercase()) {
        return class;
    }
    let found = KNOWN.iter().find(|it| it.0 == class.code).map(|it| it.1);
    found.unwrap_or(match class.status {
        429 => THROTTLED,
        500 => INTERNAL,
        501.. => UNAVAILABLE,
        _ => PARAMETER,
    })
}

/// The error code of a problem in the query protocol.
pub(crate) fn query_code(class: ProblemClass) -> String {
    match class {
        NO_QUEUE => format!("{PREFIX}NonExistentQueue"),
        QUEUE_EXISTS => "QueueAlreadyExists".to_owned(),
        _ if PREFIXED.contains(&class) => format!("{PREFIX}{}", class.code),
        _ => class.code.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn problems_have_the_names_that_clients_know() {
        let cases = [
            (NO_QUEUE, 400, "AWS.SimpleQueueService.NonExistentQueue;Sender"),
            (class(404, "queue_unknown"), 400, "AWS.SimpleQueueService.NonExistentQueue;Sender"),
            (class(409, "queue_exists"), 400, "QueueAlreadyExists;Sender"),
            (class(422, "job_payload_size"), 400, "InvalidParameterValue;Sender"),
            (class(503, "outcome_unknown"), 503, "ServiceUnavailable;Receiver"),
            (class(500, "internal"), 500, "InternalFailure;Receiver"),
        ];
        for (class, status, expected) in cases {
            let failure = SqsFailure::of(&class.because("Because."), "");
            assert_eq!((failure.status, &*failure.query_error), (status, expected));
        }
        let long = class(413, "body_too_large").because("Because.");
        assert_eq!(
            SqsFailure::of(&long, "SendMessage").query_error,
            "InvalidParameterValue;Sender"
        );
        let failure = SqsFailure::of(&long, "SendMessageBatch");
        assert_eq!(failure.query_error, "AWS.SimpleQueueService.BatchRequestTooLong;Sender");

        let body = r#"{"__type":"com.amazonaws.sqs#QueueDoesNotExist","message":"Because."}"#;
        assert_eq!(SqsFailure::of(&NO_QUEUE.because("Because."), "").body, body);
    }
}
