//! The replicas' side of backups and restores. One node coordinates, and calls the others.

pub mod export;
pub(crate) mod holds;
pub mod import;
