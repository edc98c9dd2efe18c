//! Account entity: the second factor, an authenticator app with recovery codes.

use std::time::Duration;

use entity::digest::sha256;
use entity::sealing::Credentials;
use entity::{Answer, Backoff, Context, Handle, Never, Table, Time, data};

use crate::accounts::Account;
use crate::accounts::api::{Digest, FactorCodeError, SecondFactorError};
use crate::accounts::old_layouts::SecondFactorV1;
use crate::accounts::totp::{DIGITS, TotpKey, step};

/// Recovery codes that are issued at once.
pub const RECOVERY_CODES_MAX: u8 = 10;

/// Wrong codes in a row after which codes of the app are locked.
const FAILURES_MAX: u32 = 5;

/// Length of the lock, which each further wrong code doubles. 17 hours leave a guesser some 500 attempts a year.
const LOCK: Backoff = Backoff::new(Duration::from_mins(1), Duration::from_mins(1_024));

/// A code of the authenticator app, or a recovery code. Case, spaces and hyphens do not matter.
#[data(secret)]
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

/// Stores the key of a second factor, which is off until it is confirmed. Replaces a key that was never confirmed.
#[data]
pub struct BeginSecondFactor {
    /// The key.
    pub key: TotpKey,
}

/// Replaces the recovery codes and turns the second factor on, if the code is right.
#[data]
pub struct IssueRecoveryCodes {
    /// A code of the second factor.
    pub code: CodeDigest,
    /// Digests of the new codes, [`RECOVERY_CODES_MAX`] of them.
    pub digests: Vec<Digest>,
    /// Whether the second factor has to be on already; otherwise it has to be unconfirmed.
    pub is_renewal: bool,
}

/// The result of checking a code. A wrong one is a reply and no refusal, because it counts.
#[data]
pub enum CodeOutcome {
    /// It was right.
    Accepted,
    /// It was wrong, or not looked at.
    Refused(FactorCodeError),
}

/// Removes the second factor with its recovery codes. A repeat changes nothing.
#[data]
pub struct RemoveSecondFactor {}

/// Asks whether the account has a second factor.
#[data]
pub struct ReadSecondFactor {}

/// The second factor of an account, without its secrets.
#[data]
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

impl Handle<BeginSecondFactor> for Account {
    fn handle(
        &mut self,
        begin: BeginSecondFactor,
        cx: &mut Context<'_, Self>,
    ) -> Result<(), SecondFactorError> {
        let Self::Active { .. } = self else { return Err(SecondFactorError::NotActive) };
        if has_second_factor(cx) {
            return Err(SecondFactorError::On);
        }

        cx.put::<SecondFactors>(&(), &SecondFactor::new(&begin.key));
        Ok(())
    }
}

impl Handle<IssueRecoveryCodes> for Account {
    fn handle(
        &mut self,
        issue: IssueRecoveryCodes,
        cx: &mut Context<'_, Self>,
    ) -> Result<CodeOutcome, SecondFactorError> {
        let mut factor = cx.get::<SecondFactors>(&()).ok_or(SecondFactorError::Off)?;
        if factor.is_on != issue.is_renewal {
            return Err(if factor.is_on { SecondFactorError::On } else { SecondFactorError::Off });
        }

        let used = factor.use_code(&issue.code, cx.now());
        if used.is_ok() {
            (factor.is_on, factor.recovery_codes) = (true, issue.digests);
        }
        cx.put::<SecondFactors>(&(), &factor);
        Ok(used.map_or_else(CodeOutcome::Refused, |()| CodeOutcome::Accepted))
    }
}

impl Handle<RemoveSecondFactor> for Account {
    fn handle(&mut self, _: RemoveSecondFactor, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        remove_second_factor(cx);
        Ok(())
    }
}

impl Answer<ReadSecondFactor> for Account {
    fn answer(
        &self,
        _: ReadSecondFactor,
        view: &Context<'_, Self>,
    ) -> Result<SecondFactorView, Never> {
        let factor = view.get::<SecondFactors>(&());
        let (is_on, left) = factor.map_or((false, 0), |it| (it.is_on, it.recovery_codes.len()));
        Ok(SecondFactorView { is_on, recovery_codes_left: left as u64 })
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
pub(super) fn digest_of(code: &str) -> Digest {
    Digest(sha256(plain(code).as_bytes()))
}

fn plain(code: &str) -> String {
    code.replace(|it: char| it.is_whitespace() || it == '-', "").to_ascii_lowercase()
}
