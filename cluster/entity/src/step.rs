//! Steps: the encoded requests that a [`RequestContext`](crate::RequestContext) passes to its port, and their results.

use std::fmt::Debug;
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;

use crate::registry::EncodedOutcome;
use crate::{Caller, EntityAddress, Id, Problem, data};

/// Most entities queried in one step.
pub const ASKED_MAX: usize = 1_000;

/// Name of the gateway's view that answers a [`StreamWait`].
pub const STREAM_VIEW: &str = "stream";

/// Name of the gateway's view that answers an [`HmacCheck`].
pub const HMAC_VIEW: &str = "hmac";

/// Asks the gateway to answer when a stream has an item after an offset.
#[data]
pub struct StreamWait {
    /// The owner of the stream.
    pub entity: EntityAddress,
    /// The tag of the stream.
    pub stream: u8,
    /// The last offset that does not count.
    pub after: u64,
    /// Longest wait, in milliseconds.
    pub millis_max: u64,
}

/// Asks the gateway whether a message has a signature.
#[data(secret)]
pub struct HmacCheck {
    /// The name of the secret.
    pub name: String,
    /// The signed bytes.
    pub message: Vec<u8>,
    /// Their HMAC-SHA256, in hexadecimal digits or Base64.
    pub signature: String,
}

/// The port of a request context. An [`Execution`](crate::Execution) queues each step for its driver, and a node's
/// client performs those of workers.
pub trait StepPort: Debug + Send + Sync {
    /// Performs a step for a caller.
    fn perform<'a>(
        &'a self,
        caller: &'a Caller,
        step: OperationStep,
    ) -> BoxFuture<'a, Result<StepResponse, Problem>>;
}

/// A request to one entity, encoded.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct StepRequest {
    /// The receiver.
    pub to: EntityAddress,
    /// Tag of the command or query.
    pub tag: u16,
    /// The encoded command or query.
    pub body: Bytes,
}

/// The next request of an operation.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum OperationStep {
    /// Answers to queries, in this order.
    Ask(Vec<StepRequest>),
    /// Answers to queries of an account that is not the caller.
    AskAs(Id, Vec<StepRequest>),
    /// Answers to queries of [`Caller::Anyone`], each at most a second old.
    AskRecent(Vec<StepRequest>),
    /// Answers to queries of the caller, each at most a second old.
    AskRecentAsCaller(Vec<StepRequest>),
    /// Answers to queries, without those that time out.
    AskReachable(Vec<StepRequest>),
    /// The answer of a view of the node, such as the search index: its name, and the encoded query.
    AskView(&'static str, Bytes),
    /// The outcome of a command.
    Call(StepRequest),
    /// A salted hash of a password.
    HashPassword(String),
    /// Whether a password matches a hash. Takes as long when there is no hash.
    VerifyPassword {
        /// The password that the caller gave.
        password: String,
        /// The stored hash.
        hash: Option<String>,
    },
    /// 32 cryptographically random bytes.
    Secret,
    /// An id that a repeat of the request gets again.
    Request,
    /// The signature of a text.
    Sign(String),
    /// A sleep.
    Pause(Duration),
}

impl OperationStep {
    /// Appends the queries of `other` if one step can run both, and returns whether it did.
    pub(crate) fn merge(&mut self, other: &mut Self) -> bool {
        let (asked, more) = match (self, other) {
            (Self::Ask(asked), Self::Ask(more))
            | (Self::AskRecent(asked), Self::AskRecent(more))
            | (Self::AskRecentAsCaller(asked), Self::AskRecentAsCaller(more)) => (asked, more),
            (Self::AskAs(one, asked), Self::AskAs(other, more)) if one == other => (asked, more),
            _ => return false,
        };
        let fits = asked.len() + more.len() <= ASKED_MAX;
        if fits {
            asked.append(more);
        }
        fits
    }

    /// Its queries; none if it is another step.
    pub fn queries(&self) -> &[StepRequest] {
        match self {
            Self::Ask(asked)
            | Self::AskAs(_, asked)
            | Self::AskRecent(asked)
            | Self::AskRecentAsCaller(asked)
            | Self::AskReachable(asked) => asked,
            Self::AskView(..)
            | Self::Call(_)
            | Self::HashPassword(_)
            | Self::VerifyPassword { .. }
            | Self::Secret
            | Self::Request
            | Self::Sign(_)
            | Self::Pause(_) => &[],
        }
    }
}

/// The result of a [`OperationStep`].
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum StepResponse {
    /// The result of [`OperationStep::Ask`], [`OperationStep::AskAs`], [`OperationStep::AskRecent`] and [`OperationStep::AskRecentAsCaller`].
    Answers(Vec<EncodedOutcome>),
    /// The result of [`OperationStep::AskReachable`].
    Reached(Vec<Option<EncodedOutcome>>),
    /// The result of [`OperationStep::AskView`]; none if the view has not answered.
    Viewed(Option<Bytes>),
    /// The result of [`OperationStep::Call`].
    Outcome(EncodedOutcome),
    /// The result of [`OperationStep::HashPassword`].
    Hash(String),
    /// The result of [`OperationStep::VerifyPassword`].
    Verified(bool),
    /// The result of [`OperationStep::Secret`].
    Secret([u8; 32]),
    /// The result of [`OperationStep::Request`].
    Request(Id),
    /// The result of [`OperationStep::Sign`].
    Signature(String),
    /// The result of [`OperationStep::Pause`].
    Paused,
    /// The result of any step, during an upgrade: a node of the previous release does not know its query or command.
    Unsupported,
}
