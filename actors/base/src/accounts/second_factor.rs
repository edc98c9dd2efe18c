//! Second factor: an authenticator app (TOTP) with recovery codes, its tables in the account entity, and its operations.

use std::time::Duration;

use data_encoding::BASE32_NOPAD;
use entity::Backoff;
use entity::builtin::prelude::*;
use entity::digest::sha256;
use entity::sealing::Credentials;
use hmac::{Hmac, KeyInit, Mac};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use sha1::Sha1;

use crate::accounts::account::Account;
use crate::accounts::handle::FindOwner;
use crate::accounts::handle_name::HandleName;
use crate::accounts::old_layouts::SecondFactorV1;
use crate::accounts::password::Password;
use crate::accounts::profile::Profile;
use crate::accounts::token::Digest;
use crate::accounts::types::{
    FactorCodeError, FindOwnerError, IssuerError, PasswordWrongError, ProfileError,
    SecondFactorError, UserId,
};
use crate::qr;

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
    App(Digest),
    /// The digest of any other text.
    Recovery(Digest),
}

/// The result of checking a code. A wrong one is a reply and no refusal, because it counts.
#[data]
pub enum CodeOutcome {
    /// It was right.
    Accepted,
    /// It was wrong, or not looked at.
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
    const CREDENTIALS: Credentials<SecondFactor> =
        Some(|row, visit| visit("second factor", &mut row.key));
}

/// A second factor.
#[data(secret, version = 2, previous = SecondFactorV1)]
pub struct SecondFactor {
    /// The bytes of a [`TotpKey`]. A locked key has another length.
    pub(super) key: Vec<u8>,
    pub(super) is_on: bool,
    /// Digests of the unused recovery codes.
    pub(super) recovery_codes: Vec<Digest>,
    /// Time step of the last accepted code. Codes up to it are not accepted again (RFC 6238, 5.2).
    pub(super) used_step: u64,
    /// Wrong codes of the app since the last accepted code.
    pub(super) failures: u32,
    pub(super) locked_until: Time,
}

#[handlers(second_factor)]
impl Account {
    /// Stores the key of a second factor, which is off until it is confirmed. Replaces a key that was never confirmed.
    #[command(20)]
    fn begin_second_factor(
        &mut self,
        cx: &mut Context,
        key: TotpKey,
    ) -> Result<(), SecondFactorError> {
        let Self::Active { .. } = self else { return Err(SecondFactorError::NotActive) };
        if has_second_factor(cx) {
            return Err(SecondFactorError::On);
        }

        cx.put::<SecondFactors>(&(), &SecondFactor::new(&key));
        Ok(())
    }

    /// Replaces the recovery codes and turns the second factor on, if the code is right.
    #[command(21)]
    fn issue_recovery_codes(
        &mut self,
        cx: &mut Context,
        /// A code of the second factor.
        code: CodeDigest,
        /// Digests of the new codes, [`RECOVERY_CODES_MAX`] of them.
        digests: Vec<Digest>,
        /// Whether the second factor has to be on already; otherwise it has to be unconfirmed.
        is_renewal: bool,
    ) -> Result<CodeOutcome, SecondFactorError> {
        let mut factor = cx.get::<SecondFactors>(&()).ok_or(SecondFactorError::Off)?;
        if factor.is_on != is_renewal {
            return Err(if factor.is_on { SecondFactorError::On } else { SecondFactorError::Off });
        }

        let used = factor.use_code(&code, cx.now());
        if used.is_ok() {
            (factor.is_on, factor.recovery_codes) = (true, digests);
        }
        cx.put::<SecondFactors>(&(), &factor);
        Ok(used.map_or_else(CodeOutcome::Refused, |()| CodeOutcome::Accepted))
    }

    /// Removes the second factor with its recovery codes. A repeat changes nothing.
    #[command(22, frees_space)]
    fn remove_second_factor(&mut self, cx: &mut Context) {
        remove_second_factor(cx);
    }

