//! The embedded search engine: one tantivy index for all shards of a node.
//!
//! - `index`: opens, verifies and writes it
//! - `schema`: its fields; `directory`: its files
//! - `query`: translates queries; `collect`: ranks and counts their matches
//! - `baseline`: tantivy alone, for benchmarks

mod baseline;
mod collect;
mod directory;
mod index;
mod query;
mod schema;

pub use baseline::Baseline;
pub use index::EmbeddedIndex;
