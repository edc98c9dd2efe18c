//! Operations with a ticket: its issue, log-in, and linking.

use base::accounts::api::{
    AdmissionError, AdmitSession, Digest, EndSession, FactorCode, FactorCodeError, LABEL_CHARS_MAX,
    LoggedIn, Password, PasswordWrongError, Profile, ProfileError, Proof, Secret, StartSession,
    StartSessionError, Token, UserId,
};
use base::outcome::{PARTLY_DONE, UNFINISHED, await_messages, partly_done};
use entity::digest::{hex, sha256};
use entity::{Id, Operating, Operation, ProblemClass, Refusal, Stop, Time, data};

use crate::identities::api::{
    AddIdentity, IDENTITIES_MAX, IdentityError, IdentityId, IdentityOwnerId, IssueTicket,
    LinkTicket, LinkedIdentity, ListIdentities, ReadTicket, RestoreTicket, SpendNonce,
    TICKET_COOKIE, Ticket, UseTicket,
};
use crate::identities::registration::complete_registration;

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
///
/// # Errors
///
/// [`NonceError`](crate::identities::api::NonceError)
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
pub(super) fn restores_tickets(cx: &mut Operating<'_>) -> Result<bool, Stop> {
    Ok(cx.if_supported(Operating::require::<RestoreTicket>)?.is_some())
}

/// The identity and the secret in the cookie with the ticket.
pub(super) fn ticket_cookie(cookies: Option<&str>) -> Option<(&str, &str)> {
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
