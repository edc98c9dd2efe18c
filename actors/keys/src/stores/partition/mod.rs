//! Partition entity: the keys of a range of slots, as rows.
//!
//! - `head`: the entity's head; `rows`: its tables
//! - `tx`: one turn of the entity: rows and chunks, counted against budgets
//! - `keyspace`: keys, with their expiry and versions; `members`: the items of collections
//! - `run`: batches of Redis commands
//! - `sweep`: removal of expired keys and garbage; `evict`: eviction from a volatile partition
//! - `channels`: subscriptions and published messages
//! - `import`: rows from a backup

mod channels;
mod evict;
pub(crate) mod head;
pub(crate) mod import;
pub(crate) mod keyspace;
pub(crate) mod members;
pub(crate) mod rows;
mod run;
mod sweep;
pub(crate) mod tx;
