//! Assembly of a node: data folder, log, engine, transport, threads.
//!
//! - `plan`: configuration of a node's parts, and errors at start
//! - `disk`: disk space monitor
//! - `stamp`: identity of the data folder: cluster, node, form
//! - `line`: transport setup: QUIC endpoint and node certificate
//! - `running`: running node: start and stop of its threads

mod disk;
mod line;
mod plan;
mod running;
mod stamp;

pub use disk::LOCAL_BACKUPS;
pub(crate) use line::renew_certificates;
pub use line::{TransportConfig, over_quic, over_shared_quic, say_nothing};
pub use plan::{AssemblyConfig, ConnectTransport, DiskLimits, LogFolder, OnFailure, StartError};
pub use running::{AssembledNode, die};
pub use stamp::{DataDirIdentity, FORMAT, Founder, FoundingParameters, RestoreMarker, StampError};
