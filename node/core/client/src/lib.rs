//! Client of a running cluster, and the commands of operators that use it.

pub mod access;
pub mod api;
pub mod operate;
pub mod setup;
pub mod status;
pub mod transport;
