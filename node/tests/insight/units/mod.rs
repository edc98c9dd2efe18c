//! Unit tests of large crates that this program links anyway. Within its crate, a test would have that crate compiled twice.

mod bench;
mod client;
mod outbound;
mod proxy;
mod s3;
