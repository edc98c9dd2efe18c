//! Commands of clients, whatever they are encoded as, and how they are read from JSON.
//!
//! Fields that are read nowhere, and why:
//!
//! | fields | reason |
//! |---|---|
//! | `data`, `headers` of `connect`; `data` of `subscribe` and `send` | only proxies get them, and there are none |
//! | `name`, `version` of `connect` | they only label metrics |
//! | `flag`, `profile`, `dict` of `connect` | they offer encodings; the reply takes up none |
//! | `phase`, `cursor`, `limit`, `asc`, `key`, `removed`, `track`, `untrack` | they count only with a `type`, which is refused |

use std::collections::BTreeMap;

use entity::Problem;
use gateway::endpoint::CUSTOM;
use gateway::json;
use gateway::problem::MALFORMED_JSON;
use serde::Deserialize;
use serde_json::value::RawValue;
use serde_json::{Map, Value};

use crate::channels::hub::{BAD_DATA, NO_MAPS, ProtocolErrorCode};
use crate::channels::{ChannelHistoryQuery, ClientPosition};

/// A command from a client.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(super) enum ClientCommand {
    /// The client's answer to a ping.
    Pong,
    Connect {
        id: u64,
        /// Token of an account's session, of the operator, or of the operator's back end; empty for a guest.
        token: String,
        /// The client's positions in the channels that the token names.
        positions: BTreeMap<String, ClientPosition>,
    },
    Subscribe {
        id: u64,
        asked: SubscribeCommand,
    },
    Unsubscribe {
        id: u64,
        channel: String,
    },
    /// A command about a channel that needs no subscription.
    Channel {
        id: u64,
        channel: String,
        what: ChannelCommand,
    },
    /// Replaces the token of a subscription.
    RefreshSubscription {
        id: u64,
        channel: String,
        /// Signed by the operator's back end.
        token: String,
    },
    /// Replaces the token of the connection.
    Refresh {
        id: u64,
        /// As in `Connect`.
        token: String,
    },
    /// Checks that the server is alive.
    Ping {
        id: u64,
    },
    /// A one-way message, which gets no reply.
    Send,
    /// A command of the protocol that cannot be served.
    Refused {
        id: u64,
        why: ProtocolErrorCode,
    },
    /// A request to a route.
    Rpc {
        id: u64,
        /// The name of a route.
        method: String,
        /// The fields of the route.
        data: RpcData,
    },
}

/// The fields of a request.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(super) struct RpcData {
    pub(super) fields: Map<String, Value>,
    /// The custom fields, as the client wrote them.
    pub(super) custom: Option<String>,
}

impl RpcData {
    /// `fields` were read from `text`, in which the names in `path` lead to them.
    pub(super) fn of(fields: Map<String, Value>, text: &[u8], path: &[&str]) -> Self {
        let custom =
            fields.get(CUSTOM).and_then(|_| json::text_at(text, &[path, &[CUSTOM]].concat()));
        Self { custom: custom.map(str::to_owned), fields }
    }
}

/// A client's subscribe request.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(super) struct SubscribeCommand {
    pub(super) channel: String,
    /// Signed by the operator's back end; empty if there is none.
    pub(super) token: String,
    /// The position to recover from, if the client wants missed publications.
    pub(super) since: Option<ClientPosition>,
    pub(super) features: SubscribeFeatures,
}

/// The features that a subscriber requests of a channel in a namespace.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
#[expect(clippy::struct_excessive_bools, reason = "the protocol has them")]
pub(super) struct SubscribeFeatures {
    pub(super) positioned: bool,
    pub(super) recoverable: bool,
    pub(super) join_leave: bool,
    pub(super) delta: bool,
    pub(super) filter: bool,
}

/// A command about a channel, which needs no subscription.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(super) enum ChannelCommand {
    History(ChannelHistoryQuery),
    Publish(Vec<u8>),
    Presence,
    PresenceStats,
}

/// The only kind of delta compression.
pub(super) const FOSSIL: &str = "fossil";

/// The field of a request's data that makes repeats harmless, as the header `Idempotency-Key` does.
pub(super) const KEY_FIELD: &str = "idempotency_key";

impl ClientCommand {
    /// Reads one line of JSON.
    pub(super) fn read(line: &[u8]) -> Result<Self, Problem> {
        let mut said = json::object(line)?;
        if said.is_empty() {
            return Ok(Self::Pong);
        }
        let id = match said.remove("id") {
            None => 0,
            Some(id) => {
                let id = id.as_u64().filter(|it| *it > 0);
                id.ok_or_else(|| wrong("The id of a command has to be a number above 0."))?
            }
        };
        let mut said = said.into_iter();
        let (Some((name, Value::Object(fields))), None) = (said.next(), said.next()) else {
            return Err(wrong("A command is an id, and one object under its name."));
        };
        if id == 0 && name != "send" {
            return Err(wrong("A command needs an id above 0."));
        }
        Self::of(id, &name, fields, line)
    }

