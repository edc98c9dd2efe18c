//! The replicas' side of backups and restores. One node coordinates, and calls the others.
//!
//! - [`export`]: reads snapshots and logs of shards from any replica
//! - `holds`: log entries that are kept until a backup has read them
//! - [`import`]: writes rows into shards that have no executor yet

pub mod export;
pub(crate) mod holds;
pub mod import;
