//! Channel hub: resolves and authorizes channels by name, subscribes clients, and reads history.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use base::realtime::api::{
    ChannelLog, ChannelName, FindHistory, PresenceChanges, PresenceSet, Publications,
};
use cluster::stream::{PAGE_ITEMS_MAX, StreamId};
use entity::channel::{Audience, SHOWN_MAX, View};
use entity::{Caller, ChannelType, EntityAddress, Id, Key, Kind, Offset, Stream};
use futures::{StreamExt, stream};
use gateway::admission::Pass;
use gateway::driver::OperationDriver;
use gateway::status::StatusChannel;
use runtime::client::Client;
use runtime::client::address;
use serde::Serialize;
use tokio::time::{sleep, timeout};

use super::dispatcher::{ItemDispatcher, ItemSource, TASKS};
use super::outbox::SendQueue;
use super::publication::ClientPublication;
use super::topic::{
    ChannelTopic, PositionedItem, PublicationRenderer, TopicJoin, TopicMembership, TopicsByName,
    background_scope,
};
use crate::plugin::SessionLimits;

/// Longest name of a channel, in bytes.
pub(crate) const CHANNEL_BYTES_MAX: usize = 255;

/// Most bytes of publications, or of subscribers, in a reply about a channel in a namespace.
pub(crate) const REPLY_BYTES_MAX: usize = 2 * 1024 * 1024;

/// Timeout for learning where a stream begins: shorter than clients wait for a reply.
const JOIN_MAX: Duration = Duration::from_secs(4);

/// Why a channel is not followed.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum SubscribeError {
    /// No channel has this name, and none can.
    Unknown,
    /// The client may not subscribe.
    Forbidden,
    /// The channel has no history.
    NoHistory,
    /// The requested history does not fit a reply.
    TooLarge,
    /// The channel is temporarily unavailable.
    Unavailable,
}

/// History of a channel after a position.
#[derive(Clone, Debug)]
pub(crate) struct ChannelHistoryPage {
    /// Position of the last item that was ever published.
    pub(crate) last: Offset,
    /// In order. The first is later than requested if the requested one has been dropped.
    pub(crate) publications: Vec<ClientPublication>,
}

/// A connection that follows a channel.
#[derive(Debug)]
pub(crate) struct ChannelSubscription {
    /// The subscription lasts as long as this is kept.
    pub(crate) membership: TopicMembership,
    /// Items after this position go to the outbox. None: the channel has no items, and only publishes its current state.
    pub(crate) position: Option<Offset>,
}

/// All channels. Clones share state.
#[derive(Clone, Debug)]
pub(crate) struct ChannelHub(Arc<ChannelHubInner>);

#[derive(Debug)]
struct ChannelHubInner {
    client: Client,
    driver: OperationDriver,
    status: Option<StatusChannel>,
    showing: PublicationRenderer,
    dispatcher: Arc<ItemDispatcher>,
    knobs: SessionLimits,
    channels: BTreeMap<&'static str, Arc<ChannelType>>,
    topics: Arc<TopicsByName>,
    /// Joins and leaves, by the name of their channel.
    presence_topics: Arc<TopicsByName>,
}

impl ChannelHub {
    /// The channels that services declare.
    pub(crate) fn new(
        driver: OperationDriver,
        channels: Vec<ChannelType>,
        knobs: SessionLimits,
        status: Option<StatusChannel>,
    ) -> Self {
        let channels = channels.into_iter().map(|it| (it.name, Arc::new(it))).collect();
        let (client, showing) = (driver.client.clone(), PublicationRenderer::new(driver.clone()));
        let dispatcher = Arc::new(ItemDispatcher::new(client.clone(), showing.clone()));
        let (topics, presence_topics) = Default::default();
        Self(Arc::new(ChannelHubInner {
            client,
            driver,
            status,
            showing,
            dispatcher,
            knobs,
            channels,
            topics,
            presence_topics,
        }))
    }

    pub(crate) fn knobs(&self) -> &SessionLimits {
        &self.0.knobs
    }

    /// Names the history that positions belong to: that of the cluster.
    pub(crate) fn epoch(&self) -> String {
        format!("{:x}", self.0.client.router().metadata().incarnation())
    }

