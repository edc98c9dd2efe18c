//! The contract of a workflow, and how services and handlers use one.

use std::time::Duration;

use entity::call::Continuation;
use entity::kind::{JsonType, application_tag_of};
use entity::prelude::*;
use entity::registry::Handler;
use entity::{Command, Data, Key};

use crate::flow::Flow;
use crate::routes::usual_routes;
use crate::run::{
    Cancel, CancelRun, ReadResult, Resume, Run, RunError, Show, StartFor, StartRunFor,
};

/// The input of a workflow, and the command that starts a run of it. `#[workflow]` implements it for a function.
#[diagnostic::on_unimplemented(
    message = "`{Self}` is not a workflow",
    note = "write #[workflow(\"checkout\", key = Id)] above an async fn"
)]
pub trait Workflow: Command<Kind = Run<Self>, Reply = (), Error = RunError> + JsonType {
    /// The name of the kind of its runs: `workflow.` and its own name.
    const KIND: &'static str;
    /// The tag of that kind.
    const KIND_TAG: u16 = application_tag_of(Self::KIND);
    /// How long a run is kept after its end. Then its key is free again.
    const KEEP: Duration = Duration::from_hours(7 * 24);
    /// The handlers of its start and its signals.
    const HANDLERS: &'static [Handler<Run<Self>>];
    /// Names one run.
    type Key: Key + std::fmt::Display + std::str::FromStr;
    /// Its result.
    type Output: Data + JsonType;

    /// The problems that its function can end with.
    fn problems() -> Vec<ProblemClass>;

    /// The function. It awaits nothing but the steps of `wf`, and is a pure function of their outcomes.
    fn run(self, wf: &Flow<Self>) -> impl Future<Output = Result<Self::Output, Problem>>;

    /// The query for the result of a run.
    fn result() -> ReadResult<Self> {
        ReadResult::default()
    }

    /// The query for the status of a run, and the beginning of its timeline.
    fn show() -> Show<Self> {
        Show::default()
    }

    /// The command that cancels a run. Its compensations run.
    fn cancel() -> Cancel<Self> {
        Cancel::default()
    }

    /// The command that ends a run at once, without its compensations.
    fn terminate() -> Cancel<Self> {
        Cancel::new(CancelRun { is_forced: true })
    }

    /// The command that makes a parked run try again.
    fn resume() -> Resume<Self> {
        Resume::default()
    }
}

/// A command that a run can [wait for](Flow::signal). `signals(..)` of `#[workflow]` implements it.
#[diagnostic::on_unimplemented(
    message = "`{Self}` is not a signal",
    note = "list it in the #[workflow], as in signals(1: Settled)"
)]
pub trait Signal: Command {}

/// The outcome of a run, for a `#[reply]` handler.
pub type Ended<W> = Result<<W as Workflow>::Output, Problem>;

/// Adds workflows to a service.
pub trait RegisterWorkflows {
    /// Adds a workflow.
    #[must_use]
    fn workflow<W: Workflow>(self) -> Self;

    /// Adds a workflow with four routes for the user who starts a run. `POST path` starts it and waits five seconds, and
    /// `GET path` gives its outcome. `GET path/status` gives its progress, and `POST path/cancel` cancels it.
    #[must_use]
    fn workflow_at<W: Workflow>(self, path: &'static str) -> Self;
}

impl RegisterWorkflows for Service {
    fn workflow<W: Workflow>(self) -> Self {
        self.entity::<Run<W>>()
    }

    fn workflow_at<W: Workflow>(self, path: &'static str) -> Self {
        usual_routes::<W>(path).into_iter().fold(self.workflow::<W>(), Self::route)
    }
}

/// Starts workflows from a handler. To start one without getting its outcome, send its input as a message.
pub trait StartWorkflows<E: Entity> {
    /// Starts a run. Its result or problem comes back exactly once, to the `#[reply]` handler of `then`.
    fn start_then<W: Workflow, T: Continuation<Kind = E, Outcome = Ended<W>>>(
        &mut self,
        key: &W::Key,
        input: &W,
        then: &T,
    );
}

impl<E: Entity> StartWorkflows<E> for Context<'_, E> {
    fn start_then<W: Workflow, T: Continuation<Kind = E, Outcome = Ended<W>>>(
        &mut self,
        key: &W::Key,
        input: &W,
        then: &T,
    ) {
        let (input, reply_to) = (input.encoded(self.release()).into(), self.reply_address(then));
        self.send(key, &StartFor::<W>::new(StartRunFor { input, reply_to }));
    }
}
