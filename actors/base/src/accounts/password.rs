//! Passwords: validation and normalization, and the operations that change, reset or confirm one.

use entity::digest::sha256;
use entity::{Id, Operating, Operation, ProblemClass, Refusal, Stop, Time, data};
use unicode_normalization::UnicodeNormalization;

use crate::accounts::account::admit;
use crate::accounts::api::{
    AdmissionError, ChangePassword, ChangePasswordAndLogIn, ChangePasswordKeeping, Close,
    Credentials, CredentialsError, Digest, FindOwner, FindOwnerError, HandleName, OpenReset,
    PasswordError, PasswordHash, PasswordWrongError, Profile, ProfileError, Proof, Reset,
    ResetError, ResetOutcome, Secret, Token, UserId,
};
use crate::accounts::log_in::LoggedIn;
use crate::outcome::{PARTLY_DONE, partly_done};

/// Shortest password, in characters of its normal form. Source: NIST SP 800-63B, 3.1.1.2.
pub const PASSWORD_CHARS_MIN: usize = 8;

/// Longest password, in characters as typed: hashing must not become work for free.
pub const PASSWORD_CHARS_MAX: usize = 128;

/// A password: at least [`PASSWORD_CHARS_MIN`], at most [`PASSWORD_CHARS_MAX`] characters. `Debug` does
/// not show it.
#[data(secret)]
#[schemars(inline, extend("minLength" = PASSWORD_CHARS_MIN, "maxLength" = PASSWORD_CHARS_MAX))]
pub struct Password(pub String);

/// Result of comparing a password with a hash: no match, or the form of the password that matches.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum PasswordMatch {
    /// Another password, or there is no hash.
    Wrong,
    /// The normal form of the password.
    Normalized,
    /// The password as some keyboard composes it: older accounts have such a hash.
    AsTyped,
}

impl PasswordHash {
    /// The hash of an account that an application has created. No password matches it.
    pub const NONE: Self = Self(String::new());
}

impl Password {
    /// What is hashed: the same from every keyboard. This is the profile `OpaqueString` of RFC 8265, 4.2.2: other
    /// spaces become a space, and accents are composed (NFC).
    pub(crate) fn normalized(&self) -> String {
        self.0.chars().map(|it| if is_space(it) { ' ' } else { it }).nfc().collect()
    }

    /// Whether an account may have it from now on.
    pub fn check(&self) -> Result<(), PasswordError> {
        let (typed, normalized) = (self.0.chars().count(), self.normalized());
        let size = |chars: usize| Err(PasswordError::PasswordSize { chars: chars as u64 });
        if typed > PASSWORD_CHARS_MAX {
            return size(typed);
        }
        match normalized.chars().count() {
            chars if chars < PASSWORD_CHARS_MIN => size(chars),
            _ if normalized.contains(char::is_control) => Err(PasswordError::PasswordControl),
            _ => Ok(()),
        }
    }

    /// Hashes its normal form with a new salt.
    pub fn hash(&self, cx: &mut Operating<'_>) -> Result<PasswordHash, Stop> {
        Ok(PasswordHash(cx.hash_password(&self.normalized())?))
    }

    /// Yields the hash that an account has, if this is its password.
    ///
    /// # Errors
    ///
    /// [`PasswordWrongError`], or [`ProfileError`] if there is no such account.
    pub fn prove(&self, user: UserId, cx: &mut Operating<'_>) -> Result<PasswordHash, Stop> {
        let hash = cx.ask(&user, &Credentials {})??;
        match self.verify(Some(&hash), cx)? {
            PasswordMatch::Normalized | PasswordMatch::AsTyped => Ok(hash),
            PasswordMatch::Wrong => Err(PasswordWrongError::PasswordWrong.into()),
        }
    }

    /// Whether this is the password that [`Password::hash`] has made a hash of.
    pub fn matches(&self, hash: &PasswordHash, cx: &mut Operating<'_>) -> Result<bool, Stop> {
        cx.verify_password(&self.normalized(), Some(&hash.0))
    }

    /// Finds out what a hash belongs to. Takes as long when there is none.
    pub(crate) fn verify(
        &self,
        hash: Option<&PasswordHash>,
        cx: &mut Operating<'_>,
    ) -> Result<PasswordMatch, Stop> {
        let hash = hash.filter(|it| **it != PasswordHash::NONE);
        let (hash, normalized) = (hash.map(|it| &it.0[..]), self.normalized());
        if cx.verify_password(&normalized, hash)? {
            return Ok(PasswordMatch::Normalized);
        }
        let decomposed: String = self.0.nfd().collect();
        let mut others = vec![&self.0, &decomposed];
        others.dedup();
        for other in others.into_iter().filter(|it| **it != normalized) {
            if cx.verify_password(other, hash)? {
                return Ok(PasswordMatch::AsTyped);
            }
        }
        Ok(PasswordMatch::Wrong)
    }
}

/// Whether a character is a space, and not the one of ASCII: `Zs` in Unicode.
fn is_space(it: char) -> bool {
    matches!(
        it,
        '\u{A0}' | '\u{1680}' | '\u{2000}'..='\u{200A}' | '\u{202F}' | '\u{205F}' | '\u{3000}'
    )
}

// Change of the caller's password.

