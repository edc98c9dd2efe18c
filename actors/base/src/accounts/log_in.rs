//! Session operations: log-in with a password, refresh, log-out, and the list of the caller's sessions.

use entity::Gather;
use entity::builtin::prelude::*;

use crate::accounts::account::{
    AdmitSession, AdmitWithPassword, Credentials, EndSession, FindOwner, ListSessions, Profile,
    ReplacePasswordHash, RotateSession, SecondCredential, StartSession, admit,
};
use crate::accounts::handle_name::HandleName;
use crate::accounts::password::{Password, PasswordMatch};
use crate::accounts::second_factor::FactorCode;
use crate::accounts::token::{LoggedIn, Token, TokenSecret};
use crate::accounts::types::{
    AdmissionError, FactorCodeError, LABEL_CHARS_MAX, LogInError, OwnSessionError, PasswordHash,
    ProfileError, SessionId, SessionView, StartSessionError, UserId,
};
use crate::outcome::{PARTLY_DONE, partly_done};

/// Starts a session for a client that knows the password.
///
/// An unknown handle and a wrong password are answered alike, after the same work.
#[json]
pub struct LogIn {
    /// The handle of the account.
    pub handle: HandleName,
    /// Its password.
    pub password: Password,
    /// The name of the new session, at most 100 characters. Empty when not given.
    #[schemars(length(max = LABEL_CHARS_MAX))]
    pub label: Option<String>,
    /// For an account with a second factor: the code that the authenticator app shows, or a recovery code.
    pub code: Option<FactorCode>,
}

#[operation(errors(LogInError, StartSessionError, AdmissionError, FactorCodeError, PARTLY_DONE))]
async fn log_in(request: &LogIn, cx: &RequestContext) -> Result<LoggedIn, Problem> {
    let secret = TokenSecret(cx.secret().await?);
    let AuthenticatedAccount { user, hash, replace } =
        request.prove(cx).await?.ok_or(LogInError::CredentialsWrong)?;
    let proof = request
        .code
        .as_ref()
        .map_or(SecondCredential::None, |it| SecondCredential::Code(it.digest()));
    let label = request.label.clone().unwrap_or_default();
    let start = StartSession { digest: secret.digest(), label: label.clone() };
    let session = AdmitSession { start, proof: proof.clone() };
    let checked = AdmitWithPassword { admit: session, password_hash: hash.clone() };
    let admission = cx.if_supported(cx.call(&user, &checked)).await?.flatten();
    let token = if let Some(admission) = admission {
        Token { user, session: admission.session()?, secret }
    } else {
        // The stored hash may have been replaced by another hash of the same password.
        let token = admit(user, secret, label, proof, cx).await?;
        request.prove_again(&token, &hash, cx).await?;
        token
    };
    if let Some(replace) = replace {
        cx.gather(&user, replace);
    }
    Ok(LoggedIn::new(request.handle.clone(), token))
}

impl LogIn {
    /// Finds the account with this handle and password. If its hash is of the password as typed, also computes that of
    /// the normalized password.
    async fn prove(&self, cx: &RequestContext) -> Result<Option<AuthenticatedAccount>, Problem> {
        let owner = cx.try_ask(&self.handle, &FindOwner {}).await?.ok();
        let hash = match &owner {
            Some(owner) => cx.try_ask(&owner.user, &Credentials {}).await?.ok(),
            None => None,
        };
        let verified = self.password.verify(hash.as_ref(), cx).await?;
        let (Some(owner), Some(hash)) = (owner, hash) else { return Ok(None) };
        let replace = match verified {
            PasswordMatch::Wrong => return Ok(None),
            PasswordMatch::Normalized => None,
            PasswordMatch::AsTyped => {
                let to = self.password.hash(cx).await?;
                Some(ReplacePasswordHash { from: hash.clone(), to })
            }
        };
        Ok(Some(AuthenticatedAccount { user: owner.user, hash, replace }))
    }

