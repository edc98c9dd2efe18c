//! Channel that a client may read: its stream, and where its items come from.

use std::sync::Arc;

use base::realtime::api::{ChannelLogs, ChannelName, PresenceSets};
use base::realtime::{PresenceChanges, Publications};
use cluster::stream::StreamId;
use entity::channel::{Audience, View};
use entity::{Address, Caller, ChannelType, Id, Key, Kind, Stream};

use super::authorization::Authorizer;

/// A channel that a client may read.
#[derive(Debug)]
pub(crate) struct ResolvedChannel {
    /// None for the status of the cluster, which is no stream.
    pub(super) stream: Option<(StreamId, ItemSource)>,
    /// What has authorized whom, if that has to be reviewed.
    pub(super) authorized: Option<(Arc<Authorizer>, Caller)>,
    /// The account for which items are shown, if they depend on the reader.
    pub(super) reader: Option<Id>,
}

/// What the items of a stream are.
#[derive(Clone, Debug)]
pub(super) enum ItemSource {
    /// Items of a service, which renders them.
    Service(Arc<ChannelType>),
    /// Items of a service, which renders them for the one account that may follow the channel.
    Owned(Arc<ChannelType>, Box<Id>),
    /// Publications of a channel in a namespace.
    Namespace(ChannelName),
    /// Joins and leaves of such a channel.
    Presence,
}

impl ResolvedChannel {
    /// The channel of an entity, for a caller who may follow it.
    pub(super) fn of_service(
        channel: &Arc<ChannelType>,
        entity: Address,
        caller: &Caller,
        authorized: Option<(Arc<Authorizer>, Caller)>,
    ) -> Self {
        let is_owned = channel.audience == Audience::Owner;
        let reader = match (channel.view, caller) {
            (View::PerReader, _) if is_owned => Id::from_bytes(&entity.key),
            (View::PerReader, Caller::Account(account)) => Some(*account),
            (View::PerReader | View::Shared, _) => None,
        };
        let source = match reader.filter(|_| is_owned) {
            Some(owner) => ItemSource::Owned(Arc::clone(channel), Box::new(owner)),
            None => ItemSource::Service(Arc::clone(channel)),
        };
        let stream = Some((StreamId { entity, stream: channel.stream }, source));
        Self { stream, authorized, reader }
    }

    /// The publications of a channel in a namespace.
    pub(crate) fn publications(name: &ChannelName) -> Self {
        Self::of::<ChannelLogs, Publications>(name, ItemSource::Namespace(name.clone()))
    }

    /// The joins and leaves of a channel in a namespace.
    pub(crate) fn joins_and_leaves(name: &ChannelName) -> Self {
        Self::of::<PresenceSets, PresenceChanges>(name, ItemSource::Presence)
    }

    fn of<K: Kind, S: Stream>(name: &ChannelName, source: ItemSource) -> Self {
        let entity = Address { kind: K::TAG, key: name.to_bytes() };
        let stream = Some((StreamId { entity, stream: S::TAG }, source));
        Self { stream, authorized: None, reader: None }
    }
}
