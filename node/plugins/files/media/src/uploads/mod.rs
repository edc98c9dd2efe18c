//! Uploads and downloads of files, whose bodies are streams.

pub mod access;
mod description;
mod object_bytes;
mod original;
mod plugin;
mod resizer;
mod show;
mod tus;
mod upload;

pub(crate) use access::{Uploader, UploadsState};
pub use object_bytes::{ObjectBytes, ascii};
pub use original::read;
pub use plugin::{Uploads, plugin};
pub use show::{CACHE_TAG, FOR_EVER, disposition};
pub use upload::pieces;
