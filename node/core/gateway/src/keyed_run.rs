//! Runs an operation under an `Idempotency-Key`: it stores the results of its steps, and a retry replays them.
//!
//! An operation is a pure function of those results, so a retry takes the same path and ends with the same reply. The
//! commands of a request get the *names* (request ids) 1, 2, .. of its key, and each carries a [`KeyedRunCheckpoint`] of the
//! steps before it. A shard that knows the name executes nothing, and returns the first checkpoint. The run then drops
//! its own results.
//!
//! A retry must find each name before it knows what the first attempt sent under it. So the first name is stored at the
//! *home* of the key, and so is every name after a step whose result may vary. If the command goes to another slot, or
//! the operation ends, the [origin](crate::idempotency_entity) stores that checkpoint.

use std::collections::VecDeque;

use base::accounts::api::Account;
use base::write_check::REJECTED;
use bytes::Bytes;
use cluster::request::{CHECKPOINT_BYTES_MAX, FirstCommand, ShardFailure, ShardResponse};
use entity::digest::{DIGEST_BYTES, sha256};
use entity::gather::MergedCommand;
use entity::operation::{NOT_FINALIZED, OperationStep, StepRequest, StepResponse, not_finalized};
use entity::registry::EncodedOutcome;
use entity::{
    Caller, Data, ExecutionProgress, Id, Key, Kind, Problem, ProblemClass, Release, data,
};
use runtime::reads::CaughtUpReplica;
use tokio::time::timeout_at;

use crate::authentication::token_invalid;
use crate::driver::{
    AnyReply, OperationDriver, RequestScope, StartOperation, after, not_repeatable, too_late,
};
use crate::idempotency::{IdempotencyKey, is_final, read_refusal, write_refusal};
use crate::idempotency_entity::{begin, begin_beside, keep};

/// Why a run ends without a reply.
pub(crate) enum RunAbort {
    Problem(Problem),
    /// The first attempt came before the cluster had checkpoints.
    NoCheckpoint,
}

impl From<Problem> for RunAbort {
    fn from(problem: Problem) -> Self {
        Self::Problem(problem)
    }
}

/// One attempt of a request.
struct KeyedRun<'a> {
    driver: &'a OperationDriver,
    scope: RequestScope,
    key: IdempotencyKey,
    attempt: u64,
    caught_up: CaughtUpReplica,
    done: Vec<StepResponse>,
    /// The signatures of the last steps of `done`, which no checkpoint has yet.
    unstored: Vec<u64>,
    /// The steps of an earlier attempt that the operation has yet to take.
    replayed: VecDeque<StoredStep>,
    /// How many names have been used.
    names: usize,
    /// The attempt that stored the checkpoint of the last name.
    last: LastCheckpoint,
    /// Whether the caller's account has accepted a command. Only such a command can end a session.
    has_changed_account: bool,
    /// Whether the operation has refused the caller (401 or 403) in this attempt, as it may before it finds an earlier
    /// checkpoint.
    is_denied: bool,
}

#[derive(Clone, Copy, Eq, PartialEq)]
enum LastCheckpoint {
    Own,
    Earlier,
    /// The final checkpoint of an earlier attempt.
    EarlierEnd,
}

impl OperationDriver {
    /// Runs an operation, or replays the earlier attempts under its key.
    pub(crate) async fn run_keyed(
        &self,
        scope: &RequestScope,
        key: &IdempotencyKey,
        start: &StartOperation<'_>,
    ) -> Result<AnyReply, RunAbort> {
        let mut run = KeyedRun::new(self, scope, key);
        run.open().await.map_err(|it| run.explain(it))?;
        // Terminates: the operation starts again only after a name is used, and every name but the last has a step.
        loop {
            if let Some(result) = run.execute(start).await.map_err(|it| run.explain(it))? {
                return Ok(result?);
            }
        }
    }
}

impl<'a> KeyedRun<'a> {
    fn new(driver: &'a OperationDriver, scope: &RequestScope, key: &IdempotencyKey) -> Self {
        Self {
            driver,
            scope: RequestScope { caller: scope.caller.clone(), key: None, ..*scope },
            key: key.clone(),
            attempt: u64::from_le_bytes(driver.ports.bytes()),
            caught_up: CaughtUpReplica::default(),
            done: Vec::new(),
            unstored: Vec::new(),
            replayed: VecDeque::new(),
            names: 0,
            last: LastCheckpoint::Own,
            has_changed_account: false,
            is_denied: false,
        }
    }

