//! Shared types of identities: ids, limits, replies and refusals.

use std::time::Duration;

use base::accounts::api::{Digest, HandleName, PasswordHash, ReplacePasswordHash, UserId};
use entity::builtin::prelude::*;

use crate::identities::owner::IdentityList;

/// Names an identity: 128 bits of the digest of its issuer and subject.
#[data(json)]
#[derive(Copy, Ord, PartialOrd)]
#[schemars(inline)]
pub struct IdentityId(pub Id);

/// Names the identities of an account.
#[data]
#[derive(Copy, Ord, PartialOrd)]
pub struct IdentityOwnerId(pub UserId);

entity::key! { IdentityId(Id) IdentityOwnerId(UserId) }

/// The cookie with the ticket of a browser that has returned from a provider.
pub const TICKET_COOKIE: &str = "roost_identity";

/// How long a ticket is valid: time to register.
pub const TICKET_TTL: Duration = Duration::from_mins(10);

/// Most identities of an account.
pub const IDENTITIES_MAX: usize = 10;

/// How long a temporary password is valid: time to fill in a form, or to visit another provider.
pub const TEMPORARY_PASSWORD_TTL: Duration = Duration::from_mins(10);

/// Most hashes of generated passwords that are kept: the first one, and one for each identity that may ask at the same time.
pub const GENERATED_PASSWORDS_MAX: usize = 1 + IDENTITIES_MAX;

/// An identity as its user sees it.
#[data(json)]
pub struct LinkedIdentity {
    /// Names it.
    pub identity: IdentityId,
    /// The name of its provider in the settings, at most 63 characters.
    pub provider: String,
    /// The mail address or user name there, at most 100 characters.
    pub label: String,
}

/// Notes that a browser has proved the identity. An earlier ticket is void.
#[data(json)]
pub struct IssueTicket {
    /// The digest of the secret of the browser.
    pub digest: Digest,
    /// What the provider has said.
    pub shown: LinkedIdentity,
}

/// Asks for what a ticket proves.
#[data]
pub struct ReadTicket(pub Digest);

/// A valid ticket.
#[data(json)]
pub struct Ticket {
    /// What it was issued with.
    pub issued: IssueTicket,
    /// Until when it is valid.
    pub expires_at: Time,
    /// The account that has linked the identity last.
    pub user: Option<UserId>,
}

/// Voids a ticket, and notes the account that it was used for.
#[data]
pub struct UseTicket {
    /// The digest of the secret of the browser.
    pub digest: Digest,
    /// The account.
    pub user: UserId,
}

/// As [`UseTicket`], and has the account list the identity. If that refuses, the ticket is valid again.
#[data(release = 5)]
pub struct LinkTicket(pub UseTicket);

/// Notes a temporary password as [`NoteGeneratedPassword`] does, and has the account take it.
#[data(release = 5)]
pub struct SetTemporaryPassword(pub ReplacePasswordHash);

/// Forgets the account of an identity, if it is this one.
#[data]
pub struct ReleaseIdentity(pub UserId);

/// Forgets the nonce of a token that has expired. The identity sends this to itself.
#[data]
pub struct ForgetNonce(pub Id);

/// Notes a registration before it opens its account, so that a log-in can complete it. The next use of a ticket forgets it.
#[data]
pub struct NoteRegistration {
    /// The handle of the account.
    pub handle: HandleName,
    /// The cluster's signature of this is the account's generated password.
    pub seed: Digest,
}

/// Lists an identity. A repeat changes nothing.
#[data]
pub struct AddIdentity(pub LinkedIdentity);

/// Unlinks an identity: it no longer logs in. Sessions stay. A repeat changes nothing.
#[data]
pub struct UnlinkIdentity {
    pub identity: IdentityId,
}

/// The identities of an account.
#[data]
#[derive(Default)]
pub struct IdentityList {
    /// At most [`IDENTITIES_MAX`], oldest first.
    #[serde(rename = "items")]
    pub identities: Vec<LinkedIdentity>,
}

/// As [`UnlinkIdentity`], but refuses to unlink the last identity.
#[data]
pub struct UnlinkSpareIdentity(pub UnlinkIdentity);

/// Notes the hash of a password that the user has not chosen. The first one is never revealed. Each later one is temporary:
/// after [`TEMPORARY_PASSWORD_TTL`] an account that has it returns to the first one. Yields the hash, because a repeat of a
/// request hashes with another salt.
#[data]
pub struct NoteGeneratedPassword(pub PasswordHash);

/// The generated passwords of an account. While it has one of them, it counts as having no password.
#[data]
#[derive(Default)]
pub struct GeneratedPasswords {
    /// At most [`GENERATED_PASSWORDS_MAX`], oldest first.
    pub password_hashes: Vec<PasswordHash>,
}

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
