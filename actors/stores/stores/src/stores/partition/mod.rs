//! Partition entity: the keys of a range of slots, as rows.

pub(super) mod channels;
pub(crate) mod import;
pub(crate) mod keyspace;
pub(crate) mod members;
pub(crate) mod notifications;
pub mod ordered;
pub(crate) mod pages;
pub mod rows;
mod run;
pub(super) mod sweep;
pub mod tx;
