//! Operation driver: performs each step that an operation awaits, and resumes it with the result.
//!
//! A request with an `Idempotency-Key` takes the way of `keyed_run`. Only where there are no checkpoints does it stay
//! here: in a cluster of release 4, and for a key that was first used there. Its commands are then named by position,
//! so it takes the path of release 4 even after `roost finalize`: a repeat has to find their replies.

use std::any::Any;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::pin::pin;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use base::outcome::{DELIVERY_VIEW, DeliveryBarrier, PAUSE_MAX, PAUSE_MIN, partly_done};
use base::write_check;
use boot::secret::ClusterSecret;
use boot::world::SECRET_BYTES;
use bytes::Bytes;
use cluster::meta::api::SHARDS_MAX;
use cluster::operator::TrackMessages;
use cluster::request::{RequestId, ShardFailure, ShardResponse, Trace};
use cluster::slots::{META, ShardId};
use config::Config;
use entity::operation::{HMAC_VIEW, OperationStep, STREAM_VIEW, StepRequest, StepResponse};
use entity::registry::EncodedOutcome;
use entity::sparse::{SPARSE_VIEW, SparseQuery};
use entity::{
    Backoff, Caller, Data, Execution, ExecutionProgress, Id, Problem, Release, RequestContext,
};
use futures::FutureExt;
use futures::future::BoxFuture;
use runtime::client::Client;
use runtime::meta;
use runtime::reads::CaughtUpReplica;
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep, timeout, timeout_at};

use crate::batcher::CommandBatcher;
use crate::hmac_secrets::HmacSecrets;
use crate::idempotency::IdempotencyKey;
use crate::idempotency_entity;
use crate::keyed_run::RunAbort;
use crate::passwords::PasswordHasherPool;
use crate::ports::Ports;
use crate::problem::{INTERNAL, OUTCOME_UNKNOWN, ProblemEffect, is_repeated, late};
use crate::signer::ClusterSigner;
use crate::stream_wait::await_item;
use crate::write_check::WriteChecker;

/// How long [`OperationStep::AskReachable`] waits: longer than a typical leader election.
const REACHABLE_MAX: Duration = Duration::from_secs(2);

/// The reply of an operation with its type erased, so that the driver is compiled once.
pub(crate) type AnyReply = Box<dyn Any + Send>;

/// Starts an operation. A request with an `Idempotency-Key` starts it again when it finds an earlier attempt.
pub(crate) type StartOperation<'a> =
    dyn Fn(&Caller, Release) -> Execution<'a, AnyReply> + Send + Sync + 'a;

/// Erases the types of an operation.
pub(crate) fn erase<'a, T: Send + 'static, F: Future<Output = Result<T, Problem>> + Send + 'a>(
    operation: impl Fn(RequestContext) -> F + Send + Sync + 'a,
) -> Box<StartOperation<'a>> {
    Box::new(move |caller, release| {
        Execution::new(caller, release, |cx| operation(cx).map(boxed::<T>))
    })
}

fn boxed<T: Send + 'static>(result: Result<T, Problem>) -> Result<AnyReply, Problem> {
    Ok(Box::new(result?))
}

/// Restores the type of the reply of an [erased](erase) operation.
pub(crate) async fn typed<T: 'static>(
    running: BoxFuture<'_, Result<AnyReply, Problem>>,
) -> Result<T, Problem> {
    Ok(*running.await?.downcast().expect("it is the reply of this operation"))
}

/// The executor of operations.
#[derive(Clone, Debug)]
pub struct OperationDriver {
    pub client: Client,
    pub(crate) passwords: PasswordHasherPool,
    /// Seed of the secrets of idempotent requests. It is the same on all nodes, and never changes.
    pub(crate) secret: [u8; SECRET_BYTES],
    /// Signs URLs.
    pub signer: ClusterSigner,
    /// Verifies the signatures of incoming webhooks.
    pub hmac_secrets: HmacSecrets,
    /// Clock, random numbers and threads.
    pub ports: Ports,
    /// Batches counting commands.
    pub(crate) batcher: CommandBatcher,
    shard_count: ShardCount,
    /// Checks drafts, if a part has set it.
    pub write_checker: Arc<OnceLock<WriteChecker>>,
}

/// The context in which an operation runs. Admission creates it for requests; only a node's background work creates its
/// own.
#[derive(Clone, Debug)]
pub struct RequestScope {
    /// The caller that entities see.
    pub caller: Caller,
    /// Makes a retry get the first reply, without a second effect.
    pub key: Option<IdempotencyKey>,
    pub deadline: Instant,
    /// Identifies the request in the logs of all nodes.
    pub trace: Trace,
    /// Whether its counting commands are sent.
    pub is_counted: bool,
}