    /// Asks whether the account has a second factor.
    #[query(9, json)]
    fn read_second_factor(&self, cx: &Context) -> SecondFactorView {
        let factor = cx.get::<SecondFactors>(&());
        let (is_on, left) = factor.map_or((false, 0), |it| (it.is_on, it.recovery_codes.len()));
        SecondFactorView { is_on, recovery_codes_left: left as u64 }
    }
}

/// Whether a log-in needs a code.
pub(super) fn has_second_factor(cx: &Context<'_, Account>) -> bool {
    cx.get::<SecondFactors>(&()).is_some_and(|it| it.is_on)
}

/// Uses up a right code, or counts a wrong one.
pub(super) fn use_code(
    code: &CodeDigest,
    cx: &mut Context<'_, Account>,
) -> Result<(), FactorCodeError> {
    let mut factor = cx.get::<SecondFactors>(&()).ok_or(FactorCodeError::Wrong)?;
    let used = factor.use_code(code, cx.now());
    cx.put::<SecondFactors>(&(), &factor);
    used
}

/// Removes the second factor, if there is one.
pub(super) fn remove_second_factor(cx: &mut Context<'_, Account>) {
    if cx.get::<SecondFactors>(&()).is_some() {
        cx.remove::<SecondFactors>(&());
    }
}

/// Removes a key that was never confirmed.
pub(super) fn cancel_set_up(cx: &mut Context<'_, Account>) {
    if !has_second_factor(cx) {
        remove_second_factor(cx);
    }
}

impl SecondFactor {
    fn new(key: &TotpKey) -> Self {
        let (is_on, recovery_codes, used_step, failures, locked_until) = Default::default();
        Self { key: key.0.to_vec(), is_on, recovery_codes, used_step, failures, locked_until }
    }

