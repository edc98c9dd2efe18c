//! Operations with an identity: tickets, log-in, linking, registration, and accounts without a password.

use std::marker::PhantomData;

use base::accounts::api::{
    AdmissionError, AdmitSession, Close, Credentials, CredentialsError, Digest, EndSession,
    FactorCode, FactorCodeError, FindOwner, HandleName, LABEL_CHARS_MAX, LoggedIn, Password,
    PasswordHash, PasswordWrongError, Profile, ProfileError, Proof, Register, RegisterError,
    RegistrationMode, ReleaseHandle, ReplacePasswordHash, Secret, StartSession, StartSessionError,
    Token, UserId, ValidatedRegistration,
};
use base::outcome::{PARTLY_DONE, UNFINISHED, await_messages, partly_done};
use base::sagas::api::Saga;
use entity::digest::{hex, sha256};
use entity::route::INVALID_INPUT;
use entity::{
    Id, Method, Operating, Operation, ProblemClass, Refusal, Route, Service, Stop, Time, data,
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::identities::api::{
    AddIdentity, IDENTITIES_MAX, IdentityError, IdentityId, IdentityOwnerId, IssueTicket,
    LinkTicket, LinkedIdentity, ListIdentities, NoteGeneratedPassword, NoteRegistration,
    PasswordlessError, ReadGeneratedPasswords, ReadIdentityUser, ReadRegistration, ReadTicket,
    RestoreTicket, SetTemporaryPassword, SpendNonce, TICKET_COOKIE, Ticket, TradeTicket,
    UnlinkAllIdentities, UnlinkIdentity, UnlinkSpareIdentity, UseTicket,
};

/// Starts a session for a browser that has returned from a provider with a linked identity.
#[data(secret)]
pub(super) struct LogInByIdentity {
    /// The cookies of the browser, at most as long as a header.
    cookie: Option<String>,
    /// What the list of sessions calls the new one, at most 100 characters. Empty when not given.
    label: Option<String>,
    /// For an account with a second factor: the code that the authenticator app shows, or a recovery code.
    code: Option<FactorCode>,
}

/// Links the identity with which the browser has returned from a provider to the caller's account.
#[data(secret)]
pub(super) struct LinkIdentity {
    /// The cookies of the browser, at most as long as a header.
    cookie: Option<String>,
    /// The password of the account.
    password: Password,
}

/// Issues a ticket for an issuer and subject that a provider has vouched for, and yields the value of its cookie.
///
/// # Errors
///
/// The identity does not answer.
pub fn issue_ticket(
    provider: &str,
    subject: [&str; 2],
    label: &str,
    cx: &mut Operating<'_>,
) -> Result<String, Stop> {
    let identity = IdentityId(digest_id(&subject));
    let label = label.chars().filter(|it| !it.is_control()).take(LABEL_CHARS_MAX).collect();
    let shown = LinkedIdentity { identity, provider: provider.to_owned(), label };
    let secret = hex(&cx.secret()?);
    cx.call(&identity, &IssueTicket { digest: Digest(sha256(secret.as_bytes())), shown })??;
    Ok(format!("{}.{secret}", identity.0))
}

/// Notes the nonce of an ID token of an issuer and subject until a time.
pub fn spend_nonce(
    subject: [&str; 2],
    nonce: &str,
    until: Time,
    cx: &mut Operating<'_>,
) -> Result<(), Stop> {
    let command = SpendNonce { nonce: digest_id(&[nonce]), until };
    Ok(cx.call(&IdentityId(digest_id(&subject)), &command)??)
}

fn digest_id(words: &[&str]) -> Id {
    let digest = sha256(words.join(" ").as_bytes());
    Id(u128::from_be_bytes(digest.as_chunks().0[0]))
}

impl Operation for LogInByIdentity {
    type Reply = LoggedIn;

    fn problems() -> Vec<ProblemClass> {
        let of_admission = [AdmissionError::PROBLEMS, FactorCodeError::PROBLEMS].concat();
        let of_account = [StartSessionError::PROBLEMS, ProfileError::PROBLEMS].concat();
        [IdentityError::PROBLEMS, &of_admission, &of_account, &[PARTLY_DONE]].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<LoggedIn, Stop> {
        let secret = Secret(cx.secret()?);
        let ticket = read_ticket(self.cookie.as_deref(), cx)?;
        let user = owner(&ticket, cx)?.map_or_else(|| complete_registration(&ticket, cx), Ok)?;
        let label = self.label.clone().unwrap_or_default();
        let start = StartSession { digest: secret.digest(), label };
        let proof = self.code.as_ref().map_or(Proof::None, |it| Proof::Code(it.digest()));
        let session = cx.call(&user, &AdmitSession { start, proof })??.session()?;
        // Only now, because a second factor takes two requests.
        let IssueTicket { digest, shown } = ticket.issued;
        if let Err(used) = cx.call(&shown.identity, &UseTicket { digest, user })? {
            cx.call(&user, &EndSession { session })?.ok();
            // A code stays spent.
            return Err(if self.code.is_some() { partly_done(used) } else { used.into() });
        }
        let handle = cx.ask(&user, &Profile {})?.map_err(partly_done)?.handle;
        Ok(LoggedIn::new(handle, Token { user, session, secret }))
    }
}

impl Operation for LinkIdentity {
    type Reply = LinkedIdentity;

    fn problems() -> Vec<ProblemClass> {
        let of_account = [PasswordWrongError::PROBLEMS, ProfileError::PROBLEMS].concat();
        [IdentityError::PROBLEMS, &of_account, &[PARTLY_DONE, UNFINISHED]].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<LinkedIdentity, Stop> {
        let user = UserId(cx.account()?);
        let ticket = read_ticket(self.cookie.as_deref(), cx)?;
        self.password.prove(user, cx)?;
        if owner(&ticket, cx)?.is_some_and(|it| it != user) {
            return Err(IdentityError::Taken.into());
        }
        let IssueTicket { digest, shown } = ticket.issued;
        let (owner, identity) = (IdentityOwnerId(user), shown.identity);
        let is_listed = |list: &[LinkedIdentity]| list.iter().any(|it| it.identity == identity);
        let listed = cx.ask(&owner, &ListIdentities {})??.identities;
        if listed.len() == IDENTITIES_MAX && !is_listed(&listed) {
            return Err(IdentityError::Full.into());
        }

        let spend = UseTicket { digest, user };
        if !restores_tickets(cx)? {
            cx.call(&identity, &spend)??;
            cx.call(&owner, &AddIdentity(shown.clone()))?.map_err(partly_done)?;
            return Ok(shown);
        }
        cx.call(&identity, &LinkTicket(spend))??;
        await_messages(cx, |cx| {
            let (mut lists, tickets) =
                cx.ask_both([(owner, ListIdentities {})], [(identity, ReadTicket(digest))])?;
            if is_listed(&lists.remove(0)?.identities) {
                return Ok(Some(()));
            }
            // The ticket comes back if another request has filled the list meanwhile.
            if tickets[0].is_ok() { Err(IdentityError::Full.into()) } else { Ok(None) }
        })?;
        Ok(shown)
    }
}

/// Whether a spent ticket comes back if what it was spent on fails. In a cluster of release 4 it does not, and an
/// operation sends each command itself.
fn restores_tickets(cx: &mut Operating<'_>) -> Result<bool, Stop> {
    Ok(cx.if_supported(Operating::require::<RestoreTicket>)?.is_some())
}

/// The identity and the secret in the cookie with the ticket.
fn ticket_cookie(cookies: Option<&str>) -> Option<(&str, &str)> {
    let mut pairs = cookies?.split(';').filter_map(|it| it.split_once('='));
    pairs.find(|it| it.0.trim() == TICKET_COOKIE)?.1.split_once('.')
}

pub(super) fn read_ticket(cookies: Option<&str>, cx: &mut Operating<'_>) -> Result<Ticket, Stop> {
    let (identity, secret) = ticket_cookie(cookies).ok_or(IdentityError::Ticket)?;
    let identity = IdentityId(identity.parse().or(Err(IdentityError::Ticket))?);
    Ok(cx.ask(&identity, &ReadTicket(Digest(sha256(secret.as_bytes()))))??)
}

/// The account that lists the identity of a ticket.
pub(super) fn owner(ticket: &Ticket, cx: &mut Operating<'_>) -> Result<Option<UserId>, Stop> {
    let Some(user) = ticket.user else { return Ok(None) };
    let listed = cx.ask(&IdentityOwnerId(user), &ListIdentities {})??.identities;
    Ok(listed.iter().any(|it| it.identity == ticket.issued.shown.identity).then_some(user))
}

// Registration with an identity in place of a password. It wraps the operation of `POST /v2/accounts`, so the site's mode of
// registration and its rate limits hold.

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
fn complete_registration(ticket: &Ticket, cx: &mut Operating<'_>) -> Result<UserId, Stop> {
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

// Operations of accounts without a password.
//
// Such an account has a generated password that is never revealed. A visit to its provider replaces that by a temporary one,
// so routes that ask for the password need not know of identities.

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
