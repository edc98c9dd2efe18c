//! Messages of the protocol as Protobuf, with the fields that the server knows. Others are passed over.

use std::collections::BTreeMap;

use prost::Message;

/// A command of a client: nothing but the id, or one of the other fields.
#[derive(Clone, PartialEq, Message)]
pub(super) struct Command {
    #[prost(uint64, tag = "1")]
    pub(super) id: u64,
    #[prost(message, optional, tag = "4")]
    pub(super) connect: Option<Connect>,
    #[prost(message, optional, tag = "5")]
    pub(super) subscribe: Option<Subscribe>,
    #[prost(message, optional, tag = "6")]
    pub(super) unsubscribe: Option<Channel>,
    #[prost(message, optional, tag = "7")]
    pub(super) publish: Option<Publish>,
    #[prost(message, optional, tag = "8")]
    pub(super) presence: Option<Channel>,
    #[prost(message, optional, tag = "9")]
    pub(super) presence_stats: Option<Channel>,
    #[prost(message, optional, tag = "10")]
    pub(super) history: Option<History>,
    #[prost(message, optional, tag = "11")]
    pub(super) ping: Option<Empty>,
    #[prost(message, optional, tag = "12")]
    pub(super) send: Option<Empty>,
    #[prost(message, optional, tag = "13")]
    pub(super) rpc: Option<Rpc>,
    #[prost(message, optional, tag = "14")]
    pub(super) refresh: Option<Token>,
    #[prost(message, optional, tag = "15")]
    pub(super) sub_refresh: Option<SubRefresh>,
}

/// A message without fields, or with fields of no use here.
#[derive(Clone, Copy, PartialEq, Message)]
pub(super) struct Empty {}

/// `ConnectRequest`.
#[derive(Clone, PartialEq, Message)]
pub(super) struct Connect {
    #[prost(string, tag = "1")]
    pub(super) token: String,
    #[prost(btree_map = "string, message", tag = "3")]
    pub(super) subs: BTreeMap<String, Subscribe>,
}

/// `RefreshRequest`.
#[derive(Clone, PartialEq, Message)]
pub(super) struct Token {
    #[prost(string, tag = "1")]
    pub(super) token: String,
}

/// `UnsubscribeRequest`, `PresenceRequest` and `PresenceStatsRequest`.
#[derive(Clone, PartialEq, Message)]
pub(super) struct Channel {
    #[prost(string, tag = "1")]
    pub(super) channel: String,
}

/// `SubscribeRequest`.
#[derive(Clone, PartialEq, Message)]
#[expect(clippy::struct_excessive_bools, reason = "the protocol has them")]
pub(super) struct Subscribe {
    #[prost(string, tag = "1")]
    pub(super) channel: String,
    #[prost(string, tag = "2")]
    pub(super) token: String,
    #[prost(bool, tag = "3")]
    pub(super) recover: bool,
    #[prost(string, tag = "6")]
    pub(super) epoch: String,
    #[prost(uint64, tag = "7")]
    pub(super) offset: u64,
    #[prost(bool, tag = "9")]
    pub(super) positioned: bool,
    #[prost(bool, tag = "10")]
    pub(super) recoverable: bool,
    #[prost(bool, tag = "11")]
    pub(super) join_leave: bool,
    #[prost(string, tag = "12")]
    pub(super) delta: String,
    #[prost(message, optional, tag = "13")]
    pub(super) tf: Option<Empty>,
    #[prost(int64, tag = "14")]
    pub(super) flag: i64,
    /// `type`: 0 for a stream.
    #[prost(int32, tag = "15")]
    pub(super) kind: i32,
}

/// `SubRefreshRequest`.
#[derive(Clone, PartialEq, Message)]
pub(super) struct SubRefresh {
    #[prost(string, tag = "1")]
    pub(super) channel: String,
    #[prost(string, tag = "2")]
    pub(super) token: String,
    /// `type`: 0 for a stream.
    #[prost(int32, tag = "3")]
    pub(super) kind: i32,
}

/// `PublishRequest`.
#[derive(Clone, PartialEq, Message)]
pub(super) struct Publish {
    #[prost(string, tag = "1")]
    pub(super) channel: String,
    #[prost(bytes = "vec", tag = "2")]
    pub(super) data: Vec<u8>,
    /// `type`: 0 for a stream.
    #[prost(int32, tag = "3")]
    pub(super) kind: i32,
}

