//! Client of a running cluster.
//!
//! - [`api`]: HTTP client, with retries
//! - [`operate`]: `roost status`, `roost jobs` and the other commands of operators
//! - [`placement`]: where shards are, and how far moves have come
//! - [`status`]: status of nodes, shards and consumers, as nodes report it and these commands read it

pub mod api;
pub mod operate;
pub mod placement;
pub mod status;
