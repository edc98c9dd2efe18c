//! The drive of an account: a tree of folders and files whose content lies in blocks.

mod access;
pub mod api;
mod blocks;
mod changes;
mod content;
mod old_layouts;
mod path;
pub mod reconcile;
pub mod revisions;
mod searchable;
mod service;
mod sharing;
mod trash;
mod tree;
mod webdav;
#[cfg(feature = "simulated")]
pub mod workload;

pub use service::service;
