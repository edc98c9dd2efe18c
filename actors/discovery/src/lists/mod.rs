//! Lists: users whom a user reads together, followed or not.

pub mod api;
pub mod operations;
mod owner;
mod service;
#[cfg(feature = "simulated")]
pub mod workload;

pub use owner::{ListOwner, Lists, Members, UserList};
pub use service::service;