    fn of(
        id: u64,
        name: &str,
        mut fields: Map<String, Value>,
        line: &[u8],
    ) -> Result<Self, Problem> {
        let (channel, token) = (text(&mut fields, "channel"), text(&mut fields, "token"));
        let has_type = fields.get("type").is_some_and(|it| !it.is_null() && *it != 0);
        Ok(match name {
            "publish" | "sub_refresh" | "subscribe" if has_type => {
                Self::Refused { id, why: NO_MAPS }
            }
            "connect" => {
                let subs =
                    fields.get_mut("subs").and_then(Value::as_object_mut).into_iter().flatten();
                let positions = subs
                    .filter_map(|(name, it)| Some((name.clone(), recovery(it.as_object_mut()?)?)));
                Self::Connect { id, token, positions: positions.collect() }
            }
            "refresh" => Self::Refresh { id, token },
            "sub_refresh" => Self::RefreshSubscription { id, channel, token },
            "subscribe" => {
                let features = SubscribeFeatures {
                    positioned: flag(&fields, "positioned"),
                    recoverable: flag(&fields, "recoverable"),
                    join_leave: flag(&fields, "join_leave"),
                    delta: text(&mut fields, "delta") == FOSSIL,
                    filter: fields.get("tf").is_some_and(Value::is_object),
                };
                let since = recovery(&mut fields);
                Self::Subscribe { id, asked: SubscribeCommand { channel, token, since, features } }
            }
            "unsubscribe" => Self::Unsubscribe { id, channel },
            "history" => {
                let since = fields.get_mut("since").and_then(Value::as_object_mut).map(position);
                let limit = fields.get("limit").and_then(Value::as_i64).unwrap_or_default();
                let wanted =
                    ChannelHistoryQuery { limit, since, is_reverse: flag(&fields, "reverse") };
                Self::Channel { id, channel, what: ChannelCommand::History(wanted) }
            }
            "publish" => {
                Self::Channel { id, channel, what: ChannelCommand::Publish(published(line)) }
            }
            "presence" => Self::Channel { id, channel, what: ChannelCommand::Presence },
            "presence_stats" => Self::Channel { id, channel, what: ChannelCommand::PresenceStats },
            "ping" => Self::Ping { id },
            "send" => Self::Send,
            "rpc" => {
                let method = text(&mut fields, "method");
                match fields.remove("data") {
                    Some(Value::Object(data)) => {
                        Self::Rpc { id, method, data: RpcData::of(data, line, &["rpc", "data"]) }
                    }
                    None | Some(Value::Null) => Self::Rpc { id, method, data: RpcData::default() },
                    Some(
                        Value::Bool(_) | Value::Number(_) | Value::String(_) | Value::Array(_),
                    ) => Self::Refused { id, why: BAD_DATA },
                }
            }
            _ => return Err(wrong("There is no such command.")),
        })
    }
}

/// The data of `publish` as they were written; empty if there are none.
fn published(line: &[u8]) -> Vec<u8> {
    #[derive(Deserialize)]
    struct Said {
        publish: BTreeMap<String, Box<RawValue>>,
    }
    let data = serde_json::from_slice(line).ok().and_then(|mut it: Said| it.publish.remove("data"));
    data.map_or_else(Vec::new, |it| it.get().into())
}

/// The position to recover from, if the client requests recovery.
fn recovery(fields: &mut Map<String, Value>) -> Option<ClientPosition> {
    flag(fields, "recover").then(|| position(fields))
}

fn position(fields: &mut Map<String, Value>) -> ClientPosition {
    let offset = fields.get("offset").and_then(Value::as_u64).unwrap_or_default();
    let flag = fields.get("flag").and_then(Value::as_i64).unwrap_or_default();
    ClientPosition::new(text(fields, "epoch"), offset, flag)
}

fn flag(fields: &Map<String, Value>, name: &str) -> bool {
    fields.get(name).and_then(Value::as_bool).unwrap_or_default()
}

fn text(fields: &mut Map<String, Value>, name: &str) -> String {
    match fields.remove(name) {
        Some(Value::String(text)) => text,
        _none => String::new(),
    }
}

fn wrong(what: &str) -> Problem {
    MALFORMED_JSON.because(what)
}

