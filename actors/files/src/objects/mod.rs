//! Object storage: buckets and objects of each account, and what their bytes are stored as.
//!
//! - [`api`]: contract of object storage, with all `refusals`
//! - `bucket`, `object`, `access_key`: its types, by subject
//! - [`Storage`]: storage entity, one per account; `tables` has its tables
//! - `buckets`, `versions`, `uploads`: what it handles, by subject
//! - [`BlobStore`]: blob store that all nodes use
//! - [`ReadRecord`]: when blobs were read, for cold storage
//! - `access_keys`: access keys of an account
//! - [`service`]: service definition
//! - `workload`: simulation workload

pub mod api;

mod access_key;
pub mod access_keys;
pub mod blob_store;
mod bucket;
pub mod buckets;
mod object;
pub mod reads;
mod service;
pub mod storage;
mod uploads;
pub mod versions;
#[cfg(feature = "simulated")]
pub mod workload;

pub use blob_store::BlobStore;
pub use reads::ReadRecord;
pub use service::service;
pub use storage::{QuotaMib, Storage, UploadMinutes};
