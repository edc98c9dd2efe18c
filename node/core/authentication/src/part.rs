//! The part that gives the gateway an application's token verifier.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use gateway::part::{ConfiguredPart, Mount, OpenError};

use crate::Jwt;
use crate::verification::{AuthError, CACHE_TTL, TokenCache, TokenVerifyFn, User};

/// Maps bearer tokens to users, over HTTP and sockets alike. It is made from a [`Jwt`] or from an async function.
///
/// ```
/// # use std::time::Duration;
/// # use authentication::{AuthError, Authentication, User};
/// async fn guests(token: String) -> Result<User, AuthError> {
///     token.strip_prefix("guest-").map(User::new).ok_or(AuthError::Invalid)
/// }
/// let authentication = Authentication::from(guests).cache_for(Duration::from_secs(5));
/// ```
#[derive(Clone)]
pub struct Authentication {
    method: VerificationMethod,
    ttl: Duration,
}

#[derive(Clone)]
enum VerificationMethod {
    Function(TokenVerifyFn),
    Jwt(Jwt),
}

impl Authentication {
    /// Sets how long a node remembers an accepted token, and so how long a revoked one still works. The default is 30 seconds.
    #[must_use]
    pub fn cache_for(self, ttl: Duration) -> Self {
        Self { ttl, ..self }
    }

    /// The part for a node. `App::authenticate` adds it.
    pub fn part(self) -> ConfiguredPart {
        ConfiguredPart::new(move |node| self.open(node))
    }

    fn open(self, node: &mut Mount<'_>) -> Result<(), OpenError> {
        let verify = match self.method {
            VerificationMethod::Function(verify) => verify,
            VerificationMethod::Jwt(jwt) => jwt.open(node, None)?,
        };
        let cache = TokenCache::new(&node.gateway, verify, self.ttl);
        node.gateway.authenticator.set_verifier(Box::new(cache));
        Ok(())
    }
}

/// The last part of the nodes of `dev`. If the application has no users, the token `dev-NAME` authenticates the user
/// `NAME`.
pub fn development_users() -> ConfiguredPart {
    ConfiguredPart::new(|node| {
        if node.gateway.authenticator.has_users() {
            return Ok(());
        }
        let verify = |token: String| {
            std::future::ready(token.strip_prefix("dev-").map(User::new).ok_or(AuthError::Invalid))
        };
        Authentication::from(verify).open(node)
    })
}

impl<V, F> From<V> for Authentication
where
    V: Fn(String) -> F + Send + Sync + 'static,
    F: Future<Output = Result<User, AuthError>> + Send + 'static,
{
    fn from(verify: V) -> Self {
        let verify: TokenVerifyFn = Arc::new(move |token| Box::pin(verify(token)));
        Self { method: VerificationMethod::Function(verify), ttl: CACHE_TTL }
    }
}

impl From<Jwt> for Authentication {
    fn from(jwt: Jwt) -> Self {
        Self { method: VerificationMethod::Jwt(jwt), ttl: CACHE_TTL }
    }
}

impl fmt::Debug for Authentication {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Authentication").field("ttl", &self.ttl).finish_non_exhaustive()
    }
}
