//! The embedded search engine: one tantivy index for all shards of a node.

mod baseline;
mod index;
mod query;
mod schema;

pub use baseline::BaselineReader;
pub use index::EmbeddedIndex;
