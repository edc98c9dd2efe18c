//! Settings of a provider, and the parameters that follow from them and from its discovery.

use std::time::Duration;

use jwt::{Claims, IssuerMetadata, SigningKey};
use serde::Deserialize;
use serde_json::json;

/// How long a signed client secret is valid. Each log-in signs its own.
const SIGNED_SECRET_TTL: Duration = Duration::from_mins(5);

/// A table `[[login_providers]]`; `docs/login-providers.md` explains it.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct OidcProvider {
    pub(crate) name: String,
    pub(crate) label: Option<String>,
    pub(crate) issuer: String,
    pub(crate) client_id: String,
    client_secret: Option<String>,
    key_file: Option<String>,
    key_id: Option<String>,
    team_id: Option<String>,
    scope: Option<String>,
    tenants: Option<Vec<String>>,
    #[serde(default)]
    pub(crate) native_client_ids: Vec<String>,
    #[serde(skip)]
    key: Option<SigningKey>,
}

impl OidcProvider {
    /// Checks a table and reads its key. No error shows the table: it has a secret.
    pub(crate) fn read(table: toml::Table) -> Result<Self, String> {
        let mut it: Self =
            table.try_into().map_err(|it: toml::de::Error| it.message().to_owned())?;
        if !["https://", "http://"].iter().any(|start| it.issuer.starts_with(start)) {
            return Err("`issuer` is a URL: \"https://accounts.example.com\"".to_owned());
        }
        if it.scope.as_ref().is_some_and(|it| it.split([' ', ',']).all(|it| it != "openid")) {
            return Err("`scope` has to include openid".to_owned());
        }
        it.key = match (&it.key_file, &it.key_id, &it.team_id, &it.client_secret) {
            (None, None, None, _) => None,
            (Some(path), Some(_), Some(_), None) => {
                let pem = std::fs::read_to_string(path).map_err(|it| format!("{path}: {it}"))?;
                let expected = || format!("{path}: expected a P-256 key, PKCS#8 as PEM");
                Some(SigningKey::es256(&pem).ok_or_else(expected)?)
            }
            _ => return Err("set `client_secret`, or `key_file`, `key_id` and `team_id`".into()),
        };
        Ok(it)
    }

    /// The scopes to request. Only `openid` is needed; the others give the identity a readable label.
    pub(crate) fn scope(&self, metadata: &IssuerMetadata) -> String {
        let mut offered = vec!["openid"];
        offered.extend(["email", "profile"].into_iter().filter(|it| offers(metadata, it)));
        self.scope.clone().unwrap_or_else(|| offered.join(" "))
    }

    /// The client secret: that of the settings, or a token in Apple's form.
    pub(crate) fn secret(&self, now: Duration) -> Option<String> {
        let Some(key) = &self.key else { return self.client_secret.clone() };
        let claims = json!({
            "iss": self.team_id,
            "sub": self.client_id,
            "aud": self.issuer,
            "iat": now.as_secs(),
            "exp": (now + SIGNED_SECRET_TTL).as_secs(),
        });
        Some(key.token(self.key_id.as_deref(), &claims))
    }

    /// Whether the user's tenant at Microsoft, or Workspace domain at Google, may log in.
    pub(crate) fn admits_tenant(&self, claims: &Claims) -> bool {
        let Some(tenants) = &self.tenants else { return true };
        let own = claims.text("tid").or_else(|| claims.text("hd"));
        own.is_some_and(|own| tenants.iter().any(|it| it.eq_ignore_ascii_case(own)))
    }
}

/// Whether a provider grants scopes only with `response_mode=form_post`. Discovery has no field for this rule of Apple, which
/// is recognised by its scope `name` in place of `profile`.
pub(crate) fn needs_form_post(metadata: &IssuerMetadata) -> bool {
    offers(metadata, "name") && !offers(metadata, "profile")
}

fn offers(metadata: &IssuerMetadata, scope: &str) -> bool {
    metadata.scopes_supported.iter().flatten().any(|it| it == scope)
}
