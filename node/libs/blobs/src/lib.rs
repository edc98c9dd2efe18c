//! Blobs: the bytes of objects, on the nodes' disks, in a folder or on S3, and a client that stores and reads objects with them.
//!
//! In reading order:
//!
//! | module        | is                                                                                  |
//! |---------------|-------------------------------------------------------------------------------------|
//! | `s3`          | clients of S3 services                                                              |
//! | [`settings`]  | section `[blobs]` of the configuration                                              |
//! | [`store`]     | blob store: bytes under the ids of an account and a blob                            |
//! | [`switch`]    | the nodes' disks or the shared place, whichever the cluster uses                    |
//! | [`cold`]      | cold storage: a second, cheaper store for blobs that were not read for long         |
//! | `copy`        | copies of blobs between stores                                                      |
//! | `frames`      | compression in frames, so that ranges can be read                                   |
//! | [`writer`]    | streaming write of a blob, with its hash                                            |
//! | [`reader`]    | streaming read of a blob or a range of it                                           |
//! | [`client`]    | object client: stores bytes, then commits the object that names them                |
//! | `content`     | streaming read of an object, whatever its bytes are stored as                       |
//! | [`file_storage`] | uploaded files, as objects of their owners                                       |
//! | [`reads`]     | notes on which blobs are read                                                       |

pub mod client;
pub mod cold;
mod content;
mod copy;
pub mod file_storage;
mod frames;
pub mod reader;
pub mod reads;
mod s3;
pub mod settings;
pub mod store;
pub mod switch;
pub mod writer;

pub use client::{ObjectClient, Received};
pub use file_storage::{FileName, FileStorage};
pub use s3::{S3Options, s3_client};
pub use settings::Settings;
pub use store::{BlobName, BlobStore, ByteStream};
