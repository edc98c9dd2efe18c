//! Workloads: load on a simulated cluster, with an exact check.
//!
//! A workload knows of each of its operations whether it was done, refused, or has an unknown outcome. Its
//! check is exact for the first two and allows both for the third. Every service has one in its folder,
//! `workload.rs`; the simulator runs it among its faults.
//!
//! - [`work`]: the trait [`Workload`], and what helps to write one
//! - [`call`]: a request of a client, and what it learns
//! - [`view`]: what a check may ask in the end
//! - [`wrong`]: what a check finds
//! - [`model`]: a workload that compares a service with a sequential model
//! - [`oracles`]: the linearizability checker
//!
//! [`chance`] derives all random numbers from the seed.

pub mod call;
pub mod chance;
pub mod model;
pub mod oracles;
pub mod view;
pub mod work;
pub mod wrong;

pub use crate::chance::{Odds, Rng};
pub use call::{Call, Done};
pub use view::{Asked, View};
pub use work::{Fate, Load, Make, PendingOperations, Workload};
pub use wrong::{Under, Wrong, holds};
