//! tus adapter: resumable uploads of files (tus 1.0), which go on at any node.
//!
//! - `protocol`: headers of the protocol
//! - `requests`: request handlers
//! - `stream`: the bytes of a request, in parts that are kept whatever becomes of the rest

mod protocol;
mod requests;
mod stream;

pub(crate) use requests::{COLLECTION, UPLOAD, serve};
