//! URL shortener: short links that redirect, with expiry and statistics of their visits.
//!
//! A link is an entity under its code, so a code is claimed before it can be used, and never twice. Nodes redirect
//! from their memory, and count visits there; a second of visits reaches the link as one command.

pub mod api;
pub mod code;
mod link;
pub mod owner;
pub mod redirect;
mod service;
pub mod shorten;
pub mod target;
pub mod visit;
#[cfg(feature = "simulated")]
pub mod workload;

pub use link::{DayRow, Days, Details, Link, Referrers};
pub use owner::{Codes, OwnedLink, Owner, Targets};
pub use service::service;
