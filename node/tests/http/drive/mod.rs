//! The drive over HTTP, `WebDAV` and `roost sync`.
//!
//! Covers: `drive-part`, `objects`, `sync`.

mod downloads;
mod device;
mod files;
mod sharing;
mod sync;
mod two_devices;
mod webdav;

pub(crate) use downloads::unzip;
pub(crate) use files::put;
