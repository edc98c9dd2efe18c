//! Webhooks: events that are sent to the operator's servers, and the functions that check writes.
//!
//! - [`api`]: contract, with all `refusals`
//! - `catalog`: entity with all webhooks and checks; `secret`: the form of signing secrets
//! - `log`: entity with the deliveries of one webhook, which enqueues a job for each attempt; `erasure`: removes those of
//!   deleted accounts and texts
//! - `operations`: requests that find a webhook by its name
//! - [`service`]: service definition
//! - `workload`: simulation workload

pub mod api;
mod catalog;
mod erasure;
mod log;
mod operations;
mod refusals;
mod secret;
mod service;
#[cfg(feature = "simulated")]
pub mod workload;

pub use service::service;
