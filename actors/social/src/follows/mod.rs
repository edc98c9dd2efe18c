//! Follows: the social graph, who follows whom.
//!
//! One entity per user, which publishes each change. Users who decide who follows them are asked first.
//!
//! - [`api`]: contract of follows, with all `refusals`
//! - `follower`: one user's follows, with `requests`, `rejections` and `blocks`; `closing`: their removal
//! - `people`: profiles of users in lists
//! - [`follow_user`], [`lists`], [`relationship`], [`remove_follower`]: operations
//! - `notices`: what users are told of
//! - `channel`: live channel of follows
//! - `suspension`: suspended accounts leave the counts
//! - [`service`]: service definition
//! - `workload`: simulation workload

pub mod api;
mod blocks;
mod channel;
mod closing;
pub mod follow_user;
mod follower;
pub mod lists;
mod notices;
mod people;
mod refusals;
mod rejections;
pub mod relationship;
pub mod remove_follower;
mod requests;
mod service;
mod suspension;
#[cfg(feature = "simulated")]
pub mod workload;

pub use blocks::FollowBlocks;
pub use channel::{FollowsChannel, FollowsEvent};
pub use follower::{Changes, Follower, Follows, Since};
pub use rejections::Rejecters;
pub use requests::{Requested, Requests};
pub use service::service;
