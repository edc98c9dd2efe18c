//! Replies to clients, whatever they are encoded as, and their JSON.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt::Write as _;

use base::realtime::api::{ClientInfo, PresenceStats};
use entity::{Id, Problem, ProblemClass};
use gateway::problem::{TIMEOUT, is_repeated};
use serde::ser::SerializeMap;
use serde::{Serialize, Serializer};
use serde_json::value::RawValue;
use serde_json::{Value, json};

use super::disconnect::DisconnectCode;
use super::subscription::SubscriptionCursor;
use super::transport::PING_PERIOD;
use crate::channels::hub::ProtocolErrorCode;
use crate::channels::{HistoryPage, presence_json};

/// A message to a client. The reply to a command has its id.
#[derive(Debug)]
pub(super) enum ClientReply {
    /// Checks that the client is still there.
    Ping,
    /// Reply to `connect`.
    Connected { id: u64, result: Box<ConnectReply> },
    /// The token was replaced, and has to be refreshed again after `ttl_seconds`, if set.
    Refreshed { id: u64, ttl_seconds: Option<u32> },
    /// Reply to `subscribe`.
    Subscribed { id: u64, result: Box<SubscribeReply> },
    /// A subscription has another token now.
    SubscriptionRefreshed { id: u64, ttl_seconds: Option<u32> },
    /// The publication is committed.
    Published { id: u64 },
    /// The subscribers of a channel.
    Presence { id: u64, clients: Vec<ClientInfo> },
    /// Reply to `presence_stats`.
    PresenceStats { id: u64, stats: PresenceStats },
    /// Reply to `unsubscribe`.
    Unsubscribed { id: u64 },
    /// Reply to `history`.
    History { id: u64, page: HistoryPage },
    /// Reply to the client's `ping`.
    Pong { id: u64 },
    /// The reply of a route.
    Served { id: u64, data: Box<RawValue> },
    /// Error reply to any command.
    Refused { id: u64, error: ClientReplyError },
    /// The server ends a subscription. From code 2500 on the client begins it again, from where it was.
    Removed { channel: String, why: ProtocolErrorCode },
    /// The end of a connection whose transport has no close frame for the reason.
    Ended(DisconnectCode),
}

/// Result of a successful `connect`.
#[derive(Debug)]
pub(super) struct ConnectReply {
    /// Id of the connection.
    pub(super) client: Id,
    /// The node that it is connected to.
    pub(super) node: String,
    /// Names the session in requests with commands, if those come by themselves.
    pub(super) session: Option<Box<str>>,
    /// Seconds until the client has to refresh its token, if it expires.
    pub(super) ttl_seconds: Option<u32>,
    /// Server-side subscriptions: the channels that the token names.
    pub(super) subscriptions: BTreeMap<String, SubscribeReply>,
}

/// Result of a successful `subscribe`.
#[derive(Debug, Default)]
pub(super) struct SubscribeReply {
    /// The stream position, if the subscription has positions.
    pub(super) place: Option<SubscriptionCursor>,
    pub(super) is_recoverable: bool,
    pub(super) has_deltas: bool,
    /// Seconds until the client has to refresh the subscription token, if it expires.
    pub(super) ttl_seconds: Option<u32>,
}

/// Why a command has failed.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(super) struct ClientReplyError {
    pub(super) code: u16,
    pub(super) message: Cow<'static, str>,
    /// Clients repeat by themselves what met a temporary error: it must have changed nothing.
    pub(super) is_temporary: bool,
}

/// The release of the server, as clients learn it.
pub(super) const VERSION: &str = env!("CARGO_PKG_VERSION");

/// Most bytes of JSON around the data in the reply to an RPC.
const SERVED_OVERHEAD_BYTES: usize = 43;

/// The reply to an RPC.
pub(super) fn replied(id: u64, answer: Result<Box<RawValue>, Problem>) -> ClientReply {
    match answer {
        Ok(data) => ClientReply::Served { id, data },
        Err(problem) => {
            let Problem { class, detail } = problem;
            let ProblemClass { status, code } = class;
            let message = format!("{code}: {detail}").into();
            let is_temporary = is_repeated(class) || class == TIMEOUT;
            ClientReply::Refused {
                id,
                error: ClientReplyError { code: status, message, is_temporary },
            }
        }
    }
}

/// Answers with an error of the protocol.
pub(super) fn refused(id: u64, (code, message): ProtocolErrorCode) -> ClientReply {
    let is_temporary = matches!(code, 100 | 111);
    ClientReply::Refused {
        id,
        error: ClientReplyError { code, message: message.into(), is_temporary },
    }
}

