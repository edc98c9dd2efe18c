//! Channels in namespaces: they have no service behind them, and belong to the operator's own back ends.
//!
//! Settings, tokens and server API are Centrifugo's. State is in the entities of [`base::realtime`].

mod broker;
mod connections;
mod methods;
mod server_api;

pub(crate) use broker::{
    ChannelAction, ClientRole, NamespaceBroker, NamespacedChannel, PresenceGuard, RealtimeClaims,
    RealtimeSettings, RealtimeTokenError, json_line,
};
pub(crate) use connections::ConnectionRegistration;
pub(crate) use server_api::{LEGACY_API, SERVER_API, serve_api};