impl OperationDriver {
    pub fn new(client: &Client, ports: &Ports, config: &Config, secret: &ClusterSecret) -> Self {
        Self {
            write_checker: Arc::default(),
            client: client.clone(),
            passwords: PasswordHasherPool::new(ports.clone(), config),
            secret: secret.derive("repeats"),
            signer: ClusterSigner::of(secret),
            hmac_secrets: HmacSecrets::default(),
            ports: ports.clone(),
            batcher: CommandBatcher::new(client.clone()),
            shard_count: ShardCount::default(),
        }
    }

    /// Runs an operation until it replies or refuses.
    pub fn run<'a, T: Send + 'static, F: Future<Output = Result<T, Problem>> + Send + 'a>(
        &'a self,
        scope: &'a RequestScope,
        operation: impl Fn(RequestContext) -> F + Send + Sync + 'a,
    ) -> impl Future<Output = Result<T, Problem>> + Send + 'a {
        typed(self.run_boxed(scope, erase(operation)))
    }

    fn run_boxed<'a>(
        &'a self,
        scope: &'a RequestScope,
        start: Box<StartOperation<'a>>,
    ) -> BoxFuture<'a, Result<AnyReply, Problem>> {
        Box::pin(async move { self.run_erased(scope, &*start).await })
    }

    pub(crate) async fn run_erased(
        &self,
        scope: &RequestScope,
        start: &StartOperation<'_>,
    ) -> Result<AnyReply, Problem> {
        let mut taken = OperationProgress::default();
        let is_upgraded = self.is_upgraded(scope.deadline).await.ok_or_else(late)?;
        if let Some(key) = &scope.key
            && (key.has_token_ended || is_upgraded)
        {
            // Boxed to keep the future small for other requests.
            match Box::pin(self.run_keyed(scope, key, start)).await {
                Ok(reply) => return Ok(reply),
                Err(RunAbort::Problem(problem)) => return Err(problem),
                Err(RunAbort::NoCheckpoint) => taken.is_repeat = true,
            }
        }
        let release =
            if is_upgraded && !taken.is_repeat { Release::NEWEST } else { Release::OLDEST };
        let (mut execution, caught_up) =
            (start(&scope.caller, release), CaughtUpReplica::default());
        let result = loop {
            let progress = if taken.may_differ {
                // The reply stored under a request id may be that of another command.
                catch_unwind(AssertUnwindSafe(|| execution.resume()))
                    .map_err(|_panic| not_repeatable())?
            } else {
                execution.resume()
            };
            let step = match progress {
                ExecutionProgress::Step(step) => step,
                ExecutionProgress::Finished(result) => break result,
            };
            let may_have_happened = taken.calls > 0 || matches!(step, OperationStep::Call(_));
            let performed = {
                // Pinned here, so that the timeout holds a pointer and not a copy.
                let performing = pin!(self.perform(scope, step, &caught_up, &mut taken));
                timeout_at(scope.deadline, performing).await
            };
            let performed = performed.unwrap_or_else(|_late| Err(too_late(may_have_happened)));
            let done = self.or_unsupported(performed).map_err(|it| after(it, taken.calls))?;
            taken.may_differ |= taken.is_repeat
                && matches!(done, StepResponse::Answers(_) | StepResponse::Reached(_));
            execution.complete(done);
        };
        if scope.is_counted {
            self.batcher.take(execution.gathered());
        }
        result.map_err(|problem| {
            let is_doubtful = taken.may_differ && (taken.calls == 0 || problem.class == INTERNAL);
            if is_doubtful { not_repeatable() } else { problem }
        })
    }

    /// Whether the cluster is finalized. A node that has just started waits until it knows; none if that takes too long.
    pub(crate) async fn is_upgraded(&self, deadline: Instant) -> Option<bool> {
        let router = self.client.router();
        let mut metadata = router.metadata();
        if metadata.directory().is_none() {
            let mut metadata_updates = router.metadata_updates();
            let waiting = metadata_updates.wait_for(|it| it.directory().is_some());
            drop(Box::pin(timeout_at(deadline, waiting)).await.ok()?.ok()?);
            metadata = router.metadata();
        }
        Some(metadata.release().is_finalized())
    }

    /// Takes one step of a request without a key.
    pub(crate) async fn take_step(
        &self,
        scope: &RequestScope,
        step: OperationStep,
        caught_up: &CaughtUpReplica,
    ) -> Result<StepResponse, Problem> {
        let mut taken = OperationProgress::default();
        self.or_unsupported(self.perform(scope, step, caught_up, &mut taken).await)
    }

    fn or_unsupported(
        &self,
        performed: Result<StepResponse, Problem>,
    ) -> Result<StepResponse, Problem> {
        match performed {
            Err(problem) if self.is_unsupported(&problem) => Ok(StepResponse::Unsupported),
            performed => performed,
        }
    }

    /// Whether this key has been used before. Fails if the key's shard does not answer.
    pub async fn knows(&self, caller: &Caller, key: &IdempotencyKey) -> Result<bool, Problem> {
        let (name, recall) = (Some(key.command(1)), idempotency_entity::recall(key.scope));
        match self.client.command(caller.clone(), name, recall).await {
            ShardResponse::Outcome(_)
            | ShardResponse::Failure(ShardFailure::KeyReused | ShardFailure::Repeated(_)) => {
                Ok(true)
            }
            // Only new commands and queries can fail in this way.
            ShardResponse::Failure(
                ShardFailure::Malformed | ShardFailure::StorageFull | ShardFailure::TooManyKeys,
            ) => Ok(false),
            ShardResponse::Failure(_) => Err(ShardFailure::Moved.problem()),
        }
    }

    pub(crate) fn client_for(&self, scope: &RequestScope) -> Client {
        self.client.traced(scope.trace).wanted_for(scope.deadline - Instant::now())
    }

    async fn perform(
        &self,
        scope: &RequestScope,
        step: OperationStep,
        caught_up: &CaughtUpReplica,
        taken: &mut OperationProgress,
    ) -> Result<StepResponse, Problem> {
        if !matches!(step, OperationStep::Ask(_) | OperationStep::Sign(_)) {
            caught_up.forget();
        }
        if is_long(&step) {
            crate::scheduler::rest();
        }
        let (client, caller) = (|| self.client_for(scope), || scope.caller.clone());
        Ok(match step {
            OperationStep::Ask(asked) => {
                answered(client().ask_after(caught_up, caller(), asked).await)?
            }
            OperationStep::AskAs(account, asked) => {
                answered(client().ask(Caller::Account(account), asked).await)?
            }
            OperationStep::AskRecent(asked) => {
                answered(client().ask_recent(Caller::Anyone, asked).await)?
            }
            OperationStep::AskRecentAsCaller(asked) => {
                answered(client().ask_recent(caller(), asked).await)?
            }
            OperationStep::Sign(text) => StepResponse::Signature(self.signer.sign(&text)),
            OperationStep::AskView(write_check::NEEDED_VIEW, _) => {
                StepResponse::Viewed(self.checks_writes().then(|| true.encoded(Release::NEWEST)))
            }
            OperationStep::AskReachable(requests) => {
                let answers = client().ask_within(caller(), requests, REACHABLE_MAX).await;
                StepResponse::Reached(answers.into_iter().map(|it| outcome(it).ok()).collect())
            }
            OperationStep::AskView(write_check::VIEW, draft) => {
                let key = scope.key.as_ref().filter(|_| taken.names == 0);
                Box::pin(self.check_write(&draft, &scope.caller, key, scope.deadline)).await?
            }
            OperationStep::AskView(view, question) => {
                StepResponse::Viewed(Box::pin(self.ask_view(scope, view, question)).await)
            }
            OperationStep::Call(request) => {
                StepResponse::Outcome(self.call(scope, request, taken).await?)
            }
            OperationStep::HashPassword(password) => {
                StepResponse::Hash(self.passwords.hash(password).await?)
            }
            OperationStep::VerifyPassword { password, hash } => {
                StepResponse::Verified(self.passwords.verify(password, hash).await?)
            }
            OperationStep::Secret => StepResponse::Secret(match &scope.key {
                None => self.ports.secret(),
                Some(key) => {
                    taken.secrets += 1;
                    key.secret(&self.secret, taken.secrets)
                }
            }),
            OperationStep::Request => StepResponse::Request(match &scope.key {
                None => self.ports.id(),
                Some(key) => self.begin(scope, key, taken).await?,
            }),
            OperationStep::Pause(duration) => {
                sleep(duration).await;
                StepResponse::Paused
            }
        })
    }

    /// Answers a question to a view of this node; none if it does not answer.
    async fn ask_view(
        &self,
        scope: &RequestScope,
        view: &'static str,
        question: Bytes,
    ) -> Option<Bytes> {
        match view {
            DELIVERY_VIEW => {
                await_delivery(self.client_for(scope), &self.shard_count, &question).await
            }
            HMAC_VIEW => self.hmac_secrets.answer(&question),
            STREAM_VIEW => await_item(&self.client, scope.deadline, &question).await,
            SPARSE_VIEW => ask_sparse(self.client_for(scope), &question).await,
            _ => {
                let (me, rpc) = (self.client.router().peers().me(), self.client.node().rpc());
                let limit = scope.deadline.saturating_duration_since(Instant::now());
                rpc.call(me, view, question, limit).await.ok()
            }
        }
    }

    /// Whether a step has failed because its shard is led by a node of the previous release, or writes that release.
    pub(crate) fn is_unsupported(&self, problem: &Problem) -> bool {
        problem.class == ShardFailure::Malformed.class()
            && self.client.router().metadata().releases() != Release::NEWEST
    }

    async fn call(
        &self,
        scope: &RequestScope,
        mut request: StepRequest,
        taken: &mut OperationProgress,
    ) -> Result<EncodedOutcome, Problem> {
        if let Some(key) = &scope.key
            && taken.names == 0
            && !key.is_home_of(&request.to)
        {
            self.begin(scope, key, taken).await?;
        }
        let name = scope.key.as_ref().map(|key| taken.name(key));
        if taken.may_differ {
            request.body = Bytes::new();
        }
        let answer = self.client_for(scope).command(scope.caller.clone(), name, request).await;
        if taken.may_differ && answer == ShardResponse::Failure(ShardFailure::Malformed) {
            return Err(not_repeatable());
        }
        let outcome = outcome(answer)?;
        taken.calls += 1;
        Ok(outcome)
    }

    /// Starts an idempotent request. Each retry gets the same id.
    async fn begin(
        &self,
        scope: &RequestScope,
        key: &IdempotencyKey,
        taken: &mut OperationProgress,
    ) -> Result<Id, Problem> {
        let name = Some(taken.name(key));
        let command = idempotency_entity::begin(key.scope);
        let answer = self.client_for(scope).command(scope.caller.clone(), name, command).await;
        match outcome(answer)? {
            // The first attempt may have sent another command under this request id.
            EncodedOutcome::Reply(bytes) => {
                <Id as Data>::decode(&bytes).map_err(|_other| not_repeatable())
            }
            EncodedOutcome::Refusal(_) => Err(not_repeatable()),
        }
    }
}

