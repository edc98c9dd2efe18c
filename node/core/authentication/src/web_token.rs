//! Verification of JSON Web Tokens, by the published keys of an issuer or by a shared secret.

use std::fs;
use std::io::{self, ErrorKind};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use base::accounts::api::{DISPLAY_NAME_CHARS_MAX, ExternalId};
use cluster::request::Trace;
use config::{Config, Section, SettingError};
use entity::{Caller, Id, Time};
use gateway::Plugin;
use gateway::driver::{OperationDriver, RequestScope};
use gateway::part::{Mount, OpenError, Part};
use http::Uri;
use jwt::{Claims, ExpectedClaims, HmacSecret, IssuerKeyCache, JwtError};
use outbound::Egress;
use runtime::client::REQUEST_DEADLINE;
use serde::Deserialize;
use tokio::time::Instant;

use crate::verification::{AuthError, CACHE_TTL, TokenCache, TokenVerifyFn, User};

/// Shortest secret, in bytes. Source: RFC 7518, 3.2.
const SECRET_BYTES_MIN: usize = 32;

/// Accepts signed JWTs with the claims `aud`, `exp` and `sub`. The user is `User::new(sub)`.
#[derive(Clone, Debug)]
pub struct Jwt {
    issuer: String,
    audience: String,
    jwks_url: Option<String>,
    secret_file: Option<PathBuf>,
}

impl Jwt {
    /// Tokens of an `OpenID` provider for this audience. Its keys are found by discovery.
    pub fn issuer(issuer: impl Into<String>, audience: impl Into<String>) -> Self {
        Self { issuer: issuer.into(), audience: audience.into(), jwks_url: None, secret_file: None }
    }

    /// Tokens of an issuer without discovery, whose keys are at `url`.
    pub fn jwks(
        url: impl Into<String>,
        issuer: impl Into<String>,
        audience: impl Into<String>,
    ) -> Self {
        Self { jwks_url: Some(url.into()), ..Self::issuer(issuer, audience) }
    }

    /// Tokens that are signed with HS256, HS384 or HS512. The file has the secret as text, of at least 32 bytes.
    pub fn secret_file(path: impl Into<PathBuf>, audience: impl Into<String>) -> Self {
        Self { secret_file: Some(path.into()), ..Self::issuer("", audience) }
    }

    /// Checks the arguments, and reads the secret if there is one.
    fn read_secret(&self) -> Result<Option<HmacSecret>, String> {
        if self.audience.is_empty() {
            return Err("the audience is empty".to_owned());
        }
        if let Some(path) = &self.secret_file {
            let name = path.display();
            let text = fs::read_to_string(path).map_err(|error| format!("{name}: {error}"))?;
            if text.trim().len() < SECRET_BYTES_MIN {
                return Err(format!("{name}: use a secret of at least {SECRET_BYTES_MIN} bytes"));
            }
            return Ok(Some(HmacSecret::new(text.trim().as_bytes())));
        }
        if self.issuer.is_empty() {
            return Err("the issuer is empty".to_owned());
        }
        let url = self.jwks_url.as_ref().unwrap_or(&self.issuer);
        let is_url =
            url.parse().is_ok_and(|it: Uri| matches!(it.scheme_str(), Some("http" | "https")));
        if is_url { Ok(None) } else { Err(format!("{url:?} is no HTTP or HTTPS URL")) }
    }

    /// Makes the verifying function. With a driver, each subject gets an account.
    pub(crate) fn open(
        self,
        node: &Mount<'_>,
        accounts: Option<OperationDriver>,
    ) -> Result<TokenVerifyFn, OpenError> {
        let secret = self.read_secret().map_err(|why| {
            OpenError::Io(
                "authentication_invalid".to_owned(),
                io::Error::new(ErrorKind::InvalidInput, why),
            )
        })?;
        let issuers = IssuerKeyCache::new(node.need::<Egress>().client(None));
        let verifier = Arc::new(JwtVerifier { settings: self, secret, issuers, accounts });
        let client = node.gateway.client.clone();
        Ok(Arc::new(move |token| Box::pin(Arc::clone(&verifier).verify(token, client.now()))))
    }
}

struct JwtVerifier {
    settings: Jwt,
    secret: Option<HmacSecret>,
    issuers: IssuerKeyCache,
    accounts: Option<OperationDriver>,
}