impl ClientReply {
    /// Appends the reply to a string as one line of JSON.
    pub(super) fn write_json(&self, text: &mut String) {
        let (id, name, result) = match self {
            Self::Ping => return text.push_str("{}"),
            // Written out: there may be many thousands in a second.
            Self::Served { id, data } => {
                text.reserve(SERVED_OVERHEAD_BYTES + data.get().len());
                return write!(text, r#"{{"id":{id},"rpc":{{"data":{data}}}}}"#)
                    .expect("there is memory");
            }
            Self::Removed { channel, why: (code, reason) } => {
                let unsubscribe = json!({ "code": code, "reason": reason });
                let push = json!({ "channel": channel, "unsubscribe": unsubscribe });
                return text.push_str(&json!({ "push": push }).to_string());
            }
            Self::Ended(DisconnectCode { code, reason }) => {
                let disconnect = json!({ "code": code, "reason": reason });
                return text.push_str(&json!({ "push": { "disconnect": disconnect } }).to_string());
            }
            Self::Connected { id, result } => return write(text, *id, "connect", result),
            Self::Subscribed { id, result } => return write(text, *id, "subscribe", result),
            Self::History { id, page } => return write(text, *id, "history", page),
            Self::Presence { id, clients } => {
                return write(text, *id, "presence", &presence_json(clients));
            }
            Self::PresenceStats { id, stats } => (id, "presence_stats", json!(stats)),
            Self::Refreshed { id, ttl_seconds } => {
                let mut refresh = expiry(*ttl_seconds);
                refresh["version"] = json!(VERSION);
                (id, "refresh", refresh)
            }
            Self::SubscriptionRefreshed { id, ttl_seconds } => {
                (id, "sub_refresh", expiry(*ttl_seconds))
            }
            Self::Published { id } => (id, "publish", json!({})),
            Self::Unsubscribed { id } => (id, "unsubscribe", json!({})),
            Self::Pong { id } => (id, "ping", json!({})),
            Self::Refused { id, error: ClientReplyError { code, message, is_temporary } } => {
                let error = json!({ "code": code, "message": message, "temporary": is_temporary });
                (id, "error", error)
            }
        };
        text.push_str(&json!({ "id": id, name: result }).to_string());
    }
}

/// Writes a result without making a [`Value`] of it, which would change the data of publications.
fn write(text: &mut String, id: u64, name: &str, result: &impl Serialize) {
    let result = serde_json::to_string(result).expect("it is plain data");
    write!(text, r#"{{"id":{id},"{name}":{result}}}"#).expect("there is memory");
}

fn expiry(ttl_seconds: Option<u32>) -> Value {
    match ttl_seconds {
        Some(ttl) => json!({ "expires": true, "ttl": ttl }),
        None => json!({ "expires": false }),
    }
}

impl Serialize for ConnectReply {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut fields = serializer.serialize_map(None)?;
        fields.serialize_entry("client", &self.client)?;
        fields.serialize_entry("node", &self.node)?;
        fields.serialize_entry("version", VERSION)?;
        fields.serialize_entry("ping", &PING_PERIOD.as_secs())?;
        fields.serialize_entry("pong", &true)?;
        if let Some(session) = &self.session {
            fields.serialize_entry("session", session)?;
        }
        if !self.subscriptions.is_empty() {
            fields.serialize_entry("subs", &self.subscriptions)?;
        }
        end_with_expiry(fields, self.ttl_seconds)
    }
}

impl Serialize for SubscribeReply {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut fields = serializer.serialize_map(None)?;
        fields.serialize_entry("recoverable", &self.is_recoverable)?;
        fields.serialize_entry("positioned", &self.place.is_some())?;
        if let Some(place) = &self.place {
            fields.serialize_entry("epoch", &place.epoch)?;
            fields.serialize_entry("offset", &place.begins)?;
            fields.serialize_entry("was_recovering", &place.was_recovering)?;
            fields.serialize_entry("recovered", &place.is_recovered)?;
            fields.serialize_entry("publications", &place.publications)?;
        }
        if self.has_deltas {
            fields.serialize_entry("delta", &true)?;
        }
        end_with_expiry(fields, self.ttl_seconds)
    }
}

fn end_with_expiry<M: SerializeMap>(
    mut fields: M,
    ttl_seconds: Option<u32>,
) -> Result<M::Ok, M::Error> {
    if let Some(ttl) = ttl_seconds {
        fields.serialize_entry("expires", &true)?;
        fields.serialize_entry("ttl", &ttl)?;
    }
    fields.end()
}

#[cfg(test)]
mod tests {
    use super::*;
    use gateway::problem::{NOT_FOUND, OUTCOME_UNKNOWN, OVERLOADED};

    #[test]
    fn only_requests_without_effect_are_repeated_by_clients() {
        let cases =
            [(OVERLOADED, true), (TIMEOUT, true), (OUTCOME_UNKNOWN, false), (NOT_FOUND, false)];
        for (class, expected) in cases {
            let reply = replied(1, Err(class.because("Because.")));
            let ClientReply::Refused { error, .. } = reply else { panic!("{reply:?}") };
            assert_eq!(error.is_temporary, expected, "{}", class.code);
        }
    }
}
