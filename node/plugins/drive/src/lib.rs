//! The drive beside its routes: bytes, long polls and `WebDAV`.
//!
//! - `session`: a caller who was let in, with the drive or share that the request is about
//! - `content`, `blocks`, `changes`, `archive`, `thumbnails`: the adapters under `/v2/drive` and `/files`
//! - `webdav`: `/dav/` and `/dav-shared/`

mod archive;
mod blocks;
mod changes;
mod content;
mod plugin;
mod session;
mod thumbnails;
mod webdav;

pub use plugin::{Drives, plugin};
