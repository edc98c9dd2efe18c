//! `WebDAV` (RFC 4918, classes 1 to 3), with quota (RFC 4331) and `sync-collection` (RFC 6578).
//!
//! - `request`: addresses, headers and the choice of a method
//! - `conditions`: `If`, `If-Match` and their like
//! - `xml`: bodies of requests, and `multistatus`
//! - `properties`: `PROPFIND` and `PROPPATCH`; `report`: `sync-collection`
//! - `writes`: `PUT`, `MKCOL`, `DELETE`, `MOVE` and `COPY`; `locks`: `LOCK` and `UNLOCK`

mod conditions;
mod locks;
mod properties;
mod report;
mod request;
mod writes;
mod xml;

pub(crate) use request::{BAD_REQUEST, is_webdav, serve};
