//! Service definition of feeds: entities, subscriptions, routes, and channels.

use base::accounts::api::AccountClosed;
use entity::{Method, Route, Service};

use crate::blocks::api::{UserHidden, UserShown};
use crate::feeds::api::{
    AuthorFollowed, AuthorHidden, AuthorShown, AuthorUnfollowed, FeedId, ForgetAuthors,
};
use crate::feeds::home_feed::HomeFeed;
use crate::feeds::public_feed::{PublicChannel, PublicPosts};
use crate::feeds::{FanOut, Feed, FeedChannel};
use crate::follows::api::{UserFollowed, UserUnfollowed};

/// Entities, subscriptions, routes, channels of feeds.
pub fn service() -> Service {
    Service::new("feeds")
        .entity::<Feed>()
        .entity::<FanOut>()
        .on(|it: &UserFollowed| vec![(FeedId(it.follower), AuthorFollowed { author: it.user })])
        .on(|it: &UserUnfollowed| vec![(FeedId(it.follower), AuthorUnfollowed { author: it.user })])
        .on(|it: &UserHidden| vec![(FeedId(it.reader), AuthorHidden { author: it.user })])
        .on(|it: &UserShown| vec![(FeedId(it.reader), AuthorShown { author: it.user })])
        .on(|it: &AccountClosed| vec![(FeedId(it.user), ForgetAuthors { is_last: false })])
        .route(Route::operation::<HomeFeed>(Method::Get, "/v2/me/feed"))
        .route(Route::operation::<PublicPosts>(Method::Get, "/v2/public/posts").anyone())
        .channel::<FeedChannel>()
        .channel::<PublicChannel>()
}
