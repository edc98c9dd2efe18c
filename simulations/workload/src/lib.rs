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

pub use crate::chance::{Probability, Rng};
pub use call::{Call, CallOutcome};
pub use view::{QueryBackend, SettledWorld};
pub use work::{OperationFate, PendingOperations, Workload, WorkloadFactory, WorkloadSpec};
pub use wrong::{Violation, ViolationContext, holds};
