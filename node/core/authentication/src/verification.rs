//! The result of verifying a token, and the cache of those results.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Duration;

use entity::digest::{DIGEST_BYTES, sha256};
use entity::{Id, Problem, Time};
use futures::FutureExt;
use futures::future::{self, BoxFuture};
use gateway::Gateway;
use gateway::authentication::{TokenClaims, TokenVerifier, token_invalid};
use gateway::problem::{INTERNAL, NOT_READY, OVERLOADED, TOKEN_EXPIRED};
use runtime::client::Client;
use serde_json::Value;
use tasks::Shared;
use tokio::sync::{Semaphore, oneshot};
use tokio::time::{Instant, timeout};

/// How long an accepted token is not verified again, unless the application sets it.
pub(crate) const CACHE_TTL: Duration = Duration::from_secs(30);

/// The user of a token. Handlers see `Caller::Account(user.id())`.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct User {
    pub(crate) id: Id,
    pub(crate) expires_at: Time,
    pub(crate) claims: TokenClaims,
}

#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
pub enum AuthError {
    /// The client gets 401 `token_invalid`.
    #[error("the token is invalid")]
    Invalid,
    /// The client gets 401 `token_expired`.
    #[error("the token has expired")]
    Expired,
    /// The client gets 503 `not_ready`. The reason goes only to the log.
    #[error("the token cannot be verified now: {0}")]
    Unavailable(String),
}

impl User {
    /// The user with a name that never changes, such as the `sub` of a JWT. Handlers may call this too.
    pub fn new(name: impl AsRef<str>) -> Self {
        let digest = sha256(name.as_ref().as_bytes());
        let bits = u128::from_be_bytes(*digest.first_chunk().expect("a digest has 32 bytes"));
        // No id of an account or of the system has the highest bit: those begin with a time.
        Self { id: Id(bits | (1 << 127)), expires_at: Time::MAX, claims: TokenClaims::new() }
    }

    /// Ends the token at this time, also in the cache and on open sockets.
    #[must_use]
    pub fn until(self, expires_at: Time) -> Self {
        Self { expires_at, ..self }
    }

    /// Adds a claim, which a route passes to a field with `Route::claim`.
    #[must_use]
    pub fn claim(mut self, name: &str, value: impl Into<Value>) -> Self {
        self.claims.insert(name.to_owned(), value.into());
        self
    }

    /// A hash of the name: the same on every node and in every release.
    pub fn id(&self) -> Id {
        self.id
    }
}

/// Most tokens that a node remembers. Beyond that, some are verified more often.
const TOKENS_MAX: usize = 200_000;

/// Most verifications at once. They outlast their requests, so the limit on connections does not bound them.
const RUNNING_MAX: usize = 4_096;

/// Longest verification: enough to fetch the two documents of an issuer.
const VERIFY_TIMEOUT: Duration = Duration::from_secs(10);

pub(crate) type TokenVerifyFn =
    Arc<dyn Fn(String) -> BoxFuture<'static, Result<User, AuthError>> + Send + Sync>;

type SharedVerification = future::Shared<oneshot::Receiver<Result<User, Problem>>>;

/// Requests with the same token share one verification, and an accepted token is cached for `ttl`.
pub(crate) struct TokenCache {
    client: Client,
    verify: TokenVerifyFn,
    ttl: Duration,
    pub(crate) has_accounts: bool,
    /// The claims that routes take. Others are not cached: a token may have kilobytes of them.
    claim_names: Arc<BTreeSet<&'static str>>,
    entries: Arc<Shared<TokenCacheEntries>>,
    permits: Arc<Semaphore>,
}

struct TokenCacheEntries {
    /// Each verification with its start, by the digest of its token.
    tokens: BTreeMap<[u8; DIGEST_BYTES], (Instant, SharedVerification)>,
    swept_at: Instant,
}

impl TokenCache {
    pub(crate) fn new(gateway: &Gateway, verify: TokenVerifyFn, ttl: Duration) -> Self {
        let claims = gateway.endpoints.values().flat_map(|it| &it.route.claims);
        let entries = TokenCacheEntries { tokens: BTreeMap::new(), swept_at: Instant::now() };
        let permits = Arc::new(Semaphore::new(RUNNING_MAX));
        Self {
            client: gateway.client.clone(),
            verify,
            ttl,
            has_accounts: false,
            claim_names: Arc::new(claims.map(|it| it.0).collect()),
            permits,
            entries: Arc::new(Shared::new(entries)),
        }
    }

