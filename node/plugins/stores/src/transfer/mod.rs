//! Imports keys from Redis into a key-value store, and exports a store as an RDB file. It is a blocking client of Redis'
//! protocol, and keeps no state between runs.

mod compare;
mod error;
mod export;
mod import;
mod pages;
mod report;
mod server;
mod source;
mod write;

pub use compare::compare;
pub use error::TransferError;
pub use export::export;
pub use import::{ImportOptions, import};
pub use report::{JsonLines, TransferOutput};
