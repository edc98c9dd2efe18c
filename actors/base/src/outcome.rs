//! Outcomes of operations that have changed something: their problems must not have the effect `none`.
//!
//! An operation sends one command. The entity that gets it decides, and sends the rest as messages, for which the
//! operation [waits](await_messages). Where two entities decide, a refusal by the second is [`PARTLY_DONE`].

use entity::{Operating, Problem, ProblemClass, Stop};

use crate::waiting::poll;

/// The request has changed something, and a later step was refused.
pub const PARTLY_DONE: ProblemClass = ProblemClass { status: 409, code: "partly_done" };

/// The request is accepted, and its messages are still on their way.
pub const UNFINISHED: ProblemClass = ProblemClass { status: 503, code: "outcome_unknown" };

/// Turns a refusal that follows a change into [`PARTLY_DONE`], which names it.
pub fn partly_done(stop: impl Into<Stop>) -> Stop {
    match stop.into() {
        Stop::Refused(problem) => Stop::Refused(after_change(problem)),
        Stop::Suspended => Stop::Suspended,
    }
}

/// As [`partly_done`], outside of an operation.
pub fn after_change(problem: Problem) -> Problem {
    if problem.class == PARTLY_DONE {
        return problem;
    }
    PARTLY_DONE.because(format!(
        "The request has taken effect at least in part, and was then refused with {}: {}",
        problem.class.code, problem.detail
    ))
}

/// Asks until the messages of an accepted command have had their effect.
///
/// # Errors
///
/// Those of `ask`, or [`UNFINISHED`] if it takes too long.
pub fn await_messages<T>(
    cx: &mut Operating<'_>,
    ask: impl Fn(&mut Operating<'_>) -> Result<Option<T>, Stop>,
) -> Result<T, Stop> {
    let detail =
        "The request is accepted, and has not ended yet. Repeat it with the same Idempotency-Key.";
    poll(cx, ask)?.ok_or_else(|| Stop::Refused(UNFINISHED.because(detail)))
}
