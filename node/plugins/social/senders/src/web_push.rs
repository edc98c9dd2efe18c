//! Web Push (RFC 8030): messages to browsers, through the push service that each has chosen.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use base64::Engine;
use base64::alphabet::URL_SAFE;
use base64::engine::DecodePaddingMode;
use base64::engine::general_purpose::{GeneralPurpose, GeneralPurposeConfig};
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use bytes::Bytes;
use config::SettingError;
use entity::Time;
use http_body_util::Full;
use hyper::header::{AUTHORIZATION, CONTENT_ENCODING, CONTENT_TYPE};
use hyper::http::uri::Scheme;
use hyper::{Request, Uri};
use jwt::SigningKey;
use outbound::Guard;
use p256::SecretKey;
use p256::elliptic_curve::sec1::ToSec1Point;
use ring::aead::{AES_128_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use ring::agreement::{ECDH_P256, EphemeralPrivateKey, UnparsedPublicKey, agree_ephemeral};
use ring::error::Unspecified;
use ring::hkdf::{HKDF_SHA256, KeyType, Salt};
use ring::rand::{SecureRandom, SystemRandom};
use ring::signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair, KeyPair};
use rustls::pki_types::CertificateDer;
use serde_json::json;
use social::notifications::api::Urgency;
use tasks::Shared;

use crate::backoff::ProviderBackoffs;
use crate::dependencies::SenderDependencies;
use crate::http::{ProviderClient, ProviderResponse};
use crate::message::{SendFailure, SendReceipt, UserMessage, fit};
use crate::settings::{SenderSettings, read_key, refuse};

/// Longest time that push services keep a message: four weeks. Source: the documentation of FCM, which serves Chrome.
const KEPT_MAX: Duration = Duration::from_hours(4 * 7 * 24);

/// Longest text that all push services take, in bytes: Mozilla's adds its own encoding on the way to Android.
const TEXT_BYTES: usize = 2_700;

const _: () = assert!(TEXT_BYTES <= TEXT_BYTES_MAX);

/// Back-off for a busy push service that sends no `Retry-After`.
const BUSY: Duration = Duration::from_mins(1);

/// Sends to push services of browsers.
#[derive(Debug)]
pub(crate) struct WebPush {
    http: ProviderClient,
    guard: Arc<Guard>,
    vapid: Vapid,
    holds: ProviderBackoffs,
    ports: SenderDependencies,
}

