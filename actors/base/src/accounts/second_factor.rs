//! Second factor: an authenticator app (TOTP) with recovery codes, and its table in the account entity.

use std::time::Duration;

use data_encoding::BASE32_NOPAD;
use entity::Backoff;
use entity::builtin::prelude::*;
use entity::digest::sha256;
use entity::sealing::CredentialVisitor;
use hmac::{Hmac, KeyInit, Mac};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use sha1::Sha1;

use crate::accounts::old_layouts::SecondFactorV1;
use crate::accounts::token::TokenDigest;
use crate::accounts::types::FactorCodeError;

/// Recovery codes that are issued at once.
pub const RECOVERY_CODES_MAX: u8 = 10;

/// Wrong codes in a row after which codes of the app are locked.
const FAILURES_MAX: u32 = 5;

/// Length of the lock, which each further wrong code doubles. 17 hours leave a guesser some 500 attempts a year.
const LOCK: Backoff = Backoff::new(Duration::from_mins(1), Duration::from_mins(1_024));

/// A code of the authenticator app, or a recovery code. Case, spaces and hyphens do not matter.
#[json(secret)]
#[schemars(inline)]
pub struct FactorCode(pub String);

/// A [`FactorCode`] as accounts get it. `Debug` does not show it.
#[data(secret)]
pub enum CodeDigest {
    /// The digest of six digits.
    App(TokenDigest),
    /// The digest of any other text.
    Recovery(TokenDigest),
}

/// The result of checking a code. A wrong one is a reply rather than a refusal, so that the failure count is committed.
#[data]
pub enum FactorCodeOutcome {
    Accepted,
    /// The code was wrong, or could not be checked.
    Refused(FactorCodeError),
}

/// The second factor of an account, without its secrets.
#[data(json)]
pub struct SecondFactorView {
    /// Whether a log-in needs a code.
    pub is_on: bool,
    /// Recovery codes that were not used yet.
    pub recovery_codes_left: u64,
}

/// The second factor: one row at most.
pub enum SecondFactors {}

impl Table for SecondFactors {
    const NAME: &'static str = "second_factors";
    const TAG: u8 = 7;
    type Key = ();
    type Row = SecondFactor;
    const CREDENTIALS: CredentialVisitor<SecondFactor> =
        Some(|row, visit| visit("second factor", &mut row.key));
}

#[data(secret, version = 2, previous = SecondFactorV1)]
pub struct SecondFactor {
    /// The bytes of a [`TotpKey`]. A locked key has another length.
    pub(super) key: Vec<u8>,
    pub(super) is_on: bool,
    /// Digests of the unused recovery codes.
    pub(super) recovery_codes: Vec<TokenDigest>,
    /// Time step of the last accepted code. Codes up to it are not accepted again (RFC 6238, 5.2).
    pub(super) used_step: u64,
    /// Wrong codes of the app since the last accepted code.
    pub(super) failures: u32,
    pub(super) locked_until: Time,
}

impl SecondFactor {
    pub(super) fn new(key: &TotpKey) -> Self {
        let (is_on, recovery_codes, used_step, failures, locked_until) = Default::default();
        Self { key: key.0.to_vec(), is_on, recovery_codes, used_step, failures, locked_until }
    }

    pub(super) fn use_code(&mut self, code: &CodeDigest, now: Time) -> Result<(), FactorCodeError> {
        match code {
            CodeDigest::App(digest) => self.use_app_code(digest, now)?,
            // Recovery codes cannot be guessed, so they need no lock, and the owner gets in during one.
            CodeDigest::Recovery(digest) => {
                let found = self.recovery_codes.iter().position(|it| it.is(digest));
                self.recovery_codes.remove(found.ok_or(FactorCodeError::Wrong)?);
            }
        }
        (self.failures, self.locked_until) = Default::default();
        Ok(())
    }

    fn use_app_code(&mut self, digest: &TokenDigest, now: Time) -> Result<(), FactorCodeError> {
        let key = TotpKey(self.key[..].try_into().or(Err(FactorCodeError::KeyLost))?);
        if now < self.locked_until {
            let seconds = (self.locked_until.micros() - now.micros()).div_ceil(1_000_000);
            return Err(FactorCodeError::Locked { seconds });
        }
        // One step to either side, for clocks that differ and users who type slowly.
        let steps = step(now).saturating_sub(1).max(self.used_step + 1)..=step(now) + 1;
        if let Some(step) = steps.rev().find(|it| digest_of(&key.code(*it)).is(digest)) {
            self.used_step = step;
            return Ok(());
        }
        self.failures += 1;
        if let Some(doublings) = self.failures.checked_sub(FAILURES_MAX) {
            self.locked_until = now + LOCK.delay(doublings);
        }
        Err(FactorCodeError::Wrong)
    }
}

impl FactorCode {
    /// The digest that is sent to the account.
    pub fn digest(&self) -> CodeDigest {
        let plain = plain(&self.0);
        if plain.len() == DIGITS && plain.bytes().all(|it| it.is_ascii_digit()) {
            CodeDigest::App(digest_of(&plain))
        } else {
            CodeDigest::Recovery(digest_of(&plain))
        }
    }
}

/// The digest of a code, however it is written.
pub(super) fn digest_of(code: &str) -> TokenDigest {
    TokenDigest(sha256(plain(code).as_bytes()))
}

fn plain(code: &str) -> String {
    code.replace(|it: char| it.is_whitespace() || it == '-', "").to_ascii_lowercase()
}

// Time-based one-time passwords (TOTP, RFC 6238) with the parameters that all authenticator apps support.

const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.');

/// Length of a key, in bytes. Source: RFC 4226, 4.
pub const KEY_BYTES: usize = 20;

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
