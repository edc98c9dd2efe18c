//! Operations that set up, confirm and remove the second factor, and renew its recovery codes.

use data_encoding::BASE32_NOPAD;
use entity::digest::sha256;
use entity::{Operating, Operation, ProblemClass, Refusal, Stop, data};

use crate::accounts::api::{
    BeginSecondFactor, CodeOutcome, FactorCode, FactorCodeError, FindOwner, FindOwnerError,
    HandleName, IssueRecoveryCodes, IssuerError, Password, PasswordWrongError, Profile,
    ProfileError, RECOVERY_CODES_MAX, RemoveSecondFactor, SecondFactorError, UserId,
};
use crate::accounts::second_factor::digest_of;
use crate::accounts::totp::TotpKey;
use crate::qr;

/// Longest name of the site in an authenticator app, in characters. The QR code stays easy to scan.
pub const ISSUER_CHARS_MAX: usize = 64;

/// Random bytes in a recovery code: 80 bits cannot be guessed, even from their digest.
const RECOVERY_CODE_BYTES: usize = 10;

/// Makes the key for an authenticator app. The second factor is off until a code confirms it.
#[data]
pub struct SetUpSecondFactor {
    /// The password of the account.
    pub password: Password,
    /// The name of this site in the app, 1 to 64 characters; `roost` when not given.
    #[schemars(length(min = 1, max = ISSUER_CHARS_MAX))]
    pub issuer: Option<String>,
}

/// The key for an authenticator app, in three forms. It is told only once.
#[data(secret)]
pub struct SecondFactorKey {
    /// In base32, for typing.
    pub secret: String,
    /// As an `otpauth` URI.
    pub uri: String,
    /// The URI as a QR code, in SVG.
    pub qr_code: String,
}

/// Turns the second factor on, and yields its recovery codes.
#[data]
pub struct ConfirmSecondFactor {
    /// The code that the authenticator app shows.
    pub code: FactorCode,
}

/// Replaces all recovery codes.
#[data]
pub struct RenewRecoveryCodes {
    /// The password of the account.
    pub password: Password,
    /// The code that the authenticator app shows, or a recovery code.
    pub code: FactorCode,
}

/// Codes for a log-in without the authenticator app. They are told only once.
#[data(secret)]
pub struct RecoveryCodes {
    /// Ten codes, each valid once.
    pub recovery_codes: Vec<String>,
}

/// Turns the caller's second factor off.
#[data]
pub struct TurnOffSecondFactor {
    /// The password of the account.
    pub password: Password,
}

/// Removes the second factor of a user who has lost both the app and the recovery codes.
#[data]
pub struct ClearSecondFactor {
    /// The handle of the account.
    pub handle: HandleName,
}

impl Operation for SetUpSecondFactor {
    type Reply = SecondFactorKey;

    fn problems() -> Vec<ProblemClass> {
        [&of_password(), IssuerError::PROBLEMS, SecondFactorError::PROBLEMS].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<SecondFactorKey, Stop> {
        let issuer = self.issuer.as_deref().unwrap_or("roost");
        let chars = issuer.chars().count();
        if !(1..=ISSUER_CHARS_MAX).contains(&chars) {
            return Err(IssuerError::Size { chars: chars as u64 }.into());
        }
        let user = UserId(cx.account()?);
        let key = TotpKey(*cx.secret()?.first_chunk().expect("32 bytes"));
        self.password.prove(user, cx)?;
        let handle = cx.ask(&user, &Profile {})??.handle;
        cx.call(&user, &BeginSecondFactor { key: key.clone() })??;

        // Apps split the label at a colon, encoded or not.
        let uri = key.uri(&issuer.replace(':', " "), &handle.to_string());
        let qr_code = qr::svg(&uri).expect("the longest issuer fits");
        Ok(SecondFactorKey { secret: key.base32(), uri, qr_code })
    }
}

impl Operation for ConfirmSecondFactor {
    type Reply = RecoveryCodes;

    fn problems() -> Vec<ProblemClass> {
        [SecondFactorError::PROBLEMS, FactorCodeError::PROBLEMS].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<RecoveryCodes, Stop> {
        let codes = RecoveryCodes::new(&cx.secret()?);
        issue(&codes.command(&self.code), cx)?;
        Ok(codes)
    }
}

impl Operation for RenewRecoveryCodes {
    type Reply = RecoveryCodes;

    fn problems() -> Vec<ProblemClass> {
        [of_password(), ConfirmSecondFactor::problems()].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<RecoveryCodes, Stop> {
        let codes = RecoveryCodes::new(&cx.secret()?);
        self.password.prove(UserId(cx.account()?), cx)?;
        issue(&IssueRecoveryCodes { is_renewal: true, ..codes.command(&self.code) }, cx)?;
        Ok(codes)
    }
}

impl Operation for TurnOffSecondFactor {
    type Reply = ();

    fn problems() -> Vec<ProblemClass> {
        of_password()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<(), Stop> {
        let user = UserId(cx.account()?);
        self.password.prove(user, cx)?;
        Ok(cx.call(&user, &RemoveSecondFactor {})??)
    }
}

impl Operation for ClearSecondFactor {
    type Reply = ();

    fn problems() -> Vec<ProblemClass> {
        FindOwnerError::PROBLEMS.to_vec()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<(), Stop> {
        let owner = cx.ask(&self.handle, &FindOwner {})??;
        Ok(cx.call(&owner.user, &RemoveSecondFactor {})??)
    }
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

fn issue(command: &IssueRecoveryCodes, cx: &mut Operating<'_>) -> Result<(), Stop> {
    match cx.call(&UserId(cx.account()?), command)?? {
        CodeOutcome::Accepted => Ok(()),
        CodeOutcome::Refused(refusal) => Err(refusal.into()),
    }
}

fn of_password() -> Vec<ProblemClass> {
    [PasswordWrongError::PROBLEMS, ProfileError::PROBLEMS].concat()
}
