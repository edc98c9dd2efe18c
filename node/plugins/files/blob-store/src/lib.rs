//! Blob store: immutable bytes in a folder or on S3. It knows no service.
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
pub use s3::{SigV4Signer, s3_client};
pub use settings::{BlobSettings, S3Options};
pub use store::{BlobName, BlobReadiness, BlobStore, ByteStream};
