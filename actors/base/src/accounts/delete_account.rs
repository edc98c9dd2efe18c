//! Deletion of an account, by its user or by the operator.

use entity::{Operating, Operation, ProblemClass, Refusal, Stop, data};

use crate::accounts::api::{
    Close, Credentials, CredentialsError, FindOwner, FindOwnerError, HandleName, Password,
    PasswordWrongError, ProfileError, UserId,
};

/// Deletes the account and all sessions at once; posts and follows are removed soon after. There is no way back.
///
/// The handle stays taken for 30 days.
#[data]
pub struct DeleteAccount {
    /// The password of the account.
    pub password: Password,
}

/// Deletes an account with all its data, also a suspended or pending one. There is no way back.
///
/// The handle stays taken for 30 days.
#[data]
pub(super) struct EraseAccount {
    /// The handle of the account.
    handle: HandleName,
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

impl Operation for EraseAccount {
    type Reply = ();

    fn problems() -> Vec<ProblemClass> {
        [FindOwnerError::PROBLEMS, CredentialsError::PROBLEMS].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<(), Stop> {
        let user = cx.ask(&self.handle, &FindOwner {})??.user;
        let password_hash = cx.ask(&user, &Credentials {})?.or(Err(FindOwnerError::Unknown))?;
        Ok(cx.call(&user, &Close { password_hash })??)
    }
}
