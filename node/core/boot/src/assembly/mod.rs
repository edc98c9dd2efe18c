//! Assembly of a node: data folder, log, engine, transport, threads.

mod disk;
mod identity;
mod running;
mod transport;

pub use disk::{LOCAL_BACKUPS, OnFailure};
pub use identity::{
    DataDirError, DataDirIdentity, FORMAT, Founder, FoundingParameters, RestoreMarker,
};
pub use running::{
    AssembledNode, AssemblyConfig, ConnectTransport, DiskLimits, LogFolder, StartError, die,
};
pub(crate) use transport::renew_certificates;
pub use transport::{TransportConfig, over_quic, over_shared_quic, say_nothing};
