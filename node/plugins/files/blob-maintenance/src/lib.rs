//! Workers of the blob store. None of them removes bytes that an object refers to.
//!
//! - `stores`: follows the cluster's choice of a store
//! - `check`: daily check of the stores
//! - `tiering`: moves blobs to cold storage
//! - `pages`: blobs of a store in pages

mod check;
mod pages;
mod plugin;
mod stores;
mod tiering;

pub use plugin::{Storage, plugin};
