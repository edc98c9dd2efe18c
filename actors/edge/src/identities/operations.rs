//! Operations with an identity: tickets, log-in, linking, registration, and accounts without a password.

use std::marker::PhantomData;

use base::accounts::api::{
    AdmissionError, AdmitSession, Close, Credentials, CredentialsError, EndSession, FactorCode,
    FactorCodeError, FindOwner, HandleName, LABEL_CHARS_MAX, LoggedIn, Password, PasswordHash,
    PasswordWrongError, Profile, ProfileError, Register, RegisterError, RegistrationMode,
    ReleaseHandle, ReplacePasswordHash, SecondCredential, StartSession, StartSessionError, Token,
    TokenDigest, TokenSecret, UserId, ValidatedRegistration,
};
use base::outcome::{PARTLY_DONE, UNFINISHED, await_messages, partly_done};
use base::sagas::api::Saga;
use entity::builtin::prelude::*;
use entity::digest::{hex, sha256};
use entity::route::INVALID_INPUT;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::identities::identity::{
    AddIdentity, IDENTITIES_MAX, IdentityError, IdentityId, IdentityOwnerId, IssueTicket,
    LinkTicket, LinkedIdentity, ListIdentities, LoginTicket, NoteGeneratedPassword,
    NoteRegistration, PasswordlessError, ReadGeneratedPasswords, ReadIdentityUser,
    ReadRegistration, ReadTicket, RestoreTicket, SetTemporaryPassword, SpendNonce, TICKET_COOKIE,
    TradeTicket, UnlinkAllIdentities, UnlinkIdentity, UnlinkSpareIdentity, UseTicket,
};

/// Issues a ticket for an issuer and subject that a provider has vouched for, and returns the value of its cookie.
pub async fn issue_ticket(
    provider: &str,
    subject: [&str; 2],
    label: &str,
    cx: &RequestContext,
) -> Result<String, Problem> {
    let identity = IdentityId(digest_id(&subject));
    let label = label.chars().filter(|it| !it.is_control()).take(LABEL_CHARS_MAX).collect();
    let shown = LinkedIdentity { identity, provider: provider.to_owned(), label };
    let secret = hex(&cx.secret().await?);
    cx.call(&identity, &IssueTicket { digest: TokenDigest(sha256(secret.as_bytes())), shown })
        .await?;
    Ok(format!("{}.{secret}", identity.0))
}

/// Notes the nonce of an ID token of an issuer and subject until a time.
pub async fn spend_nonce(
    subject: [&str; 2],
    nonce: &str,
    until: Time,
    cx: &RequestContext,
) -> Result<(), Problem> {
    let command = SpendNonce { nonce: digest_id(&[nonce]), until };
    cx.call(&IdentityId(digest_id(&subject)), &command).await
}

fn digest_id(words: &[&str]) -> Id {
    let digest = sha256(words.join(" ").as_bytes());
    Id(u128::from_be_bytes(digest.as_chunks().0[0]))
}

/// Starts a session for a browser that has returned from a provider with a linked identity.
#[operation(errors(
    IdentityError,
    AdmissionError,
    FactorCodeError,
    StartSessionError,
    ProfileError,
    PARTLY_DONE
))]
#[json(secret)]
async fn log_in_by_identity(
    cx: &RequestContext,
    /// The cookies of the browser, at most as long as a header.
    cookie: Option<String>,
    /// What the list of sessions calls the new one, at most 100 characters. Empty when not given.
    label: Option<String>,
    /// For an account with a second factor: the code that the authenticator app shows, or a recovery code.
    code: Option<FactorCode>,
) -> Result<LoggedIn, Problem> {
    let secret = TokenSecret(cx.secret().await?);
    let ticket = read_ticket(cookie.as_deref(), cx).await?;
    let user = match owner(&ticket, cx).await? {
        Some(user) => user,
        None => complete_registration(&ticket, cx).await?,
    };
    let start = StartSession { digest: secret.digest(), label: label.unwrap_or_default() };
    let proof =
        code.as_ref().map_or(SecondCredential::None, |it| SecondCredential::Code(it.digest()));
    let session = cx.call(&user, &AdmitSession { start, proof }).await?.session()?;
    // The ticket is spent only now, because a second factor takes two requests.
    let IssueTicket { digest, shown } = ticket.issued;
    if let Err(used) = cx.try_call(&shown.identity, &UseTicket { digest, user }).await? {
        cx.try_call(&user, &EndSession { session }).await?.ok();
        // A second-factor code stays spent, so the request is partly done.
        return Err(if code.is_some() { partly_done(used) } else { used.into() });
    }
    let handle = cx.try_ask(&user, &Profile {}).await?.map_err(partly_done)?.handle;
    Ok(LoggedIn::new(handle, Token { user, session, secret }))
}

