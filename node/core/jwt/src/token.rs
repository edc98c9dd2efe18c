//! Signature and claims of a token. A public key never verifies HMAC, a secret verifies nothing else, and `none` is refused.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use base64::Engine;
use base64::prelude::{BASE64_STANDARD, BASE64_URL_SAFE_NO_PAD};
use bytes::Bytes;
use http::Request;
use outbound::WebClient;
use ring::error::Unspecified;
use ring::hmac;
use ring::rand::SystemRandom;
use ring::signature::{
    self as algorithms, ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair, RSA_PKCS1_SHA256,
    RsaKeyPair, RsaPublicKeyComponents, UnparsedPublicKey,
};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};
use tasks::Shared;
use tokio::sync::Mutex;
use tokio::time::Instant;

/// By how much the clock of an issuer may differ, in seconds.
const SKEW_SECONDS: f64 = 60.0;

#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
pub enum JwtError {
    #[error("the token is no signed JWT")]
    Malformed,
    /// No key of the issuer has signed it.
    #[error("no key of the issuer has signed the token")]
    Signature,
    #[error("the token has expired")]
    Expired,
    #[error("the claim {0} of the token is missing or wrong")]
    Claim(&'static str),
    /// The keys of the issuer cannot be read, for this reason.
    #[error("the issuer is not available: {0}")]
    Unavailable(String),
}

/// The claims of a valid token.
#[derive(Clone, Debug, Deserialize)]
pub struct Claims(Map<String, Value>);

/// A shared secret, which verifies HS256, HS384 and HS512.
#[derive(Clone, Debug)]
pub struct HmacSecret([(&'static str, hmac::Key); 3]);

/// A token whose signature is not verified yet.
pub(crate) struct UnverifiedToken<'a, T> {
    header: JoseHeader,
    pub(crate) claims: T,
    signed: &'a str,
    signature: Vec<u8>,
}

#[derive(Deserialize)]
struct JoseHeader {
    alg: String,
    kid: Option<String>,
    crit: Option<Value>,
}

/// A public key (RFC 7517).
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct PublicJwk {
    kid: Option<String>,
    alg: Option<String>,
    #[serde(rename = "use")]
    purpose: Option<String>,
    /// The issuer for which it may sign, where tenants share a key set.
    pub(crate) issuer: Option<String>,
    n: String,
    e: String,
    x: String,
    y: String,
}

impl HmacSecret {
    pub fn new(secret: &[u8]) -> Self {
        let key = |algorithm| hmac::Key::new(algorithm, secret);
        Self([
            ("HS256", key(hmac::HMAC_SHA256)),
            ("HS384", key(hmac::HMAC_SHA384)),
            ("HS512", key(hmac::HMAC_SHA512)),
        ])
    }

    /// Verifies the signature and the claims of a token. An empty expected issuer or audience accepts any.
    pub fn verify(&self, token: &str, expected: &ExpectedClaims<'_>) -> Result<Claims, JwtError> {
        let claims: Claims = self.open(token)?;
        let [issuer, audience] =
            [expected.issuer, expected.audience].map(|it| (!it.is_empty()).then_some(it));
        claims.check(issuer, audience.as_slice(), expected.now).map(|()| claims)
    }

    /// Verifies only the signature, for a protocol that has its own rules for claims.
    pub fn open<T: DeserializeOwned>(&self, token: &str) -> Result<T, JwtError> {
        let UnverifiedToken { header, claims, signed, signature } =
            UnverifiedToken::parse(token).ok_or(JwtError::Malformed)?;
        let (_, key) = self.0.iter().find(|it| it.0 == header.alg).ok_or(JwtError::Signature)?;
        hmac::verify(key, signed.as_bytes(), &signature).or(Err(JwtError::Signature))?;
        Ok(claims)
    }
}

impl<'a, T: DeserializeOwned> UnverifiedToken<'a, T> {
    fn parse(token: &'a str) -> Option<Self> {
        let (signed, signature) = token.rsplit_once('.')?;
        let (header, claims) = signed.split_once('.')?;
        let header = json::<JoseHeader>(header).filter(|it| it.crit.is_none())?;
        Some(Self { header, claims: json(claims)?, signed, signature: decode(signature)? })
    }

    fn is_signed_by(&self, key: &PublicJwk) -> bool {
        let JoseHeader { alg, kid, .. } = &self.header;
        let is_meant = kid.as_ref().zip(key.kid.as_ref()).is_none_or(|(own, its)| own == its)
            && key.alg.as_ref().is_none_or(|it| it == alg)
            && key.purpose.as_ref().is_none_or(|it| it == "sig");
        is_meant && self.verify(key).is_some()
    }

    fn verify(&self, key: &PublicJwk) -> Option<()> {
        let (signed, signature) = (self.signed.as_bytes(), &self.signature);
        let rsa = |parameters| {
            let (mut n, e) = (decode(&key.n)?, decode(&key.e)?);
            // Some issuers publish the modulus as a signed number.
            n.drain(..n.iter().take_while(|it| **it == 0).count());
            RsaPublicKeyComponents { n, e }.verify(parameters, signed, signature).ok()
        };
        let curve = |algorithm: &'static dyn algorithms::VerificationAlgorithm, start: &[u8]| {
            let point = [start, &decode(&key.x)?, &decode(&key.y)?].concat();
            UnparsedPublicKey::new(algorithm, point).verify(signed, signature).ok()
        };
        match &*self.header.alg {
            "RS256" => rsa(&algorithms::RSA_PKCS1_2048_8192_SHA256),
            "RS384" => rsa(&algorithms::RSA_PKCS1_2048_8192_SHA384),
            "RS512" => rsa(&algorithms::RSA_PKCS1_2048_8192_SHA512),
            "PS256" => rsa(&algorithms::RSA_PSS_2048_8192_SHA256),
            "PS384" => rsa(&algorithms::RSA_PSS_2048_8192_SHA384),
            "PS512" => rsa(&algorithms::RSA_PSS_2048_8192_SHA512),
            "ES256" => curve(&algorithms::ECDSA_P256_SHA256_FIXED, &[4]),
            "ES384" => curve(&algorithms::ECDSA_P384_SHA384_FIXED, &[4]),
            "EdDSA" | "Ed25519" => curve(&algorithms::ED25519, &[]),
            _ => None,
        }
    }
}

impl Claims {
    /// A claim, if it is a string.
    pub fn text(&self, name: &str) -> Option<&str> {
        self.0.get(name)?.as_str()
    }

    /// All claims by name.
    pub fn into_map(self) -> Map<String, Value> {
        self.0
    }

    /// The claim `sub`: ASCII without control characters and outer spaces, so that a header keeps it as it is.
    pub fn subject(&self) -> &str {
        self.text("sub").unwrap_or_default()
    }

    /// The words of the claim `scope` or `scp`.
    pub fn scopes(&self) -> impl Iterator<Item = &str> {
        let words = ["scope", "scp"].into_iter().flat_map(|name| {
            let is_list = self.text(name).is_none();
            texts(self.0.get(name)).flat_map(move |it| it.split(move |it| it == ' ' && !is_list))
        });
        words.filter(|it| !it.is_empty() && it.bytes().all(|it| it.is_ascii_graphic()))
    }

    /// Whether the token has a role: in `roles` (Microsoft, RFC 9068), `groups` (Okta) or `cognito:groups`, or among Keycloak's
    /// roles of the realm and of these clients.
    pub fn has_role(&self, role: &str, clients: &[&str]) -> bool {
        let of_clients = clients.iter().filter_map(|it| self.0.get("resource_access")?.get(*it));
        let nested = of_clients.chain(self.0.get("realm_access")).map(|it| it.get("roles"));
        let flat = ["roles", "groups", "cognito:groups"].map(|it| self.0.get(it));
        nested.chain(flat).flat_map(texts).any(|it| it == role)
    }

    /// The claim `exp`, as the time since 1970.
    pub fn expiry(&self) -> Duration {
        let seconds = self.0.get("exp").and_then(Value::as_f64).unwrap_or_default();
        Duration::from_secs_f64(seconds.clamp(0.0, u32::MAX.into()))
    }

    /// Gives `iss` its full spelling if it is only the host of this issuer, as in some tokens of Google.
    fn normalize_issuer(&mut self, issuer: &str) {
        let host = issuer.split_once("://").map(|it| it.1).filter(|it| !it.contains('/'));
        if host.is_some() && self.text("iss") == host {
            self.0.insert("iss".to_owned(), issuer.into());
        }
    }

    /// Checks the registered claims. Without `audiences`, any audience passes.
    fn check(
        &self,
        issuer: Option<&str>,
        audiences: &[&str],
        now: Duration,
    ) -> Result<(), JwtError> {
        let (now, time) = (now.as_secs_f64(), |name| self.0.get(name).map(Value::as_f64));
        let subject = self.subject();
        let is_plain = subject.bytes().all(|it| it == b' ' || it.is_ascii_graphic());
        // Access tokens of Cognito name their client instead of an audience.
        let names_client = !self.0.contains_key("aud") && self.text("token_use") == Some("access");
        let mut named = texts(self.0.get(if names_client { "client_id" } else { "aud" }));
        let claims = [
            ("iss", issuer.is_none() || self.text("iss") == issuer),
            ("aud", audiences.is_empty() || named.any(|it| audiences.contains(&it))),
            ("sub", !subject.is_empty() && is_plain && subject.trim() == subject),
            ("nbf", time("nbf").is_none_or(|it| it.is_some_and(|it| it <= now + SKEW_SECONDS))),
        ];
        if let Some((name, _)) = claims.into_iter().find(|it| !it.1) {
            return Err(JwtError::Claim(name));
        }
        let expiry = time("exp").flatten().ok_or(JwtError::Claim("exp"))?;
        (now < expiry + SKEW_SECONDS).then_some(()).ok_or(JwtError::Expired)
    }
}

/// The items of a claim that is a text, or a list of them.
fn texts(claim: Option<&Value>) -> impl Iterator<Item = &str> {
    let items = claim.map(|it| it.as_array().map_or(std::slice::from_ref(it), |it| it));
    items.into_iter().flatten().filter_map(Value::as_str)
}

fn decode(text: &str) -> Option<Vec<u8>> {
    BASE64_URL_SAFE_NO_PAD.decode(text.trim_end_matches('=')).ok()
}

fn json<T: DeserializeOwned>(text: &str) -> Option<T> {
    serde_json::from_slice(&decode(text)?).ok()
}

/// Interval after which keys are fetched again, so that a withdrawn one stops being accepted.
const KEYS_TTL: Duration = Duration::from_mins(5);

/// Least time between two fetches. Any client can send a token with an unknown key.
const PAUSE_MIN: Duration = Duration::from_secs(5);

/// How long an issuer may take for a document.
const FETCH_MAX: Duration = Duration::from_secs(4);

/// Longest document, in bytes.
const DOCUMENT_BYTES_MAX: usize = 1 << 20;

/// Placeholder for the claim `tid` in the issuer that Microsoft's endpoints for several tenants name.
const TENANT: &str = "{tenantid}";

/// Verifies tokens by the published keys of their issuers, which it caches. While an issuer is unreachable, its
/// cached keys stay valid.
pub struct IssuerKeyCache {
    client: WebClient,
    known: Shared<BTreeMap<KeySetSource, Arc<KeySet>>>,
}

/// An issuer, and the URL of its keys. Only operators name these.
type KeySetSource = (String, Option<String>);

/// The issuer, audience and time that a token is validated against.
#[derive(Clone, Copy, Debug)]
pub struct ExpectedClaims<'a> {
    pub issuer: &'a str,
    pub audience: &'a str,
    /// URL of the key set. `None`: it is found by discovery.
    pub jwks_url: Option<&'a str>,
    /// The time since 1970.
    pub now: Duration,
}

/// An issuer's discovery document.
#[derive(Clone, Debug, Deserialize)]
pub struct IssuerMetadata {
    issuer: String,
    jwks_uri: String,
    #[serde(default)]
    pub authorization_endpoint: String,
    #[serde(default)]
    pub token_endpoint: String,
    pub token_endpoint_auth_methods_supported: Option<Vec<String>>,
    pub scopes_supported: Option<Vec<String>>,
}

#[derive(Default)]
struct KeySet {
    latest: Shared<Arc<IssuerFetch>>,
    /// Held by the one request that fetches.
    reader: Mutex<()>,
}

#[derive(Clone, Default)]
struct IssuerFetch {
    at: Option<Instant>,
    metadata: Option<IssuerMetadata>,
    keys: Vec<PublicJwk>,
    error: Option<String>,
}

#[derive(Deserialize)]
struct JwkSet {
    keys: Vec<PublicJwk>,
}

impl IssuerKeyCache {
    pub fn new(client: WebClient) -> Self {
        Self { client, known: Shared::default() }
    }

