//! Uploaded files: pictures in several sizes, and files of any other type.
//!
//! The bytes are objects in the storage of their owner. A library says what they are. A file waits until a worker has
//! scanned it and made its sizes; until then only its owner sees that it is there.

pub mod api;
mod edit_profile;
pub mod library;
mod migration;
mod service;
mod signing;
pub mod size;
#[cfg(feature = "simulated")]
pub mod workload;

pub use library::{DeletedFiles, Files, Library, Retentions, StoredFile, Uses};
pub use service::service;
