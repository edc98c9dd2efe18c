//! Activities: typed calls to the outside world. They run as jobs, outside of handlers, and may wait and do I/O.

use std::any::{Any, TypeId, type_name};
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;

use crate::call::{OutcomeError, StoredProblem};
use crate::kind::JsonType;
use crate::registry::{ToJsonFn, show};
use crate::release::encoded_request;
use crate::{Data, Id, Problem, ProblemClass, Refusal, RequestContext, data};

/// The input of an activity. `#[activity]` implements it for a function.
#[diagnostic::on_unimplemented(
    message = "`{Self}` is not an activity",
    note = "write #[activity(\"shop.charge\")] above an async fn"
)]
pub trait Activity: Data + JsonType {
    /// Its name, of a-z, 0-9, `_` and full stops. Its queue is `activity.NAME`.
    const NAME: &'static str;
    /// Its limits.
    const OPTIONS: ActivityOptions = ActivityOptions::DEFAULT;
    /// Its result.
    type Output: Data + JsonType;

    /// The values that it takes from [`Attempt::provided`]. A program that lacks one does not start.
    fn needs() -> Vec<ProvidedType> {
        Vec::new()
    }

    /// Makes one attempt. There may be several, so outside effects carry [`Attempt::key`].
    fn run(self, attempt: &Attempt) -> impl Future<Output = Result<Self::Output, Failure>> + Send;
}

/// The outcome of an activity, for a `#[reply]` handler.
pub type Finished<A> = Result<<A as Activity>::Output, ActivityError>;

/// The limits of an activity. They hold for all nodes together.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct ActivityOptions {
    /// How long an attempt may take.
    pub timeout: Duration,
    /// Most attempts.
    pub attempts: u32,
    /// Most attempts that run at once.
    pub at_once: Option<u32>,
    /// Most attempts that begin within any second.
    pub per_second: Option<u32>,
    /// Whether it has no code, so that the configuration has to give its URL.
    pub is_remote: bool,
}

impl ActivityOptions {
    /// The limits of an `#[activity]` without arguments.
    pub const DEFAULT: Self = Self {
        timeout: Duration::from_mins(1),
        attempts: 10,
        at_once: None,
        per_second: None,
        is_remote: false,
    };
}

/// One attempt at an activity.
#[derive(Clone, Debug)]
pub struct Attempt {
    /// The id of its job, the same for every attempt.
    pub job: Id,
    /// Its number, from 1.
    pub number: u32,
    /// Whether no other attempt follows a failure.
    pub is_last: bool,
    /// Sends commands and queries, as the operator. Another attempt sends them again.
    pub cx: RequestContext,
    /// The values of the program.
    pub values: Arc<ProvidedValues>,
}

impl Attempt {
    /// The idempotency key for outside effects. It is the same for every attempt.
    pub fn key(&self) -> String {
        format!("job-{}", self.job)
    }

    /// A value that the program provides. Panics unless [`Activity::needs`] lists it.
    pub fn provided<T: Any>(&self) -> &T {
        self.values.get().unwrap_or_else(|| panic!("{} is not provided", type_name::<T>()))
    }
}

/// The type of a value that an activity needs.
#[derive(Clone, Copy, Debug)]
pub struct ProvidedType {
    id: TypeId,
    /// Its path.
    pub name: &'static str,
}

impl ProvidedType {
    /// Describes a type.
    pub fn of<T: Any + Send + Sync>() -> Self {
        Self { id: TypeId::of::<T>(), name: type_name::<T>() }
    }
}

/// The values that a program provides to its activities, one of each type.
#[derive(Clone, Debug, Default)]
pub struct ProvidedValues(BTreeMap<TypeId, Arc<dyn Any + Send + Sync>>);

impl ProvidedValues {
    /// Adds a value, or replaces the one of its type.
    pub fn insert<T: Any + Send + Sync>(&mut self, value: T) {
        self.0.insert(TypeId::of::<T>(), Arc::new(value));
    }

    /// The value of a type.
    pub fn get<T: Any>(&self) -> Option<&T> {
        self.0.get(&TypeId::of::<T>())?.downcast_ref()
    }

    /// Whether it has a value of this type.
    pub fn has(&self, of: ProvidedType) -> bool {
        self.0.contains_key(&of.id)
    }
}

