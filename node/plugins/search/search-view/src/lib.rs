//! The search index as a view: each node indexes the replicas that it holds, and a query asks nodes that cover all shards.
//!
//! - [`port`]: what an engine does; [`scan`]: the plain one, for simulations and as the oracle of tests
//! - `view`: the state of a node, and its tasks
//! - `indexer`: keeps the index up to date, by a `follower` for each shard, which makes `documents` of its rows
//! - `aggregator`: asks nodes, and merges their hits; `cache`: keeps those of public queries
//! - `thesaurus`: the node's copy of the synonyms
//! - [`status`]: progress and lag

mod aggregator;
mod cache;
mod documents;
mod follower;
mod indexer;
pub mod port;
pub mod scan;
pub mod status;
mod thesaurus;
mod view;

pub use view::SearchView;
