//! Lists: users whom a user reads together, followed or not.
//!
//! - [`api`]: contract of lists, with all `refusals`
//! - `owner`: one user's lists and their members
//! - [`new_list`]: an operation, which creates a list
//! - [`members`]: operations that add members and show them
//! - [`list_feed`]: an operation, which reads the members' posts
//! - `blocks`: a block takes users off lists
//! - [`service`]: service definition
//! - `workload`: simulation workload

pub mod api;
mod blocks;
pub mod list_feed;
pub mod members;
pub mod new_list;
mod owner;
mod refusals;
mod service;
#[cfg(feature = "simulated")]
pub mod workload;

pub use owner::{ListOwner, Lists, Members, UserList};
pub use service::service;
