//! `WebDAV` (RFC 4918, classes 1 to 3), with quota (RFC 4331) and `sync-collection` (RFC 6578).

mod properties;
mod request;
mod xml;

pub(crate) use request::{is_webdav, serve};