    /// Finds the key of a visitor, and the first attempt of a request whose token is no longer valid.
    async fn open(&mut self) -> Result<(), RunAbort> {
        let deadline = self.scope.deadline;
        let opening = async {
            if let Some(own) = self.key.of_visitor() {
                // Before there were checkpoints, visitors shared their keys.
                match self.recall(self.origin()).await {
                    Err(RunAbort::Problem(it)) if it.class == ShardFailure::KeyReused.class() => {}
                    recalled => drop(recalled?),
                }
                self.key = own;
            } else if self.key.has_token_ended && !self.recall(self.origin()).await? {
                return Err(RunAbort::from(token_invalid()));
            }
            Ok(())
        };
        timeout_at(deadline, opening).await.unwrap_or_else(|_late| Err(too_late(false).into()))
    }

    /// Runs the operation from its start, on the results that are known and then on new steps. None if it has found an
    /// earlier attempt, whose results replace its last ones.
    async fn execute(
        &mut self,
        start: &StartOperation<'_>,
    ) -> Result<Option<Result<AnyReply, Problem>>, RunAbort> {
        let (mut execution, mut position) = (start(&self.scope.caller, Release::NEWEST), 0);
        let result = loop {
            match execution.resume() {
                ExecutionProgress::Step(step) if position == self.done.len() => {
                    self.advance(step).await?;
                }
                ExecutionProgress::Step(_) => {}
                ExecutionProgress::Finished(result) => break result,
            }
            let Some(done) = self.done.get(position) else { return Ok(None) };
            execution.complete(done.clone());
            position += 1;
        };
        let problem = result.as_ref().err().map(|it| it.class);
        // This end is not stored, because a retry may find the step supported.
        if problem == Some(NOT_FINALIZED) && self.done.last() == Some(&StepResponse::Unsupported) {
            return Err(not_finalized().into());
        }
        Ok(self.end(problem, execution.gathered()).await?.then_some(result))
    }

    /// Gets the result of the next step, or goes back to the results of an earlier attempt.
    async fn advance(&mut self, step: OperationStep) -> Result<(), RunAbort> {
        let may_have_happened = self.calls() > 0 || matches!(step, OperationStep::Call(_));
        let deadline = self.scope.deadline;
        let advancing = async {
            match self.replayed.pop_front() {
                Some(stored) => self.replay(step, stored).await,
                None if self.last == LastCheckpoint::EarlierEnd => Err(not_repeatable().into()),
                None => self.take(step).await,
            }
        };
        let advanced = timeout_at(deadline, advancing).await;
        advanced.unwrap_or_else(|_late| Err(too_late(may_have_happened).into()))
    }

    /// Stores what the end of the operation depends on. Returns false if it has to run again, following an earlier
    /// attempt.
    async fn end(
        &mut self,
        problem: Option<ProblemClass>,
        gathered: Vec<MergedCommand>,
    ) -> Result<bool, RunAbort> {
        if !self.replayed.is_empty() {
            return Err(not_repeatable().into());
        }
        self.is_denied |= problem.is_some_and(|it| matches!(it.status, 401 | 403));
        let is_other_read = self.key.has_other_reads && problem.is_none() && self.has_only_read();
        if self.last != LastCheckpoint::EarlierEnd && self.needs_home() && !is_other_read {
            let (deadline, may_have_happened) = (self.scope.deadline, self.calls() > 0);
            let ending = async {
                if problem.is_none_or(is_final) {
                    self.store(self.carrier(None), None, true).await.map(|it| it.is_some())
                } else {
                    self.recall(self.origin()).await.map(|is_known| !is_known)
                }
            };
            let ended = timeout_at(deadline, ending).await;
            if !ended.map_err(|_late| too_late(may_have_happened))?? {
                return Ok(false);
            }
        }
        if self.is_unauthorized() {
            return Err(token_invalid().into());
        }
        if self.scope.is_counted && self.last == LastCheckpoint::Own {
            self.driver.batcher.take(gathered);
        }
        Ok(true)
    }

