//! Channels in namespaces: they have no service behind them, and belong to the operator's own back ends.
//!
//! Settings, tokens and server API are Centrifugo's. State is in the entities of [`base::realtime`].
//!
//! - `settings`: the tables `[realtime]` and `[[namespaces]]`
//! - `namespace`: options of a namespace, and permissions of clients
//! - `token`: connection and subscription tokens (JWT)
//! - `broker`: finds channels, publishes, and reads presence
//! - `presence`: keeps the subscribers of this node in the presence sets
//! - `connections`: connections by user, and orders for them from any node
//! - `server_api`: HTTP adapter at `/api`; `methods`: its methods

mod broker;
mod connections;
mod methods;
mod namespace;
mod presence;
mod server_api;
mod settings;
mod token;

pub(crate) use broker::{Broker, NamespacedChannel, json_line};
pub(crate) use connections::ConnectionRegistration;
pub(crate) use namespace::{ChannelAction, ClientRole};
pub(crate) use presence::PresenceGuard;
pub(crate) use server_api::{LEGACY_API, SERVER_API, serve_api};
pub(crate) use settings::RealtimeSettings;
pub(crate) use token::{RealtimeClaims, TokenError};
