//! Moderation: users report content, moderators take it down and suspend accounts, and registration is restricted.
//!
//! One entity, the desk, has moderators, reports, invitations and the log. It logs an action in the same transaction
//! that sends its commands, so no action takes effect without a log entry. An open case keeps a copy of its subject as it
//! was reported; the queue also reads the current one from its service.
//!
//! - [`api`]: contract of moderation, with its `values` and all `refusals`
//! - `desk`, with `cases`, `evidence`, `notices`, `own_reports`, `actions`, `tags` and `invitations`; `account_list`; `migration`: the entities
//! - `access`: the rule for who may moderate; `file_access`: the rule for who may fetch a file, which `video_channel` asks too
//! - [`inspect`]: reads subjects and accounts from their services
//! - [`report`], [`moderate`], [`lists`], [`review`], [`roles`], [`invite`], [`registration`], `erase_account`: operations
//! - [`service`]: service definition
//! - `workload`: simulation workload

mod access;
mod account_list;
mod actions;
pub mod api;
mod cases;
mod desk;
mod erase_account;
mod evidence;
mod file_access;
pub mod inspect;
mod invitations;
pub mod invite;
pub mod lists;
mod migration;
pub mod moderate;
mod notices;
mod own_reports;
mod refusals;
pub mod registration;
pub mod report;
pub mod review;
pub mod roles;
mod service;
mod tags;
mod values;
mod video_channel;
#[cfg(feature = "simulated")]
pub mod workload;

pub use service::service;