/// Links the identity with which the browser has returned from a provider to the caller's account.
#[operation(errors(IdentityError, PasswordWrongError, ProfileError, PARTLY_DONE, UNFINISHED))]
#[json(secret)]
async fn link_identity(
    cx: &RequestContext,
    /// The cookies of the browser, at most as long as a header.
    cookie: Option<String>,
    /// The password of the account.
    password: Password,
) -> Result<LinkedIdentity, Problem> {
    let user = UserId(cx.account()?);
    let ticket = read_ticket(cookie.as_deref(), cx).await?;
    password.prove(user, cx).await?;
    if owner(&ticket, cx).await?.is_some_and(|it| it != user) {
        return Err(IdentityError::Taken.into());
    }
    let IssueTicket { digest, shown } = ticket.issued;
    let (owner, identity) = (IdentityOwnerId(user), shown.identity);
    let is_listed = |list: &[LinkedIdentity]| list.iter().any(|it| it.identity == identity);
    let listed = cx.ask(&owner, &ListIdentities {}).await?.identities;
    if listed.len() == IDENTITIES_MAX && !is_listed(&listed) {
        return Err(IdentityError::Full.into());
    }

    let spend = UseTicket { digest, user };
    if !restores_tickets(cx).await? {
        cx.call(&identity, &spend).await?;
        cx.try_call(&owner, &AddIdentity(shown.clone())).await?.map_err(partly_done)?;
        return Ok(shown);
    }
    cx.call(&identity, &LinkTicket(spend)).await?;
    await_messages(cx, async || {
        let (mut lists, tickets) = join(
            cx.ask_many([(owner, ListIdentities {})]),
            cx.ask_many([(identity, ReadTicket(digest))]),
        )
        .await?;
        if is_listed(&lists.remove(0)?.identities) {
            return Ok(Some(()));
        }
        // The ticket is returned if another request has filled the list meanwhile.
        if tickets[0].is_ok() { Err(IdentityError::Full.into()) } else { Ok(None) }
    })
    .await?;
    Ok(shown)
}

/// Whether a spent ticket comes back if what it was spent on fails. In a cluster of release 4 it does not, and an
/// operation sends each command itself.
async fn restores_tickets(cx: &RequestContext) -> Result<bool, Problem> {
    Ok(cx.if_supported(async { cx.require::<RestoreTicket>() }).await?.is_some())
}

/// The identity and the secret in the cookie with the ticket.
fn ticket_cookie(cookies: Option<&str>) -> Option<(&str, &str)> {
    let mut pairs = cookies?.split(';').filter_map(|it| it.split_once('='));
    pairs.find(|it| it.0.trim() == TICKET_COOKIE)?.1.split_once('.')
}

async fn read_ticket(cookies: Option<&str>, cx: &RequestContext) -> Result<LoginTicket, Problem> {
    let (identity, secret) = ticket_cookie(cookies).ok_or(IdentityError::Ticket)?;
    let identity = IdentityId(identity.parse().or(Err(IdentityError::Ticket))?);
    cx.ask(&identity, &ReadTicket(TokenDigest(sha256(secret.as_bytes())))).await
}

/// The account that lists the identity of a ticket.
async fn owner(ticket: &LoginTicket, cx: &RequestContext) -> Result<Option<UserId>, Problem> {
    let Some(user) = ticket.user else { return Ok(None) };
    let listed = cx.ask(&IdentityOwnerId(user), &ListIdentities {}).await?.identities;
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

/// Makes `POST /v2/accounts` run the operation `O`, for a password or for the ticket of an identity.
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

    async fn run(&self, cx: &RequestContext) -> Result<O::Reply, Problem> {
        let Self { handle, password, label, invitation, reason, cookie, .. } = self.clone();
        let register = |password| O::from(Register { handle, password, label, invitation, reason });
        if let Some(password) = password {
            return register(password).run(cx).await;
        }
        let ticket = unlinked_ticket(cookie.as_deref(), cx).await?;
        // A repeat under the same `Idempotency-Key` has the same seed only with the same ticket.
        let seed = TokenDigest(sha256(&[cx.secret().await?, ticket.issued.digest.0].concat()));
        let note = NoteRegistration { handle: self.handle.clone(), seed };
        if let Some(earlier) = pending_registration(&ticket, cx).await?.filter(|it| *it != note)
            && earlier.account(cx).await?.is_some()
        {
            return Err(PasswordlessError::Registered.into());
        }
        let identity = ticket.issued.shown.identity;
        if restores_tickets(cx).await? {
            let link = |applicant: &ValidatedRegistration, saga| link(&ticket, applicant, saga);
            let result = register(note.password(cx).await?).run_with(&link, cx).await;
            if result.as_ref().err() == Some(&RegisterError::HandleTaken.into()) {
                // The step that was refused may be that of the ticket.
                read_ticket(cookie.as_deref(), cx).await?;
            }
            return result;
        }
        cx.call(&identity, &note).await?;
        let reply = register(note.password(cx).await?).run(cx).await?;
        link_first(ticket.issued, &note, cx).await.map_err(partly_done)?;
        Ok(reply)
    }
}

