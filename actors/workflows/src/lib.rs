//! Workflows: `async` functions that outlast crashes and deployments.
//!
//! A run of a workflow is an entity whose tables are its journal. Each of its commands appends an event, calls the
//! function anew, hands it the events one at a time, and turns its new steps into messages, jobs and a timer. No future
//! outlives the transaction, so failover, splits and backups need nothing of their own.
//!
//! - [`Workflow`] and [`Flow`]: what `#[workflow]` implements, and what its function can do.
//! - [`Run`]: the entity, with its commands.
//! - [`WorkflowRoutes`]: HTTP routes that start a run, and wait for it.
//! - [`journal`]: what is stored. [`view`]: what operators see.

mod flow;
pub mod journal;
mod of_workflow;
pub mod prelude;
mod replay;
mod routes;
mod run;
mod turn;
pub mod view;
mod workflow;

pub use flow::{Either, Flow, Step, Timeout};
pub use of_workflow::OfWorkflow;
pub use routes::WorkflowRoutes;
pub use run::{
    AbandonRun, CANCELLED, Cancel, CancelRun, CompleteStep, ReadResult, Resume, ResumeRun, Run,
    RunError, RunResult, START, Show, StartRunFor, WakeRun, signal_tag,
};
pub use workflow::{Ended, RegisterWorkflows, Signal, StartWorkflows, Workflow};
