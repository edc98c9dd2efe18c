//! Reactions: likes, shares (boosts) and bookmarks of posts, and threads of comments.
//!
//! The user's entity decides, and keeps what the user has reacted to. It tells the post's entity, which keeps the
//! other side: how many reactions there are, and whose. One message per change leads from the first to the second, so
//! both sets are equal once it has arrived.
//!
//! A comment is a post that answers a post. Its entity here places it below that one, and keeps the place when the
//! comment is deleted.
//!
//! - [`api`]: contract of reactions, with all `refusals`
//! - `reactor`: one user's reactions; `closing`: their removal with the account; `post`: the reactions to one post
//! - `comments`: the comments on one post; `totals`: numbers of reactions by kind
//! - `thread`: who may read a thread, and which comments it shows
//! - [`engagement`](mod@engagement): counts of many posts, and what the reader has done with them
//! - [`react`], [`reactors`], [`own_reactions`], [`post_comments`], [`ancestors`], [`remove_comment`]: operations
//! - `channel`: live channel of a post
//! - `notices`: what authors are told of
//! - `suspension`: suspended accounts leave the counts
//! - [`service`]: service definition
//! - `workload`, `comment_workload`: simulation workloads

pub mod ancestors;
pub mod api;
mod channel;
mod closing;
#[cfg(feature = "simulated")]
mod comment_workload;
mod comments;
pub mod engagement;
mod notices;
pub mod own_reactions;
mod post;
pub mod post_comments;
pub mod react;
mod reactor;
pub mod reactors;
mod refusals;
pub mod remove_comment;
mod service;
mod suspension;
mod thread;
mod totals;
#[cfg(feature = "simulated")]
pub mod workload;

pub use channel::{PostChannel, ThreadEvent};
pub use comments::{Below, Comment, CommentPlace, CommentsBelow, Uncounted};
pub use post::{Changes, Latest, Place, ReactedPost, ThreadChange, Users};
pub use reactor::{Given, GivenLatest, Reactor};
pub use service::service;
pub use thread::{Limited, Limits};
pub use totals::Totals;