/// `HistoryRequest`.
#[derive(Clone, PartialEq, Message)]
pub(super) struct History {
    #[prost(string, tag = "1")]
    pub(super) channel: String,
    #[prost(int32, tag = "7")]
    pub(super) limit: i32,
    #[prost(message, optional, tag = "8")]
    pub(super) since: Option<StreamPosition>,
    #[prost(bool, tag = "9")]
    pub(super) reverse: bool,
}

/// A position in a stream.
#[derive(Clone, PartialEq, Message)]
pub(super) struct StreamPosition {
    #[prost(uint64, tag = "1")]
    pub(super) offset: u64,
    #[prost(string, tag = "2")]
    pub(super) epoch: String,
}

/// `RPCRequest`.
#[derive(Clone, PartialEq, Message)]
pub(super) struct Rpc {
    #[prost(bytes = "vec", tag = "1")]
    pub(super) data: Vec<u8>,
    #[prost(string, tag = "2")]
    pub(super) method: String,
}

/// `EmulationRequest`. The session names its node.
#[derive(Clone, PartialEq, Message)]
pub(super) struct Emulation {
    #[prost(string, tag = "2")]
    pub(super) session: String,
    #[prost(bytes = "vec", tag = "3")]
    pub(super) data: Vec<u8>,
}

/// A message to a client. An empty one is a ping.
#[derive(Clone, PartialEq, Message)]
pub(super) struct Reply {
    #[prost(uint64, tag = "1")]
    pub(super) id: u64,
    #[prost(message, optional, tag = "2")]
    pub(super) error: Option<Error>,
    #[prost(message, optional, tag = "4")]
    pub(super) push: Option<Push>,
    #[prost(message, optional, tag = "5")]
    pub(super) connect: Option<Connected>,
    #[prost(message, optional, tag = "6")]
    pub(super) subscribe: Option<Subscribed>,
    #[prost(message, optional, tag = "7")]
    pub(super) unsubscribe: Option<Empty>,
    #[prost(message, optional, tag = "8")]
    pub(super) publish: Option<Empty>,
    #[prost(message, optional, tag = "9")]
    pub(super) presence: Option<Presence>,
    #[prost(message, optional, tag = "10")]
    pub(super) presence_stats: Option<PresenceStats>,
    #[prost(message, optional, tag = "11")]
    pub(super) history: Option<Past>,
    #[prost(message, optional, tag = "12")]
    pub(super) ping: Option<Empty>,
    #[prost(message, optional, tag = "13")]
    pub(super) rpc: Option<Served>,
    #[prost(message, optional, tag = "14")]
    pub(super) refresh: Option<Refreshed>,
    #[prost(message, optional, tag = "15")]
    pub(super) sub_refresh: Option<SubRefreshed>,
}

/// Why a command has failed.
#[derive(Clone, PartialEq, Message)]
pub(super) struct Error {
    #[prost(uint32, tag = "1")]
    pub(super) code: u32,
    #[prost(string, tag = "2")]
    pub(super) message: String,
    #[prost(bool, tag = "3")]
    pub(super) temporary: bool,
}

/// A message that is no reply. It has no `id`: clients take it for the number of a channel, and drop the push.
#[derive(Clone, PartialEq, Message)]
pub(super) struct Push {
    #[prost(string, tag = "2")]
    pub(super) channel: String,
    #[prost(message, optional, tag = "4")]
    pub(super) publication: Option<Publication>,
    #[prost(message, optional, tag = "5")]
    pub(super) join: Option<JoinOrLeave>,
    #[prost(message, optional, tag = "6")]
    pub(super) leave: Option<JoinOrLeave>,
    #[prost(message, optional, tag = "7")]
    pub(super) unsubscribe: Option<Unsubscribe>,
    #[prost(message, optional, tag = "11")]
    pub(super) disconnect: Option<Disconnect>,
}

/// An item of a channel.
#[derive(Clone, PartialEq, Message)]
pub(super) struct Publication {
    #[prost(bytes = "vec", tag = "4")]
    pub(super) data: Vec<u8>,
    #[prost(message, optional, tag = "5")]
    pub(super) info: Option<ClientInfo>,
    #[prost(uint64, tag = "6")]
    pub(super) offset: u64,
    #[prost(btree_map = "string, string", tag = "7")]
    pub(super) tags: BTreeMap<String, String>,
    #[prost(bool, tag = "8")]
    pub(super) delta: bool,
}

/// A connection, as other subscribers see it.
#[derive(Clone, PartialEq, Message)]
pub(super) struct ClientInfo {
    #[prost(string, tag = "1")]
    pub(super) user: String,
    #[prost(string, tag = "2")]
    pub(super) client: String,
    #[prost(bytes = "vec", tag = "3")]
    pub(super) conn_info: Vec<u8>,
    #[prost(bytes = "vec", tag = "4")]
    pub(super) chan_info: Vec<u8>,
}