/// How far an operation has come.
#[derive(Debug, Default)]
struct OperationProgress {
    /// Request ids derived from the key so far.
    names: usize,
    /// Commands that had an outcome.
    calls: usize,
    /// Secrets drawn.
    secrets: u64,
    /// Whether it retries a request that has stored no checkpoints.
    is_repeat: bool,
    /// Whether such a retry has read fresh data, and so may diverge from its first attempt. Its commands are then only
    /// looked up, and not executed.
    may_differ: bool,
}

impl OperationProgress {
    /// The request id of the next command. A retry derives the same ids.
    fn name(&mut self, key: &IdempotencyKey) -> RequestId {
        self.names += 1;
        key.command(self.names)
    }
}

/// The problem of a retry that cannot take the path of its first attempt.
pub(crate) fn not_repeatable() -> Problem {
    ShardFailure::Expired.class().because(
        "The first reply to this request cannot be restored. This repeat has changed nothing; check whether the first \
         request took effect.",
    )
}

/// The problem for an expired deadline. The client cannot know the outcome of a command that was sent.
pub(crate) fn too_late(may_have_happened: bool) -> Problem {
    if !may_have_happened {
        return late();
    }
    OUTCOME_UNKNOWN.because(
        "Request timeout: the request may have been committed. Repeat it with the same Idempotency-Key.",
    )
}

