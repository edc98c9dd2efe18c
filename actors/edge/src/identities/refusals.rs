//! Errors of identities: HTTP status, stable code, and message.

use entity::refusals;

use crate::identities::api::IDENTITIES_MAX;

refusals! {
    /// Why an identity does not log in, or is not linked.
    pub IdentityError {
        Ticket => 403 "identity_ticket_invalid" "The log-in at the provider has expired or was used; begin again.",
        Unlinked => 404 "identity_unlinked" "No account has this identity. Register with it, or log in and link it.",
        Taken => 409 "identity_taken" "Another account has this identity; unlink it there first.",
        Full => 409 "identities_full" "An account has at most {IDENTITIES_MAX} identities; unlink one.",
    }

    /// Why a valid ID token of a native app yields no ticket.
    pub NonceError {
        #[retired]
        NotFinalized => 409 "cluster_not_finalized" "The cluster was being upgraded; send a new request.",
        Spent => 403 "identity_token_used" "This ID token was used already; get another one with a new nonce.",
    }

    /// Why a request about an account without a password is refused.
    pub PasswordlessError {
        #[retired]
        NotFinalized => 409 "cluster_not_finalized" "The cluster was being upgraded; send a new request.",
        Last => 409 "identity_last" "This identity is the only way to log in; set a password or link another identity first.",
        Foreign => 403 "identity_foreign" "This identity is not linked to your account; log in at the provider with one that is.",
        HasPassword => 409 "password_exists" "The account has a password; use that.",
        Registered => 409 "identity_registered" "An earlier registration with this identity has opened an account; log in with the provider.",
    }
}