    async fn replay(&mut self, step: OperationStep, stored: StoredStep) -> Result<(), RunAbort> {
        let StoredStep { signature: first, result } = stored;
        if first != signature(&step) {
            return Err(not_repeatable().into());
        }
        let done = match (result.into_done(), step) {
            (Ok(StepResponse::Answers(_)), step) if probe::mutant!(RepeatQueriesAgain) => {
                self.perform(step).await?
            }
            (Ok(StepResponse::Outcome(outcome)), OperationStep::Call(request)) => {
                self.push_outcome(self.is_for_account(&request), outcome);
                return Ok(());
            }
            (Ok(done), _) => done,
            (Err(StepResult::NextCommand), OperationStep::Call(request)) => {
                return self.call(request, first).await;
            }
            (Err(StepResult::Refused(kept)), _) => {
                return Err(read_refusal(&kept).unwrap_or_else(not_repeatable).into());
            }
            (Err(StepResult::TooLong(digest)), step) if !matches!(step, OperationStep::Call(_)) => {
                let done = self.perform(step).await?;
                Some(done)
                    .filter(|it| StepResult::of(it).digest() == digest)
                    .ok_or_else(not_repeatable)?
            }
            (Err(_), _) => return Err(not_repeatable().into()),
        };
        self.done.push(done);
        Ok(())
    }

    /// Performs a step that is in no known checkpoint.
    async fn take(&mut self, step: OperationStep) -> Result<(), RunAbort> {
        let signature = signature(&step);
        if let OperationStep::Call(request) = step {
            if self.needs_home() && !self.key.is_home_of(&request.to) {
                let next = StoredStep { signature, result: StepResult::NextCommand };
                if self.store(self.carrier(Some(&request)), Some(next), false).await?.is_none() {
                    return Ok(());
                }
            }
            return self.call(request, signature).await;
        }
        let problem = match self.perform(step).await {
            Ok(done) => {
                self.done.push(done);
                self.unstored.push(signature);
                return Ok(());
            }
            Err(problem) => problem,
        };
        if is_refusal(&problem) {
            return self.refuse(self.carrier(None), signature, problem).await;
        }
        // An earlier attempt may have got past this step.
        match self.recall(self.origin()).await {
            Ok(true) => Ok(()),
            Ok(false) | Err(RunAbort::Problem(_)) => Err(problem.into()),
            Err(halt) => Err(halt),
        }
    }

    /// Ends the request with the refusal of a step, unless an earlier attempt has got past that.
    async fn refuse(
        &mut self,
        carrier: StepRequest,
        signature: u64,
        problem: Problem,
    ) -> Result<(), RunAbort> {
        let step = StoredStep { signature, result: StepResult::Refused(write_refusal(&problem)) };
        match self.store(carrier, Some(step), true).await? {
            Some(_) => Err(problem.into()),
            None => Ok(()),
        }
    }

    /// Performs a step that is not a command.
    async fn perform(&self, step: OperationStep) -> Result<StepResponse, Problem> {
        self.driver.take_step(&self.scope, step, &self.caught_up).await
    }

    /// Sends a command of the operation under the next name.
    async fn call(&mut self, request: StepRequest, signature: u64) -> Result<(), RunAbort> {
        // Stored answers must not outlast a revocation, unless the request has already begun to take effect.
        if self.is_denied && self.calls() == 0 {
            let is_known = self.recall(request).await?;
            return if is_known { Ok(()) } else { Err(not_repeatable().into()) };
        }
        let (is_home, is_for_account) =
            (self.key.is_home_of(&request.to), self.is_for_account(&request));
        let step = StoredStep { signature, result: StepResult::ThisCommand };
        let to = request.to.clone();
        match self.store(request, Some(step), false).await {
            Ok(Some(outcome)) => self.push_outcome(is_for_account, outcome),
            Ok(None) => {}
            Err(RunAbort::Problem(problem)) if is_refusal(&problem) => {
                return self.refuse(begin_beside(&to), signature, problem).await;
            }
            Err(RunAbort::Problem(problem)) if self.driver.is_unsupported(&problem) => {
                self.done.push(StepResponse::Unsupported);
                // A retry may find the command supported. At the home it then finds the next checkpoint under this
                // name. Elsewhere it executes the command, so the name must not go to another one.
                if is_home {
                    self.unstored.push(signature);
                } else {
                    self.use_name(LastCheckpoint::Own);
                }
            }
            Err(halt) => return Err(halt),
        }
        Ok(())
    }

