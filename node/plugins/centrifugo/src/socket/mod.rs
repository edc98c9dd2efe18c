//! Client sessions: channels and requests, over a WebSocket at `/connection/websocket`, or over a stream and requests
//! where `WebSocket` connections are blocked.
//!
//! Centrifugo's client protocol, version 2, as JSON or Protobuf: `connect` with a token, `subscribe` with recovery,
//! `unsubscribe`, `history`, `publish`, `presence`, `refresh`, `rpc`, and pings. A channel is one that a service
//! declares, or one in a namespace; a method is the name of a route in `/openapi.json` (`operationId`), its data are
//! all fields of the route, parts of the path among them.
//!
//! - `upgrade`: WebSocket upgrade: origin check and limits
//! - `stream`: HTTP streams and server-sent events; `emulation`: requests with what their clients say
//! - `wire`: frames in both directions; `deflate`: their compression on a WebSocket
//! - `encoding`: commands and replies as JSON or Protobuf
//! - `command`: commands of clients, and their JSON
//! - `reply`: replies, and their JSON; `disconnect`: close codes
//! - `protobuf`: the same as Protobuf, by its `messages`
//! - `session`: one connection, from its first frame to its last; `requests`: what its commands do
//! - `identity`: `connect` and `refresh`; `channel_commands`: commands about channels
//! - `client`: authenticated client; `watchlist`: token revocation
//! - `rpc_key`: `Idempotency-Key` of a request
//! - `heartbeat`: pings, and when a silent connection ends
//! - `subscription`: subscription of one connection to a channel; `grant`: to one in a namespace

mod channel_commands;
mod client;
mod command;
mod deflate;
mod disconnect;
mod emulation;
mod encoding;
mod grant;
mod heartbeat;
mod identity;
mod messages;
mod protobuf;
mod reply;
mod requests;
mod rpc_key;
mod session;
mod stream;
mod subscription;
mod upgrade;
mod watchlist;
mod wire;

pub(crate) use emulation::{EMULATION, emulate};
pub(crate) use stream::{HTTP_STREAM, SSE, http_stream, server_sent_events};
pub(crate) use upgrade::{PATH, upgrade};
pub(crate) use watchlist::RevocationWatcher;
