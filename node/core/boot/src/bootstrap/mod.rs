//! Cluster bootstrap: peer discovery, founding or joining a cluster, and restarts.
//!
//! - `presence`: messages of peer discovery, between nodes without ids
//! - `decide`: the decision to found, join or wait, as a pure function
//! - `meeting`: peer discovery, until the node can found or join
//! - `returning`: restart check: may the node go on with its data folder?
//! - `old_peers`: check for running nodes that are too old for a rolling upgrade
//! - `reception`: answers of a running node to peer discovery
//! - `locate`: search for nodes that have moved to other addresses
//! - `announce`: registration of the node and its address in the meta group

mod announce;
mod decide;
mod locate;
mod meeting;
mod old_peers;
mod presence;
mod reception;
mod returning;

pub use announce::{NodeRegistration, announce};
pub use decide::{BootstrapDecision, decide};
pub use meeting::{DiscoveryConfig, MeetingError, PrepareRestore, meet};
pub use presence::{BootstrapStage, PeerStatus};
pub use reception::JoinHandler;
pub use returning::ReturnError;
