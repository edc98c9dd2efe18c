//! Channels in namespaces: they have no service behind them, and belong to the operator's own back ends.
//!
//! Settings, tokens and server API are Centrifugo's. State is in the entities of [`base::realtime`].

mod broker;
mod connections;
mod methods;
mod server_api;

pub(crate) use broker::{
    Broker, ChannelAction, ClientRole, NamespacedChannel, PresenceGuard, RealtimeClaims,
    RealtimeSettings, TokenError, json_line,
};
pub(crate) use connections::ConnectionRegistration;
pub(crate) use server_api::{LEGACY_API, SERVER_API, serve_api};