    /// Sends a command with a checkpoint of the unstored steps and `step`. None if an earlier attempt has the name.
    async fn store(
        &mut self,
        command: StepRequest,
        step: Option<StoredStep>,
        is_last: bool,
    ) -> Result<Option<EncodedOutcome>, RunAbort> {
        if self.key.has_token_ended {
            let is_known = self.recall(command).await?;
            return if is_known { Ok(None) } else { Err(self.incomplete().into()) };
        }
        let unstored = self.unstored.iter().zip(self.unstored_results());
        let steps =
            unstored.map(|(&signature, it)| StoredStep { signature, result: StepResult::of(it) });
        let (steps, token) =
            (steps.chain(step).collect(), self.key.token.filter(|_| self.names == 0));
        let checkpoint =
            KeyedRunCheckpoint { attempt: self.attempt, token, steps, is_last }.into_bytes();
        match self.send(command, Some(checkpoint)).await {
            ShardResponse::Outcome(outcome) => {
                self.use_name(LastCheckpoint::Own);
                Ok(Some(outcome))
            }
            ShardResponse::Failure(ShardFailure::Repeated(first)) => {
                self.restore(*first).map(|()| None)
            }
            ShardResponse::Failure(failure) => Err(failure.problem().into()),
        }
    }

    /// Restores the checkpoint of the next name, if the slot of `command` has one. Nothing is executed or stored: names
    /// are looked up before commands are read, and an empty one cannot be read.
    async fn recall(&mut self, command: StepRequest) -> Result<bool, RunAbort> {
        match self.send(StepRequest { body: Bytes::new(), ..command }, None).await {
            ShardResponse::Outcome(_) => Err(RunAbort::NoCheckpoint),
            ShardResponse::Failure(ShardFailure::Repeated(first)) => {
                self.restore(*first).map(|()| true)
            }
            // Only new commands and queries can fail in this way.
            ShardResponse::Failure(
                ShardFailure::Malformed | ShardFailure::StorageFull | ShardFailure::TooManyKeys,
            ) => Ok(false),
            ShardResponse::Failure(failure) => Err(failure.problem().into()),
        }
    }

    async fn send(&self, command: StepRequest, checkpoint: Option<Bytes>) -> ShardResponse {
        self.caught_up.forget();
        let name = self.key.name(self.names + 1, checkpoint);
        // A forged token must not use up the account's share of the queue.
        let caller = if self.key.has_token_ended { &Caller::Anyone } else { &self.scope.caller };
        self.driver.client_for(&self.scope).command(caller.clone(), Some(name), command).await
    }

    /// Replaces the unstored steps by those of an earlier attempt.
    fn restore(&mut self, first: FirstCommand) -> Result<(), RunAbort> {
        let FirstCommand { checkpoint, outcome } = first;
        if checkpoint.is_empty() {
            return Err(RunAbort::NoCheckpoint);
        }
        let KeyedRunCheckpoint { token, mut steps, is_last, .. } =
            KeyedRunCheckpoint::decode(&checkpoint).map_err(|_layout| not_repeatable())?;
        if self.key.has_token_ended && self.names == 0 && token != self.key.token {
            return Err(token_invalid().into());
        }
        if let Some(step) = steps.last_mut().filter(|it| it.result == StepResult::ThisCommand) {
            step.result = StepResult::of(&StepResponse::Outcome(outcome));
        }
        self.done.truncate(self.done.len() - self.unstored.len());
        self.replayed = steps.into();
        self.use_name(if is_last { LastCheckpoint::EarlierEnd } else { LastCheckpoint::Earlier });
        Ok(())
    }

    fn use_name(&mut self, last: LastCheckpoint) {
        self.names += 1;
        self.last = last;
        self.unstored.clear();
    }

    fn push_outcome(&mut self, is_for_account: bool, outcome: EncodedOutcome) {
        self.has_changed_account |= is_for_account && matches!(outcome, EncodedOutcome::Reply(_));
        self.done.push(StepResponse::Outcome(outcome));
    }

    fn unstored_results(&self) -> &[StepResponse] {
        &self.done[self.done.len() - self.unstored.len()..]
    }