    /// Whether a name is that of a channel of a service, or the status channel.
    pub(crate) fn has(&self, name: &str) -> bool {
        self.status(name).is_some() || self.declared(name).is_some()
    }

    fn status(&self, name: &str) -> Option<&StatusChannel> {
        self.0.status.as_ref().filter(|it| it.name == name)
    }

    fn declared(&self, name: &str) -> Option<(&Arc<ChannelType>, EntityAddress)> {
        let (kind, key) = name.split_once(':')?;
        let channel = self.0.channels.get(kind)?;
        Some((channel, channel.find(key)?))
    }

    /// Resolves a service's channel, or the status channel, for a caller.
    pub(crate) async fn find(
        &self,
        name: &str,
        pass: &Pass,
    ) -> Result<ResolvedChannel, SubscribeError> {
        let caller = pass.caller();
        if let Some(channel) = self.status(name) {
            let has_scope =
                pass.key().is_some_and(|it| channel.permission.admits(&it.scopes, "GET", None));
            let status = ResolvedChannel { stream: None, authorized: None, reader: None };
            return (has_scope || *caller == Caller::Operator)
                .then_some(status)
                .ok_or(SubscribeError::Forbidden);
        }
        let (channel, entity) = self.declared(name).ok_or(SubscribeError::Unknown)?;
        let authorized = if channel.admits(caller, &entity) {
            None
        } else if channel.audience == Audience::Authorized && matches!(caller, Caller::Account(_)) {
            let (driver, channel) = (self.0.driver.clone(), Arc::clone(channel));
            let authorizer =
                Arc::new(ChannelAuthorizer { driver, channel, entity: entity.clone() });
            authorizer.check(caller.clone()).await?;
            Some((authorizer, caller.clone()))
        } else {
            return Err(SubscribeError::Forbidden);
        };
        Ok(ResolvedChannel::of_service(channel, entity, caller, authorized))
    }

    /// Subscribes to a channel. Items after the returned position are pushed to the outbox.
    pub(crate) async fn follow(
        &self,
        name: &str,
        found: &ResolvedChannel,
        outbox: &Arc<SendQueue>,
    ) -> Result<ChannelSubscription, SubscribeError> {
        let Some((stream, source)) = &found.stream else {
            let membership = self.watch(name, outbox).ok_or(SubscribeError::Unavailable)?;
            return Ok(ChannelSubscription { membership, position: None });
        };
        let TopicJoin { membership, begins } =
            self.join(name, (stream, source), found.reader, outbox)?;
        if let Some((authorizer, caller)) = &found.authorized
            && let Some(topic) = membership.depend_on(caller.clone())
        {
            let authorizer = Arc::clone(authorizer);
            let review = move || Arc::clone(&authorizer).review(Arc::clone(&topic));
            self.0.client.supervisor().keep("channel-authorization", review);
        }
        let position =
            timeout(JOIN_MAX, begins).await.map_err(|_late| SubscribeError::Unavailable)?;
        let position = position.map_err(|_lost| SubscribeError::Unavailable)?;
        Ok(ChannelSubscription { membership, position: Some(position) })
    }

    /// Subscribes to the cluster status. The first subscriber starts the node's observer.
    fn watch(&self, name: &str, outbox: &Arc<SendQueue>) -> Option<TopicMembership> {
        let status = self.status(name)?;
        let (joined, first) = self.0.topics.with(|topics| {
            if let Some(joined) = topics.get(name).and_then(|it| it.join(outbox, None)) {
                return Some((joined, None));
            }
            let topic = Arc::new(ChannelTopic::new(name, &self.0.topics));
            topic.begin(Offset(0));
            topics.insert(Arc::clone(&topic.name), Arc::clone(&topic));
            Some((topic.join(outbox, None)?, Some(topic)))
        })?;
        if let Some(topic) = first {
            self.0
                .client
                .supervisor()
                .spawn(TASKS, self.clone().publish_status(topic, status.clone()));
        }
        Some(joined.membership)
    }

    /// Publishes the cluster status, as long as there are subscribers.
    async fn publish_status(self, topic: Arc<ChannelTopic>, status: StatusChannel) {
        let _ending = TopicGuard(&topic);
        let publishing = (status.observe)().for_each(async |it| topic.show(&it));
        tokio::select! {
            biased;
            () = topic.emptied() => {}
            () = publishing => {}
        }
    }

