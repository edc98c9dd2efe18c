//! Change of the caller's password.

use entity::{Operating, Operation, ProblemClass, Refusal, Stop, data};

use crate::accounts::admission::admit;
use crate::accounts::api::{
    AdmissionError, ChangePassword, ChangePasswordAndLogIn, ChangePasswordKeeping,
    CredentialsError, Password, PasswordError, PasswordWrongError, Profile, ProfileError, Proof,
    Secret, Token, UserId,
};
use crate::accounts::log_in::LoggedIn;
use crate::outcome::{PARTLY_DONE, partly_done};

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
