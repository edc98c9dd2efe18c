//! Posts: publishing, deletion, and delivery to followers (fan-out).
//!
//! One entity per author. It pushes a post into the feeds of its followers: by itself when they are
//! few, through the [fan-out](crate::feeds) when they are many, and not at all when they are very
//! many; then the followers pull it when they look.
//!
//! - [`api`]: contract of posts, with its `events` and all `refusals`
//! - `author`: one author, with its queries in `read` and its rows in `post`
//! - `access`: who may read which post; `pages`: lists of what a reader may read
//! - `attachment`: visibility of a post, and what is attached to it; `attach`: what authors attach; `file_uses`: its report
//! - `edit`: edits and their history; `pins`: pinned posts
//! - `followers`: list of followers; `index`: the author of each post
//! - `backfill`: posts from before the author knew a follower; `closing`: removal of all posts
//! - `take_down`: posts that moderators hide
//! - [`markup`]: links, mentions and hashtags in a text
//! - `notices`: what users are told of
//! - `shares`: posts of others that an author passes on
//! - `tag`: posts with one hashtag, which moderators may bar
//! - `old_layouts`: stored layouts of earlier releases
//! - `card`: posts as lists show them; `searchable`: posts and tags in the search index
//! - [`operations`] of `/v2/posts`, with [`new_post`]; [`tag_posts`], [`user_counts`]: further operations
//! - `channel`: live channel of an author's posts
//! - `suspension`: suspended accounts leave the counts; `lock`: locked accounts are private
//! - `migration`: commands of the steps that add rows after an upgrade
//! - [`service`]: service definition, with `settings`
//! - `workload` and `audience_workload`: simulation workloads

mod access;
pub mod api;
pub mod attach;
mod attachment;
#[cfg(feature = "simulated")]
mod audience_workload;
mod author;
mod backfill;
mod card;
mod channel;
mod closing;
mod edit;
mod events;
mod file_uses;
mod followers;
mod index;
mod lock;
pub mod markup;
mod migration;
pub mod new_post;
mod notices;
mod old_layouts;
pub mod operations;
mod pages;
mod pins;
mod post;
mod read;
mod refusals;
mod searchable;
mod service;
mod settings;
mod shares;
mod suspension;
mod tag;
pub mod tag_posts;
mod take_down;
pub mod user_counts;
#[cfg(feature = "simulated")]
pub mod workload;

pub use author::{Archive, Author, CommentArchive, Followers, PostChange, Posted, PulledPosts};
pub use channel::{PostEvent, PostsChannel};
pub use edit::{AddedReaders, Newcomers, Revisions};
pub use lock::Locked;
pub use pins::Pins;
pub use post::{Details, Post};
pub use service::service;
pub use shares::{SharedPosts, Shares};
pub use tag::{Barred, Tag, Tagged};
pub use take_down::TakenDown;
