//! All services of roost, gathered from the crates beside this one. They see the entity model and nothing else.
//!
//! A service is a folder in the `src` of one of these crates: a file for each entity or feature, and a `mod.rs` with its
//! `api` and the [`Service`](entity::Service) that names what a node takes of it.
//! Services use each other's `api` only. [`exports`] is here because it reads services of every crate.
//!
//! **A service is registered in two lists**: in the `services.rs` of its crate, unless that is `base`, and in that of this crate.

pub mod exports;
mod services;

pub use ::base::*;
pub use ::chat::*;
pub use ::crawler::*;
pub use ::discovery::*;
pub use ::drive::*;
pub use ::edge::*;
pub use ::files::*;
pub use ::links::*;
pub use ::moderation::*;
pub use ::search::*;
pub use ::social::*;
pub use ::stores::*;
pub use ::warehouse::*;

pub use services::services;
#[cfg(feature = "simulated")]
pub use services::workloads;
