//! Uploads and downloads of files, whose bodies are streams.
//!
//! - `upload`: `POST /files/upload`
//! - `show`: `GET /media/{owner}/{file}/{size}`
//! - `object_bytes`: responses with the bytes of an object
//! - `resizer`: makes pictures in sizes that are asked for
//! - `description`: both routes in the `OpenAPI` document

mod description;
mod object_bytes;
mod resizer;
mod show;
mod upload;

pub(crate) use description::operations;
pub(crate) use object_bytes::{ObjectBytes, ascii};
pub(crate) use resizer::Resizer;
pub(crate) use show::{CACHE_TAG, FOR_EVER, SHOW, storage};
pub(crate) use upload::{UPLOAD, pieces};
