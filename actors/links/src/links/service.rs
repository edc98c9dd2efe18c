//! Service definition of links: entities, subscriptions, and routes.

use base::accounts::api::AccountClosed;
use entity::route::Of;
use entity::{Method, Route, Service};

use crate::links::api::{
    AbandonAll, DeleteLink, LinkOwnerId, LinkVisited, ReadLink, ReadStatistics,
};
use crate::links::owner::{ChangeLink, MyLinks};
use crate::links::redirect::{DrawLink, FollowLink, PATH};
use crate::links::shorten::{Shorten, ShortenMany};
use crate::links::{Link, Owner};

/// Entities, subscriptions, routes of links.
pub fn service() -> Service {
    let (one, code) = ("/v2/me/links/{code}", Of::Path("code"));
    let follow = Route::redirect::<FollowLink>(PATH).anyone();
    Service::new("links")
        .needs("accounts")
        .entity::<Link>()
        .entity::<Owner>()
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
