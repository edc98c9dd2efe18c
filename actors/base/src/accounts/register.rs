//! Registration operation: opens an account and claims its handle.

use entity::{Command, Operating, Operation, ProblemClass, Refusal, Release, Stop, data};

use crate::accounts::account::check_label;
use crate::accounts::api::{
    AccountStatus, Accounts, Confirm, Credentials, HandleName, LABEL_CHARS_MAX, Open, OpenError,
    OpenPending, Opened, Password, PasswordError, PasswordHash, RegisterError, Secret,
    StartSessionError, Status, UserId,
};
use crate::accounts::log_in::{LoggedIn, start_session};
use crate::accounts::password::PasswordMatch;
use crate::outcome::{PARTLY_DONE, partly_done, poll};
use crate::sagas::api::{ReadSaga, Saga, SagaId, SagaState, Step};

/// Registers a user and logs them in.
#[data]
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

/// A registration that is checked, and not carried out yet.
#[derive(Debug)]
pub struct ValidatedRegistration {
    /// The account that it is to open.
    pub user: UserId,
    /// The command that opens it.
    pub open: Open,
    /// If there are any, a saga opens the account, and begins with these.
    pub first_steps: Vec<Step>,
    secret: Secret,
}

/// Adds to a saga what has to be done for an account before it opens. It is undone if the account does not open.
pub type FirstSteps<'a> = &'a dyn Fn(&ValidatedRegistration, Saga) -> Saga;

/// The operation that registers users on a site.
pub trait RegistrationMode: Operation + From<Register> {
    /// As [`Operation::run`]. Steps need a finalized cluster.
    ///
    /// # Errors
    ///
    /// Those of the operation. A refused step counts as [`RegisterError::HandleTaken`].
    fn run_with(&self, first: FirstSteps<'_>, cx: &mut Operating<'_>) -> Result<Self::Reply, Stop>;
}

impl Operation for Register {
    type Reply = LoggedIn;

    fn problems() -> Vec<ProblemClass> {
        let of_account = [RegisterError::PROBLEMS, OpenError::PROBLEMS].concat();
        [PasswordError::PROBLEMS, &of_account, StartSessionError::PROBLEMS, &[PARTLY_DONE]].concat()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<LoggedIn, Stop> {
        self.run_with(&|_, saga| saga, cx)
    }
}

impl RegistrationMode for Register {
    fn run_with(&self, first: FirstSteps<'_>, cx: &mut Operating<'_>) -> Result<LoggedIn, Stop> {
        let applicant = self.prepare(first, cx)?;
        self.open(&applicant, cx)?;
        self.log_in(applicant, cx)
    }
}

impl ValidatedRegistration {
    /// Waits until a saga has opened the account, or is undone.
    pub fn await_saga(&self, saga: SagaId, cx: &mut Operating<'_>) -> Result<(), Stop> {
        let opened = poll(cx, |cx| {
            let (mut sagas, statuses) =
                cx.ask_both([(saga.coordinator(), ReadSaga { saga })], [(self.user, Status {})])?;
            match sagas.remove(0).map(|it| it.state) {
                Ok(SagaState::Compensated) => Err(RegisterError::HandleTaken.into()),
                Ok(SagaState::Running | SagaState::Decided | SagaState::Compensating) => Ok(None),
                // An unknown saga has not begun yet, or has ended long ago.
                Ok(SagaState::Done) | Err(_) => {
                    Ok((statuses[0] == Ok(AccountStatus::Active)).then_some(()))
                }
            }
        });
        Ok(opened?.ok_or(RegisterError::Opening)?)
    }
}

fn new_saga() -> Saga {
    Saga::new("accounts.registration", Release::NEWEST)
}

/// The steps of a registration, for sites that restrict it.
impl Register {
    /// Checks the fields and hashes the password. Changes nothing.
    ///
    /// # Errors
    ///
    /// A field is invalid, or the handle is reserved.
    pub fn prepare(
        &self,
        first: FirstSteps<'_>,
        cx: &mut Operating<'_>,
    ) -> Result<ValidatedRegistration, Stop> {
        self.password.check()?;
        check_label(self.label.as_deref().unwrap_or_default())?;
        let secret = Secret(cx.secret()?);
        // A repeat has the same request id, so it finds the account of the first time.
        let user = UserId(cx.request()?);
        if self.handle.is_reserved(cx)? && status(user, cx)? == AccountStatus::Nobody {
            return Err(RegisterError::HandleReserved.into());
        }
        let password_hash = PasswordHash(cx.hash_password(&self.password.normalized())?);
        let open = Open { handle: self.handle.clone(), password_hash };
        let applicant = ValidatedRegistration { user, secret, open, first_steps: Vec::new() };
        let first_steps = first(&applicant, new_saga()).command(SagaId(user.0)).steps;
        Ok(ValidatedRegistration { first_steps, ..applicant })
    }

    /// Opens the account, and waits until it has its handle.
    pub fn open(
        &self,
        applicant: &ValidatedRegistration,
        cx: &mut Operating<'_>,
    ) -> Result<(), Stop> {
        self.open_by(applicant, &applicant.open, cx)
    }

    /// As [`Register::open`], but the account waits for approval.
    pub fn open_pending(
        &self,
        applicant: &ValidatedRegistration,
        cx: &mut Operating<'_>,
    ) -> Result<(), Stop> {
        self.open_by(applicant, &OpenPending { open: applicant.open.clone() }, cx)
    }

    /// Starts the first session.
    ///
    /// # Errors
    ///
    /// [`PARTLY_DONE`], if the account was suspended or deleted as soon as it was open.
    pub fn log_in(
        &self,
        applicant: ValidatedRegistration,
        cx: &mut Operating<'_>,
    ) -> Result<LoggedIn, Stop> {
        let label = self.label.clone().unwrap_or_default();
        let token =
            start_session(applicant.user, applicant.secret, label, cx).map_err(partly_done)?;
        Ok(LoggedIn::new(applicant.open.handle, token))
    }

    fn open_by(
        &self,
        applicant: &ValidatedRegistration,
        open: &impl Command<Kind = Accounts, Reply = Opened, Error = OpenError>,
        cx: &mut Operating<'_>,
    ) -> Result<(), Stop> {
        let user = applicant.user;
        if !applicant.first_steps.is_empty() {
            // An account that owns its handle cannot be refused.
            let begin = new_saga()
                .steps(applicant.first_steps.clone())
                .pivot(&self.handle, &Confirm { account: user })
                .then(&user, open)
                .command(SagaId(user.0));
            cx.call(&begin.saga.coordinator(), &begin)?.or(Err(RegisterError::Opening))?;
            return applicant.await_saga(begin.saga, cx);
        }
        let opened = cx.call(&user, open)??;
        await_active(user, cx)?;
        match opened {
            Opened::Now => Ok(()),
            // The password may be another one: what was opened before keeps its own.
            Opened::Before => self.prove(user, cx),
        }
    }

    /// Refuses a client that repeats the request of another one: it lacks the password.
    fn prove(&self, user: UserId, cx: &mut Operating<'_>) -> Result<(), Stop> {
        let hash = cx.ask(&user, &Credentials {})??;
        match self.password.verify(Some(&hash), cx)? {
            PasswordMatch::Normalized | PasswordMatch::AsTyped => Ok(()),
            PasswordMatch::Wrong => Err(RegisterError::HandleTaken.into()),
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