    fn use_code(&mut self, code: &CodeDigest, now: Time) -> Result<(), FactorCodeError> {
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

    fn use_app_code(&mut self, digest: &Digest, now: Time) -> Result<(), FactorCodeError> {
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
fn digest_of(code: &str) -> Digest {
    Digest(sha256(plain(code).as_bytes()))
}

fn plain(code: &str) -> String {
    code.replace(|it: char| it.is_whitespace() || it == '-', "").to_ascii_lowercase()
}

// Operations that set up, confirm and remove the second factor, and renew its recovery codes.

/// Longest name of the site in an authenticator app, in characters. The QR code stays easy to scan.
pub const ISSUER_CHARS_MAX: usize = 64;

/// Random bytes in a recovery code: 80 bits cannot be guessed, even from their digest.
const RECOVERY_CODE_BYTES: usize = 10;

/// The key for an authenticator app, in three forms. It is told only once.
#[json(secret)]
pub struct SecondFactorKey {
    /// In base32, for typing.
    pub secret: String,
    /// As an `otpauth` URI.
    pub uri: String,
    /// The URI as a QR code, in SVG.
    pub qr_code: String,
}

/// Codes for a log-in without the authenticator app. They are told only once.
#[json(secret)]
pub struct RecoveryCodes {
    /// Ten codes, each valid once.
    pub recovery_codes: Vec<String>,
}

/// Makes the key for an authenticator app. The second factor is off until a code confirms it.
#[operation(errors(of_password(), IssuerError, SecondFactorError))]
async fn set_up_second_factor(
    cx: &RequestContext,
    /// The password of the account.
    password: Password,
    /// The name of this site in the app, 1 to 64 characters; `roost` when not given.
    #[schemars(length(min = 1, max = ISSUER_CHARS_MAX))]
    issuer: Option<String>,
) -> Result<SecondFactorKey, Problem> {
    let issuer = issuer.as_deref().unwrap_or("roost");
    let chars = issuer.chars().count();
    if !(1..=ISSUER_CHARS_MAX).contains(&chars) {
        return Err(IssuerError::Size { chars: chars as u64 }.into());
    }
    let user = UserId(cx.account()?);
    let key = TotpKey(*cx.secret().await?.first_chunk().expect("32 bytes"));
    password.prove(user, cx).await?;
    let handle = cx.ask(&user, &Profile {}).await?.handle;
    cx.call(&user, &BeginSecondFactor { key: key.clone() }).await?;

    // Apps split the label at a colon, encoded or not.
    let uri = key.uri(&issuer.replace(':', " "), &handle.to_string());
    let qr_code = qr::svg(&uri).expect("the longest issuer fits");
    Ok(SecondFactorKey { secret: key.base32(), uri, qr_code })
}

/// Turns the second factor on, and yields its recovery codes.
#[operation(errors(SecondFactorError, FactorCodeError))]
async fn confirm_second_factor(
    cx: &RequestContext,
    /// The code that the authenticator app shows.
    code: FactorCode,
) -> Result<RecoveryCodes, Problem> {
    let codes = RecoveryCodes::new(&cx.secret().await?);
    issue(&codes.command(&code), cx).await?;
    Ok(codes)
}

/// Replaces all recovery codes.
#[operation(errors(of_password(), ConfirmSecondFactor::problems()))]
async fn renew_recovery_codes(
    cx: &RequestContext,
    /// The password of the account.
    password: Password,
    /// The code that the authenticator app shows, or a recovery code.
    code: FactorCode,
) -> Result<RecoveryCodes, Problem> {
    let codes = RecoveryCodes::new(&cx.secret().await?);
    password.prove(UserId(cx.account()?), cx).await?;
    issue(&IssueRecoveryCodes { is_renewal: true, ..codes.command(&code) }, cx).await?;
    Ok(codes)
}

/// Turns the caller's second factor off.
#[operation(errors(of_password()))]
async fn turn_off_second_factor(
    cx: &RequestContext,
    /// The password of the account.
    password: Password,
) -> Result<(), Problem> {
    let user = UserId(cx.account()?);
    password.prove(user, cx).await?;
    cx.call(&user, &RemoveSecondFactor {}).await
}

/// Removes the second factor of a user who has lost both the app and the recovery codes.
#[operation(errors(FindOwnerError))]
async fn clear_second_factor(
    cx: &RequestContext,
    /// The handle of the account.
    handle: HandleName,
) -> Result<(), Problem> {
    let owner = cx.ask(&handle, &FindOwner {}).await?;
    cx.call(&owner.user, &RemoveSecondFactor {}).await
}

impl RecoveryCodes {
    /// Derives the codes from a secret: each has four groups of four characters.
    fn new(secret: &[u8]) -> Self {
        let code = |number: u8| {
            let random = sha256(&[secret, &[number]].concat());
            let text = BASE32_NOPAD.encode(&random[..RECOVERY_CODE_BYTES]).to_ascii_lowercase();
            [&text[..4], &text[4..8], &text[8..12], &text[12..]].join("-")
        };
        Self { recovery_codes: (0..RECOVERY_CODES_MAX).map(code).collect() }
    }

    /// The command that makes them the first codes of an account.
    fn command(&self, code: &FactorCode) -> IssueRecoveryCodes {
        let digests = self.recovery_codes.iter().map(|it| digest_of(it)).collect();
        IssueRecoveryCodes { code: code.digest(), digests, is_renewal: false }
    }
}

async fn issue(command: &IssueRecoveryCodes, cx: &RequestContext) -> Result<(), Problem> {
    match cx.call(&UserId(cx.account()?), command).await? {
        CodeOutcome::Accepted => Ok(()),
        CodeOutcome::Refused(refusal) => Err(refusal.into()),
    }
}

fn of_password() -> Vec<ProblemClass> {
    [PasswordWrongError::PROBLEMS, ProfileError::PROBLEMS].concat()
}

// Time-based one-time passwords (TOTP, RFC 6238) with the parameters that all authenticator apps support.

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
    fn base32(&self) -> String {
        BASE32_NOPAD.encode(&self.0)
    }

    /// The `otpauth` URI that apps read from a QR code.
    fn uri(&self, issuer: &str, account: &str) -> String {
        let (issuer, key) = (utf8_percent_encode(issuer, ESCAPED), self.base32());
        format!("otpauth://totp/{issuer}:{account}?secret={key}&issuer={issuer}")
    }
}

/// The number of the time step that `time` is in.
pub fn step(time: Time) -> u64 {
    time.micros() / 1_000_000 / STEP_SECONDS
}
