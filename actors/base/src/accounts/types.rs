//! Ids, limits, events, profiles, replies and refusals of accounts.

use std::time::Duration;

use entity::builtin::prelude::*;

use crate::accounts::handle_name::{ExternalId, HandleName};
use crate::custom::Custom;
use crate::sagas::api::SagaId;

event! {
    AccountOpened "accounts.opened"
    HandleChanged "accounts.handle_changed"
    AccountClosed "accounts.closed"
    AccountCustomChanged "accounts.custom_changed"
    AccountNameChanged "accounts.name_changed"
}

/// An account was opened: it has its handle.
#[data(json)]
pub struct AccountOpened {
    /// The account.
    pub user: UserId,
    /// Its handle.
    pub handle: HandleName,
}

/// An account has another handle.
#[data(json)]
pub struct HandleChanged {
    /// The account.
    pub user: UserId,
    /// The handle that it had.
    pub from: HandleName,
    /// Its handle from now on.
    pub to: HandleName,
}

/// An account was deleted. What other services keep of it is theirs to remove.
#[data(json)]
pub struct AccountClosed {
    /// The account.
    pub user: UserId,
    /// The handle that it had.
    pub handle: HandleName,
}

/// The custom fields of an account were set, changed or removed.
#[data(json)]
pub struct AccountCustomChanged {
    /// The account.
    pub user: UserId,
    /// The application's own fields from now on.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub custom: Option<Custom>,
}

/// An account has another display name or picture.
#[data(json, release = 5)]
pub struct AccountNameChanged {
    /// The account.
    pub user: UserId,
}

/// Names an account.
#[data(json)]
#[derive(Copy, Ord, PartialOrd)]
#[schemars(inline)]
pub struct UserId(pub Id);

impl UserId {
    pub const MIN: Self = Self(Id::MIN);

    /// The next id in order, at which the following page begins.
    #[must_use]
    pub fn next(self) -> Self {
        Self(Id(self.0.0.saturating_add(1)))
    }
}

/// Names a session within its account. Sessions that expire later have larger ids.
#[data(json)]
#[derive(Copy, Ord, PartialOrd)]
#[schemars(inline)]
pub struct SessionId(pub Id);

impl SessionId {
    pub fn expires_at(self) -> Time {
        self.0.time() + SESSION_TTL
    }
}

entity::key! { UserId(Id) SessionId(Id) }

/// How long a handle stays reserved. The two messages take milliseconds unless a shard has no leader, which must not
/// block a handle for long.
pub const RESERVATION_TTL: Duration = Duration::from_mins(1);

/// How long a released handle stays reserved for its former owner, so that links and mentions lead to no other account.
/// It is also the window of [`HANDLE_CHANGES_MAX`].
pub const HANDLE_KEPT: Duration = Duration::from_hours(30 * 24);

/// Most changes of the handle within [`HANDLE_KEPT`]. An account keeps no more than that many old handles from others.
pub const HANDLE_CHANGES_MAX: usize = 3;

/// How long a reset code is valid.
pub const RESET_TTL: Duration = Duration::from_hours(1);

/// Most attempts with a reset code. Then it is void.
pub const RESET_ATTEMPTS_MAX: u32 = 5;

/// How long a request of a deleted account may still take effect: it was admitted before the sessions ended, and is
/// retried for at most 2 minutes. Erasure makes a final pass after this time.
pub const CLOSED_SETTLES_AFTER: Duration = Duration::from_mins(5);

/// How long a session lasts, from its start.
pub const SESSION_TTL: Duration = Duration::from_hours(30 * 24);

/// Most sessions of one account. It bounds the account's storage, and the length of the list.
pub const SESSIONS_MAX: usize = 32;

/// Longest label of a session, in characters: one line of a list.
pub const LABEL_CHARS_MAX: usize = 100;

/// Longest password hash, in bytes. Those of argon2id with our parameters take about 100.
pub const PASSWORD_HASH_BYTES_MAX: usize = 256;

/// Longest name that is shown beside the handle, in characters.
pub const DISPLAY_NAME_CHARS_MAX: usize = 50;

