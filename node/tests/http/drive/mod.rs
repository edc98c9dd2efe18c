//! The drive over HTTP, `WebDAV` and `roost sync`.
//!
//! Covers: `drive-part`, `objects`, `sync`.

mod files;
mod sharing;
mod sync;
mod webdav;

pub(crate) use files::put;