/// Why an attempt at a job or an activity has failed.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Failure {
    /// Another attempt may succeed.
    Retry {
        /// The reason.
        error: String,
        /// The retry delay, if the remote side gave one; otherwise the queue's backoff applies.
        after: Option<Duration>,
    },
    /// No attempt can succeed. An activity also states that this attempt has had no effect.
    Permanent(String),
}

impl Failure {
    /// A failure that is retried after the queue's backoff.
    pub fn retry(error: impl fmt::Display) -> Self {
        Self::Retry { error: error.to_string(), after: None }
    }
}

impl<E: std::error::Error> From<E> for Failure {
    fn from(error: E) -> Self {
        Self::retry(error)
    }
}

/// Why an activity has ended without a result.
#[data(json)]
pub struct ActivityError {
    /// The cause.
    pub cause: ActivityFailure,
    /// The error of the last attempt that has failed, at most 1,000 bytes. Clients never see it.
    pub error: String,
    /// Whether an attempt may have had its effect, such as one that timed out.
    pub may_have_effect: bool,
}

/// The cause of an [`ActivityError`].
#[data(json)]
#[derive(Copy)]
pub enum ActivityFailure {
    /// An attempt has returned [`Failure::Permanent`].
    Permanent,
    /// All attempts have failed.
    AttemptsExhausted,
    /// Its caller or an operator has cancelled it.
    Cancelled,
    /// It has succeeded, and its result is too large to be sent.
    ResultTooLarge,
}

impl Refusal for ActivityError {
    const PROBLEMS: &'static [ProblemClass] = &[
        ProblemClass { status: 424, code: "activity_failed" },
        ProblemClass { status: 424, code: "activity_attempts_exhausted" },
        ProblemClass { status: 424, code: "activity_cancelled" },
        ProblemClass { status: 424, code: "activity_result_too_large" },
    ];

    /// The error of a provider may name hosts and accounts, so the sentence leaves it out.
    fn problem(&self) -> Problem {
        Self::PROBLEMS[self.cause as usize].because(match self.cause {
            ActivityFailure::Permanent => "An outside service has refused the request.",
            ActivityFailure::AttemptsExhausted => "An outside service has failed in all attempts.",
            ActivityFailure::Cancelled => "The call to an outside service was cancelled.",
            ActivityFailure::ResultTooLarge => "The result of an outside service is too large.",
        })
    }
}

impl OutcomeError for ActivityError {
    fn from_failure(_: StoredProblem, refusal: Option<&[u8]>) -> Option<Self> {
        Self::decode(refusal?).ok()
    }
}

type RunActivityFn = for<'a> fn(&[u8], &'a Attempt) -> BoxFuture<'a, Result<Bytes, Failure>>;

/// The type-erased descriptor of an activity.
#[derive(Clone, Debug)]
pub struct ActivityType {
    /// [`Activity::NAME`]
    pub name: &'static str,
    /// [`Activity::OPTIONS`]
    pub options: ActivityOptions,
    /// [`Activity::needs`]
    pub needs: Vec<ProvidedType>,
    /// Makes an attempt with an encoded input, and returns the encoded result.
    pub run: RunActivityFn,
    /// The JSON of an encoded input.
    pub input_json: ToJsonFn,
    /// Encodes a result from its JSON.
    pub output_of_json: fn(&[u8]) -> serde_json::Result<Bytes>,
}

impl ActivityType {
    /// The descriptor of an activity.
    pub fn of<A: Activity>() -> Self {
        Self {
            name: A::NAME,
            options: A::OPTIONS,
            needs: A::needs(),
            run: |input, attempt| {
                // A node with a later program may be able to read it.
                let input = A::decode(input).map_err(Failure::retry);
                Box::pin(async move { Ok(encoded_output(&input?.run(attempt).await?)) })
            },
            input_json: show::<A>,
            output_of_json: |json| Ok(encoded_output(&serde_json::from_slice::<A::Output>(json)?)),
        }
    }
}

/// Encodes the result of an activity in the oldest layout that holds it, because any node may have to read it.
pub fn encoded_output<D: Data>(output: &D) -> Bytes {
    encoded_request(output)
}
