//! Trends: the hashtags and posts that many accounts use lately.
//!
//! Every hashtag and post has a counter, which events of posts and reactions tell who uses it. Votes lose weight as they
//! age. Counters tell one of two boards how they stand, and operations read the boards.

pub mod api;
mod board;
mod counter;
mod service;
pub mod trending;
#[cfg(feature = "simulated")]
pub mod workload;

pub use board::{Board, Leaders};
pub use counter::{Counter, Voters};
pub use service::service;
