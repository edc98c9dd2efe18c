//! Reads from replicas.
//!
//! For less than strong consistency, a node asks the leader of a shard for the time of its last record, four times a second. A replica that
//! has that record has all that had committed before the node asked. So freshness is measured by the monotonic clock of one
//! node, and no two clocks are compared.
//!
//! - `consistency`: what a request asks for, and what it has seen
//! - `freshness`: the answers of leaders
//! - `local`: strong reads
//! - `replicas`: chooses between a replica and the leader, and serves the replicas of this node
//! - `slow`: the queries that are too slow for a replica

mod consistency;
mod freshness;
mod local;
mod replicas;
mod slow;

pub use consistency::{Consistency, Reads, SessionStamp};
pub use local::CaughtUp;
pub use replicas::FRESH_AGE_MAX;
pub(crate) use replicas::{ReplicaReader, serve};
