//! Signature and claims of a token. Only algorithms with public keys are known: neither `none` nor HMAC.

use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use ring::signature::{self as algorithms, RsaPublicKeyComponents, UnparsedPublicKey};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};

use crate::Expected;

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

/// A token whose signature is not verified yet.
pub(crate) struct Unverified<'a> {
    header: Header,
    pub(crate) claims: Claims,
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
    n: String,
    e: String,
    x: String,
    y: String,
}

impl<'a> Unverified<'a> {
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
            self.texts(name).flat_map(move |it| it.split(move |it| it == ' ' && !is_list))
        });
        words.filter(|it| !it.is_empty() && it.bytes().all(|it| it.is_ascii_graphic()))
    }

    pub(crate) fn check(&self, expected: &Expected<'_>) -> Result<(), TokenError> {
        let (now, time) = (expected.now.as_secs_f64(), |name| self.0.get(name).map(Value::as_f64));
        let subject = self.subject();
        let is_plain = subject.bytes().all(|it| it == b' ' || it.is_ascii_graphic());
        let claims = [
            ("iss", self.text("iss") == Some(expected.issuer)),
            ("aud", self.texts("aud").any(|it| it == expected.audience)),
            ("sub", !subject.is_empty() && is_plain && subject.trim() == subject),
            ("nbf", time("nbf").is_none_or(|it| it.is_some_and(|it| it <= now + SKEW_SECONDS))),
        ];
        if let Some((name, _)) = claims.into_iter().find(|it| !it.1) {
            return Err(TokenError::Claim(name));
        }
        let expiry = time("exp").flatten().ok_or(TokenError::Claim("exp"))?;
        (now < expiry + SKEW_SECONDS).then_some(()).ok_or(TokenError::Expired)
    }

    /// A claim that is a text, or a list of them.
    fn texts(&self, name: &str) -> impl Iterator<Item = &str> {
        let items =
            self.0.get(name).map(|it| it.as_array().map_or(std::slice::from_ref(it), |it| it));
        items.into_iter().flatten().filter_map(Value::as_str)
    }
}

fn decode(text: &str) -> Option<Vec<u8>> {
    BASE64_URL_SAFE_NO_PAD.decode(text.trim_end_matches('=')).ok()
}

fn json<T: DeserializeOwned>(text: &str) -> Option<T> {
    serde_json::from_slice(&decode(text)?).ok()
}