/// Reads the ticket of an identity with which an account may begin.
async fn unlinked_ticket(
    cookies: Option<&str>,
    cx: &RequestContext,
) -> Result<LoginTicket, Problem> {
    if ticket_cookie(cookies).is_none() {
        let detail = "The input does not fit: missing field `password`.";
        return Err(INVALID_INPUT.because(detail));
    }
    let ticket = read_ticket(cookies, cx).await?;
    if owner(&ticket, cx).await?.is_some() {
        return Err(IdentityError::Taken.into());
    }
    Ok(ticket)
}

/// Links the identity of a ticket to an account before it opens. The ticket comes last: from then on the identity is taken.
fn link(ticket: &LoginTicket, applicant: &ValidatedRegistration, saga: Saga) -> Saga {
    let (user, IssueTicket { digest, shown }) = (applicant.user, ticket.issued.clone());
    let (owner, identity) = (IdentityOwnerId(user), shown.identity);
    let generated = NoteGeneratedPassword(applicant.open.password_hash.clone());
    let restore = RestoreTicket { ticket: ticket.clone(), user };
    saga.step(&owner, &generated, &UnlinkAllIdentities {})
        .step(&owner, &AddIdentity(shown), &UnlinkAllIdentities {})
        .step(&identity, &UseTicket { digest, user }, &restore)
}

/// Links an identity to the new account, in a cluster of release 4. The ticket is used last, so that a repeat completes an interrupted request.
async fn link_first(
    IssueTicket { digest, shown }: IssueTicket,
    note: &NoteRegistration,
    cx: &RequestContext,
) -> Result<(), Problem> {
    let (user, password_hash) = note.account(cx).await?.ok_or(RegisterError::HandleTaken)?;
    list_identity(user, &password_hash, &shown, cx).await?;
    let Err(refusal) = cx.try_call(&shown.identity, &UseTicket { digest, user }).await? else {
        return Ok(());
    };

    // A log-in may have used the ticket to complete this registration.
    if cx.try_ask(&shown.identity, &ReadIdentityUser {}).await? == Ok(user) {
        return Ok(());
    }
    // The ticket has ended meanwhile, so the account would have no way to log in.
    cx.call(&note.handle, &ReleaseHandle { account: user, until: Time(0) }).await?;
    cx.call(&user, &Close { password_hash }).await?;
    Err(refusal.into())
}

/// Links the identity of a ticket to the account that its interrupted registration has opened.
async fn complete_registration(
    ticket: &LoginTicket,
    cx: &RequestContext,
) -> Result<UserId, Problem> {
    let note = pending_registration(ticket, cx).await?.ok_or(IdentityError::Unlinked)?;
    let (user, password_hash) = note.account(cx).await?.ok_or(IdentityError::Unlinked)?;
    list_identity(user, &password_hash, &ticket.issued.shown, cx).await?;
    Ok(user)
}

async fn list_identity(
    user: UserId,
    generated: &PasswordHash,
    shown: &LinkedIdentity,
    cx: &RequestContext,
) -> Result<(), Problem> {
    cx.call(&IdentityOwnerId(user), &NoteGeneratedPassword(generated.clone())).await?;
    cx.call(&IdentityOwnerId(user), &AddIdentity(shown.clone())).await
}

async fn pending_registration(
    ticket: &LoginTicket,
    cx: &RequestContext,
) -> Result<Option<NoteRegistration>, Problem> {
    let identity = ticket.issued.shown.identity;
    Ok(cx.try_ask(&identity, &ReadRegistration {}).await?.ok())
}

impl NoteRegistration {
    async fn password(&self, cx: &RequestContext) -> Result<Password, Problem> {
        cx.sign(&format!("generated password {}", self.seed)).await.map(Password)
    }

