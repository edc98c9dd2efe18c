//! The drive beside its routes: bytes, long polls and `WebDAV`.

mod archive;
mod blocks;
mod changes;
mod content;
mod plugin;
mod session;
mod thumbnails;
mod webdav;

pub use plugin::{Drives, plugin};