    /// Verifies the signature and the claims of a token.
    pub async fn verify(
        &self,
        token: &str,
        expected: &ExpectedClaims<'_>,
    ) -> Result<Claims, JwtError> {
        self.verify_for(token, expected, &[]).await
    }

    /// As [`IssuerKeyCache::verify`], but further audiences pass too.
    pub async fn verify_for(
        &self,
        token: &str,
        expected: &ExpectedClaims<'_>,
        audiences: &[String],
    ) -> Result<Claims, JwtError> {
        let token = UnverifiedToken::parse(token).ok_or(JwtError::Malformed)?;
        self.check(token, expected.issuer, expected, audiences).await
    }

    /// As [`IssuerKeyCache::verify_for`], but an issuer with several tenants passes the tokens of all of them. A subject is then
    /// unique only together with the claim `iss`.
    pub async fn verify_any_tenant(
        &self,
        token: &str,
        expected: &ExpectedClaims<'_>,
        audiences: &[String],
    ) -> Result<Claims, JwtError> {
        let template = self.metadata(expected.issuer).await?.issuer;
        if !template.contains(TENANT) {
            return self.verify_for(token, expected, audiences).await;
        }
        let token = UnverifiedToken::<Claims>::parse(token).ok_or(JwtError::Malformed)?;
        let tenant = token.claims.text("tid").filter(|it| is_tenant(it));
        let issuer = template.replace(TENANT, tenant.ok_or(JwtError::Claim("tid"))?);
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
    ) -> Result<Claims, JwtError> {
        let audiences: Vec<_> =
            audiences.iter().map(String::as_str).chain([expected.audience]).collect();
        token.claims.normalize_issuer(issuer);
        token.claims.check(Some(issuer), &audiences, expected.now)?;
        // Tenants share one key set, in which a key may belong to a single tenant.
        let tenant = token.claims.text("tid").filter(|_| issuer != expected.issuer);
        let may_sign = |key: &PublicJwk| {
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
        Err(error.map_or(JwtError::Signature, JwtError::Unavailable))
    }

    /// An issuer's discovery document.
    pub async fn metadata(&self, issuer: &str) -> Result<IssuerMetadata, JwtError> {
        let mut reading = self.read(issuer, None, KEYS_TTL).await;
        if reading.metadata.is_none() {
            reading = self.read(issuer, None, PAUSE_MIN).await;
        }
        let unavailable = || JwtError::Unavailable(reading.error.clone().unwrap_or_default());
        reading.metadata.clone().ok_or_else(unavailable)
    }

    /// Returns a fetch that is younger than `age_max`. A stale one is served while another request refreshes it.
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
            let metadata: IssuerMetadata = self.fetch(&url).await?;
            let around = metadata.issuer.split_once(TENANT);
            let alias =
                around.and_then(|(start, end)| issuer.strip_prefix(start)?.strip_suffix(end));
            if metadata.issuer != issuer && !alias.is_some_and(is_tenant) {
                return Err(format!("{url} names the issuer {:?}", metadata.issuer));
            }
            &reading.metadata.insert(metadata).jwks_uri
        };
        reading.keys = self.fetch::<JwkSet>(url).await?.keys;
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

#[derive(Debug)]
pub enum SigningKey {
    /// ECDSA with P-256 and SHA-256.
    Es256(EcdsaKeyPair),
    /// HMAC with SHA-256.
    Hs256(hmac::Key),
    /// RSA with PKCS#1 and SHA-256.
    Rs256(RsaKeyPair),
}

impl SigningKey {
    pub fn hs256(secret: &[u8]) -> Self {
        Self::Hs256(hmac::Key::new(hmac::HMAC_SHA256, secret))
    }

