//! Recommendations: people to follow, and posts and videos to see.
//!
//! A viewer entity keeps the history of an account, and passes each first view on to the post's entity, which counts views
//! and co-visits and reports to a chart. A request gathers candidates from these, the follow graph and trends, and ranks them.

pub mod api;
mod chart;
mod heat;
pub mod recommend;
mod service;
mod viewed_post;
pub mod viewer;
#[cfg(feature = "simulated")]
pub mod workload;

pub use service::service;
