//! Operator console at `/console`: live status of the cluster.
//!
//! The page of the web app gets all that it shows from the channel [`CHANNEL`]: no
//! service declares it, and no stream is behind it. A node finds out how the cluster is doing as long as
//! an operator is subscribed to it there, once for all of them. Each publication says everything, so there is nothing
//! to recover: in terms of the protocol the channel is neither positioned nor recoverable.

mod health;
mod poller;
mod status;

pub(crate) use poller::{CHANNEL, StatusPoller};
pub(crate) use status::ClusterStatus;