impl WebPush {
    pub(crate) fn open(
        settings: &SenderSettings,
        secret: &[u8],
        ports: &SenderDependencies,
        roots: &[CertificateDer<'static>],
    ) -> Result<Self, SettingError> {
        let guard = Guard::new(&settings.allowed_networks);
        let guard = Arc::new(guard.map_err(|why| refuse("allowed_networks", why))?);
        let http = ProviderClient::new(ports, roots, Some(Arc::clone(&guard)))?;
        let (vapid, holds) = (Vapid::new(settings, secret)?, ProviderBackoffs::default());
        Ok(Self { http, guard, vapid, holds, ports: ports.clone() })
    }

    /// The public key, as browsers want it for a subscription.
    pub(crate) fn key(&self) -> &str {
        self.vapid.public_key()
    }

    pub(crate) async fn send(
        &self,
        endpoint: &str,
        p256dh: &str,
        auth: &str,
        message: &UserMessage,
    ) -> Result<SendReceipt, SendFailure> {
        let url = read_endpoint(&self.guard, endpoint)?;
        let origin = origin(&url);
        self.holds.check(&origin)?;
        let broken = || SendFailure::Gone("the keys of the subscription are broken".to_owned());
        let keys = BrowserKeys::read(p256dh, auth).ok_or_else(broken)?;
        let text = fit(&message.body, TEXT_BYTES, |body| payload(message, body));
        if text.len() > TEXT_BYTES_MAX {
            return Err(SendFailure::Refused(format!("it has {} bytes", text.len())));
        }
        let body = keys.encrypt(text.as_bytes()).map_err(|_malformed| broken())?;
        let request = self.request(url, message).header(AUTHORIZATION, {
            let now = (self.ports.clock)();
            self.vapid.authorization(&origin, now)
        });
        let request = request.body(Full::new(Bytes::from(body))).expect("headers are ASCII");
        let answer = self.http.send(request).await?;
        self.judge(&origin, &answer)
    }

    fn request(&self, url: Uri, message: &UserMessage) -> hyper::http::request::Builder {
        let left = message.expires_at.since((self.ports.clock)()).min(KEPT_MAX);
        let urgency = match message.urgency {
            Urgency::Normal => "normal",
            Urgency::Urgent => "high",
        };
        Request::post(url)
            .header(CONTENT_ENCODING, "aes128gcm")
            .header(CONTENT_TYPE, "application/octet-stream")
            .header("ttl", left.as_secs())
            .header("topic", &message.collapse)
            .header("urgency", urgency)
    }

    /// Users choose push services: what one answers must not stop the others.
    fn judge(&self, origin: &str, answer: &ProviderResponse) -> Result<SendReceipt, SendFailure> {
        match answer.status.as_u16() {
            200..=299 => Ok(SendReceipt),
            404 | 410 => Err(SendFailure::Gone(answer.to_string())),
            // Microsoft's says 406 when there were too many.
            406 | 429 => {
                self.holds.hold(origin, answer.retry_after.unwrap_or(BUSY));
                Err(answer.later(Some(BUSY)))
            }
            500..=599 => Err(answer.later(None)),
            _ => Err(SendFailure::Refused(answer.to_string())),
        }
    }
}

/// The payload for the service worker of the web app.
fn payload(message: &UserMessage, body: &str) -> String {
    let UserMessage { title, link, notification, collapse, .. } = message;
    let (id, tag) = (notification, collapse);
    json!({ "title": title, "body": body, "link": link, "notification": id, "tag": tag })
        .to_string()
}

/// Scheme, host and port.
fn origin(url: &Uri) -> String {
    let authority = url.authority().expect("it was checked");
    format!("https://{}", authority.as_str().trim_end_matches(":443"))
}

// Message encryption for Web Push: `aes128gcm` (RFC 8188) with keys of the browser (RFC 8291).

/// Longest text of a message, in bytes: with what encryption adds, it has 4,096. Source: RFC 8291, 4.
const TEXT_BYTES_MAX: usize = 3_993;

/// Size of a record, in bytes: a message is one.
const RECORD_BYTES: u32 = 4_096;

/// The padding delimiter of the last record. Source: RFC 8188, 2.
const LAST: u8 = 2;

const SALT_BYTES: usize = 16;

const AUTH_BYTES: usize = 16;

/// Base64url with or without padding: browsers write it without, libraries often with it.
const LENIENT: GeneralPurpose = GeneralPurpose::new(
    &URL_SAFE,
    GeneralPurposeConfig::new().with_decode_padding_mode(DecodePaddingMode::Indifferent),
);

/// The keys of a browser.
pub(crate) struct BrowserKeys {
    public: Vec<u8>,
    auth: Vec<u8>,
}

/// Length of a nonce, as HKDF requires it.
#[derive(Clone, Copy)]
struct NonceLength;

impl BrowserKeys {
    /// Reads keys as a subscription has them; none if they are no keys.
    pub(crate) fn read(p256dh: &str, auth: &str) -> Option<Self> {
        let (public, auth) = (LENIENT.decode(p256dh).ok()?, LENIENT.decode(auth).ok()?);
        // Whether it is a point on the curve is checked when it is used.
        (public.len() == 65 && auth.len() == AUTH_BYTES).then_some(Self { public, auth })
    }

    /// Encrypts a text of 1 to [`TEXT_BYTES_MAX`] bytes, so that the browser alone can read it. Returns the
    /// body of the request; an error if the public key is invalid.
    fn encrypt(&self, text: &[u8]) -> Result<Vec<u8>, Unspecified> {
        assert!((1..=TEXT_BYTES_MAX).contains(&text.len()), "the text has {} bytes", text.len());
        let random = SystemRandom::new();
        let mut salt = [0; SALT_BYTES];
        random.fill(&mut salt)?;
        let private = EphemeralPrivateKey::generate(&ECDH_P256, &random)?;
        let own = private.compute_public_key()?;
        let peer = UnparsedPublicKey::new(&ECDH_P256, &self.public);
        let secret =
            agree_ephemeral(private, &peer, |shared| self.combined(own.as_ref(), shared))??;

        let extracted = Salt::new(HKDF_SHA256, &salt).extract(&secret);
        let key = extracted.expand(&[b"Content-Encoding: aes128gcm\0"], &AES_128_GCM)?;
        let mut nonce = [0; NONCE_LEN];
        extracted.expand(&[b"Content-Encoding: nonce\0"], NonceLength)?.fill(&mut nonce)?;
        let mut sealed = [text, &[LAST]].concat();
        LessSafeKey::new(UnboundKey::from(key)).seal_in_place_append_tag(
            Nonce::assume_unique_for_key(nonce),
            Aad::empty(),
            &mut sealed,
        )?;
        let own = own.as_ref();
        let length = u8::try_from(own.len()).expect("a point has 65 bytes");
        Ok([&salt[..], &RECORD_BYTES.to_be_bytes(), &[length], own, &sealed].concat())
    }

