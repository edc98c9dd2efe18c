//! Restricted registration: operations that take the place of [`Register`] when the site is not open to everyone.

use base::accounts::api::{
    AccountStatus, Confirm, HandleName, LoggedIn, Open, OpenPending, Register, RegistrationMode,
    RegistrationPreSteps, Standing, Status, Token, UserId, ValidatedRegistration,
};
use base::sagas::api::{Saga, SagaId, SagaStep};
use entity::builtin::prelude::*;

use crate::moderation::account_list::NoteApplication;
use crate::moderation::invitations::{RedeemInvitation, RefundInvitation};
use crate::moderation::moderators::Moderation;
use crate::moderation::types::{
    AccountListId, COMMENT_CHARS_MAX, InvitationCode, ModerationId, NotAdmittedError,
};

/// The basis on which an account is admitted to a restricted site.
#[data]
pub enum RegistrationBasis {
    /// An invitation, which loses a use. The account is active.
    Invitation(InvitationCode),
    /// A reason for the moderators, at most 500 characters. The account is pending.
    Application(String),
}

/// Registers a user who has an invitation code.
#[json]
pub struct RegisterInvited(pub Register);

/// Registers a user, who is pending unless they have an invitation code.
#[json]
pub struct RegisterForApproval(pub Register);

/// Refuses everyone but the operator.
#[json]
pub struct RegisterClosed(pub Register);

/// An account was registered on a site that approves accounts.
#[json]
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

#[operation(errors(Register::problems(), NotAdmittedError))]
async fn register_invited(
    request: &RegisterInvited,
    cx: &RequestContext,
) -> Result<LoggedIn, Problem> {
    request.run_with(&|_, saga| saga, cx).await
}

impl RegistrationMode for RegisterInvited {
    async fn run_with(
        &self,
        first: RegistrationPreSteps<'_>,
        cx: &RequestContext,
    ) -> Result<LoggedIn, Problem> {
        Ok(admit(&self.0, first, cx).await?.ok_or(NotAdmittedError::InvitationRequired)?)
    }
}

#[operation(errors(RegisterInvited::problems()))]
async fn register_for_approval(
    request: &RegisterForApproval,
    cx: &RequestContext,
) -> Result<RegisteredAccount, Problem> {
    request.run_with(&|_, saga| saga, cx).await
}

impl RegistrationMode for RegisterForApproval {
    async fn run_with(
        &self,
        first: RegistrationPreSteps<'_>,
        cx: &RequestContext,
    ) -> Result<RegisteredAccount, Problem> {
        let register = &self.0;
        if let Some(LoggedIn { user, handle, token, created_at, expires_at }) =
            admit(register, first, cx).await?
        {
            let (standing, token, expires_at) = (Standing::Active, Some(token), Some(expires_at));
            return Ok(RegisteredAccount { user, handle, standing, token, expires_at, created_at });
        }
        let chars = register.reason.as_ref().map_or(0, |it| it.chars().count());
        if chars > COMMENT_CHARS_MAX {
            return Err(NotAdmittedError::ReasonSize { chars: chars as u64 }.into());
        }

        let applicant = register.prepare(first, cx).await?;
        let user = applicant.user;
        if let Some(reason) = register.reason.clone() {
            if !open_by_saga(&applicant, RegistrationBasis::Application(reason.clone()), cx).await?
            {
                register.open_pending(&applicant, cx).await?;
                cx.call(&AccountListId::ONLY, &NoteApplication { user, reason }).await?;
            }
        } else {
            register.open_pending(&applicant, cx).await?;
        }
        let (handle, standing, created_at) =
            (register.handle.clone(), Standing::Pending, user.0.time());
        Ok(RegisteredAccount { user, handle, standing, token: None, expires_at: None, created_at })
    }
}

#[operation(errors(RegisterInvited::problems()))]
async fn register_closed(
    request: &RegisterClosed,
    cx: &RequestContext,
) -> Result<LoggedIn, Problem> {
    request.run_with(&|_, saga| saga, cx).await
}

impl RegistrationMode for RegisterClosed {
    async fn run_with(
        &self,
        first: RegistrationPreSteps<'_>,
        cx: &RequestContext,
    ) -> Result<LoggedIn, Problem> {
        if *cx.caller() == Caller::Operator {
            self.0.run_with(first, cx).await
        } else {
            Err(NotAdmittedError::Closed.into())
        }
    }
}

/// Registers an active account for the operator or for an invitation code. Does nothing for other requests.
async fn admit(
    register: &Register,
    first: RegistrationPreSteps<'_>,
    cx: &RequestContext,
) -> Result<Option<LoggedIn>, Problem> {
    if *cx.caller() == Caller::Operator {
        return register.run_with(first, cx).await.map(Some);
    }
    let Some(code) = &register.invitation else { return Ok(None) };
    let code = code.parse().ok().ok_or(NotAdmittedError::InvitationInvalid)?;

    let applicant = register.prepare(first, cx).await?;
    if open_by_saga(&applicant, RegistrationBasis::Invitation(code), cx).await? {
        return register.log_in(applicant, cx).await.map(Some);
    }
    cx.call(&ModerationId::ONLY, &RedeemInvitation { code }).await?;
    let opened = register.open(&applicant, cx).await;
    // An account whose handle was taken stays refused, so a repeat of the request sends the same commands.
    if opened.is_err() && cx.ask(&applicant.user, &Status {}).await? == AccountStatus::Refused {
        cx.call(&ModerationId::ONLY, &RefundInvitation { code }).await?;
    }
    opened?;
    register.log_in(applicant, cx).await.map(Some)
}

/// Begins the saga that opens the account, and waits until it is active or the saga is undone. In a cluster of release 4 it
/// does nothing and returns false.
async fn open_by_saga(
    applicant: &ValidatedRegistration,
    basis: RegistrationBasis,
    cx: &RequestContext,
) -> Result<bool, Problem> {
    let (user, open) = (applicant.user, applicant.open.clone());
    let begin = BeginRegistration { user, open, basis, first_steps: applicant.first_steps.clone() };
    let Some(saga) = cx.if_supported(cx.call(&ModerationId::ONLY, &begin)).await? else {
        return Ok(false);
    };
    applicant.await_saga(saga, cx).await.map(|()| true)
}

#[handlers(registration)]
impl Moderation {
    /// Begins the saga that takes the handle and opens the account. A taken handle costs no use of an invitation.
    #[command(16)]
    #[data(release = 5)]
    fn begin_registration(
        &mut self,
        cx: &mut Context,
        user: UserId,
        /// Its handle and password hash.
        open: Open,
        basis: RegistrationBasis,
        /// The steps before the saga takes the handle: at most as many as a saga has.
        first_steps: Vec<SagaStep>,
    ) -> Result<SagaId, NotAdmittedError> {
        // An account that owns its handle cannot be refused.
        let saga = Saga::new("moderation.registration", cx.release())
            .steps(first_steps)
            .pivot(&open.handle, &Confirm { account: user });
        Ok(match basis {
            RegistrationBasis::Invitation(code) => {
                self.redeem_invitation(cx, code)?;
                saga.then(&user, &open).begin_or(&RefundInvitation { code }, cx)
            }
            RegistrationBasis::Application(reason) => saga
                .then(&user, &OpenPending { open })
                .then(&AccountListId::ONLY, &NoteApplication { user, reason })
                .begin(cx),
        })
    }
}
