//! Backfill of the list of accounts. Events keep that list up to date, but none announces an account of an earlier
//! release again. So after an upgrade is finalized, the leader of each shard scans its rows once.
//!
//! - `part`: the task that finds shards to scan
//! - `scan`: the scan of one shard

mod part;
mod scan;

pub use part::Backfill;
pub use scan::{ScanError, list_accounts};
