//! Rate limits: rules of operators, and counters that all nodes of a cluster share.
//!
//! A node decides about each request by itself, from its copy of a counter ([`Allowance`]). In the background it
//! tells the counter what it has let through, and learns what is left for it.

pub mod api;
pub mod counter;
pub mod meter;
pub mod network;
pub mod rule;
pub mod rules;
mod service;
#[cfg(feature = "simulated")]
pub mod workload;

pub use counter::{Allowance, Counter, Demand};
pub use rules::{Applied, Kept, RuleBook, Tally};
pub use service::service;
