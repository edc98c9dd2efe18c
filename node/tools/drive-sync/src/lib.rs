//! `roost sync`: keeps a folder and a drive the same, block by block.
//!
//! It reads both trees, carries out what [`drive::drive::reconcile`] plans, and repeats that until nothing is left. Every
//! step can be repeated, so it may be killed at any moment.

mod command;
mod device;
mod download;
mod error;
mod patterns;
mod remote;
mod scan;
mod state;
mod trash;
mod upload;

pub use command::SyncFolder;
pub use device::{SyncOptions, SyncSummary, SyncedFolder};
pub use error::SyncError;
pub use remote::TransferStats;
