//! Polling: operations that wait ask again until messages between entities have had their effect.

use std::time::Duration;

use entity::{Backoff, Id, Key, Operating, ProblemClass, Stop, data};

/// Most questions: 1.6 seconds with the pauses between them.
pub const ASKS_MAX: u32 = 20;

/// First pause between two questions: a few messages take about as long.
pub const PAUSE_MIN: Duration = Duration::from_millis(5);

/// Longest pause between two questions. Each pause is twice the one before, up to this.
pub const PAUSE_MAX: Duration = Duration::from_millis(100);

/// Name of the gateway's view that answers a [`Delivery`].
pub const DELIVERY_VIEW: &str = "delivery";

/// Messages that a read depends on are still on their way.
pub const UNDELIVERED: ProblemClass = ProblemClass { status: 503, code: "messages_undelivered" };

/// Asks the gateway to answer when the messages that a shard has sent to a key are handled.
#[data]
pub struct Delivery {
    /// The sender. Any number may be given.
    pub shard: u32,
    /// The encoded key of the receiver.
    pub key: Vec<u8>,
}

/// Waits until the entities of a key have handled all that was sent to them by the command that made an id with `cx.id()`.
/// It commits nothing, and does not wait for an id that no shard has made.
///
/// # Errors
///
/// [`UNDELIVERED`] if that is not known within two seconds.
pub fn await_delivery(id: Id, to: &impl Key, cx: &mut Operating<'_>) -> Result<(), Stop> {
    let question = || Delivery { shard: id.shard(), key: to.to_bytes() };
    let detail = "Messages between shards are delayed, so this cannot be answered now. Try again.";
    let answer = cx.ask_view::<_, bool>(DELIVERY_VIEW, question)?;
    answer.map(drop).ok_or_else(|| Stop::Refused(UNDELIVERED.because(detail)))
}

/// Asks until there is an answer; none when it takes too long.
///
/// # Errors
///
/// [`Stop`], as `ask` returns it.
pub fn poll<T>(
    cx: &mut Operating<'_>,
    ask: impl Fn(&mut Operating<'_>) -> Result<Option<T>, Stop>,
) -> Result<Option<T>, Stop> {
    for retries in 0..ASKS_MAX - 1 {
        if let Some(answer) = ask(cx)? {
            return Ok(Some(answer));
        }
        cx.pause(Backoff::new(PAUSE_MIN, PAUSE_MAX).delay(retries))?;
    }
    ask(cx)
}
