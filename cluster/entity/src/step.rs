//! Steps: the encoded requests that a [`RequestContext`](crate::RequestContext) passes to its port, and their results.

use std::fmt::Debug;
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;

use crate::registry::Outcome;
use crate::{Address, Caller, Id, Problem};

/// Most entities queried in one step.
pub const ASKED_MAX: usize = 1_000;

/// The port of a request context. An [`Execution`](crate::Execution) queues each step for its driver, and a node's
/// client performs those of workers.
pub trait StepPort: Debug + Send + Sync {
    /// Performs a step for a caller.
    fn perform<'a>(
        &'a self,
        caller: &'a Caller,
        step: Step,
    ) -> BoxFuture<'a, Result<Done, Problem>>;
}

/// A request to one entity, encoded.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Request {
    /// The receiver.
    pub to: Address,
    /// Tag of the command or query.
    pub tag: u16,
    /// The encoded command or query.
    pub body: Bytes,
}

/// The next request of an operation.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Step {
    /// Answers to queries, in this order.
    Ask(Vec<Request>),
    /// Answers to queries of an account that is not the caller.
    AskAs(Id, Vec<Request>),
    /// Answers to queries of [`Caller::Anyone`], each at most a second old.
    AskRecent(Vec<Request>),
    /// Answers to queries of the caller, each at most a second old.
    AskRecentAsCaller(Vec<Request>),
    /// Answers to queries, without those that time out.
    AskReachable(Vec<Request>),
    /// The answer of a view of the node, such as the search index: its name, and the encoded query.
    AskView(&'static str, Bytes),
    /// The outcome of a command.
    Call(Request),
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

impl Step {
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
    pub fn queries(&self) -> &[Request] {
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

/// The result of a [`Step`].
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Done {
    /// The result of [`Step::Ask`], [`Step::AskAs`], [`Step::AskRecent`] and [`Step::AskRecentAsCaller`].
    Answers(Vec<Outcome>),
    /// The result of [`Step::AskReachable`].
    Reached(Vec<Option<Outcome>>),
    /// The result of [`Step::AskView`]; none if the view has not answered.
    Viewed(Option<Bytes>),
    /// The result of [`Step::Call`].
    Outcome(Outcome),
    /// The result of [`Step::HashPassword`].
    Hash(String),
    /// The result of [`Step::VerifyPassword`].
    Verified(bool),
    /// The result of [`Step::Secret`].
    Secret([u8; 32]),
    /// The result of [`Step::Request`].
    Request(Id),
    /// The result of [`Step::Sign`].
    Signature(String),
    /// The result of [`Step::Pause`].
    Paused,
    /// The result of any step, during an upgrade: a node of the previous release does not know its query or command.
    Unsupported,
}
