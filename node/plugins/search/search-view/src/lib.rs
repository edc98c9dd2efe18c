//! The search index as a view: each node indexes the replicas that it holds, and a query queries nodes that cover all
//! shards.
//!
//! An engine implements [`port`]. [`scan`] is the plain one, for simulations and as the oracle of tests.

mod follower;
pub mod port;
pub mod scan;
pub mod view;

pub use view::SearchView;
