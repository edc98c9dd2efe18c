//! S3 adapter: the protocol of Amazon S3, on the object storage of accounts.
//!
//! The crate `s3s` reads requests and writes responses; what it leaves open is here. It is named nowhere else.

pub mod access;
mod amend;
mod attributes;
mod backend;
mod buckets;
mod checksums;
mod conditions;
pub mod cors;
mod deleting;
mod errors;
pub mod fields;
mod form;
mod lists;
mod objects;
mod plugin;
mod reading;
pub mod requests;
mod second_pass;
pub mod service;
mod tags;
pub mod text;
pub mod uploads;

pub use plugin::{S3, plugin};