    /// Verifies the password again, and ends the new session if it was changed meanwhile: a change ends only earlier
    /// sessions.
    async fn prove_again(
        &self,
        token: &Token,
        hash: &PasswordHash,
        cx: &RequestContext,
    ) -> Result<(), Problem> {
        let now = cx.try_ask(&token.user, &Credentials {}).await?.ok();
        if now.as_ref() == Some(hash)
            || self.password.verify(now.as_ref(), cx).await? != PasswordMatch::Wrong
        {
            return Ok(());
        }
        // A refusal means that another change has ended the session.
        cx.try_call(&token.user, &EndSession { session: token.session }).await?.ok();
        // A second-factor code stays spent, so the request is partly done.
        let wrong = LogInError::CredentialsWrong;
        Err(if self.code.is_some() { partly_done(wrong) } else { wrong.into() })
    }
}

struct AuthenticatedAccount {
    user: UserId,
    /// The hash that the password was verified against.
    hash: PasswordHash,
    /// Gives the account the hash of the normalized password.
    replace: Option<ReplacePasswordHash>,
}

impl Gather for ReplacePasswordHash {
    /// Two log-ins at the same time replace the same hash: either of the new ones will do.
    fn gather(&mut self, _: Self) {}
}

/// The paths of the operations on the caller's own sessions, and of the one that registers a device.
///
/// The gateway fills in their field `session`, which no schema has, so clients cannot send it.
pub const SESSION_PATHS: [&str; 4] =
    ["/v2/me/session", "/v2/me/session/refresh", "/v2/me/sessions", "/v2/me/notifications/targets"];

/// Ends the session of the request.
#[json]
pub(super) struct LogOut {
    #[schemars(skip)]
    session: Option<SessionId>,
}

/// Replaces the token of the request by one that lasts 30 days. The old one works for another minute.
#[json]
pub(super) struct RefreshSession {
    #[schemars(skip)]
    session: Option<SessionId>,
}

/// Lists the caller's sessions.
#[json]
pub(super) struct ListOwnSessions {
    #[schemars(skip)]
    session: Option<SessionId>,
}

/// The sessions of an account.
#[json]
pub(super) struct OwnSessions {
    /// In the order in which they expire, at most 32.
    items: Vec<OwnSession>,
}

/// A session, as its owner sees it.
#[json]
#[schemars(rename = "SessionView")]
pub(super) struct OwnSession {
    /// The session. A refresh gives it another id.
    session: SessionId,
    /// The name that its owner sees, at most 100 characters.
    label: String,
    /// When it started.
    created_at: Time,
    /// When it ends by itself.
    expires_at: Time,
    /// Whether it is the session of this request.
    is_current: bool,
}

#[operation(errors(OwnSessionError::Missing.problem().class))]
async fn log_out(request: &LogOut, cx: &RequestContext) -> Result<(), Problem> {
    let (user, session) = (UserId(cx.account()?), request.session.ok_or(OwnSessionError::Missing)?);
    // A refusal means that the session has ended meanwhile.
    cx.try_call(&user, &EndSession { session }).await?.ok();
    Ok(())
}

#[operation(errors(OwnSessionError, ProfileError))]
async fn refresh_session(
    request: &RefreshSession,
    cx: &RequestContext,
) -> Result<LoggedIn, Problem> {
    let (user, session) = (UserId(cx.account()?), request.session.ok_or(OwnSessionError::Missing)?);
    let secret = TokenSecret(cx.secret().await?);
    let handle = cx.ask(&user, &Profile {}).await?.handle;
    let session = cx.call(&user, &RotateSession { session, digest: secret.digest() }).await?;
    Ok(LoggedIn::new(handle, Token { user, session, secret }))
}

#[operation]
async fn list_own_sessions(
    request: &ListOwnSessions,
    cx: &RequestContext,
) -> Result<OwnSessions, Problem> {
    let user = UserId(cx.account()?);
    let mut all = cx.ask(&user, &ListSessions {}).await?.sessions;
    // A replaced token expires early, and is represented by its successor.
    let is_replaced = |it: &SessionView| it.expires_at < it.session.expires_at();
    let replaced = all.iter().find(|it| Some(it.session) == request.session && is_replaced(it));
    let began = replaced.map(|it| it.created_at);
    all.retain(|it| !is_replaced(it));
    let mark = |SessionView { session, label, created_at, expires_at }| {
        let is_current = Some(session) == request.session || Some(created_at) == began;
        OwnSession { session, label, created_at, expires_at, is_current }
    };
    Ok(OwnSessions { items: all.into_iter().map(mark).collect() })
}
