//! Registration operation: opens an account and claims its handle.

use entity::{Operating, Operation, ProblemClass, Refusal, Stop, data};

use crate::accounts::account::check_label;
use crate::accounts::api::{
    AccountStatus, Credentials, HandleName, LABEL_CHARS_MAX, Open, OpenError, Opened, Password,
    PasswordError, PasswordHash, RegisterError, Secret, StartSessionError, Status, UserId,
};
use crate::accounts::log_in::{LoggedIn, start_session};
use crate::accounts::password::Verified;
use crate::waiting::poll;

/// Registers a user and logs them in.
///
/// A repeat under the same `Idempotency-Key` means the same account, and starts another session if
/// it comes with the same password.
#[data]
pub struct Register {
    /// The handle it is to have: 3 to 30 characters of a-z, 0-9 and `_`. Capital letters become small.
    pub handle: HandleName,
    /// Its password: 8 to 128 characters.
    pub password: Password,
    /// What the list of sessions calls the first one, at most 100 characters. Empty when not given.
    #[schemars(length(max = LABEL_CHARS_MAX))]
    pub label: Option<String>,
}

impl Operation for Register {
    type Reply = LoggedIn;

    fn problems() -> Vec<ProblemClass> {
        let of_password = PasswordError::PROBLEMS;
        [of_password, RegisterError::PROBLEMS, OpenError::PROBLEMS, StartSessionError::PROBLEMS]
            .concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<LoggedIn, Stop> {
        self.password.check()?;
        let label = self.label.clone().unwrap_or_default();
        check_label(&label)?;
        let secret = Secret(cx.secret()?);
        // A repeat has the same request id, so it finds the account of the first time.
        let user = UserId(cx.request()?);
        if self.handle.is_reserved(cx)? && status(user, cx)? == AccountStatus::Nobody {
            return Err(RegisterError::HandleReserved.into());
        }
        let password_hash = PasswordHash(cx.hash_password(&self.password.normalized())?);
        let open = Open { handle: self.handle.clone(), password_hash };
        let opened = cx.call(&user, &open)??;
        await_active(user, cx)?;
        match opened {
            Opened::Now => {}
            // The password may be another one: what was opened before keeps its own.
            Opened::Before => self.prove(user, cx)?,
        }
        let token = start_session(user, secret, label, cx)?;
        Ok(LoggedIn::new(self.handle.clone(), token))
    }
}

impl Register {
    /// Refuses a client that repeats the request of another one: it lacks the password.
    fn prove(&self, user: UserId, cx: &mut Operating<'_>) -> Result<(), Stop> {
        let hash = cx.ask(&user, &Credentials {})??;
        match self.password.verify(Some(&hash), cx)? {
            Verified::Normalized | Verified::AsTyped => Ok(()),
            Verified::Wrong => Err(RegisterError::HandleTaken.into()),
        }
    }
}

/// Asks until the account's handle is acquired.
fn await_active(user: UserId, cx: &mut Operating<'_>) -> Result<(), Stop> {
    let active = poll(cx, |cx| match status(user, cx)? {
        AccountStatus::Active => Ok(Some(())),
        AccountStatus::Opening => Ok(None),
        // It was opened before: `Nobody` means that it was deleted since, and its handle is kept.
        AccountStatus::Refused | AccountStatus::Nobody => Err(RegisterError::HandleTaken.into()),
    });
    active?.ok_or_else(|| RegisterError::Opening.into())
}

fn status(user: UserId, cx: &mut Operating<'_>) -> Result<AccountStatus, Stop> {
    Ok(cx.ask(&user, &Status {})??)
}
