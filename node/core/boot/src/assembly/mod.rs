//! Assembly of a node: data folder, log, engine, transport, threads.

mod disk;
mod identity;
mod running;
mod transport;

pub use disk::{FatalErrorCallback, LOCAL_BACKUPS};
pub use identity::{
    DataDirError, DataDirIdentity, FORMAT, FoundingNode, FoundingParameters, RestoreMarker,
};
pub use running::{
    AssembledNode, AssemblyConfig, ConnectTransport, DiskLimits, LogFolder, NodeStartError, die,
};
pub(crate) use transport::renew_certificates;
pub use transport::{TransportConfig, over_quic, over_shared_quic, say_nothing};
