//! Outcomes of operations that have changed something, and polling until their messages have had their effect.
//!
//! An operation sends one command. The entity that gets it decides, and sends the rest as messages, for which the
//! operation [waits](await_messages). Where two entities decide, a refusal by the second is [`PARTLY_DONE`].

use std::time::Duration;

use entity::builtin::prelude::*;
use entity::{Backoff, Key};

/// The request has changed something, and a later step was refused.
pub const PARTLY_DONE: ProblemClass = ProblemClass { status: 409, code: "partly_done" };

/// The request is accepted, and its messages are still in flight.
pub const UNFINISHED: ProblemClass = ProblemClass { status: 503, code: "outcome_unknown" };

/// Turns a refusal that follows a change into [`PARTLY_DONE`], which names it.
pub fn partly_done(refusal: impl Into<Problem>) -> Problem {
    let problem: Problem = refusal.into();
    if problem.class == PARTLY_DONE {
        return problem;
    }
    PARTLY_DONE.because(format!(
        "The request has taken effect at least in part, and was then refused with {}: {}",
        problem.class.code, problem.detail
    ))
}

/// Polls until the messages of an accepted command have had their effect. Fails with [`UNFINISHED`] if that takes too
/// long.
pub async fn await_messages<T, F: Future<Output = Result<Option<T>, Problem>>>(
    cx: &RequestContext,
    ask: impl Fn() -> F,
) -> Result<T, Problem> {
    let detail =
        "The request is accepted, and has not ended yet. Repeat it with the same Idempotency-Key.";
    poll(cx, ask).await?.ok_or_else(|| UNFINISHED.because(detail))
}

/// Most attempts of a poll: 1.6 seconds with the pauses between them.
pub const ASKS_MAX: u32 = 20;

/// First pause of a poll: a few messages take about as long.
pub const PAUSE_MIN: Duration = Duration::from_millis(5);

/// Longest pause of a poll. Each pause is twice the one before, up to this.
pub const PAUSE_MAX: Duration = Duration::from_millis(100);

/// Name of the gateway's view that answers a [`DeliveryBarrier`].
pub const DELIVERY_VIEW: &str = "delivery";

/// Messages that a read depends on are still in flight.
pub const UNDELIVERED: ProblemClass = ProblemClass { status: 503, code: "messages_undelivered" };

/// Asks the gateway to answer when the messages that a shard has sent to a key are handled.
#[data(json)]
pub struct DeliveryBarrier {
    /// The sender. Any number may be given.
    pub shard: u32,
    /// The encoded key of the receiver.
    pub key: Vec<u8>,
}

/// Waits until the entities of a key have handled all that was sent to them by the command that made an id with `cx.id()`.
/// It commits nothing, and does not wait for an id that no shard has made.
/// Fails with [`UNDELIVERED`] if that is not known within two seconds.
pub async fn await_delivery(id: Id, to: &impl Key, cx: &RequestContext) -> Result<(), Problem> {
    let question = DeliveryBarrier { shard: id.shard(), key: to.to_bytes() };
    let detail = "Messages between shards are delayed, so this cannot be answered now. Try again.";
    let answer = cx.ask_view::<_, bool>(DELIVERY_VIEW, &question).await?;
    answer.map(drop).ok_or_else(|| UNDELIVERED.because(detail))
}

/// Retries `ask` until it returns a value; `None` after [`ASKS_MAX`] attempts.
pub async fn poll<T, F: Future<Output = Result<Option<T>, Problem>>>(
    cx: &RequestContext,
    ask: impl Fn() -> F,
) -> Result<Option<T>, Problem> {
    for retries in 0..ASKS_MAX - 1 {
        if let Some(answer) = ask().await? {
            return Ok(Some(answer));
        }
        cx.pause(Backoff::new(PAUSE_MIN, PAUSE_MAX).delay(retries)).await?;
    }
    ask().await
}