    /// Combines the secret that both public keys agree on with that of the subscription.
    fn combined(&self, own: &[u8], shared: &[u8]) -> Result<[u8; 32], Unspecified> {
        let info = [&b"WebPush: info\0"[..], &self.public, own];
        let extracted = Salt::new(HKDF_SHA256, &self.auth).extract(shared);
        let mut secret = [0; 32];
        extracted.expand(&info, HKDF_SHA256)?.fill(&mut secret)?;
        Ok(secret)
    }
}

impl KeyType for NonceLength {
    fn len(&self) -> usize {
        NONCE_LEN
    }
}

// Endpoints of Web Push: URLs that users choose.

/// Reads an endpoint. A name in it is checked when it is resolved, before each connection.
fn read_endpoint(guard: &Guard, text: &str) -> Result<Uri, SendFailure> {
    let refused = |why: &str| SendFailure::Refused(format!("the endpoint {why}"));
    let url: Uri = text.parse().map_err(|_malformed| refused("is no URL"))?;
    if url.scheme() != Some(&Scheme::HTTPS) {
        return Err(refused("does not begin with https://"));
    }
    let authority = url.authority().ok_or_else(|| refused("has no host"))?;
    if authority.as_str().contains('@') {
        return Err(refused("has a user name"));
    }
    if !guard.permits_host(authority.host()) {
        return Err(refused("has a private or otherwise special address"));
    }
    Ok(url)
}

// VAPID (RFC 8292): the key that push services know this cluster by, and its tokens.

/// Lifetime of a token. Push services accept 24 hours by their clocks.
const TOKEN_TTL: Duration = Duration::from_hours(20);

/// Age at which a token is replaced.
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
    pub(crate) fn new(settings: &SenderSettings, secret: &[u8]) -> Result<Self, SettingError> {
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

    #[test]
    fn broken_keys_are_no_keys() {
        let point = LENIENT.encode([[4; 65]].concat());
        let cases = [("", ""), (&*point, "AAAA"), ("AAAA", "AAAAAAAAAAAAAAAAAAAAAA"), ("?", "?")];
        for (p256dh, auth) in cases {
            assert!(BrowserKeys::read(p256dh, auth).is_none(), "{p256dh} {auth}");
        }
        let keys =
            BrowserKeys::read(&point, "AAAAAAAAAAAAAAAAAAAAAA==").expect("the lengths are right");
        assert!(keys.encrypt(b"text").is_err(), "it is not on the curve");
    }

    #[test]
    fn endpoints_are_secure_urls_of_public_hosts() {
        let guard = Guard::new("").unwrap();
        let cases = [
            ("https://push.example.com/a?b=c", ""),
            ("https://8.8.8.8:8443/a", ""),
            ("http://push.example.com/a", "does not begin with https://"),
            ("//push.example.com/a", "does not begin with https://"),
            ("/a", "does not begin with https://"),
            ("", "is no URL"),
            ("https://", "is no URL"),
            ("https://push.example.com/a b", "is no URL"),
            ("https://push.example.com/a\r\nb: c", "is no URL"),
            ("https://ann:secret@push.example.com/", "has a user name"),
            ("https://127.0.0.1/a", "special address"),
            ("https://[::1]:443/a", "special address"),
            ("https://[::ffff:10.0.0.1]/a", "special address"),
        ];
        for (text, expected) in cases {
            let why = read_endpoint(&guard, text).err().map_or_default(|it| it.to_string());
            assert!(
                why.ends_with(expected) && why.is_empty() == expected.is_empty(),
                "{text}: {why}"
            );
        }
    }

    fn vapid(secret: &[u8]) -> Vapid {
        let settings = SenderSettings {
            public_url: "https://example.com".into(),
            ..SenderSettings::default()
        };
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
