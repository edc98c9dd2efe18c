//! Moderation: users report content, moderators take it down and suspend accounts, and registration is restricted.
//!
//! One entity, the desk, has moderators, reports, invitations and the log. It logs an action in the same transaction
//! that sends its commands, so no action takes effect without a log entry. An open case keeps a copy of its subject as it
//! was reported; the queue also reads the current one from its service.

mod access;
mod account_list;
pub mod api;
pub mod cases;
mod desk;
mod file_access;
pub mod inspect;
pub mod invitations;
mod migration;
pub mod operations;
mod refusals;
pub mod registration;
mod service;
mod values;
#[cfg(feature = "simulated")]
pub mod workload;

pub use service::service;
