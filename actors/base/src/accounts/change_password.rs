//! Change of the caller's password.

use entity::{Operating, Operation, ProblemClass, Refusal, Stop, data};

use crate::accounts::admission::admit;
use crate::accounts::api::{
    AdmissionError, ChangePassword, ChangePasswordKeeping, CredentialsError, Password,
    PasswordError, PasswordWrongError, Profile, ProfileError, Proof, Secret, StartSessionError,
    UserId,
};
use crate::accounts::log_in::LoggedIn;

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
        let of_session = [StartSessionError::PROBLEMS, AdmissionError::PROBLEMS].concat();
        [of_passwords, of_account, of_session].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<LoggedIn, Stop> {
        self.new.check()?;
        let user = UserId(cx.account()?);
        let secret = Secret(cx.secret()?);
        let from = self.old.prove(user, cx)?;
        let to = self.new.hash(cx)?;
        let change = ChangePassword { from, to };
        let Self { keep_sessions, keep_access_keys, .. } = *self;
        if keep_sessions || keep_access_keys {
            cx.call(&user, &ChangePasswordKeeping { change, keep_sessions, keep_access_keys })??;
        } else {
            // Nodes of earlier releases know only this command.
            cx.call(&user, &change)??;
        }
        let token = admit(user, secret, String::new(), Proof::Session, cx)?;
        Ok(LoggedIn::new(cx.ask(&user, &Profile {})??.handle, token))
    }
}
