//! The calls of simulated clients: commands, queries and operations.

use std::cell::RefCell;
use std::fmt;
use std::pin::Pin;
use std::rc::Rc;

use entity::execution::INTERNAL;
use entity::names::request_name;
use entity::operation::{OperationStep, StepRequest, StepResponse};
use entity::registry::EncodedOutcome;
use entity::sparse::SPARSE_VIEW;
use entity::{Caller, Command, Execution, ExecutionProgress, Id, Kind, Operation, Query, Release};

use super::steps::printable;
use super::{History, Rng};
use crate::finding::Oracle;
use crate::world::tasks::TaskPort;

/// A request of a client.
#[derive(Clone)]
pub struct Call(pub(super) CallTarget);

#[derive(Clone)]
pub(super) enum CallTarget {
    Entity(workload::Call),
    Operation(Rc<dyn AnyOperation>, Caller),
}

impl Call {
    /// A command to an entity, the input of a workflow, or a signal.
    pub fn command<C: Command>(to: &<C::Kind as Kind>::Key, command: &C) -> Self {
        Self(CallTarget::Entity(workload::Call::command(to, command)))
    }

    /// A query to an entity.
    pub fn query<Q: Query>(of: &<Q::Kind as Kind>::Key, query: &Q) -> Self {
        Self(CallTarget::Entity(workload::Call::query(of, query)))
    }

    /// An operation. Other calls and faults happen between its steps.
    pub fn operation<O: Operation>(operation: &O) -> Self {
        Self(CallTarget::Operation(Rc::new(operation.clone()), Caller::Operator))
    }

    /// Makes the call as `caller`. The default is [`Caller::Operator`].
    #[must_use]
    pub fn by(self, caller: Caller) -> Self {
        Self(match self.0 {
            CallTarget::Entity(call) => CallTarget::Entity(call.by(caller)),
            CallTarget::Operation(operation, _) => CallTarget::Operation(operation, caller),
        })
    }
}

impl fmt::Debug for Call {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.0 {
            CallTarget::Entity(call) => call.fmt(f),
            CallTarget::Operation(it, caller) => write!(f, "{} by {caller:?}", it.name()),
        }
    }
}

/// An operation of any type.
pub(super) trait AnyOperation {
    fn name(&self) -> &'static str;

    /// Runs it to its end, and returns whether it has replied.
    fn perform<'a>(
        &'a self,
        caller: &'a Caller,
        gateway: &'a SimulatedGateway,
    ) -> Pin<Box<dyn Future<Output = Result<bool, String>> + 'a>>;
}

impl<O: Operation> AnyOperation for O {
    fn name(&self) -> &'static str {
        request_name::<O>()
    }

    fn perform<'a>(
        &'a self,
        caller: &'a Caller,
        gateway: &'a SimulatedGateway,
    ) -> Pin<Box<dyn Future<Output = Result<bool, String>> + 'a>> {
        Box::pin(async move {
            let mut execution =
                Execution::new(caller, Release::NEWEST, async |cx| self.run(&cx).await);
            let outcome = loop {
                match execution.resume() {
                    ExecutionProgress::Step(step) => {
                        execution.complete(gateway.step(caller, step).await?);
                    }
                    ExecutionProgress::Finished(outcome) => break outcome,
                }
            };
            let shown = match &outcome {
                Ok(reply) => {
                    format!("ok {}", serde_json::to_string(reply).map_err(|it| it.to_string())?)
                }
                Err(problem) if problem.class == INTERNAL => return Err(problem.to_string()),
                Err(problem) => format!("refused {}", problem.class.code),
            };
            gateway.port.note(printable(&format!("operation {} => {shown}", self.name())));
            let has_replied = outcome.is_ok();
            gateway.history.borrow_mut().operations.push(Box::new((self.clone(), outcome)));
            for command in execution.gathered() {
                let call = workload::Call::of(command.request(), &Caller::Anyone, true);
                gateway.port.call(call).await;
            }
            Ok(has_replied)
        })
    }
}

/// Makes the calls of one seed.
pub(crate) struct SimulatedGateway {
    pub(super) port: TaskPort,
    pub(super) history: Rc<RefCell<History>>,
    pub(super) rng: RefCell<Rng>,
}

impl SimulatedGateway {
    /// Makes a call, and returns whether it has a reply.
    pub(crate) async fn send(&self, call: Call) -> bool {
        match call.0 {
            CallTarget::Entity(call) => {
                matches!(self.port.call(call).await, EncodedOutcome::Reply(_))
            }
            CallTarget::Operation(operation, caller) => {
                operation.perform(&caller, self).await.unwrap_or_else(|error| {
                    let what = format!("the operation {} has failed: {error}", operation.name());
                    self.port.fail(Oracle::Panic.finds(what));
                    false
                })
            }
        }
    }

    #[expect(clippy::wildcard_enum_match_arm, reason = "all other steps need a real node")]
    async fn step(&self, caller: &Caller, step: OperationStep) -> Result<StepResponse, String> {
        Ok(match step {
            OperationStep::Ask(queries) | OperationStep::AskRecentAsCaller(queries) => {
                StepResponse::Answers(self.ask(caller, queries).await)
            }
            OperationStep::AskAs(account, queries) => {
                StepResponse::Answers(self.ask(&Caller::Account(account), queries).await)
            }
            OperationStep::AskRecent(queries) => {
                StepResponse::Answers(self.ask(&Caller::Anyone, queries).await)
            }
            OperationStep::AskReachable(queries) => StepResponse::Reached(
                self.ask(caller, queries).await.into_iter().map(Some).collect(),
            ),
            OperationStep::AskView(SPARSE_VIEW, _) => StepResponse::Viewed(None),
            OperationStep::Call(request) => StepResponse::Outcome(
                self.port.call(workload::Call::of(request, caller, true)).await,
            ),
            OperationStep::Request => {
                StepResponse::Request(Id::random(self.port.now(), self.rng.borrow_mut().draw()))
            }
            OperationStep::Secret => StepResponse::Secret(std::array::from_fn(|_| {
                self.rng.borrow_mut().range(0..=u8::MAX)
            })),
            OperationStep::Pause(duration) => {
                self.port.pause(duration).await;
                StepResponse::Paused
            }
            other => return Err(format!("{other:?} needs a real node")),
        })
    }

    async fn ask(&self, caller: &Caller, queries: Vec<StepRequest>) -> Vec<EncodedOutcome> {
        let mut answers = Vec::new();
        for query in queries {
            answers.push(self.port.call(workload::Call::of(query, caller, false)).await);
        }
        answers
    }
}
