//! Settings of posts.

use entity::Setting;

use crate::posts::api::FOLLOWERS_INLINE_MAX;

/// Whether posts come into the public feed, which is shown to everyone: 1 for yes, 0 for no.
#[derive(Debug)]
pub enum PublicFeed {}

/// Above this many followers, posts are not pushed into their feeds but pulled when they look.
#[derive(Debug)]
pub enum PullAboveFollowers {}

impl Setting for PublicFeed {
    const NAME: &'static str = "posts.public_feed";
    const DEFAULT: u64 = 0;
    const MIN: u64 = 0;
    const MAX: u64 = 1;
}

impl Setting for PullAboveFollowers {
    const NAME: &'static str = "posts.pull_above_followers";
    const DEFAULT: u64 = 10_000;
    const MIN: u64 = FOLLOWERS_INLINE_MAX as u64;
    const MAX: u64 = 10_000_000;
}
