//! Read access to the settled cluster, for final checks.

use std::time::Duration;

use entity::execution::INTERNAL;
use entity::gather::MergedCommand;
use entity::operation::{OperationStep, STREAM_VIEW, StepRequest, StepResponse};
use entity::registry::EncodedOutcome;
use entity::sparse::SPARSE_VIEW;
use entity::{
    Caller, Data, Execution, Kind, Operation, Problem, Query, Release, RequestContext, Time,
};

use crate::Call;

/// More than any simulated clock is ahead.
const CLOCK_SKEW_MAX: Duration = Duration::from_mins(1);

/// A simulated world that answers the queries of a check.
pub trait QueryBackend {
    /// Runs a query.
    ///
    /// # Errors
    ///
    /// If it gets no answer.
    fn answer(&mut self, call: Call) -> Result<EncodedOutcome, String>;

    /// Whether every wake-up has fired: simulations of whole nodes do not wait for that.
    fn is_at_rest(&self) -> bool;

    /// The time of the world.
    fn now(&self) -> Time;

    /// Performs a step of an operation that is no query.
    ///
    /// # Errors
    ///
    /// When this world does not support it.
    fn step(&mut self, step: OperationStep) -> Result<StepResponse, String> {
        Err(format!("it does more than asking: {step:?}"))
    }
}

/// A world in which everything has settled.
pub struct SettledWorld<'a> {
    world: &'a mut dyn QueryBackend,
}

impl<'a> SettledWorld<'a> {
    pub fn of(world: &'a mut dyn QueryBackend) -> Self {
        Self { world }
    }

    /// Whether every wake-up has fired: simulations of whole nodes do not wait for that.
    pub fn is_at_rest(&self) -> bool {
        self.world.is_at_rest()
    }

    /// A time that no shard's clock has passed. Other workloads may have let a month go by.
    pub fn latest_time(&self) -> Time {
        self.world.now() + CLOCK_SKEW_MAX
    }

    /// Queries an entity.
    ///
    /// # Errors
    ///
    /// When it refuses, or does not answer.
    pub fn ask<Q: Query>(
        &mut self,
        of: &<Q::Kind as Kind>::Key,
        query: &Q,
    ) -> Result<Q::Reply, String> {
        self.ask_or_refusal(of, query)?.map_err(|refusal| format!("{of} refuses {refusal:?}"))
    }

    /// Queries an entity, which may refuse.
    ///
    /// # Errors
    ///
    /// When it does not answer.
    pub fn ask_or_refusal<Q: Query>(
        &mut self,
        of: &<Q::Kind as Kind>::Key,
        query: &Q,
    ) -> Result<Result<Q::Reply, Q::Error>, String> {
        let describe = |error| format!("{of}: {error}");
        match self.world.answer(Call::query(of, query))? {
            EncodedOutcome::Reply(bytes) => Q::Reply::decode(&bytes).map(Ok).map_err(describe),
            EncodedOutcome::Refusal(bytes) => Q::Error::decode(&bytes).map(Err).map_err(describe),
        }
    }

    /// Runs an encoded query.
    pub(crate) fn answer(&mut self, query: Call) -> Result<crate::CallOutcome, String> {
        Ok(match self.world.answer(query)? {
            EncodedOutcome::Reply(bytes) => crate::CallOutcome::Reply(bytes),
            EncodedOutcome::Refusal(bytes) => crate::CallOutcome::Refusal(bytes),
        })
    }

    /// Performs a read-only operation, as the gateway does.
    ///
    /// # Errors
    ///
    /// If it is refused or not read-only, or if an entity does not answer.
    pub fn perform<O: Operation>(
        &mut self,
        caller: &Caller,
        operation: &O,
    ) -> Result<O::Reply, String> {
        self.run(caller, async |cx| operation.run(&cx).await)
    }

    /// Runs a function as an operation, such as one that shows the items of a channel.
    pub fn run<T, F: Future<Output = Result<T, Problem>> + Send>(
        &mut self,
        caller: &Caller,
        operation: impl FnOnce(RequestContext) -> F,
    ) -> Result<T, String> {
        let (outcome, _) = self.run_or_refusal(caller, operation)?;
        outcome.map_err(|problem| format!("refused: {problem:?}"))
    }

    /// Runs a function as an operation, which may be refused. The commands that it has gathered are returned unsent,
    /// also with a refusal.
    ///
    /// # Errors
    ///
    /// When an entity does not answer, the world does not support a step, or the operation has a defect.
    pub fn run_or_refusal<T, F: Future<Output = Result<T, Problem>> + Send>(
        &mut self,
        caller: &Caller,
        operation: impl FnOnce(RequestContext) -> F,
    ) -> Result<(Result<T, Problem>, Vec<MergedCommand>), String> {
        let mut execution = Execution::new(caller, Release::NEWEST, operation);
        match execution.run(|step| self.step(caller, step))? {
            Err(problem) if problem.class == INTERNAL => Err(problem.to_string()),
            outcome => Ok((outcome, execution.gathered())),
        }
    }

    fn step(&mut self, caller: &Caller, step: OperationStep) -> Result<StepResponse, String> {
        Ok(match step {
            OperationStep::Ask(queries) | OperationStep::AskRecentAsCaller(queries) => {
                StepResponse::Answers(self.answer_all(caller, queries)?)
            }
            OperationStep::AskAs(account, queries) => {
                StepResponse::Answers(self.answer_all(&Caller::Account(account), queries)?)
            }
            OperationStep::AskRecent(queries) => {
                StepResponse::Answers(self.answer_all(&Caller::Anyone, queries)?)
            }
            OperationStep::AskReachable(queries) => StepResponse::Reached(
                self.answer_all(caller, queries)?.into_iter().map(Some).collect(),
            ),
            // Without the cache, the operation asks all entities. A wait for a stream ends at once.
            OperationStep::AskView(SPARSE_VIEW | STREAM_VIEW, _) => StepResponse::Viewed(None),
            OperationStep::AskView(..)
            | OperationStep::Call(_)
            | OperationStep::HashPassword(_)
            | OperationStep::VerifyPassword { .. }
            | OperationStep::Secret
            | OperationStep::Request
            | OperationStep::Sign(_)
            | OperationStep::Pause(_) => self.world.step(step)?,
        })
    }

    fn answer_all(
        &mut self,
        caller: &Caller,
        queries: Vec<StepRequest>,
    ) -> Result<Vec<EncodedOutcome>, String> {
        queries.into_iter().map(|it| self.world.answer(Call::of(it, caller, false))).collect()
    }
}
