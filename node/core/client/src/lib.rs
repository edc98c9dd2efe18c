//! Client of a running cluster.
//!
//! - [`transport`]: the HTTP client of all commands
//! - [`api`]: JSON requests on it, with retries
//! - [`access`]: address and credential of a command, and stored logins
//! - [`operate`]: `roost status`, `roost queues list` and the other commands of operators
//! - [`setup`]: `roost setup`
//! - [`status`]: status of nodes, shards and consumers, as nodes report it and these commands read it

pub mod access;
pub mod api;
pub mod operate;
pub mod setup;
pub mod status;
pub mod transport;