/// Converts the entities' answers into the result of a step.
fn answered(answers: Vec<ShardResponse>) -> Result<StepResponse, Problem> {
    Ok(StepResponse::Answers(answers.into_iter().map(outcome).collect::<Result<_, _>>()?))
}

/// Whether a step waits so long that its request gives up its turn meanwhile.
fn is_long(step: &OperationStep) -> bool {
    matches!(
        step,
        OperationStep::Pause(_)
            | OperationStep::AskView(STREAM_VIEW, _)
            | OperationStep::HashPassword(_)
            | OperationStep::VerifyPassword { .. }
    )
}

/// Answers an encoded [`SparseQuery`].
async fn ask_sparse(client: Client, question: &[u8]) -> Option<Bytes> {
    let query = SparseQuery::decode(question).ok()?;
    Some(client.ask_sparse(query).await.encoded(Release::NEWEST))
}

/// The outcome of an entity's answer, or the problem if there was none.
fn outcome(answer: ShardResponse) -> Result<EncodedOutcome, Problem> {
    match answer {
        ShardResponse::Outcome(outcome) => Ok(outcome),
        ShardResponse::Failure(failure) => Err(failure.problem()),
    }
}

/// The problem to report after `calls` commands. Those may have had an effect, so a failure that says that
/// nothing has happened becomes an unknown outcome, and an exceeded limit `partly_done`.
pub(crate) fn after(problem: Problem, calls: usize) -> Problem {
    let class = problem.class;
    let denies = is_repeated(class)
        || class.status >= 500 && ProblemEffect::of(class) == ProblemEffect::None;
    match calls {
        1.. if denies => ShardFailure::Unknown.problem(),
        1.. if class.status == 413 => partly_done(problem),
        _ => problem,
    }
}

