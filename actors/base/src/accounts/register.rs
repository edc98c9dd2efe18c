//! Registration operation: opens an account and claims its handle.

use entity::builtin::prelude::*;
use entity::{Command, Release};

use crate::accounts::account::{
    Account, Confirm, Credentials, OpenPending, SecondCredential, Status, admit, check_label,
};
use crate::accounts::handle_name::HandleName;
use crate::accounts::password::{Password, PasswordMatch};
use crate::accounts::token::{LoggedIn, TokenSecret};
use crate::accounts::types::{
    AccountStatus, LABEL_CHARS_MAX, Open, OpenAccountOutcome, OpenError, PasswordError,
    PasswordHash, RegisterError, StartSessionError, UserId,
};
use crate::outcome::{PARTLY_DONE, partly_done, poll};
use crate::sagas::api::{ReadSaga, Saga, SagaId, SagaState, SagaStep};

/// Registers a user and logs them in.
#[json]
pub struct Register {
    /// The handle it is to have: 3 to 30 characters of a-z, 0-9 and `_`. Capital letters become small.
    pub handle: HandleName,
    /// Its password: 8 to 128 characters.
    pub password: Password,
    /// The name of the first session, at most 100 characters. Empty when not given.
    #[schemars(length(max = LABEL_CHARS_MAX))]
    pub label: Option<String>,
    /// An invitation code. A site with open registration ignores it.
    pub invitation: Option<String>,
    /// On a site that approves accounts: why the user wants to join, at most 500 characters. Other sites ignore it.
    pub reason: Option<String>,
}

/// A registration that has passed validation, and has changed nothing yet.
#[derive(Debug)]
pub struct ValidatedRegistration {
    pub user: UserId,
    pub open: Open,
    /// If there are any, a saga opens the account, and begins with these.
    pub first_steps: Vec<SagaStep>,
    /// Requested before any other step, so that a repeat which takes other steps still gets the token of its session.
    secret: TokenSecret,
}

/// Adds the saga steps that precede the opening of an account. They are compensated if it does not open.
pub type RegistrationPreSteps<'a> = &'a (dyn Fn(&ValidatedRegistration, Saga) -> Saga + Sync);

/// The operation that registers users on a site.
pub trait RegistrationMode: Operation + From<Register> {
    /// As [`Operation::run`]. Steps need a finalized cluster. A refused step counts as [`RegisterError::HandleTaken`].
    fn run_with(
        &self,
        first: RegistrationPreSteps<'_>,
        cx: &RequestContext,
    ) -> impl Future<Output = Result<Self::Reply, Problem>> + Send;
}

#[operation(errors(PasswordError, RegisterError, OpenError, StartSessionError, PARTLY_DONE))]
async fn register(request: &Register, cx: &RequestContext) -> Result<LoggedIn, Problem> {
    request.run_with(&|_, saga| saga, cx).await
}

impl RegistrationMode for Register {
    async fn run_with(
        &self,
        first: RegistrationPreSteps<'_>,
        cx: &RequestContext,
    ) -> Result<LoggedIn, Problem> {
        let applicant = self.prepare(first, cx).await?;
        self.open(&applicant, cx).await?;
        self.log_in(applicant, cx).await
    }
}

impl ValidatedRegistration {
    /// Waits until a saga has opened the account, or is undone.
    pub async fn await_saga(&self, saga: SagaId, cx: &RequestContext) -> Result<(), Problem> {
        let opened = poll(cx, async || {
            let (mut sagas, statuses) = join(
                cx.ask_many([(saga.coordinator(), ReadSaga { saga })]),
                cx.ask_many([(self.user, Status {})]),
            )
            .await?;
            match sagas.remove(0).map(|it| it.state) {
                Ok(SagaState::Compensated) => Err(RegisterError::HandleTaken.into()),
                Ok(SagaState::Running | SagaState::Decided | SagaState::Compensating) => Ok(None),
                // An unknown saga has not begun yet, or has ended long ago.
                Ok(SagaState::Done) | Err(_) => {
                    Ok((statuses[0] == Ok(AccountStatus::Active)).then_some(()))
                }
            }
        })
        .await;
        Ok(opened?.ok_or(RegisterError::Opening)?)
    }
}

fn new_saga() -> Saga {
    Saga::new("accounts.registration", Release::NEWEST)
}