/// Longest text of users about themselves, in characters.
pub const ABOUT_CHARS_MAX: usize = 500;

/// Most links of a profile.
pub const PROFILE_LINKS_MAX: usize = 4;

/// Longest label of a link, in characters.
pub const LINK_LABEL_CHARS_MAX: usize = 40;

/// Longest address of a link, in characters.
pub const LINK_URL_CHARS_MAX: usize = 2_048;

/// Shortest password, in characters of its normal form. Source: NIST SP 800-63B, 3.1.1.2.
pub const PASSWORD_CHARS_MIN: usize = 8;

/// Longest password, in characters as typed: hashing must not become work for free.
pub const PASSWORD_CHARS_MAX: usize = 128;

/// Longest name of the site in an authenticator app, in characters. The QR code stays easy to scan.
pub const ISSUER_CHARS_MAX: usize = 64;

/// A salted argon2id hash, at most [`PASSWORD_HASH_BYTES_MAX`] bytes. `Debug` does not show it.
#[data(json, secret)]
pub struct PasswordHash(pub String);

impl PasswordHash {
    /// The hash of an account that an application has created. No password matches it.
    pub const NONE: Self = Self(String::new());
}

/// Opens the account and begins to acquire its handle. Opening it again with the same handle changes
/// nothing, whatever the hash: hashes of one password differ by their salt.
#[data(json)]
pub struct Open {
    /// The handle it is to have.
    pub handle: HandleName,
    /// The hash of its password.
    pub password_hash: PasswordHash,
}

#[data]
#[derive(Copy)]
pub enum OpenAccountOutcome {
    /// This command has created the account.
    Now,
    /// The account existed already, perhaps with another password.
    Before,
}

#[data]
#[derive(Copy)]
pub enum HandleChange {
    /// The account has this handle already.
    Unchanged,
    /// A saga changes it.
    Begun(SagaId),
}

/// Replaces the password and ends all sessions and access keys. Refused if the account no longer has the hash `from`.
#[data]
pub struct ChangePassword {
    pub from: PasswordHash,
    pub to: PasswordHash,
}

/// The result of a `Reset`. A wrong code is a reply rather than a refusal, so that the failure count is committed.
#[data]
#[derive(Copy)]
pub enum ResetOutcome {
    /// The account has the new password.
    Done,
    /// The code is wrong or void.
    Wrong,
}

/// Deletes the account with its sessions, and releases its handle. Refused if it no longer has this hash.
#[data(json)]
pub struct Close {
    /// The account's expected password hash.
    pub password_hash: PasswordHash,
}

/// The stage of an account, from its opening on.
#[data]
#[derive(Copy)]
pub enum AccountStatus {
    /// It was never opened, or it was deleted.
    Nobody,
    /// It is acquiring its handle.
    Opening,
    /// It has an owner.
    Active,
    /// Its handle was taken. It stays so.
    Refused,
}

/// The public profile of an account, as lists show it. `UserProfile` has more.
#[data(json, version = 3)]
pub struct AccountProfile {
    /// The account.
    pub user: UserId,
    /// Its handle.
    pub handle: HandleName,
    /// When it became active.
    pub created_at: Time,
    /// Name that is shown beside the handle, at most 50 characters; the handle alone when there is none.
    pub display_name: Option<String>,
    /// The file with the user's picture.
    pub avatar: Option<Id>,
    /// Whether the user decides who follows.
    pub is_locked: bool,
    /// The application's own fields.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub custom: Option<Custom>,
}

#[data]
pub struct SessionList {
    /// Oldest first, at most 32.
    pub sessions: Vec<SessionView>,
}

/// A session, as its owner sees it.
#[data]
pub struct SessionView {
    pub session: SessionId,
    /// The name that its owner sees, at most 100 characters.
    pub label: String,
    pub created_at: Time,
    pub expires_at: Time,
}

/// Frees the id, if it leads to this account.
#[data]
pub struct ReleaseExternalId(pub UserId);

/// The application's own id of an account.
#[data(json)]
pub struct UserExternalId {
    /// The id.
    pub external_id: ExternalId,
}