    /// Reads a private P-256 key, PKCS#8 as PEM.
    pub fn es256(pem: &str) -> Option<Self> {
        let encoded: String = pem.split("-----").nth(2)?.split_whitespace().collect();
        let (der, random) = (BASE64_STANDARD.decode(encoded).ok()?, SystemRandom::new());
        EcdsaKeyPair::from_pkcs8(&ECDSA_P256_SHA256_FIXED_SIGNING, &der, &random)
            .ok()
            .map(Self::Es256)
    }

    /// Makes a token with these claims, and the id of the key if it has one.
    pub fn token(&self, key_id: Option<&str>, claims: &Value) -> String {
        let algorithm = match self {
            Self::Es256(_) => "ES256",
            Self::Hs256(_) => "HS256",
            Self::Rs256(_) => "RS256",
        };
        let mut header = serde_json::json!({ "typ": "JWT", "alg": algorithm });
        if let Some(id) = key_id {
            header["kid"] = id.into();
        }
        let encoded = |it: &Value| BASE64_URL_SAFE_NO_PAD.encode(it.to_string());
        let signed = format!("{}.{}", encoded(&header), encoded(claims));
        let signature = self.sign(signed.as_bytes()).expect("the system has entropy");
        format!("{signed}.{}", BASE64_URL_SAFE_NO_PAD.encode(signature))
    }

