//! tus adapter: resumable uploads of files (tus 1.0), which any node can resume.

mod description;
mod protocol;
mod requests;

pub(crate) use description::describe;
pub(crate) use requests::{COLLECTION, COLLECTION_SLASH, UPLOAD, serve};
