//! Registration with an identity in place of a password. It wraps the operation of `POST /v2/accounts`, so the site's mode of
//! registration and its rate limits hold.

use std::marker::PhantomData;

use base::accounts::api::{
    Close, Credentials, Digest, FindOwner, HandleName, LABEL_CHARS_MAX, Password, PasswordHash,
    Register, RegisterError, RegistrationMode, ReleaseHandle, UserId, ValidatedRegistration,
};
use base::outcome::partly_done;
use base::sagas::api::Saga;
use entity::digest::sha256;
use entity::route::INVALID_INPUT;
use entity::{Method, Operating, Operation, ProblemClass, Refusal, Route, Service, Stop, Time};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::identities::api::{
    AddIdentity, IdentityError, IdentityOwnerId, IssueTicket, LinkedIdentity,
    NoteGeneratedPassword, NoteRegistration, PasswordlessError, ReadIdentityUser, ReadRegistration,
    RestoreTicket, Ticket, UnlinkAllIdentities, UseTicket,
};
use crate::identities::operations::{owner, read_ticket, restores_tickets, ticket_cookie};

/// Registers a user and logs them in.
#[derive(Clone, Deserialize, JsonSchema, Serialize)]
#[serde(deny_unknown_fields)]
struct Registration<O> {
    /// The handle it is to have: 3 to 30 characters of a-z, 0-9 and `_`. Capital letters become small.
    handle: HandleName,
    /// Its password: 8 to 128 characters. Only a client with the ticket of a log-in provider may leave it out.
    password: Option<Password>,
    /// The name of the first session, at most 100 characters. Empty when not given.
    #[schemars(length(max = LABEL_CHARS_MAX))]
    label: Option<String>,
    /// An invitation code. A site with open registration ignores it.
    invitation: Option<String>,
    /// On a site that approves accounts: why the user wants to join, at most 500 characters. Other sites ignore it.
    reason: Option<String>,
    /// The cookies of the browser, at most as long as a header.
    cookie: Option<String>,
    #[serde(skip)]
    mode: PhantomData<O>,
}

/// Has `POST /v2/accounts` run the operation `O`, for a password or for the ticket of an identity.
pub fn register_with<O: RegistrationMode>(services: &mut [Service]) {
    let routes = services.iter_mut().flat_map(|it| &mut it.routes);
    for plain in routes.filter(|it| (it.method, it.path) == (Method::Post, "/v2/accounts")) {
        let mut route = Route::operation::<Registration<O>>(plain.method, plain.path);
        (route.service, route.access, route.permission) =
            (plain.service, plain.access, plain.permission);
        *plain = route.named(plain.name).creates().header("Cookie", "cookie");
    }
}

/// As [`register_with`], for a site that is open to everyone.
pub fn register_openly(services: &mut [Service]) {
    register_with::<Register>(services);
}

impl<O: RegistrationMode> Operation for Registration<O> {
    type Reply = O::Reply;

