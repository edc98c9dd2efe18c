//! Workers of the blob store.
//!
//! - [`collector`]: removes bytes that nothing refers to
//! - [`check`]: daily check of the stores
//! - [`tiering`]: moves blobs to cold storage
//! - `pages`: blobs of a store in pages

pub mod check;
pub mod collector;
mod pages;
pub mod tiering;
