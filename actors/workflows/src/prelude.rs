//! The names of the entity model, with those of activities and workflows.

pub use base::jobs::api::RunActivities;
pub use entity::prelude::*;

pub use crate::{
    Either, Ended, Flow, RegisterWorkflows, StartWorkflows, Timeout, Workflow, WorkflowRoutes,
};
