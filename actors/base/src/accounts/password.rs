//! Passwords: validation and normalization, and the operations that change or reset one, manage the second factor, or
//! delete the account.

use data_encoding::BASE32_NOPAD;
use entity::builtin::prelude::*;
use entity::digest::sha256;
use unicode_normalization::UnicodeNormalization;

use crate::accounts::account::{
    BeginSecondFactor, ChangePasswordAndLogIn, ChangePasswordKeeping, Credentials, FindOwner,
    IssueRecoveryCodes, OpenReset, Profile, RemoveSecondFactor, Reset, SecondCredential, admit,
};
use crate::accounts::handle_name::HandleName;
use crate::accounts::second_factor::{
    FactorCode, FactorCodeOutcome, RECOVERY_CODES_MAX, TotpKey, digest_of,
};
use crate::accounts::token::{LoggedIn, Token, TokenDigest, TokenSecret};
use crate::accounts::types::{
    AdmissionError, ChangePassword, Close, CredentialsError, FactorCodeError, FindOwnerError,
    ISSUER_CHARS_MAX, IssuerError, PASSWORD_CHARS_MAX, PASSWORD_CHARS_MIN, PasswordError,
    PasswordHash, PasswordWrongError, ProfileError, ResetError, ResetOutcome, SecondFactorError,
    UserId,
};
use crate::outcome::{PARTLY_DONE, partly_done};
use crate::qr;

/// A password: at least [`PASSWORD_CHARS_MIN`], at most [`PASSWORD_CHARS_MAX`] characters. `Debug` does
/// not show it.
#[data(json, secret)]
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

impl Password {
    /// The text that is hashed, which is the same from every keyboard. This is the profile `OpaqueString` of RFC 8265, 4.2.2: other
    /// spaces become a space, and accents are composed (NFC).
    pub(crate) fn normalized(&self) -> String {
        self.0.chars().map(|it| if is_space(it) { ' ' } else { it }).nfc().collect()
    }

    /// Validates a new password.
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
    pub async fn hash(&self, cx: &RequestContext) -> Result<PasswordHash, Problem> {
        Ok(PasswordHash(cx.hash_password(&self.normalized()).await?))
    }

    /// Verifies the password of an account, and returns its hash.
    pub async fn prove(&self, user: UserId, cx: &RequestContext) -> Result<PasswordHash, Problem> {
        let hash = cx.ask(&user, &Credentials {}).await?;
        match self.verify(Some(&hash), cx).await? {
            PasswordMatch::Normalized | PasswordMatch::AsTyped => Ok(hash),
            PasswordMatch::Wrong => Err(PasswordWrongError::PasswordWrong.into()),
        }
    }

    /// Whether this is the password that [`Password::hash`] has made a hash of.
    pub async fn matches(&self, hash: &PasswordHash, cx: &RequestContext) -> Result<bool, Problem> {
        cx.verify_password(&self.normalized(), Some(&hash.0)).await
    }

