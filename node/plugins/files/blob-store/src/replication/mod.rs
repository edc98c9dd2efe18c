//! Replicated blob store: immutable files with copies on the disks of several nodes, behind the interface of `object_store`.
//!
//! Blobs never change and their names are never used twice, so copies need no consensus.

pub mod cluster;
mod files;
mod node;
mod repair;
mod stopped;
mod store;
mod wire;

pub use node::{BlobReplicasConfig, ReplicatedBlobStore};
pub use stopped::read_copy;