refusals! {
    /// Why an account is not opened.
    pub OpenError {
        OtherHandle => 409 "account_other_handle" "The account was opened with another handle; use another Idempotency-Key.",
        PasswordHashSize { bytes: u64 } => 422 "account_password_hash_size" "The hash has {bytes} bytes; at most {PASSWORD_HASH_BYTES_MAX} fit.",
    }

    /// Why no session starts.
    pub StartSessionError {
        NotActive => 409 "account_not_active" "The account is not active; register it first.",
        // Released as a number of bytes: its name in JSON stays.
        LabelSize { #[serde(rename = "bytes")] chars: u64 } => 422 "session_label_size" "The label has {chars} characters; use at most {LABEL_CHARS_MAX}.",
    }

    /// Why a session is not ended.
    pub EndSessionError {
        Unknown => 404 "session_unknown" "There is no such session; it may have ended already.",
    }

    /// Why the caller's session is not refreshed or ended.
    pub OwnSessionError {
        Missing => 409 "session_missing" "These credentials belong to no session; a JWT is renewed and revoked by its issuer.",
        NotRefreshable => 409 "session_not_refreshable" "This token is short-lived or was replaced already; get a new one where it came from.",
        #[retired]
        NotFinalized => 409 "cluster_not_finalized" "The cluster was being upgraded; send a new request.",
    }

    /// Why a request about a user of an application is refused.
    pub ExternalUserError {
        HandleDiffers => 409 "external_handle_differs" "The user exists with another handle; leave out `handle`, or change it with PUT /v2/me/handle.",
        Ttl { seconds_max: u64 } => 422 "token_ttl" "A token lasts 1 to {seconds_max} seconds; change `ttl_seconds`.",
        #[retired]
        NotFinalized => 409 "cluster_not_finalized" "The cluster was being upgraded; send a new request.",
    }

    /// Why a token proves nothing. It is not told which part of it is wrong.
    pub VerifySessionError {
        Invalid => 401 "token_invalid" "The token has expired or was revoked; log in again.",
    }

    /// Why there is nothing to tell of an account.
    pub ProfileError {
        Unknown => 404 "user_unknown" "There is no such user.",
    }

    /// Why a profile stays as it is.
    pub PutProfileError {
        NotActive => 409 "account_not_active" "The account is not active; register it first.",
        DisplayNameSize { chars: u64 } => 422 "profile_name_size" "The name has {chars} characters; use at most {DISPLAY_NAME_CHARS_MAX}.",
        AboutSize { chars: u64 } => 422 "profile_about_size" "The text has {chars} characters; use at most {ABOUT_CHARS_MAX}.",
        LinkCount { count: u64 } => 422 "profile_link_count" "There are {count} links; give at most {PROFILE_LINKS_MAX}.",
        LinkLabelMissing => 422 "profile_link_label" "A link has no label; give it a short name.",
        LinkLabelSize { chars: u64 } => 422 "profile_link_label_size" "The label of a link has {chars} characters; use at most {LINK_LABEL_CHARS_MAX}.",
        LinkUrl => 422 "profile_link_url" "A link is no address of a web page; write it as https://example.org/page.",
        LinkUrlSize { chars: u64 } => 422 "profile_link_url_size" "The address of a link has {chars} characters; use at most {LINK_URL_CHARS_MAX}.",
        Blank => 422 "profile_text_blank" "A text has no visible character; write something, or leave it out.",
        LineBreak => 422 "profile_line_break" "A name, label or address has a line break; write it on one line.",
        ControlCharacter => 422 "profile_control_character" "A text has a control character that is not shown; leave it out.",
        Avatar => 409 "profile_avatar" "The file is no picture that can be shown, or it is still being processed; look at its state.",
        #[retired]
        NotFinalized => 409 "cluster_not_finalized" "The cluster was being upgraded; send a new request.",
        Outdated => 412 "version_outdated" "It has changed since you read it; read it again.",
    }

    /// Why a handle is not to be had.
    pub TakenError {
        Taken => 409 "handle_taken" "The handle is taken; choose another one.",
    }

    /// Why a handle has no owner.
    pub FindOwnerError {
        Unknown => 404 "handle_unknown" "There is no user with this handle.",
    }

    /// Why no session started.
    pub LogInError {
        CredentialsWrong => 401 "credentials_wrong" "Wrong handle or password.",
    }

    /// Why the right password starts no session.
    pub AdmissionError {
        Pending => 403 "account_pending" "The account waits for the approval of a moderator; try again later.",
        Suspended => 403 "account_suspended" "The account is suspended; contact the operator of the site.",
        SecondFactorRequired => 403 "second_factor_required" "The account has a second factor; log in with `code`, from the authenticator app or a recovery code.",
    }

    /// Why a code of the second factor is not accepted.
    pub FactorCodeError {
        Wrong => 403 "second_factor_wrong" "The code is wrong or was used already; enter the next one.",
        Locked { seconds: u64 } => 403 "second_factor_locked" "Too many codes were wrong; wait {seconds} seconds, or use a recovery code.",
        KeyLost => 403 "second_factor_key_lost" "The site cannot check codes of your app any more; use a recovery code, or ask its operator.",
    }

    /// Why the second factor stays as it is.
    pub SecondFactorError {
        NotActive => 409 "account_not_active" "The account is not active; register it first.",
        On => 409 "second_factor_on" "The account has a second factor already; turn it off first.",
        Off => 409 "second_factor_off" "The account has no second factor; set one up first.",
        #[retired]
        NotFinalized => 409 "cluster_not_finalized" "The cluster was being upgraded; send a new request.",
    }

    /// Why an authenticator app cannot call the site so.
    pub IssuerError {
        Size { chars: u64 } => 422 "second_factor_issuer_size" "The issuer has {chars} characters; use 1 to {ISSUER_CHARS_MAX}.",
    }

    /// Why no account may have a password.
    pub PasswordError {
        PasswordSize { chars: u64 } => 422 "password_size" "The password has {chars} characters; use {PASSWORD_CHARS_MIN} to {PASSWORD_CHARS_MAX}.",
        PasswordControl => 422 "password_control_character" "The password has a control character, such as a tab or a line end; leave it out.",
    }

    /// Why an account with a token does not do what needs its password as well.
    pub PasswordWrongError {
        PasswordWrong => 403 "password_wrong" "The password is wrong.",
    }

    /// Why an account keeps its password.
    pub CredentialsError {
        Changed => 409 "password_changed" "The password was changed meanwhile; try again with the new one.",
        PasswordHashSize { bytes: u64 } => 422 "account_password_hash_size" "The hash has {bytes} bytes; at most {PASSWORD_HASH_BYTES_MAX} fit.",
    }

    /// Why a reset code sets no password. It is not told which part is wrong.
    pub ResetError {
        ResetCodeWrong => 401 "reset_code_wrong" "The code is wrong for this handle, was used, or has expired; ask for a new one.",
    }

    /// Why an account keeps its handle.
    pub ChangeHandleError {
        NotActive => 409 "account_not_active" "The account is not active; register it first.",
        Running => 409 "handle_change_running" "The handle is being changed; try again in a moment.",
        Limit => 409 "handle_change_limit" "The handle was changed {HANDLE_CHANGES_MAX} times in 30 days; change it later.",
        HandleReserved => 422 "handle_reserved" "The handle is reserved, because it could be taken for that of the operators or for an address; choose another one.",
        HandleTaken => 409 "handle_taken" "The handle is taken; choose another one.",
        Unfinished => 503 "handle_change_unfinished" "The handle is not changed yet; repeat with the same Idempotency-Key.",
    }

    /// Why an account was not registered.
    pub RegisterError {
        HandleReserved => 422 "handle_reserved" "The handle is reserved, because it could be taken for that of the operators or for an address; choose another one.",
        HandleTaken => 409 "handle_taken" "The handle is taken; choose another one.",
        Opening => 503 "account_opening" "The account is not open yet; repeat with the same Idempotency-Key.",
    }
}
