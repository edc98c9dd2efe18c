//! Follows: the social graph, who follows whom.
//!
//! One entity per user, which publishes each change. Users who decide who follows them are asked first.

pub mod api;
mod follower;
pub mod operations;
mod people;
mod service;
#[cfg(feature = "simulated")]
pub mod workload;

pub use follower::{
    Changes, FollowBlocks, Follower, Follows, FollowsChannel, FollowsEvent, Rejecters, Requested,
    Requests, Since,
};
pub use service::service;
