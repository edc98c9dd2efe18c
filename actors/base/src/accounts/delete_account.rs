//! Deletion of the caller's account.

use entity::{Operating, Operation, ProblemClass, Refusal, Stop, data};

use crate::accounts::api::{
    Close, CredentialsError, Password, PasswordWrongError, ProfileError, UserId,
};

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
