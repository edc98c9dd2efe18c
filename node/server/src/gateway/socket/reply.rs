//! Replies to clients, whatever they are encoded as, and error codes.

use std::borrow::Cow;
use std::fmt::Write as _;

use entity::{Id, Offset, Problem, ProblemClass};
use serde_json::json;
use serde_json::value::RawValue;

use super::disconnect::Disconnect;
use super::subscription::Place;
use super::upgrade::PING_PERIOD;
use crate::gateway::channels::Publication;
use crate::gateway::problem::{TIMEOUT, is_repeated};

/// Something that a client is told. The reply to a command has its id.
#[derive(Debug)]
pub(super) enum Reply {
    /// Asks whether the client is still there.
    Ping,
    /// It is connected.
    Connected {
        id: u64,
        /// Names the connection.
        client: Id,
        /// The node that it is connected to.
        node: String,
        /// Names the session in requests with commands, if those come by themselves.
        session: Option<String>,
    },
    /// It has another token now.
    Refreshed { id: u64 },
    /// It follows a channel from now on; of one that has items, from there.
    Subscribed { id: u64, place: Option<Place> },
    /// It follows a channel no more.
    Unsubscribed { id: u64 },
    /// What was published before.
    Past { id: u64, epoch: String, last: Offset, publications: Vec<Publication> },
    /// The server is there.
    Pong { id: u64 },
    /// The reply of a route.
    Served { id: u64, data: Box<RawValue> },
    /// The command has failed.
    Refused { id: u64, error: Error },
    /// The server ends a subscription. From code 2500 on the client begins it again, from where it was.
    Removed { channel: String, why: Code },
    /// The connection ends, and has no other way to say why.
    Ended(Disconnect),
}

/// Why a command has failed.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(super) struct Error {
    pub(super) code: u16,
    pub(super) message: Cow<'static, str>,
    /// Clients repeat by themselves what met a temporary error: it must have changed nothing.
    pub(super) is_temporary: bool,
}

/// Why a command was refused, as the protocol numbers it.
pub(super) type Code = (u16, &'static str);

/// There is no channel of this name.
pub(super) const UNKNOWN_CHANNEL: Code = (102, "unknown channel");
/// The channel is not for this client.
pub(super) const PERMISSION_DENIED: Code = (103, "permission denied");
/// There is no route of this name.
pub(super) const METHOD_NOT_FOUND: Code = (104, "method not found");
/// The client follows the channel already.
pub(super) const ALREADY_SUBSCRIBED: Code = (105, "already subscribed");
/// The connection follows as many channels as it may.
pub(super) const LIMIT_EXCEEDED: Code = (106, "limit exceeded");
/// What an rpc says does not fit any route.
pub(super) const BAD_DATA: Code =
    (107, "bad request: the data have to be an object with the fields of the route");
/// This is not served, or not for this channel.
pub(super) const NOT_AVAILABLE: Code = (108, "not available");
/// The channel cannot be read now.
pub(super) const INTERNAL_ERROR: Code = (100, "internal server error");
/// The session of the token is over: the client gets another one, and connects again.
pub(super) const TOKEN_EXPIRED: Code = (109, "token expired");
/// So many requests of the connection are served that there is no room for one more now.
pub(super) const TOO_MANY_REQUESTS: Code = (111, "too many requests");
/// Items behind this position are not known.
pub(super) const UNRECOVERABLE: Code = (112, "unrecoverable position");

/// Why a subscription ends that the client may no longer have.
pub(super) const UNSUBSCRIBED: Code = (2000, "server unsubscribe");
/// Why a subscription ends of which items may have been missed.
pub(super) const INSUFFICIENT_STATE: Code = (2500, "insufficient state");

/// The release of the server, as clients learn it.
pub(super) const VERSION: &str = env!("CARGO_PKG_VERSION");

/// Answers a request.
pub(super) fn replied(id: u64, answer: Result<Box<RawValue>, Problem>) -> Reply {
    match answer {
        Ok(data) => Reply::Served { id, data },
        Err(problem) => {
            let Problem { class, detail } = problem;
            let ProblemClass { status, code } = class;
            let message = format!("{code}: {detail}").into();
            let is_temporary = is_repeated(class) || class == TIMEOUT;
            Reply::Refused { id, error: Error { code: status, message, is_temporary } }
        }
    }
}

/// Answers with an error of the protocol.
pub(super) fn refused(id: u64, (code, message): Code) -> Reply {
    let is_temporary = matches!(code, 100 | 111);
    Reply::Refused { id, error: Error { code, message: message.into(), is_temporary } }
}

impl Reply {
    /// Adds it to a text as one line of JSON.
    pub(super) fn write_json(&self, text: &mut String) {
        let (id, name, result) = match self {
            Self::Ping => return text.push_str("{}"),
            // Written out: there may be many thousands in a second.
            Self::Served { id, data } => {
                return write!(text, r#"{{"id":{id},"rpc":{{"data":{data}}}}}"#)
                    .expect("there is memory");
            }
            Self::Removed { channel, why: (code, reason) } => {
                let unsubscribe = json!({ "code": code, "reason": reason });
                let push = json!({ "channel": channel, "unsubscribe": unsubscribe });
                return text.push_str(&json!({ "push": push }).to_string());
            }
            Self::Ended(Disconnect { code, reason }) => {
                let disconnect = json!({ "code": code, "reason": reason });
                return text.push_str(&json!({ "push": { "disconnect": disconnect } }).to_string());
            }
            Self::Connected { id, client, node, session } => {
                let ping = PING_PERIOD.as_secs();
                let mut connect = json!({
                    "client": client, "node": node, "version": VERSION, "ping": ping, "pong": true,
                });
                if let Some(session) = session {
                    connect["session"] = json!(session);
                }
                (id, "connect", connect)
            }
            Self::Refreshed { id } => {
                (id, "refresh", json!({ "version": VERSION, "expires": false }))
            }
            Self::Subscribed { id, place: None } => {
                (id, "subscribe", json!({ "recoverable": false, "positioned": false }))
            }
            Self::Subscribed { id, place: Some(place) } => {
                let subscribe = json!({
                    "recoverable": true,
                    "positioned": true,
                    "epoch": place.epoch,
                    "offset": place.begins.0,
                    "was_recovering": place.was_recovering,
                    "recovered": place.is_recovered,
                    "publications": place.publications,
                });
                (id, "subscribe", subscribe)
            }
            Self::Unsubscribed { id } => (id, "unsubscribe", json!({})),
            Self::Past { id, epoch, last, publications } => {
                let past =
                    json!({ "epoch": epoch, "offset": last.0, "publications": publications });
                (id, "history", past)
            }
            Self::Pong { id } => (id, "ping", json!({})),
            Self::Refused { id, error: Error { code, message, is_temporary } } => {
                let error = json!({ "code": code, "message": message, "temporary": is_temporary });
                (id, "error", error)
            }
        };
        text.push_str(&json!({ "id": id, name: result }).to_string());
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::gateway::problem::{NOT_FOUND, OUTCOME_UNKNOWN, OVERLOADED};

    #[test]
    fn only_requests_without_effect_are_repeated_by_clients() {
        let cases =
            [(OVERLOADED, true), (TIMEOUT, true), (OUTCOME_UNKNOWN, false), (NOT_FOUND, false)];
        for (class, expected) in cases {
            let reply = replied(1, Err(class.because("Because.")));
            let Reply::Refused { error, .. } = reply else { panic!("{reply:?}") };
            assert_eq!(error.is_temporary, expected, "{}", class.code);
        }
    }
}
