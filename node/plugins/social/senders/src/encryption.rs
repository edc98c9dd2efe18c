//! Message encryption for Web Push: `aes128gcm` (RFC 8188) with keys of the browser (RFC 8291).

use base64::Engine;
use base64::alphabet::URL_SAFE;
use base64::engine::DecodePaddingMode;
use base64::engine::general_purpose::{GeneralPurpose, GeneralPurposeConfig};
use ring::aead::{AES_128_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use ring::agreement::{ECDH_P256, EphemeralPrivateKey, UnparsedPublicKey, agree_ephemeral};
use ring::error::Unspecified;
use ring::hkdf::{HKDF_SHA256, KeyType, Salt};
use ring::rand::{SecureRandom, SystemRandom};

/// Longest text of a message, in bytes: with what encryption adds, it has 4,096. Source: RFC 8291, 4.
pub(crate) const TEXT_BYTES_MAX: usize = 3_993;

/// Size of a record, in bytes: a message is one.
const RECORD_BYTES: u32 = 4_096;

/// What ends the text of the last record. Source: RFC 8188, 2.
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

/// Length of a nonce, as HKDF asks for it.
#[derive(Clone, Copy)]
struct NonceLength;

impl BrowserKeys {
    /// Reads keys as a subscription has them; none if they are no keys.
    pub(crate) fn read(p256dh: &str, auth: &str) -> Option<Self> {
        let (public, auth) = (LENIENT.decode(p256dh).ok()?, LENIENT.decode(auth).ok()?);
        // Whether it is a point on the curve turns out when it is used.
        (public.len() == 65 && auth.len() == AUTH_BYTES).then_some(Self { public, auth })
    }

    /// Encrypts a text of 1 to [`TEXT_BYTES_MAX`] bytes, so that the browser alone can read it. Returns the
    /// body of the request; an error if the public key is invalid.
    pub(crate) fn encrypt(&self, text: &[u8]) -> Result<Vec<u8>, Unspecified> {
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
}
