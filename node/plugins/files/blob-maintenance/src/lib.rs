//! Workers of the blob store. None of them removes bytes that an object refers to.

mod check;
mod pages;
mod plugin;
mod stores;
mod tiering;

pub use plugin::{BlobStorePart, plugin};