    fn join(
        &self,
        name: &str,
        (stream, source): (&StreamId, &ItemSource),
        reader: Option<Id>,
        outbox: &Arc<SendQueue>,
    ) -> Result<TopicJoin, SubscribeError> {
        // The source of an owned channel has its reader, which saves memory for every idle socket.
        let reader =
            reader.filter(|_| matches!(source, ItemSource::Service(_) | ItemSource::Sessions));
        let join = |topic: &Arc<ChannelTopic>| topic.join(outbox, reader);
        let topics = match source {
            ItemSource::Service(_)
            | ItemSource::Owned(..)
            | ItemSource::Namespace(_)
            | ItemSource::Sessions => &self.0.topics,
            ItemSource::Presence => &self.0.presence_topics,
        };
        if let Some(joined) = topics.with(|topics| topics.get(name).and_then(join)) {
            return Ok(joined);
        }
        let topic = Arc::new(ChannelTopic::new(name, topics));
        let joined = join(&topic).ok_or(SubscribeError::Unavailable)?;
        let followed = self.0.dispatcher.follow(Arc::clone(&topic), stream, source.clone());
        followed.map_err(|_moved| SubscribeError::Unavailable)?;
        // Another connection may have been quicker: then both are followed until one is left.
        topics.with(|topics| topics.insert(Arc::clone(&topic.name), topic));
        Ok(joined)
    }

    /// The first offset of the history of a channel in a namespace. Its stream may still have older
    /// items.
    async fn history_begin(&self, name: &ChannelName) -> Result<Offset, SubscribeError> {
        let scope = background_scope(Caller::Operator, JOIN_MAX);
        let range = self.0.driver.run(&scope, async |cx| cx.ask(name, &FindHistory {}).await).await;
        range.map(|it| it.first).map_err(|_problem| SubscribeError::Unavailable)
    }

    /// Reads a range of a channel's history, up to a limit of items.
    pub(crate) async fn past(
        &self,
        found: &ResolvedChannel,
        from: Offset,
        limit: usize,
    ) -> Result<ChannelHistoryPage, SubscribeError> {
        let (stream, source) = found.stream.as_ref().ok_or(SubscribeError::NoHistory)?;
        let mut from = match source {
            ItemSource::Service(_) | ItemSource::Owned(..) => from,
            ItemSource::Namespace(name) => from.max(self.history_begin(name).await?),
            ItemSource::Presence | ItemSource::Sessions => return Err(SubscribeError::NoHistory),
        };
        let (mut past, mut bytes) =
            (ChannelHistoryPage { last: Offset(0), publications: Vec::new() }, 0);
        loop {
            let wanted = (limit - past.publications.len()).min(PAGE_ITEMS_MAX);
            let page = self.0.client.follower().page(stream, from, wanted).await;
            let page = page.map_err(|_failure| SubscribeError::Unavailable)?;
            past.last = page.last;
            let items: Vec<PositionedItem> =
                page.items.into_iter().map(|(offset, item)| (offset, item.into())).collect();
            if let ItemSource::Service(channel) | ItemSource::Owned(channel, _) = source {
                let reader = found.reader.filter(|_| !probe::mutant!(HistoryUnchecked));
                for items in items.chunks(SHOWN_MAX) {
                    let shown = self.0.showing.show(channel, items, reader).await;
                    past.publications
                        .extend(shown.map_err(|_problem| SubscribeError::Unavailable)?);
                }
            } else {
                bytes += items.iter().map(|(_, item)| item.len()).sum::<usize>();
                if bytes > REPLY_BYTES_MAX {
                    return Err(SubscribeError::TooLarge);
                }
                past.publications
                    .extend(items.iter().map(|(at, it)| ClientPublication::stored(*at, it)));
            }
            match items.last() {
                Some((offset, _)) if past.publications.len() < limit && *offset < past.last => {
                    from = Offset(offset.0 + 1);
                }
                Some(_) | None => return Ok(past),
            }
        }
    }
}

/// Ends a topic with its task, also by a panic: no connection joins it any more, and those that are left subscribe again.
struct TopicGuard<'a>(&'a ChannelTopic);

