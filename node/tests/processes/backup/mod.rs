//! Backups, and the clusters that are made of them or of the folders that are left.
//!
//! Covers: `backup`, `maintenance`.

mod drill;
mod folders;
pub(crate) mod recover;
pub(crate) mod restore;
mod sealing;
mod target;
