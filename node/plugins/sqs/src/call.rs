//! Calls of the protocol, and their replies.
//!
//! A field that a call does not declare is refused. One that is declared and has no effect begins with `_`, and says why.

use base::jobs::api::QueuePartitionId;
use entity::{Problem, RequestContext};
use futures::future::BoxFuture;
use serde_json::{Value, json};

use crate::errors::{BATCH_COUNT, BATCH_EMPTY, BATCH_ID, BATCH_IDS, known, query_code};
use crate::names::SqsEndpoint;

/// A request of a client, which runs as an operation.
pub(crate) trait SqsCall: Send + Sync {
    fn run(
        &self,
        site: &SqsEndpoint,
        cx: &RequestContext,
    ) -> impl Future<Output = Result<SqsReply, Problem>> + Send;
}

/// The dyn-compatible form of [`SqsCall`].
pub(crate) trait BoxedSqsCall: Send + Sync {
    fn run_boxed<'a>(
        &'a self,
        site: &'a SqsEndpoint,
        cx: &'a RequestContext,
    ) -> BoxFuture<'a, Result<SqsReply, Problem>>;
}

impl<C: SqsCall> BoxedSqsCall for C {
    fn run_boxed<'a>(
        &'a self,
        site: &'a SqsEndpoint,
        cx: &'a RequestContext,
    ) -> BoxFuture<'a, Result<SqsReply, Problem>> {
        Box::pin(self.run(site, cx))
    }
}

#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) struct SqsReply {
    pub(crate) body: Value,
    /// The long poll that precedes this answer.
    pub(crate) wait: Option<ReceiveWait>,
}

/// A wait for messages. When some may have come, the call runs again.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) struct ReceiveWait {
    /// The partition in which messages arrive.
    pub(crate) partition: QueuePartitionId,
    /// Longest wait, from the arrival of the request.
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
    /// The reply of calls that return nothing.
    pub(crate) fn empty() -> Self {
        json!({}).into()
    }
}

// Entries of batches: each succeeds or fails by itself.

/// Most entries of a batch. Source: the quotas of SQS.
const ENTRIES_MAX: usize = 10;

/// Longest id of an entry, in bytes. Source: the quotas of SQS.
const ID_BYTES_MAX: usize = 80;

/// Results of the entries of a batch.
#[derive(Debug, Default)]
pub(crate) struct BatchResults {
    successful: Vec<Value>,
    failed: Vec<Value>,
}

impl BatchResults {
    /// The entry has succeeded. `result` has its id.
    pub(crate) fn succeed(&mut self, result: Value) {
        self.successful.push(compact(result));
    }

    pub(crate) fn fail(&mut self, id: &str, problem: &Problem) {
        let class = known(problem.class);
        self.failed.push(json!({
            "Id": id,
            "Code": query_code(class),
            "Message": problem.detail,
            "SenderFault": class.status < 500,
        }));
    }

    /// The body of the reply.
    pub(crate) fn body(self) -> Value {
        let Self { successful, failed } = self;
        json!({ "Successful": successful, "Failed": failed })
    }
}

/// Checks the ids of all entries.
pub(crate) fn check<'a>(ids: impl Iterator<Item = &'a String>) -> Result<(), Problem> {
    let mut ids: Vec<&String> = ids.collect();
    let is_id = |it: &&String| {
        let is_character = |it: u8| it.is_ascii_alphanumeric() || matches!(it, b'-' | b'_');
        (1..=ID_BYTES_MAX).contains(&it.len()) && it.bytes().all(is_character)
    };
    let problem = if ids.is_empty() {
        BATCH_EMPTY.because("The batch has no entries.")
    } else if ids.len() > ENTRIES_MAX {
        BATCH_COUNT.because(format!("The batch has more than {ENTRIES_MAX} entries."))
    } else if !ids.iter().all(is_id) {
        let detail =
            format!("The id of an entry has 1 to {ID_BYTES_MAX} letters, digits, - and _.");
        BATCH_ID.because(detail)
    } else {
        let count = ids.len();
        ids.sort();
        ids.dedup();
        if ids.len() == count {
            return Ok(());
        }
        BATCH_IDS.because("Two entries of the batch have the same id.")
    };
    Err(problem)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_of_entries_are_checked() {
        let many: Vec<String> = (0..11).map(|it| it.to_string()).collect();
        let cases = [
            (&many[..10], None),
            (&many[..], Some(BATCH_COUNT)),
            (&[], Some(BATCH_EMPTY)),
            (&["a".to_owned(), "a".to_owned()], Some(BATCH_IDS)),
            (&["a b".to_owned()], Some(BATCH_ID)),
            (&[String::new()], Some(BATCH_ID)),
        ];
        for (ids, expected) in cases {
            let found = check(ids.iter()).err().map(|it| it.class);
            assert_eq!(found, expected, "{ids:?}");
        }
    }
}
