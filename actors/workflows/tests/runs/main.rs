//! Calls, timers, activities and workflows, as an application uses them.

// The macros of applications name this crate.
extern crate self as roost;

pub use entity::*;
pub use simulator::sim;
pub use workflows::{self, prelude};

pub mod activities;
pub mod app;
pub mod calls;
pub mod cancellation;
pub mod children;
pub mod conformance;
pub mod deletion;
pub mod golden;
pub mod indexes;
pub mod journal_limits;
pub mod mutants;
pub mod parking;
pub mod releases;
pub mod sessions;
pub mod shard;
pub mod signals;
pub mod steps;
pub mod timers;
pub mod visibility;
