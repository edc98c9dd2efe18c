//! Reset of a forgotten password, by a code that an operator makes.

use entity::digest::sha256;
use entity::{Id, Operating, Operation, ProblemClass, Refusal, Stop, Time, data};

use crate::accounts::api::{
    CredentialsError, Digest, FindOwner, FindOwnerError, HandleName, OpenReset, Password,
    PasswordError, ProfileError, Reset, ResetError, ResetOutcome,
};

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
