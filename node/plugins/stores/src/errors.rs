//! Problems of the cluster as errors of Redis. `TRYAGAIN` promises that nothing has happened.

use std::io;

use entity::{Problem, Setting};
use gateway::problem::ProblemEffect;
use stores::stores::api::{BatchError, CommandMemoryMib, STEPS_MAX, StoreSizeLimit};
use stores::stores::commands::dispatch::OUT_OF_MEMORY;

/// The text of an error reply, with its code.
pub(crate) type RedisErrorText = String;

/// Why a call has no reply of its own.
pub(crate) enum RedisCallError {
    /// The call is answered with this error, which aborts a transaction that is being queued.
    Refused(RedisErrorText),
    /// The connection ends.
    Closed,
}

impl From<RedisErrorText> for RedisCallError {
    fn from(error: RedisErrorText) -> Self {
        Self::Refused(error)
    }
}

impl From<&str> for RedisCallError {
    fn from(error: &str) -> Self {
        Self::Refused(error.to_owned())
    }
}

impl From<io::Error> for RedisCallError {
    fn from(_: io::Error) -> Self {
        Self::Closed
    }
}

pub(crate) const TRY_AGAIN: &str =
    "TRYAGAIN the store has not answered in time; nothing has happened";
pub(crate) const OUTCOME_UNKNOWN: &str =
    "ERR outcome unknown: the store has not confirmed the command in time, and may still apply it";
pub(crate) const NO_STORE: &str = "ERR the store has been deleted";

pub(crate) fn of_limit(limit: StoreSizeLimit) -> RedisErrorText {
    format!("ERR command too large: {limit}; nothing has happened")
}

pub(crate) fn of_problem(problem: &Problem) -> RedisErrorText {
    match problem.class.status {
        _ if ProblemEffect::of(problem.class) == ProblemEffect::Unknown => {
            OUTCOME_UNKNOWN.to_owned()
        }
        429 => format!("TRYAGAIN {}", problem.detail),
        503 | 504 => TRY_AGAIN.to_owned(),
        507 => OUT_OF_MEMORY.to_owned(),
        _ => format!("ERR {}: {}", problem.class.code, problem.detail),
    }
}

pub(crate) fn of_refusal(refusal: &BatchError) -> RedisErrorText {
    let reason = match refusal {
        BatchError::Dropped => return NO_STORE.to_owned(),
        BatchError::Writes | BatchError::Locked { .. } | BatchError::ChunkLost { .. } => {
            return TRY_AGAIN.to_owned();
        }
        BatchError::Limit { limit, .. } => return of_limit(*limit),
        BatchError::TooLarge { .. } => "command too large".to_owned(),
        BatchError::TooSlow { .. } => format!("command too slow: more than {STEPS_MAX} steps"),
        BatchError::ScriptMemory { .. } => {
            let memory = CommandMemoryMib::NAME;
            format!("script too large: more memory than {memory} and the memory budget allow")
        }
        BatchError::Defect { .. } => "internal error: the node has logged it".to_owned(),
    };
    format!("ERR {reason}; nothing has happened")
}
