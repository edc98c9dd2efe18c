//! Blobs: the bytes of objects, on the nodes' disks, in a folder or on S3, and a client that stores and reads objects with them.
//!
//! The store itself is in [`blob_store`]. A blob is written before the command that names it.

pub mod client;
mod content;
pub mod file_storage;
mod frames;
pub mod reader;
pub mod switch;
#[cfg(test)]
mod tests;
pub mod writer;

pub use blob_store::{
    BlobName, BlobReadiness, BlobSettings, BlobSource, BlobStore, ByteStream, S3Options, cold,
    s3_client, settings, store,
};
pub use client::{ObjectClient, StoredContent};
pub use file_storage::{FileName, FileStorage};
