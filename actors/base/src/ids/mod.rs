//! Unique ids for other systems: 64-bit k-sortable (Snowflake layout), ULID and `UUIDv7`.
//!
//! A generator is an entity that allocates ranges of places in its own time, each once. Its state is replicated, so
//! neither a clock that goes back nor a new leader makes it repeat one. A state restored from a backup does not know the
//! places given out since, but the clock is past them: a generator runs at most
//! [`AHEAD_MILLIS_MAX`](api::AHEAD_MILLIS_MAX) ahead of it. Everything else is arithmetic.

mod generator;
#[cfg(feature = "simulated")]
pub mod workload;

use entity::builtin::prelude::*;

use crate::ids::generator::{DecodeId, IdGenerator, MakeIds};

/// The public interface, for other services and plugins.
pub mod api {
    pub use super::generator::*;
}

// Inline, so that its generic code is compiled only for applications that add this service.
#[inline]
pub fn service() -> Service {
    Service::new("ids")
        .entity::<IdGenerator>()
        .route(Route::operation::<MakeIds>(Method::Post, "/v2/ids"))
        .route(Route::operation::<DecodeId>(Method::Get, "/v2/ids/{id}"))
}
