//! Workloads: load on a simulated cluster, with an exact check.
//!
//! A [`Workload`] knows of each of its operations whether it was done, refused, or has an unknown outcome. Its check is
//! exact for the first two and allows both for the third. Every service has one in its folder, `workload.rs`; the
//! simulator runs it among its faults.
//!
//! [`model`] compares a service with a sequential model, and [`chance`] derives all random numbers from the seed.

pub mod call;
pub mod chance;
pub mod model;
pub mod oracles;
pub mod view;
pub mod work;
pub mod wrong;

pub use crate::chance::{Odds, Rng};
pub use call::{Call, Done};
pub use view::{QueryBackend, View};
pub use work::{Fate, Load, Make, PendingOperations, Workload};
pub use wrong::{Under, Wrong, holds};
