//! Channel that a client may read: its stream, and where its items come from.

use std::sync::Arc;

use base::realtime::api::{ChannelLogs, ChannelName, PresenceSets};
use base::realtime::{PresenceChanges, Publications};
use cluster::stream::StreamId;
use entity::{Address, Caller, ChannelType, Key, Kind, Stream};

use super::authorization::Authorizer;

/// A channel that a client may read.
#[derive(Debug)]
pub(crate) struct Found {
    /// None for the status of the cluster, which is no stream.
    pub(super) stream: Option<(StreamId, Source)>,
    /// What has authorized whom, if that has to be reviewed.
    pub(super) authorized: Option<(Arc<Authorizer>, Caller)>,
}

/// What the items of a stream are.
#[derive(Clone, Debug)]
pub(super) enum Source {
    /// Items of a service, which renders them.
    Service(Arc<ChannelType>),
    /// Publications of a channel in a namespace.
    Namespace(ChannelName),
    /// Joins and leaves of such a channel.
    Presence,
}

impl Found {
    /// The publications of a channel in a namespace.
    pub(crate) fn publications(name: &ChannelName) -> Self {
        Self::of::<ChannelLogs, Publications>(name, Source::Namespace(name.clone()))
    }

    /// The joins and leaves of a channel in a namespace.
    pub(crate) fn joins_and_leaves(name: &ChannelName) -> Self {
        Self::of::<PresenceSets, PresenceChanges>(name, Source::Presence)
    }

    fn of<K: Kind, S: Stream>(name: &ChannelName, source: Source) -> Self {
        let entity = Address { kind: K::TAG, key: name.to_bytes() };
        Self { stream: Some((StreamId { entity, stream: S::TAG }, source)), authorized: None }
    }
}
