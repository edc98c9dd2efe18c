//! `OpenID` discovery, and the cache of the keys of issuers. While an issuer does not answer, its known keys hold.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http::Request;
use outbound::WebClient;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use tasks::Shared;
use tokio::sync::Mutex;
use tokio::time::Instant;

use crate::token::{Claims, Key, TokenError, UnverifiedToken};

/// After this time keys are read again, so that one that was withdrawn ends.
const KEYS_TTL: Duration = Duration::from_mins(5);

/// Least time between two readings. Any client can send a token with an unknown key.
const PAUSE_MIN: Duration = Duration::from_secs(5);

/// How long an issuer may take for a document.
const FETCH_MAX: Duration = Duration::from_secs(4);

/// Longest document, in bytes.
const DOCUMENT_BYTES_MAX: usize = 1 << 20;

/// Stands for the claim `tid` in the issuer that Microsoft's endpoints for several tenants name.
const TENANT: &str = "{tenantid}";

/// Verifies tokens.
pub struct Issuers {
    client: WebClient,
    known: Shared<BTreeMap<Source, Arc<KeySet>>>,
}

/// An issuer, and the URL of its keys. Only operators name these.
type Source = (String, Option<String>);

/// What a token has to say.
#[derive(Clone, Copy, Debug)]
pub struct ExpectedClaims<'a> {
    /// Its issuer.
    pub issuer: &'a str,
    /// One of its audiences.
    pub audience: &'a str,
    /// Where the keys are, unless discovery tells.
    pub jwks_url: Option<&'a str>,
    /// The time since 1970.
    pub now: Duration,
}

/// What an issuer says of itself.
#[derive(Clone, Debug, Deserialize)]
pub struct Metadata {
    issuer: String,
    jwks_uri: String,
    /// Where users log in.
    #[serde(default)]
    pub authorization_endpoint: String,
    /// Where codes become tokens.
    #[serde(default)]
    pub token_endpoint: String,
    /// How clients prove themselves there.
    pub token_endpoint_auth_methods_supported: Option<Vec<String>>,
    /// The scopes that clients may ask for, as far as it lists them.
    pub scopes_supported: Option<Vec<String>>,
}

#[derive(Default)]
struct KeySet {
    latest: Shared<Arc<IssuerFetch>>,
    /// Held by the one request that reads.
    reader: Mutex<()>,
}

#[derive(Clone, Default)]
struct IssuerFetch {
    at: Option<Instant>,
    metadata: Option<Metadata>,
    keys: Vec<Key>,
    error: Option<String>,
}

#[derive(Deserialize)]
struct Published {
    keys: Vec<Key>,
}

impl Issuers {
    /// Knows no keys yet.
    pub fn new(client: WebClient) -> Self {
        Self { client, known: Shared::default() }
    }

    /// Verifies the signature and the claims of a token.
    ///
    /// # Errors
    ///
    /// [`TokenError`]
    pub async fn verify(
        &self,
        token: &str,
        expected: &ExpectedClaims<'_>,
    ) -> Result<Claims, TokenError> {
        self.verify_for(token, expected, &[]).await
    }

    /// As [`Issuers::verify`], but further audiences pass too.
    ///
    /// # Errors
    ///
    /// [`TokenError`]
    pub async fn verify_for(
        &self,
        token: &str,
        expected: &ExpectedClaims<'_>,
        audiences: &[String],
    ) -> Result<Claims, TokenError> {
        let token = UnverifiedToken::parse(token).ok_or(TokenError::Malformed)?;
        self.check(token, expected.issuer, expected, audiences).await
    }

    /// As [`Issuers::verify_for`], but an issuer with several tenants passes the tokens of all of them. A subject is then
    /// unique only together with the claim `iss`.
    ///
    /// # Errors
    ///
    /// [`TokenError`]
    pub async fn verify_any_tenant(
        &self,
        token: &str,
        expected: &ExpectedClaims<'_>,
        audiences: &[String],
    ) -> Result<Claims, TokenError> {
        let template = self.metadata(expected.issuer).await?.issuer;
        if !template.contains(TENANT) {
            return self.verify_for(token, expected, audiences).await;
        }
        let token = UnverifiedToken::<Claims>::parse(token).ok_or(TokenError::Malformed)?;
        let tenant = token.claims.text("tid").filter(|it| is_tenant(it));
        let issuer = template.replace(TENANT, tenant.ok_or(TokenError::Claim("tid"))?);
        self.check(token, &issuer, expected, audiences).await
    }

    /// Reads the keys of an issuer at once. This is not rate limited, so it is only for a token that the issuer itself has sent.
    pub async fn refresh(&self, issuer: &str) {
        self.read(issuer, None, Duration::ZERO).await;
    }

