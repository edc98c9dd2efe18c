//! Reads from replicas.
//!
//! For less than strong consistency, a node asks the leader of a shard for the time of its last record, four times a second. A replica that
//! has that record has all that had committed before the node asked. So freshness is measured by the monotonic clock of one
//! node, and no two clocks are compared.

mod consistency;
mod replicas;

pub use consistency::{Consistency, Reads, SessionStamp};
pub use replicas::{CaughtUp, FRESH_AGE_MAX};
pub(crate) use replicas::{ReplicaReader, serve};
