//! Maintenance across services: [`erasure`] of what was deleted, and the [`partial_restore`] of a backup.

pub mod erasure;
pub mod partial_restore;
