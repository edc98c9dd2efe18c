//! Recommendations: people to follow, and posts and videos to see.
//!
//! A viewer entity keeps the history of an account, and passes each first view on to the post's entity, which counts views
//! and co-visits and reports to a chart. A request gathers candidates from these, the follow graph and trends, and ranks them.
//!
//! - [`api`]: contract of recommendations, with all `refusals`
//! - `heat`: view counts that decay; `audience`: the tastes of the viewers of a post
//! - `viewer`, `viewed_post`, `chart`: the entities; `top`: the bounded table of the latter two
//! - `suspension`: the views of suspended accounts leave the counts
//! - [`record`]: the operation that takes views
//! - [`recommend`]: the operation that recommends `people` and `posts` to a `reader`
//! - [`service`]: service definition
//! - `workload`: simulation workload

pub mod api;
mod audience;
mod chart;
mod heat;
mod people;
mod posts;
mod reader;
pub mod recommend;
pub mod record;
mod refusals;
mod service;
mod suspension;
mod top;
mod viewed_post;
mod viewer;
#[cfg(feature = "simulated")]
pub mod workload;

pub use service::service;
