//! Object storage: buckets and objects of each account, and what their bytes are stored as.
//!
//! - [`api`]: contract of object storage, with all `refusals`
//! - `bucket`, `object`, `upload`, `access_key`: its types, by subject
//! - [`Storage`]: storage entity, one per account; `tables` has its tables
//! - `buckets`, `options`, `writing`, `conditions`, `versions`, `listing`, `version_lists`, `uploads`, `parts`: what it
//!   handles, by subject
//! - `content`: references to stored bytes, and the collection of those that nothing refers to
//! - `holds`: references of other services
//! - `superseding`: replacement under a new key, for readers that list first
//! - `import`: buckets from a backup
//! - `kinds`: what blobs are for
//! - `expiry`: deletion by age, as lifecycle rules say
//! - [`BlobStore`]: blob store that all nodes use; `space`: how much of it is taken
//! - [`ReadRecord`]: when blobs were read, for cold storage
//! - `access_keys`, `create_key`: access keys of an account
//! - `operator_buckets`: buckets of any account, for operators
//! - `closing`: removal of everything when the account closes
//! - [`service`]: service definition
//! - `workload`: simulation workload

pub mod api;

mod access_key;
mod access_keys;
mod blob_store;
mod bucket;
pub mod buckets;
mod closing;
mod conditions;
pub mod content;
pub mod create_key;
mod expiry;
mod holds;
pub mod import;
pub mod kinds;
pub mod listing;
mod object;
pub mod operator_buckets;
pub mod options;
mod parts;
pub mod reads;
mod refusals;
mod service;
pub mod space;
mod storage;
mod superseding;
pub mod tables;
mod upload;
mod uploads;
mod version_lists;
mod versions;
#[cfg(feature = "simulated")]
pub mod workload;
mod writing;

pub use blob_store::BlobStore;
pub use reads::ReadRecord;
pub use service::service;
pub use storage::{QuotaMib, Storage, UploadMinutes};