    /// Whether the next name has to be at the home, because another attempt may have come to another command.
    fn needs_home(&self) -> bool {
        let may_vary = |it: &StepResponse| {
            !matches!(
                it,
                StepResponse::Paused | StepResponse::Signature(_) | StepResponse::Verified(_)
            )
        };
        self.names == 0 || self.unstored_results().iter().any(may_vary)
    }

    fn has_only_read(&self) -> bool {
        let is_drawn =
            |it: &StepResponse| matches!(it, StepResponse::Secret(_) | StepResponse::Request(_));
        self.names == 0 && !self.done.iter().any(is_drawn)
    }

    fn origin(&self) -> StepRequest {
        begin(self.key.scope)
    }

    /// The origin's command for a checkpoint. A full disk accepts it only after a command, or before one that frees
    /// space.
    fn carrier(&self, next: Option<&StepRequest>) -> StepRequest {
        let registry = self.driver.client.node().registry();
        let frees_space = next.is_some_and(|next| {
            let known = registry.kind(next.to.kind).and_then(|it| it.command(next.tag));
            known.is_none_or(|it| it.frees_space)
        });
        if frees_space || self.calls() > 0 { self.origin() } else { keep(self.key.scope, "") }
    }

    fn calls(&self) -> usize {
        self.done.iter().filter(|it| matches!(it, StepResponse::Outcome(_))).count()
    }

    fn is_for_account(&self, request: &StepRequest) -> bool {
        request.to.kind == Account::TAG && request.to.key == self.key.scope.to_bytes()
    }

    /// Whether the token is invalid, and nothing so far shows that this request may have revoked it.
    fn is_unauthorized(&self) -> bool {
        self.key.has_token_ended && !self.has_changed_account
    }

    /// The problem of a request whose first attempt has not stored its end. An invalid token must not complete it.
    fn incomplete(&self) -> Problem {
        if self.is_unauthorized() { token_invalid() } else { ShardFailure::Unknown.problem() }
    }

    /// The reason for the abort that may be disclosed to the client.
    fn explain(&self, halt: RunAbort) -> RunAbort {
        match halt {
            RunAbort::Problem(it) if !self.is_unauthorized() || it.class.status >= 500 => {
                after(it, self.calls()).into()
            }
            RunAbort::NoCheckpoint if !self.key.has_token_ended => RunAbort::NoCheckpoint,
            RunAbort::Problem(_) | RunAbort::NoCheckpoint => token_invalid().into(),
        }
    }
}

/// Whether the failure of a step is the request's final reply rather than retryable. Exceeded limits have the status
/// 413.
fn is_refusal(problem: &Problem) -> bool {
    problem.class == REJECTED || problem.class.status == 413
}

// Checkpoints: the steps that an operation has taken since its last command, stored with the reply to its next one.

/// The state that one attempt of a request stores under one of its names.
#[data(secret)]
pub(crate) struct KeyedRunCheckpoint {
    /// Random, so that the shard can distinguish retries of this attempt from other attempts.
    pub(crate) attempt: u64,
    /// In the first checkpoint of a request: the digest of its token.
    pub(crate) token: Option<[u8; DIGEST_BYTES]>,
    pub(crate) steps: Vec<StoredStep>,
    /// Whether the operation ends behind these steps.
    pub(crate) is_last: bool,
}

/// A step with its result.
#[data(secret)]
pub(crate) struct StoredStep {
    /// The [`signature`] of the step.
    pub(crate) signature: u64,
    pub(crate) result: StepResult,
}

/// The result of a step. The first variants are those of [`StepResponse`].
#[data(secret)]
pub(crate) enum StepResult {
    Answers(Vec<StoredOutcome>),
    Reached(Vec<Option<StoredOutcome>>),
    Viewed(Option<Vec<u8>>),
    Outcome(StoredOutcome),
    Hash(String),
    Verified(bool),
    Secret([u8; 32]),
    Request(Id),
    Signature(String),
    Paused,
    Unsupported,
    /// The step has ended the request with this refusal: the write check has rejected the draft, or a limit is exceeded.
    Refused(String),
    /// The digest of a result that was too long to be stored.
    TooLong([u8; DIGEST_BYTES]),
    /// The step is the command that the checkpoint is stored with.
    ThisCommand,
    /// The step is a command that goes to another slot, under the next name.
    NextCommand,
}

/// An [`EncodedOutcome`].
#[data(secret)]
pub(crate) struct StoredOutcome {
    is_refusal: bool,
    bytes: Vec<u8>,
}

