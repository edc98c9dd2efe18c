//! The part that runs search on a node.
//!
//! - `part`: chooses the engine by its `settings`, and has the routes and metrics for operators
//! - `external`: Elasticsearch or `OpenSearch` as the engine, with its query language in `dsl`
//! - `connection` and `bulk`: requests to that engine, and writes within its limits
//!
//! [`embedded`] is the engine within the node.

mod bulk;
mod connection;
mod dsl;
pub mod embedded;
mod external;
mod part;
mod plugin;
mod settings;

pub use part::Search;
pub use plugin::plugin;
