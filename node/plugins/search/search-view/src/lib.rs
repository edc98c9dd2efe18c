//! The search index as a view: each node indexes the replicas that it holds, and a query asks nodes that cover all shards.
//!
//! - [`port`]: what an engine does; [`scan`]: the plain one, for simulations and as the oracle of tests
//! - `view`: the state of a node, and its tasks

mod follower;
pub mod port;
pub mod scan;
pub mod view;

pub use view::SearchView;
