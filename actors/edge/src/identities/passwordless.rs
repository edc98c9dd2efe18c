//! Operations of accounts without a password.
//!
//! Such an account has a generated password that is never revealed. A visit to its provider replaces that by a temporary one,
//! so routes that ask for the password need not know of identities.

use base::accounts::api::{
    Credentials, CredentialsError, Password, PasswordHash, ProfileError, ReplacePasswordHash,
    UserId,
};
use base::outcome::{PARTLY_DONE, UNFINISHED, await_messages, partly_done};
use entity::digest::{hex, sha256};
use entity::{Operating, Operation, ProblemClass, Refusal, Stop, data};

use crate::identities::api::{
    IdentityError, IdentityId, IdentityOwnerId, IssueTicket, NoteGeneratedPassword,
    PasswordlessError, ReadGeneratedPasswords, SetTemporaryPassword, Ticket, TradeTicket,
    UnlinkIdentity, UnlinkSpareIdentity, UseTicket,
};
use crate::identities::operations::{owner, read_ticket, restores_tickets};

/// Asks whether the caller's account has a password.
#[data]
pub(super) struct ReadPasswordStatus {}

/// Whether an account has a password.
#[data]
pub(super) struct PasswordStatus {
    /// False if the account began with a provider or an external id, and its user has not set a password since.
    has_password: bool,
}

/// Gives an account without a password one for 10 minutes, after a visit to the provider of a linked identity.
#[data(secret)]
pub(super) struct IssueTemporaryPassword {
    /// The cookies of the browser, at most as long as a header.
    cookie: Option<String>,
}

/// A temporary password. An earlier one is void.
#[data]
pub(super) struct TemporaryPassword {
    /// Every route that asks for the password of the account takes it.
    password: Password,
}

/// Unlinks an identity: it no longer logs in. Sessions stay. An account without a password keeps its last identity.
#[data]
pub(super) struct Unlink {
    /// Which one.
    identity: IdentityId,
}

impl Operation for ReadPasswordStatus {
    type Reply = PasswordStatus;

    fn problems() -> Vec<ProblemClass> {
        ProfileError::PROBLEMS.to_vec()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<PasswordStatus, Stop> {
        Ok(PasswordStatus { has_password: generated_hash(UserId(cx.account()?), cx)?.is_none() })
    }
}

impl Operation for IssueTemporaryPassword {
    type Reply = TemporaryPassword;

    fn problems() -> Vec<ProblemClass> {
        [IdentityError::PROBLEMS, &Unlink::problems(), &[PARTLY_DONE, UNFINISHED]].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<TemporaryPassword, Stop> {
        let user = UserId(cx.account()?);
        let ticket = read_ticket(self.cookie.as_deref(), cx)?;
        if owner(&ticket, cx)? != Some(user) {
            return Err(PasswordlessError::Foreign.into());
        }
        let password = generate_password(&ticket, cx)?;
        let hash = password.hash(cx)?;
        let from = generated_hash(user, cx)?.ok_or(PasswordlessError::HasPassword)?;

        let IssueTicket { digest, shown } = ticket.issued;
        let spend = UseTicket { digest, user };
        if restores_tickets(cx)? {
            let password =
                SetTemporaryPassword(ReplacePasswordHash { from: from.clone(), to: hash });
            cx.call(&shown.identity, &TradeTicket { used: spend, password })??;
        } else {
            cx.call(&shown.identity, &spend)??;
            // Its expiry is scheduled before it is valid, so a crash cannot make it permanent.
            let to = cx.call(&IdentityOwnerId(user), &NoteGeneratedPassword(hash))??;
            cx.call(&user, &ReplacePasswordHash { from: from.clone(), to })??;
        }
        let current = await_messages(cx, |cx| {
            let current = cx.ask(&user, &Credentials {})?.map_err(partly_done)?;
            Ok(Some(current).filter(|it| *it != from))
        })?;
        // The account ignores the hash if its password has expired or changed meanwhile.
        if !password.matches(&current, cx)? {
            return Err(partly_done(CredentialsError::Changed));
        }
        Ok(TemporaryPassword { password })
    }
}

impl Operation for Unlink {
    type Reply = ();

    fn problems() -> Vec<ProblemClass> {
        [PasswordlessError::PROBLEMS, ProfileError::PROBLEMS].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<(), Stop> {
        let (user, unlink) = (UserId(cx.account()?), UnlinkIdentity { identity: self.identity });
        if generated_hash(user, cx)?.is_some() {
            return Ok(cx.call(&IdentityOwnerId(user), &UnlinkSpareIdentity(unlink))??);
        }
        Ok(cx.call(&IdentityOwnerId(user), &unlink)??)
    }
}

/// Generates a password. A repeat under the same `Idempotency-Key` gets the same one only with the same ticket.
fn generate_password(ticket: &Ticket, cx: &mut Operating<'_>) -> Result<Password, Stop> {
    Ok(Password(hex(&sha256(&[cx.secret()?, ticket.issued.digest.0].concat()))))
}

/// The password hash of an account, unless its user has chosen that password.
fn generated_hash(user: UserId, cx: &mut Operating<'_>) -> Result<Option<PasswordHash>, Stop> {
    // A hash is noted before the account gets it, so the account is read first.
    let hash = cx.ask(&user, &Credentials {})??;
    if hash == PasswordHash::NONE {
        return Ok(Some(hash));
    }
    let noted = cx.ask(&IdentityOwnerId(user), &ReadGeneratedPasswords {})??;
    Ok(noted.password_hashes.contains(&hash).then_some(hash))
}
