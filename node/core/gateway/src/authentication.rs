//! Authentication: resolves a token to a caller. Every request to a service passes
//! `Authenticator::authenticate`.

use std::fmt::Debug;
use std::sync::{Arc, OnceLock};

use axum::http::{HeaderMap, HeaderValue, header};
use base::accounts::api::{Account, Profile, TOKEN_PREFIX, Token, UserId, VerifySession};
use boot::secret::OperatorToken;
use cluster::request::{ShardResponse, Trace};
use entity::operation::StepRequest;
use entity::permission::ALL;
use entity::registry::EncodedOutcome;
use entity::route::{Access, admits};
use entity::{Caller, EntityAddress, Id, Key, Kind, Problem, Query, Release, Time};
use futures::future::BoxFuture;
use runtime::client::Client;
use serde_json::{Map, Value};

use crate::connections::pin_in_place;
use crate::cookie;
use crate::keys::{KeyCache, is_key};
use crate::middleware::HEADER_BYTES_MAX;
use crate::problem::{NOT_FOUND, TOKEN_EXPIRED, TOKEN_INVALID, UNAUTHENTICATED};

/// The error message for an unknown path, and for a hidden one.
pub const NOTHING: &str = "There is nothing at this path. See /openapi.json.";

/// Authenticates and authorizes callers.
#[derive(Clone, Debug)]
pub struct Authenticator {
    pub client: Client,
    pub keys: KeyCache,
    pub(crate) operator: OperatorToken,
    /// Whether the program has the service of accounts.
    pub(crate) has_accounts: bool,
    verifier: Arc<OnceLock<Box<dyn TokenVerifier>>>,
}

/// The claims of a verified token, by name.
pub type TokenClaims = Map<String, Value>;

/// An application's own authentication. It gets the tokens that do not begin with [`TOKEN_PREFIX`], as all of ours do.
pub trait TokenVerifier: Debug + Send + Sync {
    /// The user and the expiry of a token. Open sockets call it every second, and close on [`TOKEN_INVALID`] or
    /// [`TOKEN_EXPIRED`].
    fn verify<'a>(&'a self, token: &'a str) -> BoxFuture<'a, Result<(Id, Time), Problem>>;

    /// The user of a token, and those of its claims that routes take.
    fn claims<'a>(&'a self, token: &'a str) -> BoxFuture<'a, Result<(Id, TokenClaims), Problem>>;

    /// Whether its users have accounts, which then have to be active.
    fn has_accounts(&self) -> bool;
}

impl Authenticator {
    pub(crate) fn new(client: &Client, operator: OperatorToken) -> Self {
        Self {
            client: client.clone(),
            keys: KeyCache::new(client.clone()),
            operator,
            has_accounts: client.node().registry().kind(Account::TAG).is_some(),
            verifier: Arc::default(),
        }
    }

    /// Installs the application's verifier, in all clones.
    ///
    /// # Panics
    ///
    /// When there is a verifier already: a programming error, which shows at every start.
    pub fn set_verifier(&self, verifier: Box<dyn TokenVerifier>) {
        assert!(self.verifier.set(verifier).is_ok(), "call `App::authenticate` only once");
    }

    /// Whether the program has accounts, or an authentication of its own.
    pub fn has_users(&self) -> bool {
        self.has_accounts || self.verifier.get().is_some()
    }

    /// Authenticates a request, and returns its caller if `access` allows it.
    ///
    /// Operator routes are 404 for other callers.
    pub(crate) async fn admit(
        &self,
        headers: &HeaderMap,
        access: Access,
        trace: Trace,
    ) -> Result<Caller, Problem> {
        let caller = match self.authenticate(headers, trace).await {
            Err(problem) if problem.class.status == 401 && access == Access::Operator => {
                return Err(NOT_FOUND.because(NOTHING));
            }
            it => it?,
        };
        self.check(access, &caller)?;
        Ok(caller)
    }

    /// Checks the caller against `access`.
    ///
    /// # Errors
    ///
    /// 401 without an account; 404 on routes of the operator, which stay hidden.
    pub(crate) fn check(&self, access: Access, caller: &Caller) -> Result<(), Problem> {
        match access {
            _ if admits(access, caller) => Ok(()),
            Access::Operator => Err(NOT_FOUND.because(NOTHING)),
            Access::Account | Access::Anyone => Err(self.unauthenticated()),
        }
    }

    pub(crate) fn unauthenticated(&self) -> Problem {
        UNAUTHENTICATED.because(self.advice())
    }

