//! URL shortener: short links that redirect, with expiry and statistics of their visits.
//!
//! A link is an entity under its code, so a code is claimed before it can be used, and never twice. Nodes redirect
//! from their memory, and count visits there; a second of visits reaches the link as one command.

pub mod code;
mod link;
pub mod owner;
mod types;
pub mod visit;
#[cfg(feature = "simulated")]
pub mod workload;

use base::accounts::api::AccountClosed;
use entity::builtin::prelude::*;

use crate::links::link::{DeleteLink, DrawLink, FollowLink, PATH, ReadLink};
use crate::links::owner::{ChangeLink, LinkOwner, MyLinks, Shorten, ShortenMany};
use crate::links::types::{AbandonAll, LinkOwnerId, LinkVisited, ReadStatistics};

pub use link::ShortLink;

/// The public interface, for other services and plugins.
pub mod api {
    pub use super::code::*;
    pub use super::link::*;
    pub use super::owner::*;
    pub use super::types::*;
    pub use super::visit::*;
}

pub fn service() -> Service {
    let (one, code) = ("/v2/me/links/{code}", Of::Path("code"));
    let follow = Route::redirect::<FollowLink>(PATH).anyone();
    Service::new("links")
        .needs("accounts")
        .entity::<ShortLink>()
        .entity::<LinkOwner>()
        .publishes::<LinkVisited>()
        .on(|it: &AccountClosed| vec![(LinkOwnerId(it.user), AbandonAll { is_last: false })])
        .route(follow.header("user-agent", "agent").header("referer", "referrer"))
        .route(Route::operation::<Shorten>(Method::Post, "/v2/me/links").creates())
        .route(Route::operation::<ShortenMany>(Method::Post, "/v2/me/links/batch").creates())
        .route(Route::operation::<MyLinks>(Method::Get, "/v2/me/links"))
        .route(Route::query::<ReadLink>(one, code))
        .route(Route::operation::<ChangeLink>(Method::Put, one))
        .route(Route::command::<DeleteLink>(Method::Delete, one, code))
        .route(
            Route::content::<DrawLink>("/v2/links/{code}/qr", "image/svg+xml")
                .anyone()
                .header("host", "host"),
        )
        .route(Route::query::<ReadStatistics>("/v2/me/links/{code}/visits", code))
}
