//! The `OpenAPI` documents in the form that code generators understand. Nothing here changes a request or a reply.
//!
//! - `schemas`: enums, named variants and named items of channels, in both documents
//! - `operations`: summaries, content types and the shared error response of version 2
//! - `names`: the names of released operations in version 2
//! - `samples`: an example for each JSON body in version 2

mod names;
mod operations;
mod samples;
mod schemas;

pub(crate) use names::renamed_route;
pub(crate) use operations::simplify_operations;
pub(crate) use schemas::simplify_schemas;