    /// The advice for a client without a token.
    fn advice(&self) -> &'static str {
        if self.verifier.get().is_some() {
            "Send the token of a user: `Authorization: Bearer TOKEN`."
        } else if self.has_accounts {
            "Send the token of an account: `Authorization: Bearer roost_...`."
        } else {
            "This route needs a user, and the application has no authentication. Open the route with \
             `.anyone()`, or add `.authenticate(..)` or `.with(roost::accounts())` to the `App`."
        }
    }

    /// The one place that determines the caller of a request.
    async fn authenticate(&self, headers: &HeaderMap, trace: Trace) -> Result<Caller, Problem> {
        match bearer_text(headers)?.or_else(|| cookie::token(headers)) {
            Some(token) => self.identify(token, trace).await,
            None => Ok(Caller::Anyone),
        }
    }

    /// The caller of a token. The node that verifies it logs the trace.
    ///
    /// A key without all rights is anonymous. Only admission makes it the operator, for one request within its scopes.
    ///
    /// # Errors
    ///
    /// When the token is malformed, expired or revoked, or cannot be verified now.
    pub async fn identify(&self, text: &str, trace: Trace) -> Result<Caller, Problem> {
        if self.operator.is(text) {
            return Ok(Caller::Operator);
        }
        if is_key(text) {
            let key = Box::pin(self.keys.verify(text)).await?;
            return Ok(if key.has_scope(ALL) { Caller::Operator } else { Caller::Anyone });
        }
        if let Some(verifier) = self.verifier.get().filter(|_| is_foreign(text)) {
            let caller = Caller::Account(verifier.verify(text).await?.0);
            if verifier.has_accounts() {
                self.verify_key_owner(&caller, trace).await?;
            }
            return Ok(caller);
        }
        let token: Token =
            text.parse().ok().filter(|_| self.has_accounts).ok_or_else(token_invalid)?;
        self.verify(&token, trace).await?;
        Ok(Caller::Account(token.user.0))
    }

    /// The claims of a token that has authenticated `caller`. Only those of the application's verifier have any.
    pub(crate) async fn claims(
        &self,
        token: &str,
        caller: &Caller,
    ) -> Result<TokenClaims, Problem> {
        let is_user = matches!(caller, Caller::Account(_)) && is_foreign(token);
        let Some(verifier) = self.verifier.get().filter(|_| is_user) else { return Ok(Map::new()) };
        let (user, claims) = verifier.claims(token).await?;
        if *caller == Caller::Account(user) { Ok(claims) } else { Err(token_invalid()) }
    }

    /// When the token of a user expires. It has to be verified already.
    pub async fn expiry(&self, text: &str) -> Option<Time> {
        match self.verifier.get().filter(|_| is_foreign(text)) {
            Some(verifier) => Some(verifier.verify(text).await.ok()?.1),
            None => Some(text.parse::<Token>().ok()?.session.expires_at()),
        }
    }

    async fn verify(&self, token: &Token, trace: Trace) -> Result<(), Problem> {
        // A cached answer changes with the account, not with time. A session's expiry can be read from its
        // token, so this error reveals nothing.
        if self.client.now() >= token.session.expires_at() {
            return Err(TOKEN_EXPIRED.because("The session of this token has ended. Log in again."));
        }
        let question = VerifySession { session: token.session, digest: token.digest() };
        self.ask_account(token.user, question, trace).await
    }

    /// Refuses the access key of an account that is pending, suspended or deleted: such an account has no profile.
    ///
    /// # Errors
    ///
    /// The account is not active, or is unavailable.
    pub async fn verify_key_owner(&self, caller: &Caller, trace: Trace) -> Result<(), Problem> {
        let Caller::Account(account) = caller else { return Ok(()) };
        self.ask_account(UserId(*account), Profile {}, trace).await
    }

    /// Queries an account through the read cache. A refusal makes the credentials invalid.
    async fn ask_account<Q: Query<Kind = Account>>(
        &self,
        user: UserId,
        question: Q,
        trace: Trace,
    ) -> Result<(), Problem> {
        let body = question.encoded(Release::NEWEST);
        let to = EntityAddress { kind: Account::TAG, key: user.to_bytes() };
        let request = StepRequest { to, tag: Q::TAG, body };
        let client = self.client.traced(trace);
        // Boxed to keep the future small for other credentials.
        let mut answers = pin_in_place(|| client.ask_recent(Caller::Anyone, vec![request])).await;
        match answers.pop().expect("one answer for each question") {
            ShardResponse::Outcome(EncodedOutcome::Reply(_)) => Ok(()),
            ShardResponse::Outcome(EncodedOutcome::Refusal(_)) => Err(token_invalid()),
            // Fails closed: a token that cannot be verified is not valid.
            ShardResponse::Failure(failure) => Err(failure.problem()),
        }
    }
}

/// Whether a token may be an application's. The rule is the same for headers and sockets.
fn is_foreign(token: &str) -> bool {
    !token.starts_with(TOKEN_PREFIX)
        && (1..=HEADER_BYTES_MAX).contains(&token.len())
        && token.bytes().all(|it| it.is_ascii_graphic())
}

/// The bearer token of a request, if any.
pub(crate) fn bearer_text(headers: &HeaderMap) -> Result<Option<&str>, Problem> {
    let mut given = headers.get_all(header::AUTHORIZATION).iter();
    let Some(first) = given.next() else { return Ok(None) };
    let only = given.next().is_none().then_some(first);
    only.and_then(bearer).ok_or_else(token_invalid).map(Some)
}

/// The credentials after the scheme `Bearer`, whose case does not matter (RFC 9110, 11.1).
fn bearer(value: &HeaderValue) -> Option<&str> {
    let (scheme, text) = value.to_str().ok()?.split_once(' ')?;
    scheme.eq_ignore_ascii_case("Bearer").then_some(text)
}

/// Always the same, so that clients do not learn which part of a token was right.
pub fn token_invalid() -> Problem {
    TOKEN_INVALID.because("The token is invalid or has expired. Log in again.")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_bearer_credentials_are_read() {
        let cases = [
            ("Bearer a", Some("a")),
            ("bearer a", Some("a")),
            ("Bearer  a", Some(" a")),
            ("Bearer", None),
            ("Basic a", None),
            ("", None),
        ];
        for (value, expected) in cases {
            assert_eq!(bearer(&HeaderValue::from_static(value)), expected, "{value}");
        }
    }
}