    /// The account that this registration has opened, with its hash. The password distinguishes it from another owner of the
    /// handle.
    async fn account(
        &self,
        cx: &RequestContext,
    ) -> Result<Option<(UserId, PasswordHash)>, Problem> {
        let Ok(holder) = cx.try_ask(&self.handle, &FindOwner {}).await? else { return Ok(None) };
        let Ok(hash) = cx.try_ask(&holder.user, &Credentials {}).await? else { return Ok(None) };
        Ok(self.password(cx).await?.matches(&hash, cx).await?.then_some((holder.user, hash)))
    }
}

// Operations of accounts without a password.
//
// Such an account has a generated password that is never revealed. A visit to its provider replaces that by a temporary
// one, so routes that require the password need not know of identities.

/// Whether an account has a password.
#[json]
pub struct PasswordStatus {
    /// False if the account began with a provider or an external id, and its user has not set a password since.
    has_password: bool,
}

/// A temporary password. An earlier one is void.
#[json]
pub struct TemporaryPassword {
    /// Every route that asks for the password of the account takes it.
    password: Password,
}

/// Asks whether the caller's account has a password.
#[operation(errors(ProfileError))]
async fn read_password_status(cx: &RequestContext) -> Result<PasswordStatus, Problem> {
    Ok(PasswordStatus { has_password: generated_hash(UserId(cx.account()?), cx).await?.is_none() })
}

/// Gives an account without a password one for 10 minutes, after a visit to the provider of a linked identity.
#[operation(errors(IdentityError, Unlink::problems(), PARTLY_DONE, UNFINISHED))]
#[json(secret)]
async fn issue_temporary_password(
    cx: &RequestContext,
    /// The cookies of the browser, at most as long as a header.
    cookie: Option<String>,
) -> Result<TemporaryPassword, Problem> {
    let user = UserId(cx.account()?);
    let ticket = read_ticket(cookie.as_deref(), cx).await?;
    if owner(&ticket, cx).await? != Some(user) {
        return Err(PasswordlessError::Foreign.into());
    }
    let password = generate_password(&ticket, cx).await?;
    let hash = password.hash(cx).await?;
    let from = generated_hash(user, cx).await?.ok_or(PasswordlessError::HasPassword)?;

    let IssueTicket { digest, shown } = ticket.issued;
    let spend = UseTicket { digest, user };
    if restores_tickets(cx).await? {
        let password = SetTemporaryPassword(ReplacePasswordHash { from: from.clone(), to: hash });
        cx.call(&shown.identity, &TradeTicket { used: spend, password }).await?;
    } else {
        cx.call(&shown.identity, &spend).await?;
        // The password's expiry is scheduled before it is valid, so a crash cannot make it permanent.
        let to = cx.call(&IdentityOwnerId(user), &NoteGeneratedPassword(hash)).await?;
        cx.call(&user, &ReplacePasswordHash { from: from.clone(), to }).await?;
    }
    let current = await_messages(cx, async || {
        let current = cx.try_ask(&user, &Credentials {}).await?.map_err(partly_done)?;
        Ok(Some(current).filter(|it| *it != from))
    })
    .await?;
    // The account ignores the hash if its password has expired or changed meanwhile.
    if !password.matches(&current, cx).await? {
        return Err(partly_done(CredentialsError::Changed));
    }
    Ok(TemporaryPassword { password })
}

/// Unlinks an identity: it no longer logs in. Sessions stay. An account without a password keeps its last identity.
#[operation(errors(PasswordlessError, ProfileError))]
async fn unlink(
    cx: &RequestContext,
    /// Which one.
    identity: IdentityId,
) -> Result<(), Problem> {
    let (user, unlink) = (UserId(cx.account()?), UnlinkIdentity { identity });
    if generated_hash(user, cx).await?.is_some() {
        return cx.call(&IdentityOwnerId(user), &UnlinkSpareIdentity(unlink)).await;
    }
    cx.call(&IdentityOwnerId(user), &unlink).await
}

/// Generates a password. A repeat under the same `Idempotency-Key` gets the same one only with the same ticket.
async fn generate_password(ticket: &LoginTicket, cx: &RequestContext) -> Result<Password, Problem> {
    Ok(Password(hex(&sha256(&[cx.secret().await?, ticket.issued.digest.0].concat()))))
}

/// The password hash of an account, unless its user has chosen that password.
async fn generated_hash(
    user: UserId,
    cx: &RequestContext,
) -> Result<Option<PasswordHash>, Problem> {
    // A hash is noted before the account gets it, so the account is read first.
    let hash = cx.ask(&user, &Credentials {}).await?;
    if hash == PasswordHash::NONE {
        return Ok(Some(hash));
    }
    let noted = cx.ask(&IdentityOwnerId(user), &ReadGeneratedPasswords {}).await?;
    Ok(noted.password_hashes.contains(&hash).then_some(hash))
}
