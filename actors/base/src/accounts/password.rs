//! Passwords: length, and one form for all keyboards.

use entity::{Operating, Stop, data};
use unicode_normalization::UnicodeNormalization;

use crate::accounts::api::{Credentials, PasswordError, PasswordHash, PasswordWrongError, UserId};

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
    /// [`PasswordWrongError`], or [`ProfileError`](crate::accounts::api::ProfileError) if there is no such account.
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
