//! Operator console at `/console`: live status of the cluster.
//!
//! The web app's page gets all its data from the channel [`CHANNEL`], which no service declares and no stream backs. A
//! node polls the cluster while an operator is subscribed there, once for all subscribers. Each publication is a full
//! snapshot, so there is nothing to recover: in terms of the protocol the channel is neither positioned nor
//! recoverable.

mod poller;
mod status;

pub(crate) use poller::{CHANNEL, StatusPoller};
pub(crate) use status::ClusterStatus;