impl KeyedRunCheckpoint {
    /// Encodes it in at most [`CHECKPOINT_BYTES_MAX`] bytes. The longest results are replaced by their digests until it
    /// fits.
    fn into_bytes(mut self) -> Bytes {
        let mut bytes = self.encoded(Release::NEWEST);
        for _ in 0..self.steps.len() {
            if bytes.len() <= CHECKPOINT_BYTES_MAX {
                break;
            }
            let results = self.steps.iter_mut().map(|it| &mut it.result);
            let longest = results.max_by_key(|it| it.encoded(Release::NEWEST).len());
            let longest = longest.expect("there are steps");
            *longest = StepResult::TooLong(longest.digest());
            bytes = self.encoded(Release::NEWEST);
        }
        bytes
    }
}

impl StepResult {
    pub(crate) fn of(done: &StepResponse) -> Self {
        match done {
            StepResponse::Answers(all) => {
                Self::Answers(all.iter().map(StoredOutcome::of).collect())
            }
            StepResponse::Reached(all) => {
                Self::Reached(all.iter().map(|it| it.as_ref().map(StoredOutcome::of)).collect())
            }
            StepResponse::Viewed(answer) => Self::Viewed(answer.as_deref().map(<[u8]>::to_vec)),
            StepResponse::Outcome(outcome) => Self::Outcome(StoredOutcome::of(outcome)),
            StepResponse::Hash(hash) => Self::Hash(hash.clone()),
            StepResponse::Verified(is_verified) => Self::Verified(*is_verified),
            StepResponse::Secret(secret) => Self::Secret(*secret),
            StepResponse::Request(id) => Self::Request(*id),
            StepResponse::Signature(signature) => Self::Signature(signature.clone()),
            StepResponse::Paused => Self::Paused,
            StepResponse::Unsupported => Self::Unsupported,
        }
    }

    /// The result as an operation gets it. The error is a result that is no [`StepResponse`].
    fn into_done(self) -> Result<StepResponse, Self> {
        Ok(match self {
            Self::Answers(all) => StepResponse::Answers(all.into_iter().map(Into::into).collect()),
            Self::Reached(all) => {
                StepResponse::Reached(all.into_iter().map(|it| it.map(Into::into)).collect())
            }
            Self::Viewed(answer) => StepResponse::Viewed(answer.map(Into::into)),
            Self::Outcome(outcome) => StepResponse::Outcome(outcome.into()),
            Self::Hash(hash) => StepResponse::Hash(hash),
            Self::Verified(is_verified) => StepResponse::Verified(is_verified),
            Self::Secret(secret) => StepResponse::Secret(secret),
            Self::Request(id) => StepResponse::Request(id),
            Self::Signature(signature) => StepResponse::Signature(signature),
            Self::Paused => StepResponse::Paused,
            Self::Unsupported => StepResponse::Unsupported,
            Self::Refused(_) | Self::TooLong(_) | Self::ThisCommand | Self::NextCommand => {
                return Err(self);
            }
        })
    }

    pub(crate) fn digest(&self) -> [u8; DIGEST_BYTES] {
        sha256(&self.encoded(Release::NEWEST))
    }
}

impl StoredOutcome {
    fn of(outcome: &EncodedOutcome) -> Self {
        Self {
            is_refusal: matches!(outcome, EncodedOutcome::Refusal(_)),
            bytes: outcome.bytes().to_vec(),
        }
    }
}

impl From<StoredOutcome> for EncodedOutcome {
    fn from(StoredOutcome { is_refusal, bytes }: StoredOutcome) -> Self {
        if is_refusal { Self::Refusal(bytes.into()) } else { Self::Reply(bytes.into()) }
    }
}