    async fn user(&self, token: &str) -> Result<User, Problem> {
        let verified = self.verification(token).await;
        let user = verified.map_err(|_stopped| unavailable("the node is stopping"))??;
        (self.client.now() < user.expires_at).then_some(user).ok_or_else(expired)
    }

    /// Finds or starts the verification of a token. It is a task, so that it outlasts a request that gives up.
    fn verification(&self, token: &str) -> SharedVerification {
        let digest = sha256(token.as_bytes());
        let (verification, sender) = self.entries.with(|entries| {
            if let Some(known) = entries.tokens.get(&digest).filter(|it| it.0.elapsed() < self.ttl)
            {
                return (known.1.clone(), None);
            }
            entries.make_room(self.ttl);
            let (sender, receiver) = oneshot::channel();
            let verification = receiver.shared();
            entries.tokens.insert(digest, (Instant::now(), verification.clone()));
            (verification, Some(sender))
        });
        if let Some(sender) = sender {
            let running =
                run(Arc::clone(&self.verify), token.to_owned(), Arc::clone(&self.permits));
            let (entries, names) = (Arc::clone(&self.entries), Arc::clone(&self.claim_names));
            self.client.supervisor().spawn("authentication", async move {
                let result = running.await.map(|user| {
                    let claims = user.claims.into_iter().filter(|it| names.contains(it.0.as_str()));
                    User { claims: claims.collect(), ..user }
                });
                // Anyone can send invalid tokens: they must not fill the cache.
                if result.is_err() {
                    entries.with(|it| it.tokens.remove(&digest));
                }
                // All requests may have given up.
                sender.send(result).ok();
            });
        }
        verification
    }
}

impl TokenCacheEntries {
    fn make_room(&mut self, ttl: Duration) {
        let now = Instant::now();
        if now - self.swept_at >= ttl {
            self.tokens.retain(|_, it| now - it.0 < ttl);
            self.swept_at = now;
        }
        if self.tokens.len() >= TOKENS_MAX {
            self.tokens.pop_first();
        }
    }
}

impl TokenVerifier for TokenCache {
    fn verify<'a>(&'a self, token: &'a str) -> BoxFuture<'a, Result<(Id, Time), Problem>> {
        Box::pin(async move { self.user(token).await.map(|it| (it.id, it.expires_at)) })
    }

    fn claims<'a>(&'a self, token: &'a str) -> BoxFuture<'a, Result<(Id, TokenClaims), Problem>> {
        Box::pin(async move { self.user(token).await.map(|it| (it.id, it.claims)) })
    }

    fn has_accounts(&self) -> bool {
        self.has_accounts
    }
}

impl fmt::Debug for TokenCache {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("TokenCache").field("ttl", &self.ttl).finish_non_exhaustive()
    }
}

async fn run(
    verify: TokenVerifyFn,
    token: String,
    permits: Arc<Semaphore>,
) -> Result<User, Problem> {
    let _permit = permits
        .try_acquire()
        .map_err(|_none| OVERLOADED.because("Too many tokens are being verified. Try again."))?;
    let caught = AssertUnwindSafe(async move { verify(token).await }).catch_unwind();
    let caught = timeout(VERIFY_TIMEOUT, caught).await.map_err(unavailable)?;
    match caught {
        Ok(Ok(user)) => Ok(user),
        Ok(Err(AuthError::Invalid)) => Err(token_invalid()),
        Ok(Err(AuthError::Expired)) => Err(expired()),
        Ok(Err(AuthError::Unavailable(why))) => Err(unavailable(why)),
        Err(_panic) => Err(INTERNAL.because("Authentication has failed. See the log of the node.")),
    }
}

fn expired() -> Problem {
    TOKEN_EXPIRED.because("The token has expired. Get a new one.")
}

fn unavailable(why: impl fmt::Display) -> Problem {
    tracing::warn!(why = why.to_string(), "verifying a token failed");
    NOT_READY.because("The token cannot be verified now. Try again.")
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Applications store these ids.
    #[test]
    fn ids_never_change() {
        assert_eq!("69j5f0tzab80q305yg22y1r3m3".parse(), Ok(User::new("ann").id()));
    }
}