    /// Finds the form of the password that matches a hash. Takes as long without a hash.
    pub(crate) async fn verify(
        &self,
        hash: Option<&PasswordHash>,
        cx: &RequestContext,
    ) -> Result<PasswordMatch, Problem> {
        let hash = hash.filter(|it| **it != PasswordHash::NONE);
        let (hash, normalized) = (hash.map(|it| &it.0[..]), self.normalized());
        if cx.verify_password(&normalized, hash).await? {
            return Ok(PasswordMatch::Normalized);
        }
        let decomposed: String = self.0.nfd().collect();
        let mut others = vec![&self.0, &decomposed];
        others.dedup();
        others.retain(|it| **it != normalized);
        for other in others {
            if cx.verify_password(other, hash).await? {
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

/// Replaces the password. By default all sessions end, that of the request among them, and all access keys are deleted.
/// The reply has the token of a new session.
#[json]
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

#[operation(errors(
    PasswordError,
    PasswordWrongError,
    CredentialsError,
    ProfileError,
    AdmissionError,
    PARTLY_DONE
))]
async fn put_password(request: &PutPassword, cx: &RequestContext) -> Result<LoggedIn, Problem> {
    request.new.check()?;
    let user = UserId(cx.account()?);
    let secret = TokenSecret(cx.secret().await?);
    let from = request.old.prove(user, cx).await?;
    let to = request.new.hash(cx).await?;
    let handle = cx.ask(&user, &Profile {}).await?.handle;
    let PutPassword { keep_sessions, keep_access_keys, .. } = *request;
    let change = ChangePassword { from, to };
    let keeping = ChangePasswordKeeping { change, keep_sessions, keep_access_keys };
    let both = ChangePasswordAndLogIn { keeping: keeping.clone(), digest: secret.digest() };
    if let Some(admission) = cx.if_supported(cx.try_call(&user, &both)).await? {
        let session = admission?.session()?;
        return Ok(LoggedIn::new(handle, Token { user, session, secret }));
    }

    // The commands of release 4, whose stored replies a repeat has to find.
    if keep_sessions || keep_access_keys {
        cx.call(&user, &keeping).await?;
    } else {
        cx.call(&user, &keeping.change).await?;
    }
    let token = admit(user, secret, String::new(), SecondCredential::Session, cx)
        .await
        .map_err(partly_done)?;
    Ok(LoggedIn::new(handle, token))
}

/// Sets another password once, within an hour. Only a digest of it is stored.
#[json(secret)]
#[derive(Copy)]
#[schemars(inline)]
pub struct ResetCode(pub Id);

/// A reset code for the owner of an account.
#[json]
pub struct IssuedResetCode {
    /// The handle of the account.
    pub handle: HandleName,
    /// The code. It is told only once.
    pub code: ResetCode,
    /// Until when it is valid.
    pub expires_at: Time,
}

impl ResetCode {
    fn digest(self) -> TokenDigest {
        TokenDigest(sha256(&self.0.0.to_be_bytes()))
    }
}

/// Makes a reset code for an account whose owner has forgotten the password. An earlier one is void.
#[operation(errors(FindOwnerError, ProfileError))]
async fn make_reset_code(
    cx: &RequestContext,
    /// The handle of the account.
    handle: HandleName,
) -> Result<IssuedResetCode, Problem> {
    let secret = cx.secret().await?;
    let (random, _) = secret.split_first_chunk().expect("32 bytes");
    let code = ResetCode(Id(u128::from_be_bytes(*random)));
    let owner = cx.ask(&handle, &FindOwner {}).await?;
    let expires_at = cx.call(&owner.user, &OpenReset { digest: code.digest() }).await?;
    Ok(IssuedResetCode { handle: owner.handle, code, expires_at })
}

/// Replaces a forgotten password and ends all sessions and access keys. Log in with the new password then.
///
/// A code is valid once, for an hour, and at most for 5 attempts.
#[operation(errors(PasswordError, CredentialsError, ResetError))]
async fn reset_password(
    cx: &RequestContext,
    /// The handle of the account.
    handle: HandleName,
    /// The code that an operator made.
    code: ResetCode,
    /// The password it is to have: 8 to 128 characters.
    password: Password,
) -> Result<(), Problem> {
    password.check()?;
    let to = password.hash(cx).await?;
    let owner = cx.try_ask(&handle, &FindOwner {}).await?;
    let owner = owner.map_err(|_unknown| ResetError::ResetCodeWrong)?;
    match cx.call(&owner.user, &Reset { digest: code.digest(), to }).await? {
        ResetOutcome::Done => Ok(()),
        ResetOutcome::Wrong => Err(ResetError::ResetCodeWrong.into()),
    }
}

/// Deletes the account and all sessions at once; posts and follows are removed soon after. There is no way back.
///
/// The handle stays taken for 30 days.
#[operation(errors(PasswordWrongError, CredentialsError, ProfileError))]
async fn delete_account(
    cx: &RequestContext,
    /// The password of the account.
    password: Password,
) -> Result<(), Problem> {
    let user = UserId(cx.account()?);
    let password_hash = password.prove(user, cx).await?;
    cx.call(&user, &Close { password_hash }).await
}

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

async fn issue(command: &IssueRecoveryCodes, cx: &RequestContext) -> Result<(), Problem> {
    match cx.call(&UserId(cx.account()?), command).await? {
        FactorCodeOutcome::Accepted => Ok(()),
        FactorCodeOutcome::Refused(refusal) => Err(refusal.into()),
    }
}

fn of_password() -> Vec<ProblemClass> {
    [PasswordWrongError::PROBLEMS, ProfileError::PROBLEMS].concat()
}
