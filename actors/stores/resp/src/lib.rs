//! RESP, the protocol of Redis, in its versions 2 and 3. No I/O.
//!
//! - [`request`]: calls, and their incremental parser
//! - [`reply`]: replies, and their encoding in both versions
//! - [`number`]: numbers as Redis reads and writes them

pub mod number;
pub mod reply;
pub mod request;

pub use reply::{Protocol, Reply};
