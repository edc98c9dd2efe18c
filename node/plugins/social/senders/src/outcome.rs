//! Outcome of sending a message, as its channel reports it.

use std::fmt;
use std::time::Duration;

/// A service has taken the message.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Sent;

/// Why a message was not sent, by what is to be done. Each says why, for the log.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
pub enum NotSent {
    /// The target does not exist any more: delete it.
    #[error("the target is gone: {0}")]
    Gone(String),
    /// Another attempt may succeed, with the same key.
    #[error(
        "try again {}: {why}",
        .after.map_or("later".to_owned(), |it| format!("in {} s", it.as_secs()))
    )]
    Later {
        /// Why this one has not.
        why: String,
        /// After how long, if the service has said so; an exponential back-off otherwise.
        after: Option<Duration>,
    },
    /// It was not tried: the service gets nothing for so long.
    #[error("the service is on hold for {} s", .0.as_secs())]
    Held(Duration),
    /// The service refuses this message: drop it, and keep the target.
    #[error("message refused: {0}")]
    Refused(String),
    /// The service refuses our settings, or there are none: no message can be sent until an operator mends them. The
    /// channel pauses, and targets stay.
    #[error("channel misconfigured: {0}")]
    Misconfigured(String),
    /// It may have been sent: another attempt might show it twice.
    #[error("it may have been sent: {0}")]
    Unknown(String),
}

impl NotSent {
    /// What metrics and the log call it.
    pub fn name(&self) -> &'static str {
        match self {
            Self::Gone(_) => "gone",
            Self::Later { .. } => "later",
            Self::Held(_) => "held",
            Self::Refused(_) => "refused",
            Self::Misconfigured(_) => "misconfigured",
            Self::Unknown(_) => "unknown",
        }
    }

    /// Another attempt may succeed, after the usual time.
    pub(crate) fn later(why: impl fmt::Display) -> Self {
        Self::Later { why: why.to_string(), after: None }
    }
}
