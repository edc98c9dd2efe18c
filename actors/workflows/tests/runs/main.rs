//! Calls, timers, activities and workflows, as an application uses them.

// The macros of applications name this crate.
extern crate self as roost;

pub use entity::*;
pub use simulator::sim;
pub use workflows::{self, prelude};

pub mod indexes;
pub mod smoke;
