//! Outcome of sending a message, as its channel reports it.

use std::fmt;
use std::time::Duration;

/// A service has taken the message.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Sent;

/// Why a message was not sent, by what is to be done. Each says why, for the log.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum NotSent {
    /// The target does not exist any more: delete it.
    Gone(String),
    /// Another attempt may succeed, with the same key.
    Later {
        /// Why this one has not.
        why: String,
        /// After how long, if the service has said so; an exponential back-off otherwise.
        after: Option<Duration>,
    },
    /// The service refuses this message: drop it, and keep the target.
    Refused(String),
    /// The service refuses our settings, or there are none: no message can be sent until an operator mends them. The
    /// channel pauses, and targets stay.
    Misconfigured(String),
    /// It may have been sent: another attempt might show it twice.
    Unknown(String),
}

impl NotSent {
    /// Another attempt may succeed, after the usual time.
    pub(crate) fn later(why: impl fmt::Display) -> Self {
        Self::Later { why: why.to_string(), after: None }
    }
}

impl fmt::Display for NotSent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Gone(why) => write!(f, "the target is gone: {why}"),
            Self::Later { why, after: None } => write!(f, "try again later: {why}"),
            Self::Later { why, after: Some(after) } => {
                write!(f, "try again in {} s: {why}", after.as_secs())
            }
            Self::Refused(why) => write!(f, "message refused: {why}"),
            Self::Misconfigured(why) => write!(f, "channel misconfigured: {why}"),
            Self::Unknown(why) => write!(f, "it may have been sent: {why}"),
        }
    }
}

impl std::error::Error for NotSent {}
