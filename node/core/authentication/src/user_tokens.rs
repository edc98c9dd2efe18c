//! The section `[user_tokens]`: the JWTs of an identity provider are tokens of accounts, and `sub` is the external id.

use base::accounts::api::{DISPLAY_NAME_CHARS_MAX, ExternalId};
use cluster::request::Trace;
use config::{Config, Section, SettingError};
use entity::{Caller, Id};
use gateway::Plugin;
use gateway::driver::{Driver, RequestScope};
use gateway::part::{Mount, OpenError, Part};
use jwt::Claims;
use runtime::client::REQUEST_DEADLINE;
use serde::Deserialize;
use tokio::time::Instant;

use crate::cache::TokenCache;
use crate::part::CACHE_TTL;
use crate::{AuthError, Jwt};

const SECTION: Section = Section::table("user_tokens");

/// Adds the section `[user_tokens]` to a program with accounts.
pub fn plugin() -> Plugin {
    Plugin::new("user-tokens").part::<UserTokens>()
}

/// The section; `config/roost.toml` explains it.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Settings {
    audience: Option<String>,
    issuer: Option<String>,
    jwks_url: Option<String>,
    secret_file: Option<String>,
}

struct UserTokens(Option<Jwt>);

impl Part for UserTokens {
    const SECTIONS: &[Section] = &[SECTION];

    fn read(config: &Config) -> Result<Self, SettingError> {
        let Settings { audience, issuer, jwks_url, secret_file } = SECTION.read(config)?;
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
            let mut cache = TokenCache::new(node.gateway.client.clone(), verify, CACHE_TTL);
            cache.has_accounts = true;
            node.gateway.authenticator.set_verifier(Box::new(cache));
        }
        Ok(())
    }
}

/// Finds the account of a verified token. The first token of a subject opens it.
pub(crate) async fn account_of(claims: &Claims, driver: &Driver) -> Result<Id, AuthError> {
    let subject: ExternalId = claims.subject().parse().or(Err(AuthError::Invalid))?;
    let (deadline, trace) = (Instant::now() + REQUEST_DEADLINE, Trace::default());
    let request =
        RequestScope { caller: Caller::Operator, key: None, deadline, trace, is_counted: false };
    let name = claims.text("name").map(display_name);
    let user = driver.run(&request, |cx| subject.provision(name.as_deref(), cx)).await;
    user.map(|it| it.0).map_err(|it| AuthError::Unavailable(it.detail))
}

/// Fits a name into a profile: one line without control characters, cut at the limit.
fn display_name(name: &str) -> String {
    let words = name.split(|it: char| it.is_control() || matches!(it, '\u{2028}' | '\u{2029}'));
    let words: Vec<_> = words.map(str::trim).filter(|it| !it.is_empty()).collect();
    words.join(" ").chars().take(DISPLAY_NAME_CHARS_MAX).collect()
}
