//! The `OpenAPI` document in the form that code generators understand. Nothing here changes a request or a reply.
//!
//! - `schemas`: enums, named variants and named items of channels
//! - `operations`: summaries, content types and the shared error response
//! - `names`: the names of released operations
//! - `samples`: an example for each JSON body

mod names;
mod operations;
mod samples;
mod schemas;

pub(crate) use names::renamed_route;
pub(crate) use operations::simplify_operations;
pub(crate) use schemas::simplify_schemas;