    fn sign(&self, text: &[u8]) -> Result<Vec<u8>, Unspecified> {
        let random = SystemRandom::new();
        match self {
            Self::Es256(key) => Ok(key.sign(&random, text)?.as_ref().to_vec()),
            Self::Hs256(key) => Ok(hmac::sign(key, text).as_ref().to_vec()),
            Self::Rs256(key) => {
                let mut signature = vec![0; key.public().modulus_len()];
                key.sign(&RSA_PKCS1_SHA256, &random, text, &mut signature)?;
                Ok(signature)
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_secret_verifies_signature_and_claims() {
        let now = Duration::from_secs(100);
        let expected = ExpectedClaims { issuer: "", audience: "us", jwks_url: None, now };
        for (secret, claims, outcome) in [
            (b"a", json!({ "sub": "ann", "aud": "us", "exp": 200 }), Ok(200)),
            (b"b", json!({ "sub": "ann", "aud": "us", "exp": 200 }), Err(JwtError::Signature)),
            (b"a", json!({ "sub": "ann", "aud": "us", "exp": 40 }), Err(JwtError::Expired)),
            (b"a", json!({ "sub": "ann", "aud": "us" }), Err(JwtError::Claim("exp"))),
            (b"a", json!({ "sub": "ann", "exp": 200 }), Err(JwtError::Claim("aud"))),
        ] {
            let token = SigningKey::hs256(secret).token(None, &claims);
            let verified = HmacSecret::new(b"a").verify(&token, &expected);
            assert_eq!(verified.map(|it| it.expiry().as_secs()), outcome, "{claims}");
        }
    }

    #[test]
    fn a_secret_refuses_other_algorithms_and_critical_extensions() {
        let key = hmac::Key::new(hmac::HMAC_SHA256, b"a");
        for (header, outcome) in [
            (r#"{"alg":"HS256"}"#, Ok(())),
            (r#"{"alg":"HS512"}"#, Err(JwtError::Signature)),
            (r#"{"alg":"RS256"}"#, Err(JwtError::Signature)),
            (r#"{"alg":"none"}"#, Err(JwtError::Signature)),
            (r#"{"alg":"HS256","crit":["b64"]}"#, Err(JwtError::Malformed)),
        ] {
            let signed = [header, "{}"].map(|it| BASE64_URL_SAFE_NO_PAD.encode(it)).join(".");
            let signature = BASE64_URL_SAFE_NO_PAD.encode(hmac::sign(&key, signed.as_bytes()));
            let opened = HmacSecret::new(b"a").open::<Value>(&format!("{signed}.{signature}"));
            assert_eq!(opened.map(drop), outcome, "{header}");
        }
    }
}
