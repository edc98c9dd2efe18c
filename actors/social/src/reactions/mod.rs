//! Reactions: likes, shares (boosts) and bookmarks of posts, and threads of comments.
//!
//! The user's entity decides, and keeps what the user has reacted to. It tells the post's entity, which keeps the
//! other side: how many reactions there are, and whose. One message per change leads from the first to the second, so
//! both sets are equal once it has arrived.
//!
//! A comment is a post that answers a post. Its entity here places it below that one, and keeps the place when the
//! comment is deleted.

pub mod api;
mod channel;
#[cfg(feature = "simulated")]
mod comment_workload;
pub mod operations;
mod post;
mod reactor;
mod service;
mod thread;
#[cfg(feature = "simulated")]
pub mod workload;

pub use channel::{PostChannel, ThreadEvent};
pub use post::{Changes, Latest, Place, ReactedPost, ThreadChange, Totals, Users};
pub use reactor::{Given, GivenLatest, Reactor};
pub use service::service;
pub use thread::{Below, Comment, CommentPlace, CommentsBelow, Limited, Limits, Uncounted};
