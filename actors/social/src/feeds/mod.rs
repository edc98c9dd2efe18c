//! Feeds: new posts of the authors that a user follows.
//!
//! A feed keeps ids of posts, not posts: what it shows is read from the authors at the time of reading, or a second
//! before, so that a deleted post is soon gone everywhere. Posts come into a feed by being pushed; those of authors
//! with very many followers are pulled when the user reads the feed.

mod channel;
mod fan_out;
mod feed;
mod home_feed;
#[cfg(feature = "simulated")]
mod newcomer_workload;
mod old_layouts;
#[cfg(feature = "simulated")]
pub mod workload;

use base::accounts::api::AccountClosed;
use entity::builtin::prelude::*;

use crate::blocks::api::{UserHidden, UserShown};
use crate::feeds::channel::{FeedChannel, PublicChannel};
use crate::feeds::fan_out::FanOut;
use crate::feeds::feed::{
    AuthorFollowed, AuthorHidden, AuthorShown, AuthorUnfollowed, Feed, FeedId, ForgetAuthors,
};
use crate::feeds::home_feed::{HomeFeed, PublicPosts};
use crate::follows::api::{UserFollowed, UserUnfollowed};

pub mod api {
    pub use super::channel::*;
    pub use super::fan_out::*;
    pub use super::feed::*;
    pub use super::home_feed::*;
    pub use super::old_layouts::*;
}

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
