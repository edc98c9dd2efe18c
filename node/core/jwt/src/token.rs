//! Signature and claims of a token. A public key never verifies HMAC, a secret verifies nothing else, and `none` is refused.

use std::time::Duration;

use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use ring::hmac;
use ring::signature::{self as algorithms, RsaPublicKeyComponents, UnparsedPublicKey};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};

use crate::ExpectedClaims;

/// By how much the clock of an issuer may differ, in seconds.
const SKEW_SECONDS: f64 = 60.0;

/// Why a token is refused.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
pub enum TokenError {
    /// It is no signed JWT.
    #[error("the token is no signed JWT")]
    Malformed,
    /// No key of the issuer has signed it.
    #[error("no key of the issuer has signed the token")]
    Signature,
    /// Its time is over.
    #[error("the token has expired")]
    Expired,
    /// A claim is missing or wrong.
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
pub struct Secret([(&'static str, hmac::Key); 3]);

/// A token whose signature is not verified yet.
pub(crate) struct UnverifiedToken<'a, T> {
    header: Header,
    pub(crate) claims: T,
    signed: &'a str,
    signature: Vec<u8>,
}

#[derive(Deserialize)]
struct Header {
    alg: String,
    kid: Option<String>,
    crit: Option<Value>,
}

/// A public key (RFC 7517).
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Key {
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

impl Secret {
    /// Prepares the keys.
    pub fn new(secret: &[u8]) -> Self {
        let key = |algorithm| hmac::Key::new(algorithm, secret);
        Self([
            ("HS256", key(hmac::HMAC_SHA256)),
            ("HS384", key(hmac::HMAC_SHA384)),
            ("HS512", key(hmac::HMAC_SHA512)),
        ])
    }

    /// Verifies the signature and the claims of a token. An empty expected issuer or audience stands for any.
    ///
    /// # Errors
    ///
    /// [`TokenError`]
    pub fn verify(&self, token: &str, expected: &ExpectedClaims<'_>) -> Result<Claims, TokenError> {
        let claims: Claims = self.open(token)?;
        let [issuer, audience] =
            [expected.issuer, expected.audience].map(|it| (!it.is_empty()).then_some(it));
        claims.check(issuer, audience.as_slice(), expected.now).map(|()| claims)
    }

    /// Verifies only the signature, for a protocol that has its own rules for claims.
    ///
    /// # Errors
    ///
    /// [`TokenError`]
    pub fn open<T: DeserializeOwned>(&self, token: &str) -> Result<T, TokenError> {
        let UnverifiedToken { header, claims, signed, signature } =
            UnverifiedToken::parse(token).ok_or(TokenError::Malformed)?;
        let (_, key) = self.0.iter().find(|it| it.0 == header.alg).ok_or(TokenError::Signature)?;
        hmac::verify(key, signed.as_bytes(), &signature).or(Err(TokenError::Signature))?;
        Ok(claims)
    }
}

impl<'a, T: DeserializeOwned> UnverifiedToken<'a, T> {
    pub(crate) fn parse(token: &'a str) -> Option<Self> {
        let (signed, signature) = token.rsplit_once('.')?;
        let (header, claims) = signed.split_once('.')?;
        let header = json::<Header>(header).filter(|it| it.crit.is_none())?;
        Some(Self { header, claims: json(claims)?, signed, signature: decode(signature)? })
    }

    pub(crate) fn is_signed_by(&self, key: &Key) -> bool {
        let Header { alg, kid, .. } = &self.header;
        let is_meant = kid.as_ref().zip(key.kid.as_ref()).is_none_or(|(own, its)| own == its)
            && key.alg.as_ref().is_none_or(|it| it == alg)
            && key.purpose.as_ref().is_none_or(|it| it == "sig");
        is_meant && self.verify(key).is_some()
    }

    fn verify(&self, key: &Key) -> Option<()> {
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
    /// A claim that is a text.
    pub fn text(&self, name: &str) -> Option<&str> {
        self.0.get(name)?.as_str()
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
    pub(crate) fn normalize_issuer(&mut self, issuer: &str) {
        let host = issuer.split_once("://").map(|it| it.1).filter(|it| !it.contains('/'));
        if host.is_some() && self.text("iss") == host {
            self.0.insert("iss".to_owned(), issuer.into());
        }
    }

    /// Checks the registered claims. Without `audiences`, any audience passes.
    pub(crate) fn check(
        &self,
        issuer: Option<&str>,
        audiences: &[&str],
        now: Duration,
    ) -> Result<(), TokenError> {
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
            return Err(TokenError::Claim(name));
        }
        let expiry = time("exp").flatten().ok_or(TokenError::Claim("exp"))?;
        (now < expiry + SKEW_SECONDS).then_some(()).ok_or(TokenError::Expired)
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

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::SigningKey;

    #[test]
    fn a_secret_verifies_signature_and_claims() {
        let now = Duration::from_secs(100);
        let expected = ExpectedClaims { issuer: "", audience: "us", jwks_url: None, now };
        for (secret, claims, outcome) in [
            (b"a", json!({ "sub": "ann", "aud": "us", "exp": 200 }), Ok(200)),
            (b"b", json!({ "sub": "ann", "aud": "us", "exp": 200 }), Err(TokenError::Signature)),
            (b"a", json!({ "sub": "ann", "aud": "us", "exp": 40 }), Err(TokenError::Expired)),
            (b"a", json!({ "sub": "ann", "aud": "us" }), Err(TokenError::Claim("exp"))),
            (b"a", json!({ "sub": "ann", "exp": 200 }), Err(TokenError::Claim("aud"))),
        ] {
            let token = SigningKey::hs256(secret).token(None, &claims);
            let verified = Secret::new(b"a").verify(&token, &expected);
            assert_eq!(verified.map(|it| it.expiry().as_secs()), outcome, "{claims}");
        }
    }

    #[test]
    fn a_secret_refuses_other_algorithms_and_critical_extensions() {
        let key = hmac::Key::new(hmac::HMAC_SHA256, b"a");
        for (header, outcome) in [
            (r#"{"alg":"HS256"}"#, Ok(())),
            (r#"{"alg":"HS512"}"#, Err(TokenError::Signature)),
            (r#"{"alg":"RS256"}"#, Err(TokenError::Signature)),
            (r#"{"alg":"none"}"#, Err(TokenError::Signature)),
            (r#"{"alg":"HS256","crit":["b64"]}"#, Err(TokenError::Malformed)),
        ] {
            let signed = [header, "{}"].map(|it| BASE64_URL_SAFE_NO_PAD.encode(it)).join(".");
            let signature = BASE64_URL_SAFE_NO_PAD.encode(hmac::sign(&key, signed.as_bytes()));
            let opened = Secret::new(b"a").open::<Value>(&format!("{signed}.{signature}"));
            assert_eq!(opened.map(drop), outcome, "{header}");
        }
    }
}
