//! Errors of realtime: HTTP status, stable code, and message.

use entity::refusals;

refusals! {
    /// Why a presence set is not updated.
    pub LeaseError {
        Expired => 409 "presence_lease_expired" "The lease has expired; enter all subscribers under a new one.",
    }
}
