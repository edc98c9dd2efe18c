//! Partial restore: one store or bucket of a backup comes into the running cluster, under a new name.
//!
//! - `part`: routes, and the restore that runs on this node
//! - `extract`: the rows of some entities at a moment, in a scratch folder
//! - `lease`: commands of an import, and the lease under which it runs
//! - `store`, `bucket`: their imports

mod bucket;
mod extract;
mod lease;
mod part;
mod plugin;
mod store;

pub use part::PartialRestore;
pub use plugin::plugin;
