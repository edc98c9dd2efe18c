//! Service definition of blocks: entities, events, and routes.

use base::accounts::api::AccountClosed;
use entity::route::Of;
use entity::{Method, Route, Service};

use crate::blocks::Blocker;
use crate::blocks::api::{
    Block, BlockerId, Mute, Unblock, UnblockAll, Unmute, UserBlocked, UserHidden, UserShown,
    UserUnblocked,
};
use crate::blocks::blocker::{MyBlocks, MyMutes};

/// Entities, events, routes of blocks.
pub fn service() -> Service {
    Service::new("blocks")
        .entity::<Blocker>()
        .publishes::<UserBlocked>()
        .publishes::<UserUnblocked>()
        .publishes::<UserHidden>()
        .publishes::<UserShown>()
        .on(|it: &AccountClosed| vec![(BlockerId(it.user), UnblockAll { is_last: false })])
        .route(Route::operation::<MyBlocks>(Method::Get, "/v2/me/blocks"))
        .route(Route::command::<Block>(Method::Put, "/v2/me/blocks/{user}", Of::Caller))
        .route(Route::command::<Unblock>(Method::Delete, "/v2/me/blocks/{user}", Of::Caller))
        .route(Route::operation::<MyMutes>(Method::Get, "/v2/me/mutes"))
        .route(Route::command::<Mute>(Method::Put, "/v2/me/mutes/{user}", Of::Caller))
        .route(Route::command::<Unmute>(Method::Delete, "/v2/me/mutes/{user}", Of::Caller))
}
