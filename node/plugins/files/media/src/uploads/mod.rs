//! Uploads and downloads of files, whose bodies are streams.
//!
//! - `part`: the routes, and what they share
//! - `tus`: resumable uploads at `/files/tus`
//! - `upload`: `POST /files/upload`
//! - `show`: `GET /media/{owner}/{file}/{size}`
//! - [`access`]: the access check before every download; `original`: originals that only their owner gets
//! - `object_bytes`: responses with the bytes of an object
//! - `resizer`: makes pictures in sizes that are asked for
//! - `description`: both routes in the `OpenAPI` document

pub mod access;
mod description;
mod object_bytes;
mod original;
mod part;
mod plugin;
mod resizer;
mod show;
mod tus;
mod upload;

pub use object_bytes::{ObjectBytes, ascii};
pub use original::read;
pub use part::Uploads;
pub(crate) use part::{Uploader, UploadsState};
pub use plugin::plugin;
pub use show::{CACHE_TAG, FOR_EVER, disposition};
pub use upload::pieces;
