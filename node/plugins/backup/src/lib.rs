//! Backups of a serving cluster to a folder or S3, and restores from them.

mod archive;
mod capture;
mod chain;
#[cfg(any(test, feature = "encryption"))]
mod encryption;
mod job;
mod local;
mod manifest;
mod offline;
mod part;
mod problems;
pub mod recover;
mod restore;
mod rows;
mod settings;
#[cfg(not(any(test, feature = "encryption")))]
mod unencrypted;
mod verification;

pub use archive::{Archive, BLOBS_AT_ONCE, unless_damaged};
pub use blob_store::BlobSource;
pub use encryption::KeyPair;
pub use offline::{ChainSummary, OfflineTarget, TargetContents};
pub use part::{Backup, run_apart};
pub use problems::{DAMAGED, FOLDER_FAILED, NOT_FOUND, SOURCE_UNKNOWN, retry, unavailable};
pub use restore::{ProgressReporter, RestorePoint, RestoreRequest, Restorer, copy_blob};
pub use settings::{BackupSettings, HAS_ENCRYPTION, LOCAL, check_target};
#[cfg(not(any(test, feature = "encryption")))]
use unencrypted as encryption;
