//! Imports keys from Redis into a key-value store, and exports a store as an RDB file. It is a blocking client of Redis'
//! protocol, and keeps no state between runs.
//!
//! - `import`: checks a source and copies it; `compare`: finds what a store lacks of it; `export`
//! - `source`: the items of a file or a server; `server`: connections and retries
//! - `read`, `write`: keys by `DUMP` and `RESTORE`; `pages`: reads a large key in many commands
//! - `report`: progress and findings; `error`

mod compare;
mod error;
mod export;
mod import;
mod pages;
mod read;
mod report;
mod server;
mod source;
mod write;

pub use compare::compare;
pub use error::Error;
pub use export::export;
pub use import::{ImportOptions, import};
pub use report::{JsonLines, TransferOutput};
