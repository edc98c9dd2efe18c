//! Feeds: new posts of the authors that a user follows.
//!
//! A feed keeps ids of posts, not posts: what it shows is read from the authors at the time of
//! reading, or a second before, so that a deleted post is soon gone everywhere. Posts come into a feed by being
//! pushed; those of authors with very many followers are pulled when the user looks.

pub mod api;
mod channel;
mod fan_out;
mod feed;
pub mod home_feed;
#[cfg(feature = "simulated")]
mod newcomer_workload;
mod old_layouts;
pub mod public_feed;
pub mod rank;
mod service;
#[cfg(feature = "simulated")]
pub mod workload;

pub use channel::{FeedChannel, FeedEvent};
pub use fan_out::{FanOut, SharedFrom, Task, Tasks};
pub use feed::{
    Arrivals, Feed, FeedItem, FollowedAuthors, Gap, GapEnds, Gaps, HiddenAuthor, HiddenAuthors,
    PulledFrom, Pushed, TakenIn,
};
pub use old_layouts::{FeedItemV1, FeedV1};
pub use service::service;
