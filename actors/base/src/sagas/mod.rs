//! Sagas: changes of several entities that take effect as a whole, or are compensated.
//!
//! A saga is a list of encoded commands with their compensations. A coordinator stores it, sends one command
//! after the other, and sends the compensations in reverse when one is refused.
//!
//! Only accounts use them, and applications have workflows. A workflow cannot start while nodes of release 4 are in the
//! cluster, and a handle has to be changeable then. The coordinator also finishes the sagas that applications have stored.
//!
//! A saga sees neither replies nor the reasons of refusals. After each command the coordinator sends a second message to a
//! receipt: an entity without state that has the key of the target, and so its shard. Messages to one key keep their
//! order, also on the way back. So when the receipt answers and no refusal has come, the command was accepted.

pub mod coordinator;
mod progress;
mod saga;
#[cfg(feature = "simulated")]
pub mod workload;

use entity::builtin::prelude::*;

use crate::sagas::coordinator::{FindSaga, ListSagas, SagaReceipt};

pub use coordinator::{Positions, SagaCoordinator, SagaOutcome};
pub use progress::{SagaPhase, SagaProgress};

/// The public interface, for other services and plugins.
pub mod api {
    pub use super::coordinator::*;
    pub use super::saga::*;
}

pub fn service() -> Service {
    let jobs = Permission::of("jobs").read_only();
    Service::new("sagas")
        .entity::<SagaCoordinator>()
        .entity::<SagaReceipt>()
        .route(Route::operation::<ListSagas>(Method::Get, "/v2/operator/sagas").scope(jobs))
        .route(Route::operation::<FindSaga>(Method::Get, "/v2/operator/sagas/{saga}").scope(jobs))
}