impl Drop for TopicGuard<'_> {
    fn drop(&mut self) {
        self.0.lose();
    }
}

/// A channel that a client may read.
#[derive(Debug)]
pub(crate) struct ResolvedChannel {
    /// None for the status of the cluster, which is no stream.
    pub(super) stream: Option<(StreamId, ItemSource)>,
    /// The authorizer and the caller, if the authorization must be rechecked.
    pub(super) authorized: Option<(Arc<ChannelAuthorizer>, Caller)>,
    /// The account for which items are shown, if they depend on the reader; or the session that gets them.
    pub(super) reader: Option<Id>,
}

impl ResolvedChannel {
    /// The channel of an entity, for a caller who may follow it.
    fn of_service(
        channel: &Arc<ChannelType>,
        entity: EntityAddress,
        caller: &Caller,
        authorized: Option<(Arc<ChannelAuthorizer>, Caller)>,
    ) -> Self {
        let is_owned = channel.audience == Audience::Owner;
        let reader = match (channel.view, caller) {
            (View::PerReader, _) if is_owned => Id::from_bytes(&entity.key),
            (View::PerReader, Caller::Account(account)) => Some(*account),
            (View::PerReader | View::Shared, _) => None,
        };
        let source = match reader.filter(|_| is_owned) {
            Some(owner) => ItemSource::Owned(Arc::clone(channel), Box::new(owner)),
            None if channel.incoming.is_some() => ItemSource::Sessions,
            None => ItemSource::Service(Arc::clone(channel)),
        };
        let stream = Some((StreamId { entity, stream: channel.stream }, source));
        Self { stream, authorized, reader }
    }

    /// The actor, if subscriptions are its sessions.
    pub(crate) fn session_actor(&self) -> Option<EntityAddress> {
        let (stream, source) = self.stream.as_ref()?;
        matches!(source, ItemSource::Sessions).then(|| stream.entity.clone())
    }

    /// The channel as one session follows it.
    pub(crate) fn for_session(self, session: Id) -> Self {
        Self { reader: Some(session), ..self }
    }

    /// The publications of a channel in a namespace.
    pub(crate) fn publications(name: &ChannelName) -> Self {
        Self::of::<ChannelLog, Publications>(name, ItemSource::Namespace(name.clone()))
    }

    /// The joins and leaves of a channel in a namespace.
    pub(crate) fn joins_and_leaves(name: &ChannelName) -> Self {
        Self::of::<PresenceSet, PresenceChanges>(name, ItemSource::Presence)
    }

    fn of<K: Kind<Key = ChannelName>, S: Stream>(name: &ChannelName, source: ItemSource) -> Self {
        let entity = address::<K>(name);
        let stream = Some((StreamId { entity, stream: S::TAG }, source));
        Self { stream, authorized: None, reader: None }
    }
}

// Authorization of subscribers by the service of a channel: when they subscribe, and every second from then on.

/// Interval of the reviews of a topic's subscribers.
const PERIOD: Duration = Duration::from_secs(1);

/// Timeout of the service for one subscriber, and for one review. The next review begins with the remaining
/// subscribers.
const ASK_MAX: Duration = Duration::from_secs(2);

/// Most subscribers that are authorized concurrently.
const AT_ONCE: usize = 1_024;

/// Grace period of a subscription that cannot be verified: longer than a shard is usually without a leader.
const UNVERIFIED_MAX: Duration = Duration::from_secs(5);

/// Checks with a service whether a client may follow the channel of one entity.
#[derive(Debug)]
pub(super) struct ChannelAuthorizer {
    pub(super) driver: OperationDriver,
    pub(super) channel: Arc<ChannelType>,
    pub(super) entity: EntityAddress,
}

impl ChannelAuthorizer {
    /// Checks that a caller may subscribe. Also fails if the service is unavailable.
    pub(super) async fn check(&self, caller: Caller) -> Result<(), SubscribeError> {
        let scope = background_scope(caller, ASK_MAX);
        let asked = self.driver.run(&scope, async |cx| {
            match self.channel.authorizes(&self.entity, &cx).await {
                Err(problem) if problem.class.status < 500 => Ok(false),
                answer => answer,
            }
        });
        match asked.await {
            Ok(true) => Ok(()),
            Ok(false) => Err(SubscribeError::Forbidden),
            Err(problem) => {
                let channel = self.channel.name;
                tracing::debug!(channel, problem.detail, "authorizing a subscriber failed");
                Err(SubscribeError::Unavailable)
            }
        }
    }

