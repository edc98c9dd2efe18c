//! Backups of a serving cluster to a folder or S3, and restores from them.
//!
//! In reading order:
//!
//! | module         | is                                                                   |
//! |----------------|----------------------------------------------------------------------|
//! | `part`         | routes, schedules and metrics                                        |
//! | `settings`     | section `[backup]` of the configuration                              |
//! | `local`        | the default target, in the data folder                               |
//! | `job`          | one backup from lease to report                                      |
//! | `capture`      | copies snapshots, log and blobs up to a cut                          |
//! | `chunker`      | splits snapshots into chunks by their content                        |
//! | `object`       | layout of a target; every object in it has a checksum                |
//! | `manifest`     | the description of one backup                                        |
//! | `archive`      | reads and writes a target                                            |
//! | `encryption`   | keys and streams of age                                              |
//! | `unencrypted`  | refuses all keys in a program without the feature `encryption`       |
//! | `chain`        | checks by listings that a chain is there as it was written           |
//! | `rows`         | what backups know of the keys of rows                                |
//! | `retention`    | removes old chains                                                   |
//! | `verification` | reads a whole target                                                 |
//! | `offline`      | lists and verifies a target without a cluster                        |
//! | `warnings`     | warnings for `roost status` and the console                          |
//! | `extras`       | alerting, and other state that is in no shard                        |
//! | `moment`       | the chunks that lead to a moment                                     |
//! | `restore`      | founds a cluster from a target                                       |
//! | `deletions`    | accounts and keys that were deleted after the restored moment        |
//! | `thread`       | threads of low priority for all of this                              |
//! | [`recover`]    | makes a backup of stopped data folders, after a lost quorum          |
//! | `problems`     | error codes                                                          |

mod archive;
mod capture;
mod chain;
mod chunker;
mod deletions;
#[cfg(any(test, feature = "encryption"))]
mod encryption;
mod extras;
mod job;
mod local;
mod manifest;
mod moment;
mod object;
mod offline;
mod part;
mod problems;
pub mod recover;
mod restore;
mod retention;
mod rows;
mod settings;
mod thread;
#[cfg(not(any(test, feature = "encryption")))]
mod unencrypted;
mod verification;
mod warnings;

pub use archive::{Archive, BLOBS_AT_ONCE, unless_damaged};
pub use blob_store::BlobSource;
pub use encryption::KeyPair;
pub use local::LOCAL;
pub use moment::{Moment, Progress};
pub use offline::{ChainSummary, OfflineTarget, TargetContents};
pub use part::Backup;
pub use problems::{DAMAGED, FOLDER_FAILED, NOT_FOUND, SOURCE_UNKNOWN, retry, unavailable};
pub use restore::{RestoreRequest, Restorer, copy_blob};
pub use settings::{HAS_ENCRYPTION, Settings, check_target};
pub use thread::run_apart;
#[cfg(not(any(test, feature = "encryption")))]
use unencrypted as encryption;
