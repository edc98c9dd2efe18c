//! Storage engine [`port`] for the applied state of shards, with an implementation in [`memory`] and a [`conformance`]
//! suite.
//!
//! An engine holds the rows of all groups of a node. The log is the source of truth: an engine may lose its latest
//! writes in a crash, and the log is replayed above each group's mark.

pub mod check;
pub mod conformance;
pub mod keyspace;
pub mod limits;
pub mod memory;
pub mod port;

pub use memory::{MemoryDisk, MemoryEngine};
pub use port::{
    AppliedMark, ApplyBatch, Engine, EngineBackPressure, EngineError, EngineGroupId,
    EngineGroupState, EngineRow, EngineSnapshot, RowChange, SnapshotInstall,
};
