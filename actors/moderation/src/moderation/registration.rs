//! Restricted registration: operations that take the place of [`Register`] when the site is not open to everyone.

use base::accounts::api::{
    AccountStatus, HandleName, LoggedIn, Register, Standing, Status, Token, UserId,
};
use entity::{Caller, Operating, Operation, ProblemClass, Refusal, Stop, Time, data};

use crate::moderation::api::{
    AccountListId, COMMENT_CHARS_MAX, DeskId, NotAdmittedError, NoteApplication, RedeemInvitation,
    RefundInvitation,
};

/// Registers a user who has an invitation code.
#[data]
pub struct RegisterInvited(pub Register);

/// Registers a user, who is pending unless they have an invitation code.
#[data]
pub struct RegisterForApproval(pub Register);

/// Refuses everyone but the operator.
#[data]
pub struct RegisterClosed(pub Register);

/// An account was registered on a site that approves accounts.
#[data]
pub struct RegisteredAccount {
    /// The account.
    pub user: UserId,
    /// Its handle.
    pub handle: HandleName,
    /// Whether it is active or pending.
    pub standing: Standing,
    /// The token of its first session; none while it is pending.
    pub token: Option<Token>,
    /// When that session ends by itself.
    pub expires_at: Option<Time>,
    /// When it was created.
    pub created_at: Time,
}

impl From<Register> for RegisterInvited {
    fn from(register: Register) -> Self {
        Self(register)
    }
}

impl From<Register> for RegisterForApproval {
    fn from(register: Register) -> Self {
        Self(register)
    }
}

impl From<Register> for RegisterClosed {
    fn from(register: Register) -> Self {
        Self(register)
    }
}

impl Operation for RegisterInvited {
    type Reply = LoggedIn;

    fn problems() -> Vec<ProblemClass> {
        [&Register::problems()[..], NotAdmittedError::PROBLEMS].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<LoggedIn, Stop> {
        Ok(admit(&self.0, cx)?.ok_or(NotAdmittedError::InvitationRequired)?)
    }
}

impl Operation for RegisterForApproval {
    type Reply = RegisteredAccount;

    fn problems() -> Vec<ProblemClass> {
        RegisterInvited::problems()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<RegisteredAccount, Stop> {
        let register = &self.0;
        if let Some(LoggedIn { user, handle, token, created_at, expires_at }) = admit(register, cx)?
        {
            let (standing, token, expires_at) = (Standing::Active, Some(token), Some(expires_at));
            return Ok(RegisteredAccount { user, handle, standing, token, expires_at, created_at });
        }
        let chars = register.reason.as_ref().map_or(0, |it| it.chars().count());
        if chars > COMMENT_CHARS_MAX {
            return Err(NotAdmittedError::ReasonSize { chars: chars as u64 }.into());
        }

        let applicant = register.prepare(cx)?;
        let user = applicant.user;
        register.open_pending(&applicant, cx)?;
        if let Some(reason) = register.reason.clone() {
            cx.call(&AccountListId::ONLY, &NoteApplication { user, reason })??;
        }
        let (handle, standing, created_at) =
            (register.handle.clone(), Standing::Pending, user.0.time());
        Ok(RegisteredAccount { user, handle, standing, token: None, expires_at: None, created_at })
    }
}

impl Operation for RegisterClosed {
    type Reply = LoggedIn;

    fn problems() -> Vec<ProblemClass> {
        RegisterInvited::problems()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<LoggedIn, Stop> {
        if *cx.caller() == Caller::Operator {
            self.0.run(cx)
        } else {
            Err(NotAdmittedError::Closed.into())
        }
    }
}

/// Registers an active account for the operator or for an invitation code. Does nothing for other requests.
fn admit(register: &Register, cx: &mut Operating<'_>) -> Result<Option<LoggedIn>, Stop> {
    if *cx.caller() == Caller::Operator {
        return register.run(cx).map(Some);
    }
    let Some(code) = &register.invitation else { return Ok(None) };
    let code = code.parse().ok().ok_or(NotAdmittedError::InvitationInvalid)?;

    let applicant = register.prepare(cx)?;
    cx.call(&DeskId::ONLY, &RedeemInvitation { code })??;
    let opened = register.open(&applicant, cx);
    // An account whose handle was taken stays refused, so a repeat of the request sends the same commands.
    if matches!(opened, Err(Stop::Refused(_)))
        && cx.ask(&applicant.user, &Status {})?? == AccountStatus::Refused
    {
        cx.call(&DeskId::ONLY, &RefundInvitation { code })??;
    }
    opened?;
    register.log_in(applicant, cx).map(Some)
}
