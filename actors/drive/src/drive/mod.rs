//! The drive of an account: a tree of folders and files whose content lies in blocks.
//!
//! - [`api`]: contract, with `path`, `content`, `share_key` and all `refusals`
//! - `state`: the entity and its tables; `tree`: walks and edits of the tree
//! - `access`: who may read and write; `sharing` and `links`: how they get there; `pins`: what they get of a replaced file
//! - `blocks`: references to blocks, and the collection of unused ones; `ranges`: where bytes are
//! - `listing`, `changes`: queries of the tree and of its change log, with the live channel
//! - `history`: cursors, also those of a lost history; `searchable`: names for search
//! - `writing`, `attributes`, `revisions`, `trash`: commands
//! - `file_revisions`: the list of revisions under `/files`
//! - `guarded`, `locks`, `saving`: conditional changes, properties, locks and saves by renaming, for `WebDAV`
//! - `closing`: removal of everything when the account is deleted
//! - [`reconcile`]: what a device has to do to agree with the drive
//! - [`service`]: service definition; `old_layouts`: stored layouts of earlier releases
//! - `workload`: simulation of devices that edit offline

mod access;
pub mod api;
mod attributes;
mod blocks;
mod changes;
mod closing;
mod content;
mod file_revisions;
mod guarded;
mod history;
mod links;
mod listing;
mod locks;
mod old_layouts;
mod path;
mod pins;
mod ranges;
pub mod reconcile;
mod refusals;
pub mod revisions;
mod saving;
mod searchable;
mod service;
mod share_key;
mod sharing;
mod state;
mod trash;
mod tree;
#[cfg(feature = "simulated")]
pub mod workload;
mod writing;

pub use service::service;
