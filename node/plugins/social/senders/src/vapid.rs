//! VAPID (RFC 8292): the key that push services know this cluster by, and its tokens.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use entity::Time;
use jwt::SigningKey;
use p256::SecretKey;
use p256::elliptic_curve::sec1::ToSec1Point;
use ring::hkdf::{HKDF_SHA256, Salt};
use ring::rand::SystemRandom;
use ring::signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair, KeyPair};
use serde_json::json;
use tasks::Shared;

use crate::settings::{Settings, read_key, refuse};
use config::SettingError;

/// How long a token is valid. Push services accept 24 hours by their clocks.
const TOKEN_TTL: Duration = Duration::from_hours(20);

/// After how long a new one is made.
const TOKEN_USED_MAX: Duration = Duration::from_hours(12);

/// Most push services whose tokens are kept: users choose them.
const SERVICES_MAX: usize = 1_000;

/// The key of this cluster, and the tokens that it has signed.
pub(crate) struct Vapid {
    key: SigningKey,
    /// As `applicationServerKey` wants it: base64url.
    public_key: String,
    /// Contact of the sender, for the operators of push services; none if it is not known.
    subject: Option<String>,
    /// By origin of the push service: the header, and when it was made.
    tokens: Shared<BTreeMap<String, (String, Time)>>,
}

impl Vapid {
    /// Takes the key that the settings name, or else the one that follows from a secret of the cluster.
    pub(crate) fn new(settings: &Settings, secret: &[u8]) -> Result<Self, SettingError> {
        const FILE: &str = "web_push_key_file";
        let key = if settings.web_push_key_file.is_empty() {
            derived(secret)
        } else {
            let der = read_key(FILE, &settings.web_push_key_file)?;
            let algorithm = &ECDSA_P256_SHA256_FIXED_SIGNING;
            EcdsaKeyPair::from_pkcs8(algorithm, der.secret_pkcs8_der(), &SystemRandom::new())
                .map_err(|error| refuse(FILE, format!("expected a P-256 key: {error}")))?
        };
        let public_key = BASE64_URL_SAFE_NO_PAD.encode(key.public_key());
        let subject = Some(&settings.public_url).filter(|it| it.starts_with("https://")).cloned();
        Ok(Self { key: SigningKey::Es256(key), public_key, subject, tokens: Shared::default() })
    }

    /// The public key, as browsers want it for a subscription.
    pub(crate) fn public_key(&self) -> &str {
        &self.public_key
    }

    /// The header `Authorization` for a push service.
    pub(crate) fn authorization(&self, origin: &str, now: Time) -> String {
        let is_fresh = |made: Time| now.since(made) < TOKEN_USED_MAX;
        let known = self.tokens.with(|it| it.get(origin).filter(|it| is_fresh(it.1)).cloned());
        if let Some((header, _)) = known {
            return header;
        }
        let expires = (now + TOKEN_TTL).micros() / 1_000_000;
        let mut claims = json!({ "aud": origin, "exp": expires });
        if let Some(subject) = &self.subject {
            claims["sub"] = subject.as_str().into();
        }
        let header = format!("vapid t={},k={}", self.key.token(None, &claims), self.public_key);
        self.tokens.with(|tokens| {
            if tokens.len() >= SERVICES_MAX {
                tokens.pop_first();
            }
            tokens.insert(origin.to_owned(), (header.clone(), now));
        });
        header
    }
}

impl fmt::Debug for Vapid {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Vapid").field("public_key", &self.public_key).finish_non_exhaustive()
    }
}

/// The key that follows from a secret: the same on each node of a cluster.
fn derived(secret: &[u8]) -> EcdsaKeyPair {
    let extracted = Salt::new(HKDF_SHA256, b"roost web push").extract(secret);
    // One in four thousand million numbers is no private key.
    let private = (0..=u8::MAX).find_map(|number| {
        let mut bytes = [0; 32];
        let info = [&[number][..]];
        let expanded = extracted.expand(&info, HKDF_SHA256).expect("the length is that of a hash");
        expanded.fill(&mut bytes).expect("the length is the same");
        SecretKey::from_slice(&bytes).ok()
    });
    let private = private.expect("one of 256 is a key");
    let public = private.public_key().to_sec1_point(false);
    EcdsaKeyPair::from_private_key_and_public_key(
        &ECDSA_P256_SHA256_FIXED_SIGNING,
        &private.to_bytes(),
        public.as_bytes(),
        &SystemRandom::new(),
    )
    .expect("both belong together")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn vapid(secret: &[u8]) -> Vapid {
        let settings = Settings { public_url: "https://example.com".into(), ..Settings::default() };
        Vapid::new(&settings, secret).unwrap()
    }

    #[test]
    fn the_key_follows_from_the_secret() {
        // Subscriptions of browsers are bound to the key: it must stay the same in later releases.
        let expected = "BPx_q_Beft4MNWENc8lN7xjt-ufzo_OE_1n-72BW_ByYGfDoYKjVp34D-6UPQu0apiVPeSyj1yi0jKX9LsHybkc";
        assert_eq!(vapid(b"a secret").public_key(), expected);
        assert_ne!(vapid(b"another").public_key(), expected);
    }

    #[test]
    fn tokens_are_reused_for_half_a_day() {
        let (vapid, now) = (vapid(b"a secret"), Time(1_000_000_000_000_000));
        let first = vapid.authorization("https://a", now);
        assert_eq!(vapid.authorization("https://a", now + Duration::from_hours(11)), first);
        assert_ne!(vapid.authorization("https://a", now + Duration::from_hours(12)), first);
        assert_ne!(vapid.authorization("https://b", now), first);
    }
}
