//! Client sessions: channels and requests, over a WebSocket at `/connection/websocket`, or over a stream and requests
//! where `WebSocket` connections are blocked.
//!
//! Centrifugo's client protocol, version 2, as JSON or Protobuf: `connect` with a token, `subscribe` with recovery,
//! `unsubscribe`, `history`, `publish`, `presence`, `refresh`, `rpc`, and pings. A channel is one that a service
//! declares, or one in a namespace; a method is the name of a route in `/openapi.json` (`operationId`), its data are
//! all fields of the route, parts of the path among them.

mod actor_session;
mod client;
mod command;
mod deflate;
mod disconnect;
mod encoding;
mod identity;
mod messages;
mod poller;
mod protobuf;
mod reply;
mod revocation;
mod session;
mod stream;
mod subscription;
mod transport;

pub(crate) use revocation::RevocationWatcher;
pub(crate) use stream::{EMULATION, HTTP_STREAM, SSE, emulate, http_stream, server_sent_events};
pub(crate) use transport::{PATH, upgrade};
