//! The drive beside its routes: bytes, long polls and `WebDAV`.
//!
//! - `part`: the adapters, and what they share
//! - `login`: tokens, and the access keys of devices
//! - `session`: a caller who was let in, with the drive or share that the request is about
//! - `storing`: bytes become blocks in blobs; `reading`: content becomes a response, after the virus scan
//! - `content`, `blocks`, `changes`, `archive`, `thumbnails`: the adapters under `/v2/drive` and `/files`
//! - `parameters`: their query strings; `description`: they in the `OpenAPI` document
//! - `zip`: the format of archives; `uploaded`: an account's uploads in one
//! - `webdav`: `/dav/` and `/dav-shared/`

mod archive;
mod blocks;
mod changes;
mod checksums;
mod content;
mod description;
mod login;
mod parameters;
mod part;
mod plugin;
mod reading;
mod session;
mod storing;
mod thumbnails;
mod uploaded;
mod webdav;
mod zip;

pub use part::Drives;
pub use plugin::plugin;