/// Replaces the password. By default all sessions end, that of the request among them, and all access keys are deleted.
/// The reply has the token of a new session.
#[data]
pub struct PutPassword {
    /// The password that the account has.
    pub old: Password,
    /// The password it is to have: 8 to 128 characters.
    pub new: Password,
    /// Whether the sessions stay.
    #[serde(default)]
    pub keep_sessions: bool,
    /// Whether the access keys stay.
    #[serde(default)]
    pub keep_access_keys: bool,
}

impl Operation for PutPassword {
    type Reply = LoggedIn;

    fn problems() -> Vec<ProblemClass> {
        let of_passwords = [PasswordError::PROBLEMS, PasswordWrongError::PROBLEMS].concat();
        let of_account = [CredentialsError::PROBLEMS, ProfileError::PROBLEMS].concat();
        let of_session = [AdmissionError::PROBLEMS, &[PARTLY_DONE]].concat();
        [of_passwords, of_account, of_session].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<LoggedIn, Stop> {
        self.new.check()?;
        let user = UserId(cx.account()?);
        let secret = Secret(cx.secret()?);
        let from = self.old.prove(user, cx)?;
        let to = self.new.hash(cx)?;
        let handle = cx.ask(&user, &Profile {})??.handle;
        let Self { keep_sessions, keep_access_keys, .. } = *self;
        let change = ChangePassword { from, to };
        let keeping = ChangePasswordKeeping { change, keep_sessions, keep_access_keys };
        let both = ChangePasswordAndLogIn { keeping: keeping.clone(), digest: secret.digest() };
        if let Some(admission) = cx.if_supported(|cx| cx.call(&user, &both))? {
            let session = admission?.session()?;
            return Ok(LoggedIn::new(handle, Token { user, session, secret }));
        }

        // The commands of release 4, whose stored replies a repeat has to find.
        if keep_sessions || keep_access_keys {
            cx.call(&user, &keeping)??;
        } else {
            cx.call(&user, &keeping.change)??;
        }
        let token = admit(user, secret, String::new(), Proof::Session, cx).map_err(partly_done)?;
        Ok(LoggedIn::new(handle, token))
    }
}

// Reset of a forgotten password, by a code that an operator makes.

/// Sets another password once, within an hour. Only a digest of it is stored.
#[data(secret)]
#[derive(Copy)]
#[schemars(inline)]
pub struct ResetCode(pub Id);

/// Makes a reset code for an account whose owner has forgotten the password. An earlier one is void.
#[data]
pub struct MakeResetCode {
    /// The handle of the account.
    pub handle: HandleName,
}

/// A reset code for the owner of an account.
#[data]
pub struct ResetCodeMade {
    /// The handle of the account.
    pub handle: HandleName,
    /// The code. It is told only once.
    pub code: ResetCode,
    /// Until when it is valid.
    pub expires_at: Time,
}

/// Replaces a forgotten password and ends all sessions and access keys. Log in with the new password then.
///
/// A code is valid once, for an hour, and at most for 5 attempts.
#[data]
pub struct ResetPassword {
    /// The handle of the account.
    pub handle: HandleName,
    /// The code that an operator made.
    pub code: ResetCode,
    /// The password it is to have: 8 to 128 characters.
    pub password: Password,
}

impl ResetCode {
    fn digest(self) -> Digest {
        Digest(sha256(&self.0.0.to_be_bytes()))
    }
}

impl Operation for MakeResetCode {
    type Reply = ResetCodeMade;

    fn problems() -> Vec<ProblemClass> {
        [FindOwnerError::PROBLEMS, ProfileError::PROBLEMS].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<ResetCodeMade, Stop> {
        let secret = cx.secret()?;
        let (random, _) = secret.split_first_chunk().expect("32 bytes");
        let code = ResetCode(Id(u128::from_be_bytes(*random)));
        let owner = cx.ask(&self.handle, &FindOwner {})??;
        let expires_at = cx.call(&owner.user, &OpenReset { digest: code.digest() })??;
        Ok(ResetCodeMade { handle: owner.handle, code, expires_at })
    }
}

impl Operation for ResetPassword {
    type Reply = ();

    fn problems() -> Vec<ProblemClass> {
        [PasswordError::PROBLEMS, CredentialsError::PROBLEMS, ResetError::PROBLEMS].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<(), Stop> {
        self.password.check()?;
        let to = self.password.hash(cx)?;
        let owner = cx.ask(&self.handle, &FindOwner {})?;
        let owner = owner.map_err(|_unknown| ResetError::ResetCodeWrong)?;
        match cx.call(&owner.user, &Reset { digest: self.code.digest(), to })?? {
            ResetOutcome::Done => Ok(()),
            ResetOutcome::Wrong => Err(ResetError::ResetCodeWrong.into()),
        }
    }
}

// Deletion of the caller's account.

/// Deletes the account and all sessions at once; posts and follows are removed soon after. There is no way back.
///
/// The handle stays taken for 30 days.
#[data]
pub struct DeleteAccount {
    /// The password of the account.
    pub password: Password,
}

impl Operation for DeleteAccount {
    type Reply = ();

    fn problems() -> Vec<ProblemClass> {
        [PasswordWrongError::PROBLEMS, CredentialsError::PROBLEMS, ProfileError::PROBLEMS].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<(), Stop> {
        let user = UserId(cx.account()?);
        let password_hash = self.password.prove(user, cx)?;
        Ok(cx.call(&user, &Close { password_hash })??)
    }
}
