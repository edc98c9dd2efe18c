//! Sagas: changes of several entities that take effect as a whole, or are compensated.
//!
//! A saga is a list of encoded commands with their compensations. A coordinator stores it, sends one command
//! after the other, and sends the compensations in reverse when one is refused.

pub mod api;
pub mod coordinator;
mod progress;
mod saga;
mod service;
#[cfg(feature = "simulated")]
pub mod workload;

pub use coordinator::{Coordinator, Ended, Outcome, Plan, Plans, Positions, Receipt};
pub use progress::{Phase, Progress};
pub use service::service;
