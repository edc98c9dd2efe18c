//! All services of roost, gathered from the crates in this folder. They see the entity model and nothing else.
//!
//! A service is a folder in the `src` of one of these crates: a contract (`api`), one file per entity, one per operation
//! that needs more than one command or query, and a [`Service`](entity::Service) that names what a node takes of it.
//! Services use each other's `api` only. [`exports`] is here because it reads services of every crate.
//!
//! **A service is registered by its `pub mod` line** in the `lib.rs` of its crate. From these lines `build.rs` makes
//! [`services()`], `workloads()`, the re-exports of this crate, and a `services()` for each crate but `base`.

pub mod exports;
mod services;

pub use services::*;
