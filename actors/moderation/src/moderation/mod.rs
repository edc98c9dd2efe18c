//! Moderation: users report content, moderators take it down and suspend accounts, and registration is restricted.
//!
//! One entity, the desk, has moderators, reports, invitations and the log. It logs an action in the same transaction
//! that sends its commands, so no action takes effect without a log entry. It stores no reported text: the queue reads
//! each subject from its service.
//!
//! - [`api`]: contract of moderation, with its `values` and all `refusals`
//! - `desk`, with `cases`, `actions` and `invitations`; `account_list`; `attachment_backfill`: the entities
//! - `access`: the rule for who may moderate; `file_access`: the rule for who may fetch a file, which `video_channel` asks too
//! - [`inspect`]: reads subjects and accounts from their services
//! - [`report`], [`moderate`], [`lists`], [`roles`], [`invite`], [`registration`]: operations
//! - [`service`]: service definition
//! - `workload`: simulation workload

mod access;
mod account_list;
mod actions;
pub mod api;
mod attachment_backfill;
mod cases;
mod desk;
mod file_access;
pub mod inspect;
mod invitations;
pub mod invite;
pub mod lists;
pub mod moderate;
mod refusals;
pub mod registration;
pub mod report;
pub mod roles;
mod service;
mod values;
mod video_channel;
#[cfg(feature = "simulated")]
pub mod workload;

pub use service::service;