// The gateway's side of `base::outcome::await_delivery`.

/// Longest wait for messages: longer than a typical leader election.
const WAIT_MAX: Duration = Duration::from_secs(2);

/// How long messages are given if the leader has the previous release, and cannot track them.
const UNTRACKED_WAIT: Duration = Duration::from_millis(200);

/// The shard count last read from the meta group, and the time of that query. Clones share state.
#[derive(Clone, Debug, Default)]
pub(crate) struct ShardCount(Arc<Mutex<Option<(Instant, u32)>>>);

impl ShardCount {
    /// The shard count from a query that starts after this call. Any visitor can trigger one, so a node runs one at a
    /// time, shared by all waiting callers.
    async fn current(&self, client: &Client) -> Option<u32> {
        let arrived_at = Instant::now();
        let mut last = self.0.lock().await;
        if last.is_none_or(|(asked_at, _)| asked_at <= arrived_at) {
            let asked_at = Instant::now();
            *last = Some((asked_at, meta::cluster(client.router()).await?.shards));
        }
        last.map(|(_, count)| count)
    }
}

/// Answers an encoded [`DeliveryBarrier`] once the messages are handled. None if that is not known in time.
async fn await_delivery(client: Client, shards: &ShardCount, question: &[u8]) -> Option<Bytes> {
    let DeliveryBarrier { shard, key } = DeliveryBarrier::decode(question).ok()?;
    timeout(WAIT_MAX, track(&client, shards, ShardId(shard), key)).await.ok()??;
    Some(true.encoded(Release::NEWEST))
}

async fn track(
    client: &Client,
    shards: &ShardCount,
    mut shard: ShardId,
    key: Vec<u8>,
) -> Option<()> {
    if shard == META || !client.router().metadata().has(shard) {
        // No handler has made the id, unless this node has missed a split.
        let is_forged = shard.0 >= SHARDS_MAX || shard.0 >= shards.current(client).await?;
        return is_forged.then_some(());
    }

    let cx = client.context();
    let (mut query, mut retries) = (TrackMessages { key, previous: None }, 0);
    loop {
        let answer = cx.ask(&shard, &query).await;
        if answer.as_ref().is_err_and(|it| it.class == ShardFailure::Malformed.class()) {
            sleep(UNTRACKED_WAIT).await;
            return Some(());
        }
        let tracked = answer.ok()?;
        if !tracked.is_done() {
            query.previous = Some(tracked);
            sleep(Backoff::new(PAUSE_MIN, PAUSE_MAX).delay(retries)).await;
            retries += 1;
        } else if let Some(next) = tracked.next {
            (shard, query.previous) = (next, None);
        } else {
            return Some(());
        }
    }
}

#[cfg(test)]
mod tests {
    use entity::transaction::TransactionLimit;

    use super::super::problem::OVERLOADED;
    use super::*;

    #[test]
    fn what_happened_in_part_is_not_to_be_repeated_without_a_key() {
        let cases = [
            (OVERLOADED, 0, "overloaded"),
            (OVERLOADED, 1, "outcome_unknown"),
            (ShardFailure::Quarantined.class(), 1, "outcome_unknown"),
            (ShardFailure::StorageFull.class(), 1, "outcome_unknown"),
            (TransactionLimit::Messages.class(), 0, "too_many_messages"),
            (TransactionLimit::Messages.class(), 1, "partly_done"),
            (ShardFailure::KeyReused.class(), 1, "idempotency_key_reused"),
        ];
        for (class, calls, expected) in cases {
            assert_eq!(after(class.because("Because."), calls).class.code, expected, "{class:?}");
        }
    }
}
