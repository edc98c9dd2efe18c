//! Errors of identities: HTTP status, stable code, and message.

use entity::refusals;

use crate::identities::api::IDENTITIES_MAX;

refusals! {
    /// Why an identity does not log in, or is not linked.
    pub IdentityError {
        Ticket => 403 "identity_ticket_invalid" "The log-in at the provider has expired or was used; begin again.",
        Unlinked => 404 "identity_unlinked" "No account has this identity. Register or log in, then link it.",
        Taken => 409 "identity_taken" "Another account has this identity; unlink it there first.",
        Full => 409 "identities_full" "An account has at most {IDENTITIES_MAX} identities; unlink one.",
    }
}
