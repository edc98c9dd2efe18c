//! Blobs: the bytes of objects, on the nodes' disks, in a folder or on S3, and a client that stores and reads objects with them.
//!
//! The store itself is in [`blob_store`]. In reading order:
//!
//! | module        | is                                                                                  |
//! |---------------|-------------------------------------------------------------------------------------|
//! | [`switch`]    | the nodes' disks or the shared place, whichever the cluster uses                    |
//! | `frames`      | compression in frames, so that ranges can be read                                   |
//! | [`writer`]    | streaming write of a blob, with its hash                                            |
//! | `memory`      | memory limit for the buffers of all uploads                                         |
//! | [`reader`]    | streaming read of a blob or a range of it                                           |
//! | [`client`]    | object client: stores bytes, then commits the object that names them                |
//! | `content`     | streaming read of an object, whatever its bytes are stored as                       |
//! | [`file_storage`] | uploaded files, as objects of their owners                                       |
//! | [`reads`]     | notes on which blobs are read                                                       |

pub mod client;
mod content;
pub mod file_storage;
mod frames;
mod memory;
pub mod reader;
pub mod reads;
pub mod switch;
#[cfg(test)]
mod tests;
pub mod writer;

pub use blob_store::{
    BlobName, BlobReadiness, BlobSource, BlobStore, ByteStream, S3Options, Settings, cold,
    s3_client, settings, store,
};
pub use client::{ObjectClient, Received};
pub use file_storage::{FileName, FileStorage};
