//! Workers of the blob store.
//!
//! - `part`: opens the store, and starts the rest
//! - `stores`: follows the cluster's choice of a store
//! - `mover`: moves blobs from the previous store
//! - `routes`: routes and metrics for operators
//! - `collector`: removes bytes that nothing refers to
//! - `check`: daily check of the stores
//! - `lost`: finds out which of the blobs that reads have missed are lost
//! - `tiering`: moves blobs to cold storage
//! - `pages`: blobs of a store in pages

mod check;
mod collector;
mod lost;
mod mover;
mod pages;
mod part;
mod plugin;
mod routes;
mod stores;
mod tiering;

pub use part::Storage;
pub use plugin::plugin;
