//! The `OpenAPI` document in the form that code generators understand. Nothing here changes a request or a reply.

mod operations;

pub(crate) use operations::{renamed_route, simplify_operations, simplify_schemas};
