//! Blocks and mutes: whom a user does not want to see, or to be seen by.
//!
//! A block holds both ways; a mute only hides, and the muted user does not learn of it. One entity per user knows both,
//! and publishes whom the user sees no more: feeds and notifications follow that.

mod blocker;
#[cfg(feature = "simulated")]
pub mod workload;

use base::accounts::api::AccountClosed;
use entity::builtin::prelude::*;

use crate::blocks::blocker::{
    Block, Blocker, BlockerId, Mute, MyBlocks, MyMutes, Unblock, UnblockAll, Unmute, UserBlocked,
    UserHidden, UserShown, UserUnblocked,
};

pub mod api {
    pub use super::blocker::*;
}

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
