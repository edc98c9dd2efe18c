//! Backups of a serving cluster to a folder or S3, and restores from them.
//!
//! In reading order:
//!
//! | module      | is                                                                   |
//! |-------------|----------------------------------------------------------------------|
//! | `part`      | routes, schedule and metric                                          |
//! | `settings`  | section `[backup]` of the configuration                              |
//! | `job`       | one backup from lease to report                                      |
//! | `capture`   | copies snapshots, log and blobs up to a cut                          |
//! | `archive`   | layout of a target; every object in it has a checksum                |
//! | `rows`      | what backups know of the keys of rows                                |
//! | `upkeep`    | retention, and verification of a whole target                        |
//! | `restore`   | founds a cluster from a target                                       |
//! | `problems`  | error codes                                                          |

mod archive;
mod capture;
mod job;
mod part;
mod problems;
mod restore;
mod rows;
mod settings;
mod upkeep;

pub use part::Backup;
pub use restore::{RestoreRequest, Restorer};