/// `Join` and `Leave`.
#[derive(Clone, PartialEq, Message)]
pub(super) struct JoinOrLeave {
    #[prost(message, optional, tag = "1")]
    pub(super) info: Option<ClientInfo>,
}

/// A subscription ends.
#[derive(Clone, PartialEq, Message)]
pub(super) struct Unsubscribe {
    #[prost(uint32, tag = "2")]
    pub(super) code: u32,
    #[prost(string, tag = "3")]
    pub(super) reason: String,
}

/// A connection ends that has no other way to say why.
#[derive(Clone, PartialEq, Message)]
pub(super) struct Disconnect {
    #[prost(uint32, tag = "1")]
    pub(super) code: u32,
    #[prost(string, tag = "2")]
    pub(super) reason: String,
}

/// `ConnectResult`.
#[derive(Clone, PartialEq, Message)]
pub(super) struct Connected {
    #[prost(string, tag = "1")]
    pub(super) client: String,
    #[prost(string, tag = "2")]
    pub(super) version: String,
    #[prost(bool, tag = "3")]
    pub(super) expires: bool,
    #[prost(uint32, tag = "4")]
    pub(super) ttl: u32,
    #[prost(btree_map = "string, message", tag = "6")]
    pub(super) subs: BTreeMap<String, Subscribed>,
    #[prost(uint32, tag = "7")]
    pub(super) ping: u32,
    #[prost(bool, tag = "8")]
    pub(super) pong: bool,
    #[prost(string, tag = "9")]
    pub(super) session: String,
    #[prost(string, tag = "10")]
    pub(super) node: String,
}

/// `SubscribeResult`.
#[derive(Clone, PartialEq, Message)]
#[expect(clippy::struct_excessive_bools, reason = "the protocol has them")]
pub(super) struct Subscribed {
    #[prost(bool, tag = "1")]
    pub(super) expires: bool,
    #[prost(uint32, tag = "2")]
    pub(super) ttl: u32,
    #[prost(bool, tag = "3")]
    pub(super) recoverable: bool,
    #[prost(string, tag = "6")]
    pub(super) epoch: String,
    #[prost(message, repeated, tag = "7")]
    pub(super) publications: Vec<Publication>,
    #[prost(bool, tag = "8")]
    pub(super) recovered: bool,
    #[prost(uint64, tag = "9")]
    pub(super) offset: u64,
    #[prost(bool, tag = "10")]
    pub(super) positioned: bool,
    #[prost(bool, tag = "12")]
    pub(super) was_recovering: bool,
    #[prost(bool, tag = "13")]
    pub(super) delta: bool,
}

/// `SubRefreshResult`.
#[derive(Clone, PartialEq, Message)]
pub(super) struct SubRefreshed {
    #[prost(bool, tag = "1")]
    pub(super) expires: bool,
    #[prost(uint32, tag = "2")]
    pub(super) ttl: u32,
}

/// `PresenceResult`.
#[derive(Clone, PartialEq, Message)]
pub(super) struct Presence {
    #[prost(btree_map = "string, message", tag = "1")]
    pub(super) presence: BTreeMap<String, ClientInfo>,
}

/// `PresenceStatsResult`.
#[derive(Clone, PartialEq, Message)]
pub(super) struct PresenceStats {
    #[prost(uint32, tag = "1")]
    pub(super) num_clients: u32,
    #[prost(uint32, tag = "2")]
    pub(super) num_users: u32,
}

/// `HistoryResult`.
#[derive(Clone, PartialEq, Message)]
pub(super) struct Past {
    #[prost(message, repeated, tag = "1")]
    pub(super) publications: Vec<Publication>,
    #[prost(string, tag = "2")]
    pub(super) epoch: String,
    #[prost(uint64, tag = "3")]
    pub(super) offset: u64,
}

/// `RPCResult`.
#[derive(Clone, PartialEq, Message)]
pub(super) struct Served {
    #[prost(bytes = "vec", tag = "1")]
    pub(super) data: Vec<u8>,
}

/// `RefreshResult`.
#[derive(Clone, PartialEq, Message)]
pub(super) struct Refreshed {
    #[prost(string, tag = "2")]
    pub(super) version: String,
    #[prost(bool, tag = "3")]
    pub(super) expires: bool,
    #[prost(uint32, tag = "4")]
    pub(super) ttl: u32,
}