    fn problems() -> Vec<ProblemClass> {
        [&O::problems()[..], IdentityError::PROBLEMS, PasswordlessError::PROBLEMS].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<O::Reply, Stop> {
        let Self { handle, password, label, invitation, reason, cookie, .. } = self.clone();
        let register = |password| O::from(Register { handle, password, label, invitation, reason });
        if let Some(password) = password {
            return register(password).run(cx);
        }
        let ticket = unlinked_ticket(cookie.as_deref(), cx)?;
        // A repeat under the same `Idempotency-Key` has the same seed only with the same ticket.
        let seed = Digest(sha256(&[cx.secret()?, ticket.issued.digest.0].concat()));
        let note = NoteRegistration { handle: self.handle.clone(), seed };
        if let Some(earlier) = begun(&ticket, cx)?.filter(|it| *it != note)
            && earlier.account(cx)?.is_some()
        {
            return Err(PasswordlessError::Registered.into());
        }
        let identity = ticket.issued.shown.identity;
        if restores_tickets(cx)? {
            let link = |applicant: &ValidatedRegistration, saga| link(&ticket, applicant, saga);
            let result = register(note.password(cx)?).run_with(&link, cx);
            if result.as_ref().err() == Some(&RegisterError::HandleTaken.into()) {
                // The step that was refused may be that of the ticket.
                read_ticket(cookie.as_deref(), cx)?;
            }
            return result;
        }
        cx.call(&identity, &note)??;
        let reply = register(note.password(cx)?).run(cx)?;
        link_first(ticket.issued, &note, cx).map_err(partly_done)?;
        Ok(reply)
    }
}

/// Reads the ticket of an identity with which an account may begin.
fn unlinked_ticket(cookies: Option<&str>, cx: &mut Operating<'_>) -> Result<Ticket, Stop> {
    if ticket_cookie(cookies).is_none() {
        let detail = "The input does not fit: missing field `password`.";
        return Err(Stop::Refused(INVALID_INPUT.because(detail)));
    }
    let ticket = read_ticket(cookies, cx)?;
    if owner(&ticket, cx)?.is_some() {
        return Err(IdentityError::Taken.into());
    }
    Ok(ticket)
}

/// Links the identity of a ticket to an account before it opens. The ticket comes last: from then on the identity is taken.
fn link(ticket: &Ticket, applicant: &ValidatedRegistration, saga: Saga) -> Saga {
    let (user, IssueTicket { digest, shown }) = (applicant.user, ticket.issued.clone());
    let (owner, identity) = (IdentityOwnerId(user), shown.identity);
    let generated = NoteGeneratedPassword(applicant.open.password_hash.clone());
    let restore = RestoreTicket { ticket: ticket.clone(), user };
    saga.step(&owner, &generated, &UnlinkAllIdentities {})
        .step(&owner, &AddIdentity(shown), &UnlinkAllIdentities {})
        .step(&identity, &UseTicket { digest, user }, &restore)
}

/// Links an identity to the new account, in a cluster of release 4. The ticket is used last, so that a repeat completes an interrupted request.
fn link_first(
    IssueTicket { digest, shown }: IssueTicket,
    note: &NoteRegistration,
    cx: &mut Operating<'_>,
) -> Result<(), Stop> {
    let (user, password_hash) = note.account(cx)?.ok_or(RegisterError::HandleTaken)?;
    list_identity(user, &password_hash, &shown, cx)?;
    let Err(refusal) = cx.call(&shown.identity, &UseTicket { digest, user })? else {
        return Ok(());
    };

    // A log-in may have used the ticket to complete this registration.
    if cx.ask(&shown.identity, &ReadIdentityUser {})? == Ok(user) {
        return Ok(());
    }
    // The ticket has ended meanwhile, so the account would have no way to log in.
    cx.call(&note.handle, &ReleaseHandle { account: user, until: Time(0) })??;
    cx.call(&user, &Close { password_hash })??;
    Err(refusal.into())
}

/// Links the identity of a ticket to the account that its interrupted registration has opened.
pub(super) fn complete_registration(
    ticket: &Ticket,
    cx: &mut Operating<'_>,
) -> Result<UserId, Stop> {
    let note = begun(ticket, cx)?.ok_or(IdentityError::Unlinked)?;
    let (user, password_hash) = note.account(cx)?.ok_or(IdentityError::Unlinked)?;
    list_identity(user, &password_hash, &ticket.issued.shown, cx)?;
    Ok(user)
}

fn list_identity(
    user: UserId,
    generated: &PasswordHash,
    shown: &LinkedIdentity,
    cx: &mut Operating<'_>,
) -> Result<(), Stop> {
    cx.call(&IdentityOwnerId(user), &NoteGeneratedPassword(generated.clone()))??;
    Ok(cx.call(&IdentityOwnerId(user), &AddIdentity(shown.clone()))??)
}

fn begun(ticket: &Ticket, cx: &mut Operating<'_>) -> Result<Option<NoteRegistration>, Stop> {
    let identity = ticket.issued.shown.identity;
    Ok(cx.ask(&identity, &ReadRegistration {})?.ok())
}

impl NoteRegistration {
    fn password(&self, cx: &mut Operating<'_>) -> Result<Password, Stop> {
        cx.sign(&format!("generated password {}", self.seed)).map(Password)
    }

    /// The account that this registration has opened, with its hash. The password tells it from another owner of the handle.
    fn account(&self, cx: &mut Operating<'_>) -> Result<Option<(UserId, PasswordHash)>, Stop> {
        let Ok(holder) = cx.ask(&self.handle, &FindOwner {})? else { return Ok(None) };
        let Ok(hash) = cx.ask(&holder.user, &Credentials {})? else { return Ok(None) };
        Ok(self.password(cx)?.matches(&hash, cx)?.then_some((holder.user, hash)))
    }
}