impl JwtVerifier {
    async fn verify(self: Arc<Self>, token: String, now: Time) -> Result<User, AuthError> {
        let Jwt { issuer, audience, jwks_url, .. } = &self.settings;
        let (jwks_url, now) = (jwks_url.as_deref(), Duration::from_micros(now.0));
        let expected = ExpectedClaims { issuer, audience, jwks_url, now };
        let claims = match &self.secret {
            Some(secret) => secret.verify(&token, &expected),
            None => self.issuers.verify(&token, &expected).await,
        };
        let claims = claims.map_err(|error| match error {
            JwtError::Expired => AuthError::Expired,
            JwtError::Unavailable(why) => AuthError::Unavailable(why),
            JwtError::Malformed | JwtError::Signature | JwtError::Claim(_) => {
                tracing::debug!(%error, "a JWT was refused");
                AuthError::Invalid
            }
        })?;
        let expires_at = claims.expiry().as_micros().try_into().map_or(Time::MAX, Time);
        let id = match &self.accounts {
            Some(_) if claims.expiry() <= now => return Err(AuthError::Expired),
            Some(driver) => account_of(&claims, driver).await?,
            None => User::new(claims.subject()).id(),
        };
        Ok(User { id, expires_at, claims: claims.into_map() })
    }
}

const SECTION: Section = Section::table("user_tokens");

/// Adds the section `[user_tokens]` to a program with accounts: the JWTs of an identity provider are then tokens of
/// accounts, and `sub` is the external id.
pub fn plugin() -> Plugin {
    Plugin::new("user-tokens").part::<UserTokens>()
}

/// The section; `config/roost.toml` explains it.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct UserTokenSettings {
    audience: Option<String>,
    issuer: Option<String>,
    jwks_url: Option<String>,
    secret_file: Option<String>,
}

struct UserTokens(Option<Jwt>);

impl Part for UserTokens {
    const SECTIONS: &[Section] = &[SECTION];

    fn read(config: &Config) -> Result<Self, SettingError> {
        let UserTokenSettings { audience, issuer, jwks_url, secret_file } = SECTION.read(config)?;
        Ok(Self(match (audience, issuer, jwks_url, secret_file) {
            (None, None, None, None) => None,
            (Some(audience), Some(issuer), None, None) => Some(Jwt::issuer(issuer, audience)),
            (Some(audience), Some(issuer), Some(url), None) => {
                Some(Jwt::jwks(url, issuer, audience))
            }
            (Some(audience), None, None, Some(path)) => Some(Jwt::secret_file(path, audience)),
            _ => return Err(SECTION.refuse("set `audience`, and either `issuer` or `secret_file`")),
        }))
    }

    fn open(self, node: &mut Mount<'_>) -> Result<(), OpenError> {
        if let Some(jwt) = self.0 {
            let verify = jwt.open(node, Some(node.gateway.driver.clone()))?;
            let mut cache = TokenCache::new(&node.gateway, verify, CACHE_TTL);
            cache.has_accounts = true;
            node.gateway.authenticator.set_verifier(Box::new(cache));
        }
        Ok(())
    }
}

/// Finds the account of a verified token. The first token of a subject opens it.
async fn account_of(claims: &Claims, driver: &OperationDriver) -> Result<Id, AuthError> {
    let subject: ExternalId = claims.subject().parse().or(Err(AuthError::Invalid))?;
    let (deadline, trace) = (Instant::now() + REQUEST_DEADLINE, Trace::default());
    let request =
        RequestScope { caller: Caller::Operator, key: None, deadline, trace, is_counted: false };
    let name = claims.text("name").map(display_name);
    let user = driver.run(&request, async |cx| subject.provision(name.as_deref(), &cx).await).await;
    user.map(|it| it.0).map_err(|it| AuthError::Unavailable(it.detail))
}

/// Fits a name into a profile: one line without control characters, cut at the limit.
fn display_name(name: &str) -> String {
    let words = name.split(|it: char| it.is_control() || matches!(it, '\u{2028}' | '\u{2029}'));
    let words: Vec<_> = words.map(str::trim).filter(|it| !it.is_empty()).collect();
    words.join(" ").chars().take(DISPLAY_NAME_CHARS_MAX).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn arguments_are_checked() {
        let cases = [
            (Jwt::issuer("http://127.0.0.1", ""), "the audience is empty"),
            (Jwt::issuer("localhost", "shop"), "is no HTTP or HTTPS URL"),
            (Jwt::jwks("http://127.0.0.1", "", "shop"), "the issuer is empty"),
            (Jwt::secret_file("missing.secret", "shop"), "missing.secret: "),
            (Jwt::secret_file("/dev/null", "shop"), "at least 32 bytes"),
        ];
        for (settings, expected) in cases {
            let error = settings.read_secret().err().unwrap_or_default();
            assert!(error.contains(expected), "{settings:?}: {error}");
        }
    }
}
