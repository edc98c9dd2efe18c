//! tus adapter: resumable uploads of files (tus 1.0), which go on at any node.
//!
//! - `protocol`: headers of the protocol
//! - `requests`: request handlers
//! - `concatenation`: several uploads become one file
//! - `key`: a repeated creation gets the same upload
//! - `stream`: the bytes of a request, in parts that are kept whatever becomes of the rest
//! - `merging`: small parts become one, so that there may be any number of requests
//! - `description`: the routes in the `OpenAPI` document

mod concatenation;
mod description;
mod key;
mod merging;
mod protocol;
mod requests;
mod stream;

pub(crate) use description::describe;
pub(crate) use requests::{COLLECTION, COLLECTION_SLASH, UPLOAD, serve};