    async fn check(
        &self,
        mut token: UnverifiedToken<'_, Claims>,
        issuer: &str,
        expected: &ExpectedClaims<'_>,
        audiences: &[String],
    ) -> Result<Claims, TokenError> {
        let audiences: Vec<_> =
            audiences.iter().map(String::as_str).chain([expected.audience]).collect();
        token.claims.normalize_issuer(issuer);
        token.claims.check(Some(issuer), &audiences, expected.now)?;
        // Tenants share one key set, in which a key may belong to a single tenant.
        let tenant = token.claims.text("tid").filter(|_| issuer != expected.issuer);
        let may_sign = |key: &Key| {
            key.issuer
                .as_ref()
                .zip(tenant)
                .is_none_or(|(its, id)| its.replace(TENANT, id) == issuer)
        };
        let mut error = None;
        // The second round finds a key that the issuer has just added.
        for age_max in [KEYS_TTL, PAUSE_MIN] {
            let reading = self.read(expected.issuer, expected.jwks_url, age_max).await;
            if reading.keys.iter().any(|it| may_sign(it) && token.is_signed_by(it)) {
                return Ok(token.claims);
            }
            error = reading.error.clone().filter(|_| reading.keys.is_empty());
        }
        Err(error.map_or(TokenError::Signature, TokenError::Unavailable))
    }

    /// What an issuer says of itself.
    ///
    /// # Errors
    ///
    /// [`TokenError::Unavailable`]
    pub async fn metadata(&self, issuer: &str) -> Result<Metadata, TokenError> {
        let mut reading = self.read(issuer, None, KEYS_TTL).await;
        if reading.metadata.is_none() {
            reading = self.read(issuer, None, PAUSE_MIN).await;
        }
        let unavailable = || TokenError::Unavailable(reading.error.clone().unwrap_or_default());
        reading.metadata.clone().ok_or_else(unavailable)
    }

    /// Yields a reading that is younger than `age_max`. One that is merely old serves while another request renews it.
    async fn read(
        &self,
        issuer: &str,
        jwks_url: Option<&str>,
        age_max: Duration,
    ) -> Arc<IssuerFetch> {
        let name = (issuer.to_owned(), jwks_url.map(str::to_owned));
        let set = self.known.with(|it| Arc::clone(it.entry(name).or_default()));
        let latest = || set.latest.with(|it| Arc::clone(it));
        let is_fresh = |it: &IssuerFetch| it.at.is_some_and(|at| at.elapsed() < age_max);
        if is_fresh(&latest()) || age_max == KEYS_TTL && set.reader.try_lock().is_err() {
            return latest();
        }
        let _reader = set.reader.lock().await;
        if !is_fresh(&latest()) {
            let reading = self.fetch_keys(issuer, jwks_url).await.unwrap_or_else(|error| {
                tracing::warn!(issuer, error, "reading the keys of an issuer failed");
                IssuerFetch { error: Some(error), ..IssuerFetch::clone(&latest()) }
            });
            set.latest
                .with(|it| *it = Arc::new(IssuerFetch { at: Some(Instant::now()), ..reading }));
        }
        latest()
    }

    async fn fetch_keys(
        &self,
        issuer: &str,
        jwks_url: Option<&str>,
    ) -> Result<IssuerFetch, String> {
        let mut reading = IssuerFetch::default();
        let url = if let Some(url) = jwks_url {
            url
        } else {
            let url = format!("{}/.well-known/openid-configuration", issuer.trim_end_matches('/'));
            let metadata: Metadata = self.fetch(&url).await?;
            let around = metadata.issuer.split_once(TENANT);
            let alias =
                around.and_then(|(start, end)| issuer.strip_prefix(start)?.strip_suffix(end));
            if metadata.issuer != issuer && !alias.is_some_and(is_tenant) {
                return Err(format!("{url} names the issuer {:?}", metadata.issuer));
            }
            &reading.metadata.insert(metadata).jwks_uri
        };
        reading.keys = self.fetch::<Published>(url).await?.keys;
        Ok(reading)
    }

    async fn fetch<T: DeserializeOwned>(&self, url: &str) -> Result<T, String> {
        let failed = |why: &dyn std::fmt::Display| format!("{url}: {why}");
        let request = Request::get(url).body(Bytes::new()).map_err(|it| failed(&it))?;
        let response = self.client.fetch(request, DOCUMENT_BYTES_MAX, FETCH_MAX).await;
        let response = response.map_err(|it| failed(&it))?;
        if !response.status().is_success() {
            return Err(failed(&response.status()));
        }
        serde_json::from_slice(response.body()).map_err(|it| failed(&it))
    }
}

/// Whether a text is the id of a tenant, or an alias such as `common`.
fn is_tenant(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|it| it.is_ascii_alphanumeric() || it == b'-')
}
