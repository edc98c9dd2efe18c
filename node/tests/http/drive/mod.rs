//! The drive over HTTP, `WebDAV` and `roost sync`.
//!
//! Covers: `drive-plugin`, `objects`, `drive-sync`.

mod device;
mod downloads;
mod files;
mod sharing;
mod sync;
mod two_devices;
mod webdav;

pub(crate) use downloads::unzip;
pub(crate) use files::put;
