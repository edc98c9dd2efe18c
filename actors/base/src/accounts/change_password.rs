//! Change of the caller's password.

use entity::{Operating, Operation, ProblemClass, Refusal, Stop, data};

use crate::accounts::api::{
    ChangePassword, CredentialsError, Password, PasswordError, PasswordHash, PasswordWrongError,
    Profile, ProfileError, Secret, StartSessionError, UserId,
};
use crate::accounts::log_in::{LoggedIn, start_session};

/// Replaces the password. All sessions end, that of the request among them; the reply has the token of a new one.
#[data]
pub struct PutPassword {
    /// The password that the account has.
    pub old: Password,
    /// The password it is to have: 8 to 128 characters.
    pub new: Password,
}

impl Operation for PutPassword {
    type Reply = LoggedIn;

    fn problems() -> Vec<ProblemClass> {
        let of_passwords = [PasswordError::PROBLEMS, PasswordWrongError::PROBLEMS].concat();
        let of_account = [CredentialsError::PROBLEMS, ProfileError::PROBLEMS].concat();
        [of_passwords, of_account, StartSessionError::PROBLEMS.to_vec()].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<LoggedIn, Stop> {
        self.new.check()?;
        let user = UserId(cx.account()?);
        let secret = Secret(cx.secret()?);
        let from = self.old.prove(user, cx)?;
        let to = PasswordHash(cx.hash_password(&self.new.normalized())?);
        cx.call(&user, &ChangePassword { from, to })??;
        let token = start_session(user, secret, String::new(), cx)?;
        Ok(LoggedIn::new(cx.ask(&user, &Profile {})??.handle, token))
    }
}
