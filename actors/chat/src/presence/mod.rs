//! Presence: whether a user is online or away, and when they were last seen.
//!
//! It follows from heartbeats, not from connections: a reconnect changes nothing, and neither do ten thousand.

#[cfg(feature = "simulated")]
mod oracle;
mod user;
#[cfg(feature = "simulated")]
pub mod workload;

use base::accounts::api::AccountClosed;
use entity::builtin::prelude::*;

use crate::presence::user::{
    ErasePresence, MyPresence, Presence, PresenceChannel, PresenceId, PresenceOfUsers,
    SendHeartbeat, SetPresenceAudience, SignOffDevice,
};

/// The public interface, for other services and plugins.
pub mod api {
    pub use super::user::*;
}

pub fn service() -> Service {
    const DEVICE: &str = "/v2/me/presence/devices/{device}";
    Service::new("presence")
        .needs("accounts")
        .entity::<Presence>()
        .on(|it: &AccountClosed| vec![(PresenceId(it.user), ErasePresence { is_last: false })])
        .route(Route::query::<MyPresence>("/v2/me/presence", Of::Caller))
        .route(Route::command::<SetPresenceAudience>(Method::Put, "/v2/me/presence", Of::Caller))
        .route(Route::command::<SendHeartbeat>(Method::Put, DEVICE, Of::Caller))
        .route(Route::command::<SignOffDevice>(Method::Delete, DEVICE, Of::Caller))
        .route(Route::operation::<PresenceOfUsers>(Method::Get, "/v2/presence"))
        .channel::<PresenceChannel>()
}