/// The steps of a registration, for sites that restrict it.
impl Register {
    /// Checks the fields and hashes the password. Changes nothing.
    pub async fn prepare(
        &self,
        first: RegistrationPreSteps<'_>,
        cx: &RequestContext,
    ) -> Result<ValidatedRegistration, Problem> {
        self.password.check()?;
        check_label(self.label.as_deref().unwrap_or_default())?;
        let secret = TokenSecret(cx.secret().await?);
        // A repeat has the same request id, so it finds the account of the first time.
        let user = UserId(cx.request().await?);
        if self.handle.is_reserved(cx).await? && status(user, cx).await? == AccountStatus::Nobody {
            return Err(RegisterError::HandleReserved.into());
        }
        let password_hash = PasswordHash(cx.hash_password(&self.password.normalized()).await?);
        let open = Open { handle: self.handle.clone(), password_hash };
        let applicant = ValidatedRegistration { user, secret, open, first_steps: Vec::new() };
        let first_steps = first(&applicant, new_saga()).command(SagaId(user.0)).steps;
        Ok(ValidatedRegistration { first_steps, ..applicant })
    }

    /// Opens the account, and waits until it has its handle.
    pub async fn open(
        &self,
        applicant: &ValidatedRegistration,
        cx: &RequestContext,
    ) -> Result<(), Problem> {
        self.open_by(applicant, &applicant.open, cx).await
    }

    /// As [`Register::open`], but the account waits for approval.
    pub async fn open_pending(
        &self,
        applicant: &ValidatedRegistration,
        cx: &RequestContext,
    ) -> Result<(), Problem> {
        self.open_by(applicant, &OpenPending { open: applicant.open.clone() }, cx).await
    }

    /// Starts the first session.
    /// Fails with [`PARTLY_DONE`] if the account was suspended or deleted as soon as it was open.
    pub async fn log_in(
        &self,
        applicant: ValidatedRegistration,
        cx: &RequestContext,
    ) -> Result<LoggedIn, Problem> {
        let label = self.label.clone().unwrap_or_default();
        let token = admit(applicant.user, applicant.secret, label, SecondCredential::None, cx)
            .await
            .map_err(partly_done)?;
        Ok(LoggedIn::new(applicant.open.handle, token))
    }

    async fn open_by(
        &self,
        applicant: &ValidatedRegistration,
        open: &impl Command<Kind = Account, Reply = OpenAccountOutcome, Error = OpenError>,
        cx: &RequestContext,
    ) -> Result<(), Problem> {
        let user = applicant.user;
        if !applicant.first_steps.is_empty() {
            // An account that owns its handle cannot be refused.
            let begin = new_saga()
                .steps(applicant.first_steps.clone())
                .pivot(&self.handle, &Confirm { account: user })
                .then(&user, open)
                .command(SagaId(user.0));
            cx.try_call(&begin.saga.coordinator(), &begin)
                .await?
                .or(Err(RegisterError::Opening))?;
            return applicant.await_saga(begin.saga, cx).await;
        }
        let opened = cx.call(&user, open).await?;
        await_active(user, cx).await?;
        match opened {
            OpenAccountOutcome::Now => Ok(()),
            // The password may differ: an account that was opened before keeps its own.
            OpenAccountOutcome::Before => self.prove(user, cx).await,
        }
    }

    /// Refuses a client that repeats the request of another one: it lacks the password.
    async fn prove(&self, user: UserId, cx: &RequestContext) -> Result<(), Problem> {
        let hash = cx.ask(&user, &Credentials {}).await?;
        match self.password.verify(Some(&hash), cx).await? {
            PasswordMatch::Normalized | PasswordMatch::AsTyped => Ok(()),
            PasswordMatch::Wrong => Err(RegisterError::HandleTaken.into()),
        }
    }
}

/// Polls until the account has acquired its handle.
async fn await_active(user: UserId, cx: &RequestContext) -> Result<(), Problem> {
    let active = poll(cx, async || match status(user, cx).await? {
        AccountStatus::Active => Ok(Some(())),
        AccountStatus::Opening => Ok(None),
        // The account was opened earlier: `Nobody` means that it was deleted since, and its handle is still reserved.
        AccountStatus::Refused | AccountStatus::Nobody => Err(RegisterError::HandleTaken.into()),
    })
    .await;
    active?.ok_or_else(|| RegisterError::Opening.into())
}

async fn status(user: UserId, cx: &RequestContext) -> Result<AccountStatus, Problem> {
    cx.ask(&user, &Status {}).await
}