    /// Reviews the subscribers of a topic, as long as it has any that need authorization.
    async fn review(self: Arc<Self>, topic: Arc<ChannelTopic>) {
        // A review that keeps failing must not leave subscribers unverified.
        topic.remove_unverified(UNVERIFIED_MAX);
        loop {
            sleep(PERIOD).await;
            let due = topic.due_for_review();
            if due.is_empty() {
                return;
            }
            let verify = |(number, caller)| self.verify(&topic, number, caller);
            // Members that are not reached before the timeout stay unverified.
            timeout(ASK_MAX, stream::iter(due).for_each_concurrent(AT_ONCE, verify)).await.ok();
            topic.remove_unverified(UNVERIFIED_MAX);
        }
    }

    async fn verify(&self, topic: &ChannelTopic, number: u64, caller: Caller) {
        match self.check(caller).await {
            Ok(()) => topic.confirm(number),
            Err(SubscribeError::Forbidden) => topic.deny(number),
            Err(
                SubscribeError::Unavailable
                | SubscribeError::NoHistory
                | SubscribeError::TooLarge
                | SubscribeError::Unknown,
            ) => {}
        }
    }
}

/// Selects a part of a channel's history.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) struct ChannelHistoryQuery {
    /// Most items. 0 returns only the position of the channel; a negative limit returns as many as allowed.
    pub(crate) limit: i64,
    /// Only publications past this position.
    pub(crate) since: Option<ClientPosition>,
    /// Newest first.
    pub(crate) is_reverse: bool,
}

/// A page of a channel's history.
#[derive(Debug, Serialize)]
pub(crate) struct HistoryPage {
    pub(crate) epoch: String,
    /// Offset of the last item ever published.
    pub(crate) offset: Offset,
    pub(crate) publications: Vec<ClientPublication>,
}

/// A client's last seen position in a channel.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) struct ClientPosition {
    /// Epoch of the history. Empty matches any.
    pub(crate) epoch: String,
    /// Offset of the last item received.
    pub(crate) offset: Offset,
    /// Whether the client wants no items unless it can recover all that it has missed: it has another way to resync.
    pub(crate) is_needed: bool,
}

/// The bit of `flag` that requests this.
const REJECT_UNRECOVERED: i64 = 2;

impl ChannelHistoryQuery {
    pub(crate) async fn read(
        &self,
        hub: &ChannelHub,
        found: &ResolvedChannel,
    ) -> Result<HistoryPage, ProtocolErrorCode> {
        let Self { limit, since, is_reverse } = self;
        let epoch = hub.epoch();
        if since.as_ref().is_some_and(|it| !it.is_of(&epoch)) {
            return Err(UNRECOVERABLE);
        }
        let limit = usize::try_from(*limit).unwrap_or(usize::MAX).min(hub.knobs().recovered_max);
        let top = hub.past(found, Offset::MAX, 1).await?.last;
        let from = match (since, is_reverse) {
            (Some(since), false) => Offset(since.offset.0.saturating_add(1)),
            (None, false) => Offset(1),
            (since, true) => {
                let end = since.as_ref().map_or(top.0 + 1, |it| it.offset.0);
                Offset(end.saturating_sub(limit as u64).max(1))
            }
        };
        let mut publications = Vec::new();
        if limit > 0 && from <= top {
            publications = hub.past(found, from, limit).await?.publications;
        }
        if *is_reverse {
            let end = since.as_ref().map_or(Offset::MAX, |it| it.offset);
            publications.retain(|it| it.offset < end);
            publications.reverse();
        }
        Ok(HistoryPage { epoch, offset: top, publications })
    }
}

impl ClientPosition {
    /// `flag` says how the client wants to resume.
    pub(crate) fn new(epoch: String, offset: u64, flag: i64) -> Self {
        Self { epoch, offset: Offset(offset), is_needed: flag & REJECT_UNRECOVERED != 0 }
    }

