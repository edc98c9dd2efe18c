//! Service definition of presence: entity, routes, and channel.

use base::accounts::api::AccountClosed;
use entity::route::Of;
use entity::{Method, Route, Service};

use crate::presence::api::{
    ErasePresence, MyPresence, PresenceId, SendHeartbeat, SetPresenceAudience, SignOffDevice,
};
use crate::presence::user::Presence;
use crate::presence::watch::{PresenceChannel, PresenceOfUsers};

/// Entity, routes, channel of presence.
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
