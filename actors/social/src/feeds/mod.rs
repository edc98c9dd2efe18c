//! Feeds: new posts of the authors that a user follows.
//!
//! A feed keeps ids of posts, not posts: what it shows is read from the authors at the time of
//! reading, or a second before, so that a deleted post is soon gone everywhere. Posts come into a feed by being
//! pushed; those of authors with very many followers are pulled when the user looks.
//!
//! - [`api`]: contract of feeds, with all `refusals` and the [pagination cursor](cursor)
//! - `feed`: one user's feed, with its `window` of posts that were pushed lately, the `gaps` of authors whose
//!   earlier posts were not, the authors who are `hidden`, and the `newest` posts for a page
//! - `closing`: removal of all that with the account
//! - `fan_out`: one author's pushes to many feeds
//! - [`home_feed`]: an operation, which merges pushed posts and authors' own lists (`merge`, `sources`), reads the texts
//!   (`hydrate`) of its items (`home_item`), and may `rank` them
//! - `members_feed`: the same for users whom the reader need not follow
//! - [`public_feed`]: posts of all authors, for visitors without an account
//! - `channel`: live channel of a feed
//! - [`service`]: service definition; `old_layouts`: stored layouts of earlier releases
//! - `workload`, `newcomer_workload`: simulation workload

pub mod api;
mod channel;
mod closing;
pub mod cursor;
mod fan_out;
mod feed;
mod gaps;
mod hidden;
pub mod home_feed;
mod home_item;
mod hydrate;
mod members_feed;
pub mod merge;
#[cfg(feature = "simulated")]
mod newcomer_workload;
mod newest;
mod old_layouts;
pub mod public_feed;
pub mod rank;
mod refusals;
mod service;
mod sources;
mod window;
#[cfg(feature = "simulated")]
pub mod workload;

pub use channel::{FeedChannel, FeedEvent};
pub use fan_out::{FanOut, SharedFrom, Task, Tasks};
pub use feed::{Feed, FeedItem, FollowedAuthors, PulledFrom, Pushed};
pub use gaps::{Gap, GapEnds, Gaps, TakenIn};
pub use hidden::{HiddenAuthor, HiddenAuthors};
pub use old_layouts::{FeedItemV1, FeedV1};
pub use service::service;
pub use window::Arrivals;
