//! `roost-bench import`: fills a running roost with people, follows and posts.
//!
//! [`Importer`] executes an [`ImportPlan`] phase by phase, and records its progress in a state file for the next run.

mod args;
pub mod error;
pub mod graph;
pub mod input;
pub mod lanes;
mod phases;
pub mod plan;
mod progress;
pub mod state;
pub mod verify;

pub use args::ImportArgs;
pub use error::ImportError;
pub use graph::Graph;
pub use phases::{ImportSummary, Importer};
pub use plan::{ImportPhase, ImportPlan};
pub use state::ImportedAccount;
