//! Unique ids for other systems: 64-bit k-sortable (Snowflake layout), ULID and `UUIDv7`.
//!
//! A generator is an entity that gives out ranges of places in its own time, each once. Its state is replicated, so
//! neither a clock that goes back nor a new leader makes it repeat one. A state restored from a backup does not know the
//! places given out since, but the clock is past them: a generator runs at most
//! [`AHEAD_MILLIS_MAX`](api::AHEAD_MILLIS_MAX) ahead of it. Everything else is arithmetic.

pub mod api;
mod generator;
pub mod operations;
mod service;
#[cfg(feature = "simulated")]
pub mod workload;

pub use generator::Generator;
pub use service::service;
