//! Partition entity: the keys of a range of slots, as rows.
//!
//! - `head`: the entity's head; `rows`: its tables
//! - `tx`: one turn of the entity, and its rows; `chunks`: its long values
//! - `keyspace`: keys, with their expiry and versions; `members`: the items of collections
//! - `ordered`: lists and sorted sets by rank, with the tree of their `counts` and the `holes` of removed ranges
//! - `ties`: the order of long members with the same beginning
//! - `pages`: ranges of strings; `field_expiry`: the fields of hashes that expire
//! - `run`: batches of Redis commands; `replies`: their encoding
//! - `sweep`: removal of expired keys and garbage; `evict`: eviction from a volatile partition
//! - `channels`: subscriptions and published messages
//! - `notifications`: keyspace notifications; `observers`: their setting, and invalidations for client-side caches
//! - `import`: rows from a backup

mod channels;
mod chunks;
pub mod counts;
mod evict;
mod field_expiry;
pub(crate) mod head;
pub(crate) mod holes;
pub(crate) mod import;
pub(crate) mod keyspace;
pub(crate) mod members;
mod notifications;
pub(crate) mod observers;
pub(crate) mod ordered;
pub(crate) mod pages;
mod replies;
pub mod rows;
mod run;
mod sweep;
mod ties;
pub mod tx;