    /// Whether the position may belong to this epoch.
    pub(crate) fn is_of(&self, epoch: &str) -> bool {
        self.epoch.is_empty() || self.epoch == epoch
    }
}

/// Why a command was refused, as the protocol numbers it.
pub(crate) type ProtocolErrorCode = (u16, &'static str);

/// There is no channel of this name.
pub(crate) const UNKNOWN_CHANNEL: ProtocolErrorCode = (102, "unknown channel");
/// The channel is not for this client.
pub(crate) const PERMISSION_DENIED: ProtocolErrorCode = (103, "permission denied");
/// There is no route of this name.
pub(crate) const METHOD_NOT_FOUND: ProtocolErrorCode = (104, "method not found");
/// The client follows the channel already.
pub(crate) const ALREADY_SUBSCRIBED: ProtocolErrorCode = (105, "already subscribed");
/// The connection follows as many channels as it may.
pub(crate) const LIMIT_EXCEEDED: ProtocolErrorCode = (106, "limit exceeded");
/// A publication is beyond its limits.
pub(crate) const PUBLICATION_TOO_LARGE: ProtocolErrorCode =
    (106, "limit exceeded: a publication has at most 60,000 bytes and 32 tags");
/// The history or the list of subscribers does not fit a reply.
pub(crate) const REPLY_TOO_LARGE: ProtocolErrorCode =
    (106, "limit exceeded: a reply has at most 2 MiB");
/// The fields of a request to the server API do not fit its method.
pub(crate) const BAD_FIELDS: ProtocolErrorCode =
    (107, "bad request: a field is missing, unknown, or has the wrong type");
/// The data to publish is not JSON.
pub(crate) const NO_JSON: ProtocolErrorCode =
    (107, "bad request: the data have to be JSON, nested at most 32 deep");
/// A subscriber wants only publications with certain tags.
pub(crate) const NO_FILTERS: ProtocolErrorCode =
    (107, "bad request: tag filters are not supported");
/// A command is for a kind of channel that has keys.
pub(crate) const NO_MAPS: ProtocolErrorCode =
    (107, "bad request: map and shared poll channels are not supported");
/// The data of an rpc is not an object with the fields of its route.
pub(crate) const BAD_DATA: ProtocolErrorCode =
    (107, "bad request: the data have to be an object with the fields of the route");
/// The feature is not supported, or not for this channel.
pub(crate) const NOT_AVAILABLE: ProtocolErrorCode = (108, "not available");
/// The channel cannot be read now.
pub(crate) const INTERNAL_ERROR: ProtocolErrorCode = (100, "internal server error");
/// The session of the token is over: the client gets another one, and connects again.
pub(crate) const TOKEN_EXPIRED: ProtocolErrorCode = (109, "token expired");
/// The connection has reached its limit of concurrent requests.
pub(crate) const TOO_MANY_REQUESTS: ProtocolErrorCode = (111, "too many requests");
/// Items behind this position are not known.
pub(crate) const UNRECOVERABLE: ProtocolErrorCode = (112, "unrecoverable position");

/// Why a subscription ends that the client may no longer have.
pub(crate) const UNSUBSCRIBED: ProtocolErrorCode = (2000, "server unsubscribe");
/// Why a subscription ends of which items may have been missed.
pub(crate) const INSUFFICIENT_STATE: ProtocolErrorCode = (2500, "insufficient state");
/// Why a subscription ends whose token was not refreshed.
pub(crate) const SUBSCRIPTION_EXPIRED: ProtocolErrorCode = (2501, "subscription expired");

/// Why a connection ends by an order of the server API, unless that names another code.
pub(crate) const FORCE_DISCONNECT: ProtocolErrorCode = (3503, "force disconnect");

impl From<SubscribeError> for ProtocolErrorCode {
    fn from(refused: SubscribeError) -> Self {
        match refused {
            SubscribeError::Unknown => UNKNOWN_CHANNEL,
            SubscribeError::Forbidden => PERMISSION_DENIED,
            SubscribeError::NoHistory => NOT_AVAILABLE,
            SubscribeError::TooLarge => REPLY_TOO_LARGE,
            SubscribeError::Unavailable => INTERNAL_ERROR,
        }
    }
}