/// Identifies a step, so that a retry gets a stored result only for the same step with the same input. A query may hold
/// a credential from a header, which the fingerprint of the request does not cover.
///
/// For a command only the target and tag count. Its body may differ between attempts, such as by the id of an upload.
pub(crate) fn signature(step: &OperationStep) -> u64 {
    let mut bytes = Vec::with_capacity(128);
    let mut add = |part: &[u8]| {
        bytes.extend_from_slice(&(part.len() as u64).to_be_bytes());
        bytes.extend_from_slice(part);
    };
    let (kind, requests): (u8, &[StepRequest]) = match step {
        OperationStep::Ask(all) => (1, all),
        OperationStep::AskAs(account, all) => {
            add(&account.0.to_be_bytes());
            (2, all)
        }
        OperationStep::AskRecent(all) => (3, all),
        OperationStep::AskRecentAsCaller(all) => (4, all),
        OperationStep::AskReachable(all) => (5, all),
        OperationStep::AskView(view, question) => {
            add(view.as_bytes());
            add(question);
            (6, &[])
        }
        OperationStep::Call(request) => (7, std::slice::from_ref(request)),
        OperationStep::HashPassword(password) => {
            add(password.as_bytes());
            (8, &[])
        }
        OperationStep::VerifyPassword { password, hash } => {
            add(password.as_bytes());
            add(hash.as_deref().unwrap_or_default().as_bytes());
            (9, &[])
        }
        OperationStep::Secret => (10, &[]),
        OperationStep::Request => (11, &[]),
        OperationStep::Sign(text) => {
            add(text.as_bytes());
            (12, &[])
        }
        OperationStep::Pause(_) => (13, &[]),
    };
    add(&[kind]);
    for StepRequest { to, tag, body } in requests {
        add(&to.kind.to_be_bytes());
        add(&to.key);
        add(&tag.to_be_bytes());
        if !matches!(step, OperationStep::Call(_)) {
            add(body);
        }
    }
    u64::from_be_bytes(*sha256(&bytes).first_chunk().expect("a digest has 32 bytes"))
}

#[cfg(test)]
mod tests {
    use entity::EntityAddress;
    use entity::digest::hex;
    use entity::operation::STEPS_MAX;

    use super::*;

    fn checkpoint(results: impl IntoIterator<Item = StepResult>) -> KeyedRunCheckpoint {
        let steps = results.into_iter().map(|result| StoredStep { signature: 5, result }).collect();
        KeyedRunCheckpoint { attempt: 7, token: None, steps, is_last: true }
    }

    fn answer(bytes: usize) -> StepResponse {
        StepResponse::Answers(vec![EncodedOutcome::Refusal(vec![9; bytes].into())])
    }

    fn request(key: u8, tag: u16, body: &'static [u8]) -> StepRequest {
        StepRequest {
            to: EntityAddress { kind: 1, key: vec![key] },
            tag,
            body: Bytes::from_static(body),
        }
    }

    #[test]
    fn stored_bytes_do_not_change() {
        let bytes = checkpoint([StepResult::of(&answer(1)), StepResult::NextCommand]).into_bytes();
        let found =
            (hex(&sha256(&bytes)[..8]), signature(&OperationStep::Ask(vec![request(1, 2, b"a")])));
        assert_eq!(found, ("bb047eb8ce9ed241".to_owned(), 15_767_902_221_229_253_279));
    }

    #[test]
    fn only_the_longest_results_give_way() {
        let [short, long, longest] = [10, 20_000, 21_000].map(|it| StepResult::of(&answer(it)));
        let omitted = StepResult::TooLong(longest.digest());
        let bytes = checkpoint([short.clone(), longest, long.clone()]).into_bytes();
        assert_eq!(
            KeyedRunCheckpoint::decode(&bytes),
            Ok(checkpoint([short, omitted, long.clone()]))
        );
        let bytes = checkpoint(vec![long; STEPS_MAX]).into_bytes();
        assert!(bytes.len() <= CHECKPOINT_BYTES_MAX, "{}", bytes.len());
    }

    #[test]
    fn signatures_tell_steps_apart() {
        let ask = |key, tag, body| OperationStep::Ask(vec![request(key, tag, body)]);
        let call = |key, tag, body| OperationStep::Call(request(key, tag, body));
        let steps = [
            ask(1, 1, b"a"),
            ask(2, 1, b"a"),
            ask(1, 2, b"a"),
            ask(1, 1, b"b"),
            call(1, 1, b"a"),
            call(2, 1, b"a"),
            call(1, 2, b"a"),
            OperationStep::Secret,
            OperationStep::Request,
        ];
        let all: std::collections::BTreeSet<_> = steps.iter().map(signature).collect();
        assert_eq!(all.len(), steps.len());
        assert_eq!(signature(&call(1, 1, b"a")), signature(&call(1, 1, b"b")));
    }
}
