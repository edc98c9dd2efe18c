//! Rate limits: rules of operators, and counters that all nodes of a cluster share.
//!
//! A node decides about each request by itself, from its copy of a counter ([`Allowance`]). In the background it
//! tells the counter what it has let through, and learns what is left for it.
//!
//! - [`api`]: contract of counters and rules, with all `refusals`
//! - [`rule`]: a rule, and which values it may have
//! - [`network`], [`pattern`]: networks and routes as rules name them
//! - [`defaults`]: rules that hold when operators set no others
//! - [`meter`]: the algorithms: token bucket, leaky bucket, windows, log
//! - [`allowance`]: a node's copy of a counter
//! - `counter`: entity that counts for the whole cluster
//! - `rules`: entity with the operators' rules
//! - `tally`: entity that knows how often each rule was applied
//! - [`list_limits`]: an operation
//! - [`service`]: service definition
//! - `workload`: simulation workload

pub mod allowance;
pub mod api;
mod counter;
pub mod defaults;
pub mod list_limits;
pub mod meter;
pub mod network;
pub mod pattern;
mod refusals;
pub mod rule;
mod rules;
mod service;
mod tally;
#[cfg(feature = "simulated")]
pub mod workload;

pub use allowance::Allowance;
pub use counter::{Counter, Demand};
pub use rules::{Kept, RuleBook};
pub use service::service;
pub use tally::{Applied, Tally};
