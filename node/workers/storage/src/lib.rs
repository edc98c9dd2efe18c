//! Workers of the blob store.
//!
//! - `part`: opens the store, and starts the rest
//! - `collector`: removes bytes that nothing refers to
//! - `check`: daily check of the stores
//! - `tiering`: moves blobs to cold storage
//! - `pages`: blobs of a store in pages

mod check;
mod collector;
mod pages;
mod part;
mod tiering;

pub use part::Storage;
