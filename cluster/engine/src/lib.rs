//! Storage engine port for the applied state of shards, with an in-memory implementation.
//!
//! An engine holds the rows of all groups of a node. The log is the durable truth: an engine may
//! come back from a crash older than it was, and the log is replayed above each group's mark.
//!
//! - [`port`]: storage engine port.
//! - [`keyspace`]: keyspaces, and the assignment of rows to them.
//! - [`check`]: precondition checks of calls.
//! - [`memory`]: in-memory engine, with faults.
//! - [`conformance`]: conformance suite for engines.

pub mod check;
pub mod conformance;
pub mod keyspace;
pub mod limits;
pub mod memory;
pub mod port;

pub use memory::{MemoryDisk, MemoryEngine};
pub use port::{
    Applied, Change, Engine, EngineError, GroupId, Install, Mark, Pressure, Row, Snapshot, State,
};
