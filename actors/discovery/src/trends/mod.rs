//! Trends: the hashtags and posts that many accounts use lately.
//!
//! Every hashtag and post has a counter, which events of posts and reactions tell who uses it. Votes lose weight as they
//! age. Counters tell one of two boards how they stand, and operations read the boards.
//!
//! - [`api`]: contract of trends
//! - [`subject`]: what can trend; [`score`]: votes that age
//! - `counter`, `board`: the entities
//! - [`trending`]: list operations
//! - [`service`]: service definition
//! - `workload`: simulation workload

pub mod api;
mod board;
mod counter;
pub mod score;
mod service;
pub mod subject;
pub mod trending;
#[cfg(feature = "simulated")]
pub mod workload;

pub use board::{Board, Leaders};
pub use counter::{Counter, Voters};
pub use service::service;
