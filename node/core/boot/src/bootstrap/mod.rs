//! Cluster bootstrap: peer discovery, founding or joining a cluster, and restarts.

mod announce;
mod discovery;
mod join_handler;
mod presence;

pub use announce::{NodeRegistration, announce};
pub use discovery::{
    BootstrapDecision, DiscoveryConfig, DiscoveryError, PrepareRestore, decide, discover,
};
pub use join_handler::JoinHandler;
pub use presence::{BootstrapStage, PeerStatus, RestartError};
