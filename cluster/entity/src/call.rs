//! Calls between entities: a message whose outcome comes back as another message, exactly once.
#![expect(missing_docs, reason = "rkyv does not document the fields that it generates for an enum")]

use std::collections::BTreeSet;
use std::fmt;
use std::sync::PoisonError;

use crate::kind::Query;
use crate::{Command, Data, EntityAddress, Problem, ProblemClass, Refusal, data};

/// Longest sentence of a problem that is stored or sent as an outcome, in bytes. The rest is cut off.
pub const DETAIL_BYTES_MAX: usize = 1_000;

/// The outcome of a command, for a `#[reply]` handler.
pub type Replied<C> = Result<<C as Command>::Reply, CallError<<C as Command>::Error>>;

/// The outcome of a query, for a `#[reply]` handler.
pub type Answered<Q> = Result<<Q as Query>::Reply, CallError<<Q as Query>::Error>>;

/// Why a call has no reply. It has changed nothing.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum CallError<E> {
    /// The handler has refused.
    Refused(E),
    /// The handler has reached a limit, or its refusal is one that this program does not know.
    Failed(Problem),
}

impl<E: Refusal> From<CallError<E>> for Problem {
    fn from(error: CallError<E>) -> Self {
        match error {
            CallError::Refused(refusal) => refusal.problem(),
            CallError::Failed(problem) => problem,
        }
    }
}

/// A command that takes the outcome of a call. `#[reply(N)]` implements it.
#[diagnostic::on_unimplemented(
    message = "`{Self}` does not take the outcome of a call",
    note = "write #[reply(N)] fn charged(&mut self, cx: &mut Context, outcome: Replied<Charge>)"
)]
pub trait Continuation: Command {
    /// The outcome that its handler gets.
    type Outcome: FromOutcome;
}

/// A command of a known kind, encoded.
#[data(json)]
pub struct EncodedCommand {
    /// Its tag.
    pub tag: u16,
    /// Its fields. JSON leaves them out, because nothing could redact them.
    #[serde(skip)]
    pub body: Vec<u8>,
}

/// The receiver of an outcome, and the [`Continuation`] that it handles.
#[data(json)]
pub struct ReplyAddress {
    /// The calling entity.
    pub to: EntityAddress,
    /// Its continuation.
    pub then: EncodedCommand,
}

/// The encoded outcome of a call, an activity or a workflow.
#[data(json)]
pub enum CallOutcome {
    /// The reply.
    Reply {
        /// Its encoding.
        #[serde(skip)]
        bytes: Vec<u8>,
    },
    /// There is no reply.
    Failed {
        /// The reason.
        problem: StoredProblem,
        /// The encoded refusal, if a handler has refused.
        #[serde(skip)]
        refusal: Option<Vec<u8>>,
    },
}

impl CallOutcome {
    /// The outcome of a refusal.
    pub fn refused<R: Refusal>(refusal: &R, release: crate::Release) -> Self {
        let bytes = refusal.encoded(release).to_vec();
        Self::Failed { problem: refusal.problem().into(), refusal: Some(bytes) }
    }

    /// The outcome of a problem that has no type.
    pub fn failed(problem: Problem) -> Self {
        Self::Failed { problem: problem.into(), refusal: None }
    }

    /// Its size in bytes, without the fixed part.
    pub fn bytes(&self) -> usize {
        match self {
            Self::Reply { bytes } => bytes.len(),
            Self::Failed { problem, refusal } => {
                problem.code.len() + problem.detail.len() + refusal.as_ref().map_or(0, Vec::len)
            }
        }
    }
}

/// The typed form of a [`CallOutcome`].
pub trait FromOutcome: Sized {
    /// Decodes it. `None` if it holds another type.
    fn from_outcome(outcome: CallOutcome) -> Option<Self>;
}

/// The error of a typed outcome.
pub trait OutcomeError: Sized {
    /// Decodes it. `None` if it holds another type.
    fn from_failure(problem: StoredProblem, refusal: Option<&[u8]>) -> Option<Self>;
}

impl FromOutcome for CallOutcome {
    fn from_outcome(outcome: Self) -> Option<Self> {
        Some(outcome)
    }
}

impl<R: Data, E: OutcomeError> FromOutcome for Result<R, E> {
    fn from_outcome(outcome: CallOutcome) -> Option<Self> {
        match outcome {
            CallOutcome::Reply { bytes } => R::decode(&bytes).ok().map(Ok),
            CallOutcome::Failed { problem, refusal } => {
                E::from_failure(problem, refusal.as_deref()).map(Err)
            }
        }
    }
}

impl<E: Refusal> OutcomeError for CallError<E> {
    fn from_failure(problem: StoredProblem, refusal: Option<&[u8]>) -> Option<Self> {
        let refusal = refusal.and_then(|it| E::decode(it).ok());
        Some(refusal.map_or_else(|| Self::Failed(problem.into()), Self::Refused))
    }
}

impl OutcomeError for Problem {
    fn from_failure(problem: StoredProblem, _: Option<&[u8]>) -> Option<Self> {
        Some(problem.into())
    }
}

/// The stored form of a [`Problem`].
#[data(json)]
pub struct StoredProblem {
    /// Its HTTP status.
    pub status: u16,
    /// Its stable code.
    pub code: String,
    /// Its sentence: at most [`DETAIL_BYTES_MAX`] bytes.
    pub detail: String,
}

impl From<Problem> for StoredProblem {
    fn from(Problem { class, mut detail }: Problem) -> Self {
        detail.truncate(detail.floor_char_boundary(DETAIL_BYTES_MAX));
        Self { status: class.status, code: class.code.to_owned(), detail }
    }
}

impl From<StoredProblem> for Problem {
    /// Codes are static, so each is leaked once. Only programs of this cluster have written them.
    #[expect(
        clippy::disallowed_types,
        reason = "a table of interned texts has no effect on results"
    )]
    fn from(StoredProblem { status, code, detail }: StoredProblem) -> Self {
        static CODES: std::sync::Mutex<BTreeSet<&str>> = std::sync::Mutex::new(BTreeSet::new());
        let mut codes = CODES.lock().unwrap_or_else(PoisonError::into_inner);
        let code = codes.get(&*code).copied().unwrap_or_else(|| code.leak());
        codes.insert(code);
        ProblemClass { status, code }.because(detail)
    }
}

impl fmt::Display for StoredProblem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.code, self.detail)
    }
}
