//! Blob store: immutable bytes in a folder or on S3. It knows no service.
//!
//! In reading order:
//!
//! | module       | is                                                                          |
//! |--------------|-----------------------------------------------------------------------------|
//! | [`settings`] | section `[blobs]` of the configuration                                      |
//! | `s3`         | clients of S3 services, with the feature `s3`                               |
//! | [`store`]    | bytes under the ids of an account and a blob                                |
//! | [`reader`]   | streaming read of stored bytes                                              |
//! | [`cold`]     | cold storage: a second, cheaper store for blobs that were not read for long |
//! | [`copy`]     | copies of blobs between stores                                              |
//!
//! [`replication`] is the store on the nodes' own disks.

pub mod cold;
pub mod copy;
pub mod reader;
pub mod replication;
#[cfg(feature = "s3")]
mod s3;
pub mod settings;
pub mod store;

pub use copy::BlobSource;
#[cfg(feature = "s3")]
pub use s3::{Signer, s3_client};
pub use settings::{S3Options, Settings};
pub use store::{BlobName, BlobReadiness, BlobStore, ByteStream};