#[cfg(test)]
mod tests {
    use entity::Offset;

    use super::*;

    #[test]
    fn commands_are_read() {
        let rpc = |fields| ClientCommand::Rpc {
            id: 2,
            method: "M".to_owned(),
            data: RpcData { fields, custom: None },
        };
        let data = Map::from_iter([("a".to_owned(), Value::from(1))]);
        let subscribe = |since| ClientCommand::Subscribe {
            id: 3,
            asked: SubscribeCommand {
                channel: "c".to_owned(),
                since,
                ..SubscribeCommand::default()
            },
        };
        let connect = |token: &str| ClientCommand::Connect {
            id: 1,
            token: token.to_owned(),
            positions: BTreeMap::new(),
        };
        let position =
            |is_needed| ClientPosition { epoch: "e".to_owned(), offset: Offset(7), is_needed };
        let cases = [
            ("{}", ClientCommand::Pong),
            (r#"{"id":1,"connect":{}}"#, connect("")),
            (r#"{"id":1,"connect":{"token":"t","name":"js"}}"#, connect("t")),
            (r#"{"id":2,"rpc":{"method":"M","data":{"a":1}}}"#, rpc(data)),
            (r#"{"rpc":{"method":"M"},"id":2}"#, rpc(Map::new())),
            (r#"{"id":3,"subscribe":{"channel":"c"}}"#, subscribe(None)),
            (
                r#"{"id":3,"subscribe":{"channel":"c","recover":true,"offset":7,"epoch":"e","flag":1}}"#,
                subscribe(Some(position(false))),
            ),
            (
                r#"{"id":3,"subscribe":{"channel":"c","recover":true,"offset":7,"epoch":"e","flag":3}}"#,
                subscribe(Some(position(true))),
            ),
            (r#"{"send":{"data":1}}"#, ClientCommand::Send),
            (r#"{"id":3,"subscribe":{"channel":"c","type":0}}"#, subscribe(None)),
            (r#"{"id":3,"publish":{"type":1}}"#, ClientCommand::Refused { id: 3, why: NO_MAPS }),
            (
                r#"{"id":4,"presence":{"channel":"c"}}"#,
                ClientCommand::Channel {
                    id: 4,
                    channel: "c".to_owned(),
                    what: ChannelCommand::Presence,
                },
            ),
            (
                r#"{"id":5,"rpc":{"method":"M","data":[]}}"#,
                ClientCommand::Refused { id: 5, why: BAD_DATA },
            ),
        ];
        for (line, expected) in cases {
            assert_eq!(ClientCommand::read(line.as_bytes()), Ok(expected), "{line}");
        }
    }

    #[test]
    fn arbitrary_input_is_a_command_or_refused() {
        let seeds = [
            r#"{"id":1,"connect":{"token":"t","name":"js"}}"#,
            r#"{"id":2,"rpc":{"method":"M","data":{"a":[1,-2.5,null,"\u00e9"]}}}"#,
            r#"{"id":3,"subscribe":{"channel":"c","recover":true,"offset":7,"epoch":"e"}}"#,
            r#"{"id":4,"history":{"channel":"c","since":{"offset":7,"epoch":"e"},"reverse":true}}"#,
            r#"{"id":5,"publish":{"channel":"c","data":{"a":1}}}"#,
            r#"{"send":{"data":1}}"#,
        ];
        fuzz::target("socket-command").seeds(seeds).run(|line| {
            match ClientCommand::read(line) {
                // The input of an operation survives a round trip through JSON.
                Ok(ClientCommand::Rpc { data: RpcData { fields: data, .. }, .. }) => {
                    let text = serde_json::to_vec(&data).expect("it was JSON");
                    assert_eq!(json::object(&text), Ok(data));
                }
                Ok(_) => {}
                Err(problem) => assert_eq!(problem.class.status, 400),
            }
        });
    }

    #[test]
    fn what_is_no_command_is_refused() {
        let lines = [
            "",
            "[]",
            "{",
            r#"{"id":1}"#,
            r#"{"id":0,"connect":{}}"#,
            r#"{"id":-1,"connect":{}}"#,
            r#"{"connect":{}}"#,
            r#"{"id":1,"connect":[]}"#,
            r#"{"id":1,"nothing":{}}"#,
            r#"{"id":1,"connect":{},"rpc":{}}"#,
            r#"{"id":1,"id":2,"rpc":{"method":"M"}}"#,
        ];
        for line in lines {
            assert!(ClientCommand::read(line.as_bytes()).is_err(), "{line}");
        }
    }
}
