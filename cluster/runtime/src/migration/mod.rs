//! Migration of a shard to another Raft group, while it serves.
//!
//! 1. The target's leader copies the rows page by page, and the records that are written meanwhile.
//! 2. The source's leader seals the shard: a last record marks that it never runs there again.
//! 3. The target copies the rest, and records that the shard may run. The cluster metadata names it.
//! 4. Later the source removes its rows.
//!
//! Each step is a record in the log of one group, after a claim of the shard. So a new leader resumes where the last
//! one ended, one with stale metadata does no harm, and no replica depends on another group.

pub(crate) mod planner;
pub(crate) mod pull;
mod steps;
