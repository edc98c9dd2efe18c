//! Time-based one-time passwords (TOTP, RFC 6238) with the parameters that all authenticator apps support.

use data_encoding::BASE32_NOPAD;
use entity::{Time, data};
use hmac::{Hmac, KeyInit, Mac};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use sha1::Sha1;

const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.');

/// Length of a key, in bytes. Source: RFC 4226, 4.
pub const KEY_BYTES: usize = 20;

/// Digits of a code.
pub const DIGITS: usize = 6;

/// Length of a time step, in seconds. Source: RFC 6238, 5.2.
const STEP_SECONDS: u64 = 30;

/// The key that an account shares with an authenticator app. `Debug` does not show it.
#[data(secret)]
pub struct TotpKey(pub [u8; KEY_BYTES]);

impl TotpKey {
    /// The code of a time step. Source: RFC 4226, 5.3.
    pub fn code(&self, step: u64) -> String {
        let mac = Hmac::<Sha1>::new_from_slice(&self.0).expect("HMAC takes keys of any length");
        let hash = mac.chain_update(step.to_be_bytes()).finalize().into_bytes();
        let offset = usize::from(hash[hash.len() - 1] & 0xf);
        let number = u32::from_be_bytes(*hash[offset..].first_chunk().expect("20 bytes"));
        format!("{:0DIGITS$}", (number & 0x7fff_ffff) % 1_000_000)
    }

    /// The key as users type it into an app.
    pub(super) fn base32(&self) -> String {
        BASE32_NOPAD.encode(&self.0)
    }

    /// The `otpauth` URI that apps read from a QR code.
    pub(super) fn uri(&self, issuer: &str, account: &str) -> String {
        let (issuer, key) = (utf8_percent_encode(issuer, ESCAPED), self.base32());
        format!("otpauth://totp/{issuer}:{account}?secret={key}&issuer={issuer}")
    }
}

/// The number of the time step that `time` is in.
pub fn step(time: Time) -> u64 {
    time.micros() / 1_000_000 / STEP_SECONDS
}
