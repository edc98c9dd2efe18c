//! Sagas: changes of several entities that take effect as a whole, or are compensated.
//!
//! A saga is a list of encoded commands with their compensations. A coordinator stores it, sends one command
//! after the other, and sends the compensations in reverse when one is refused.
//!
//! - [`api`]: contract of sagas, with all `refusals`
//! - `saga`, `step`: declaration of a saga, and its steps
//! - `progress`: state machine of a saga, pure
//! - `coordinator`, `receipt`: the entities
//! - `ending`: operations wait for the end of a saga
//! - [`list_sagas`]: operations for operators
//! - [`service`]: service definition
//! - `workload`: simulation workload

pub mod api;
mod coordinator;
mod ending;
pub mod list_sagas;
mod progress;
mod receipt;
mod refusals;
mod saga;
mod service;
mod step;
#[cfg(feature = "simulated")]
pub mod workload;

pub use coordinator::{Coordinator, Ended, Outcome, Plan, Plans, Positions};
pub use progress::{Phase, Progress};
pub use receipt::Receipt;
pub use service::service;
