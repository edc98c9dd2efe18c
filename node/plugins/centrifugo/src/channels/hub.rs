//! Channel hub: subscribes clients to channels by name, and reads their history.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use base::realtime::api::{ChannelName, FindHistory, JoinOrLeave};
use cluster::request::Trace;
use cluster::stream::{PAGE_ITEMS_MAX, StreamId};
use cluster::trace::{Span, SpanKind};
use entity::channel::{Audience, SHOWN_MAX};
use entity::{Address, Caller, ChannelType, Data, Id, Offset};
use futures::StreamExt;
use gateway::admission::Pass;
use gateway::driver::{Driver, RequestScope};
use gateway::status::StatusChannel;
use runtime::client::Client;
use runtime::follow::Event;
use tasks::Shared;
use tokio::sync::mpsc;
use tokio::time::{Instant, timeout};

use super::authorization::Authorizer;
use super::found::{ItemSource, ResolvedChannel};
use super::outbox::{ChannelPush, SendQueue};
use super::publication::{EncodedPush, Publication, PushContent};
use super::showing::{Item, PublicationRenderer};
use super::topic::{Topic, TopicJoin, TopicMembership};
use crate::knobs::SessionLimits;

/// Longest name of a channel, in bytes.
pub(crate) const CHANNEL_BYTES_MAX: usize = 255;

/// Most bytes of publications, or of subscribers, in a reply about a channel in a namespace.
pub(crate) const REPLY_BYTES_MAX: usize = 2 * 1024 * 1024;

/// How long it may take until it is known where a stream begins: below what clients wait for an answer.
const JOIN_MAX: Duration = Duration::from_secs(4);

/// What the supervisor calls the tasks of topics.
const TASKS: &str = "channels";

/// Why a channel is not followed.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum SubscribeError {
    /// There is none of this name, and can be none.
    Unknown,
    /// It is not for this client.
    Forbidden,
    /// It has no past.
    NoPast,
    /// So much of its past does not fit a reply.
    TooLarge,
    /// It cannot be read now.
    NotNow,
}

/// History of a channel after a position.
#[derive(Clone, Debug)]
pub(crate) struct ChannelHistoryPage {
    /// Position of the last item that was ever published.
    pub(crate) last: Offset,
    /// In order. The first is later than asked for if that one is no longer there.
    pub(crate) publications: Vec<Publication>,
}

/// A connection that follows a channel.
#[derive(Debug)]
pub(crate) struct ChannelSubscription {
    /// The subscription lasts as long as this is kept.
    pub(crate) membership: TopicMembership,
    /// Items behind this position come to the outbox. None: the channel has no items, but says how
    /// something is now.
    pub(crate) position: Option<Offset>,
}

/// All channels. Clones share state.
#[derive(Clone, Debug)]
pub(crate) struct ChannelHub(Arc<ChannelHubInner>);

#[derive(Debug)]
struct ChannelHubInner {
    client: Client,
    driver: Driver,
    status: Option<StatusChannel>,
    showing: PublicationRenderer,
    knobs: SessionLimits,
    channels: BTreeMap<&'static str, Arc<ChannelType>>,
    topics: Topics,
    /// Joins and leaves, by the name of their channel.
    presence_topics: Topics,
}

type Topics = Shared<BTreeMap<String, Arc<Topic>>>;

impl ChannelHub {
    /// The channels that services declare.
    pub(crate) fn new(
        driver: Driver,
        channels: Vec<ChannelType>,
        knobs: SessionLimits,
        status: Option<StatusChannel>,
    ) -> Self {
        let channels = channels.into_iter().map(|it| (it.name, Arc::new(it))).collect();
        let (client, showing) = (driver.client.clone(), PublicationRenderer::new(driver.clone()));
        let (topics, presence_topics) = Default::default();
        Self(Arc::new(ChannelHubInner {
            client,
            driver,
            status,
            showing,
            knobs,
            channels,
            topics,
            presence_topics,
        }))
    }

    /// Its limits.
    pub(crate) fn knobs(&self) -> &SessionLimits {
        &self.0.knobs
    }

    /// Names the history that positions belong to: that of the cluster.
    pub(crate) fn epoch(&self) -> String {
        format!("{:x}", self.0.client.router().roster().incarnation())
    }

    /// Whether a name is that of a channel of a service, or the status channel.
    pub(crate) fn has(&self, name: &str) -> bool {
        self.status(name).is_some() || self.declared(name).is_some()
    }

    fn status(&self, name: &str) -> Option<&StatusChannel> {
        self.0.status.as_ref().filter(|it| it.name == name)
    }

    fn declared(&self, name: &str) -> Option<(&Arc<ChannelType>, Address)> {
        let (kind, key) = name.split_once(':')?;
        let channel = self.0.channels.get(kind)?;
        Some((channel, channel.find(key)?))
    }

    /// Finds such a channel for a caller.
    ///
    /// # Errors
    ///
    /// [`SubscribeError`]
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
            let authorizer = Arc::new(Authorizer { driver, channel, entity: entity.clone() });
            authorizer.check(caller.clone()).await?;
            Some((authorizer, caller.clone()))
        } else {
            return Err(SubscribeError::Forbidden);
        };
        Ok(ResolvedChannel::of_service(channel, entity, caller, authorized))
    }

    /// Follows a channel: items behind the position that it yields come to the outbox.
    ///
    /// # Errors
    ///
    /// [`SubscribeError`]
    pub(crate) async fn follow(
        &self,
        name: &str,
        found: &ResolvedChannel,
        outbox: &Arc<SendQueue>,
    ) -> Result<ChannelSubscription, SubscribeError> {
        let Some((stream, source)) = &found.stream else {
            let membership = self.watch(name, outbox).ok_or(SubscribeError::NotNow)?;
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
        let position = timeout(JOIN_MAX, begins).await.map_err(|_late| SubscribeError::NotNow)?;
        let position = position.map_err(|_lost| SubscribeError::NotNow)?;
        Ok(ChannelSubscription { membership, position: Some(position) })
    }

    /// Follows how the cluster is doing. The first follower has the node begin to observe it.
    fn watch(&self, name: &str, outbox: &Arc<SendQueue>) -> Option<TopicMembership> {
        let status = self.status(name)?;
        let (joined, first) = self.0.topics.with(|topics| {
            if let Some(joined) = topics.get(name).and_then(|it| it.join(outbox, None)) {
                return Some((joined, None));
            }
            let topic = Arc::new(Topic::new(name));
            topic.begin(Offset(0));
            topics.insert(name.to_owned(), Arc::clone(&topic));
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

    /// Publishes how the cluster is doing, as long as there are followers.
    async fn publish_status(self, topic: Arc<Topic>, status: StatusChannel) {
        let _ending = TopicGuard(&self.0.topics, &topic);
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
        let reader = reader.filter(|_| matches!(source, ItemSource::Service(_)));
        let join = |topic: &Arc<Topic>| topic.join(outbox, reader);
        let known = self.topics(source).with(|topics| topics.get(name).and_then(join));
        if let Some(joined) = known {
            return Ok(joined);
        }
        let client = &self.0.client;
        let events = client.follower().read(stream).map_err(|_moved| SubscribeError::NotNow)?;
        let topic = Arc::new(Topic::new(name));
        let joined = join(&topic).ok_or(SubscribeError::NotNow)?;
        // Another connection may have been quicker: then both are followed until one is left.
        self.topics(source).with(|topics| topics.insert(name.to_owned(), Arc::clone(&topic)));
        client
            .supervisor()
            .spawn(TASKS, self.clone().keep(topic, (stream.clone(), source.clone()), events));
        Ok(joined)
    }

    /// Hands on what comes, as long as there are followers.
    async fn keep(
        self,
        topic: Arc<Topic>,
        (stream, source): (StreamId, ItemSource),
        mut events: mpsc::Receiver<Event>,
    ) {
        let _ending = TopicGuard(self.topics(&source), &topic);
        loop {
            let event = tokio::select! {
                biased;
                () = topic.left.notified() => {
                    if topic.end() { break }
                    continue;
                }
                event = events.recv() => event,
            };
            let is_kept = match event {
                Some(Event::Begin(position)) => {
                    topic.begin(position);
                    true
                }
                Some(Event::Item(offset, item)) => {
                    self.hand_on(&topic, (&stream, &source), (offset, item), &mut events).await
                }
                Some(Event::Silence) => {
                    topic.silence();
                    !topic.is_over()
                }
                // Clients find out what is missing when they return.
                Some(Event::Gap(_)) | None => false,
            };
            if !is_kept {
                break;
            }
        }
    }

    fn topics(&self, source: &ItemSource) -> &Topics {
        match source {
            ItemSource::Service(_) | ItemSource::Owned(..) | ItemSource::Namespace(_) => {
                &self.0.topics
            }
            ItemSource::Presence => &self.0.presence_topics,
        }
    }

    /// Hands on an item, and those that have come with it. Yields whether it can go on.
    async fn hand_on(
        &self,
        topic: &Topic,
        (stream, source): (&StreamId, &ItemSource),
        first: Item,
        events: &mut mpsc::Receiver<Event>,
    ) -> bool {
        let (mut items, mut is_whole) = (vec![first], true);
        while items.len() < SHOWN_MAX && is_whole {
            match events.try_recv() {
                Ok(Event::Item(offset, item)) => items.push((offset, item)),
                Ok(Event::Silence) => {
                    topic.silence();
                    is_whole = !topic.is_over();
                }
                Ok(Event::Begin(_) | Event::Gap(_)) => is_whole = false,
                Err(_none) => break,
            }
        }
        let push = |it: Publication| ChannelPush::Item(it.line(&topic.name).into());
        let pushes: Option<Vec<_>> = match source {
            ItemSource::Service(channel) | ItemSource::Owned(channel, _) => {
                let owner =
                    if let ItemSource::Owned(_, owner) = source { Some(**owner) } else { None };
                // Boxed, so that idle topics do not carry its state.
                let handed = Box::pin(self.0.showing.publish(topic, channel, owner, &items));
                let is_handed = handed.await.is_some();
                self.record_spans(stream, &items);
                return is_handed && is_whole;
            }
            ItemSource::Namespace(_) => Some(items.iter().map(stored).map(push).collect()),
            ItemSource::Presence => items.iter().map(|it| join_or_leave(topic, it)).collect(),
        };
        let Some((pushes, (last, _))) = pushes.zip(items.last()) else { return false };
        topic.publish(&pushes, *last);
        is_whole
    }

    /// Records a span for each item of a sampled command: from its handling until the sockets have it in their queues.
    fn record_spans(&self, stream: &StreamId, items: &[Item]) {
        let (client, tracer) = (&self.0.client, self.0.client.tracer());
        for (trace, at) in items.iter().filter_map(|(offset, _)| tracer.cause_of(stream, *offset)) {
            let span = tracer.begin(trace, "send to sockets".to_owned(), SpanKind::Producer, at);
            tracer.record([Span { end: client.now().max(at), ..span }]);
        }
    }

    /// Where the history of a channel in a namespace begins. Its stream may still have older items.
    async fn history_begin(&self, name: &ChannelName) -> Result<Offset, SubscribeError> {
        let (deadline, trace) = (Instant::now() + JOIN_MAX, Trace::default());
        let drive = RequestScope {
            caller: Caller::Operator,
            key: None,
            deadline,
            trace,
            is_counted: false,
        };
        let range = self.0.driver.run(&drive, |cx| Ok(cx.ask(name, &FindHistory {})??)).await;
        range.map(|it| it.first).map_err(|_problem| SubscribeError::NotNow)
    }

    /// Reads items of a channel from one on, up to one and at most so many.
    ///
    /// # Errors
    ///
    /// [`SubscribeError`]
    pub(crate) async fn past(
        &self,
        found: &ResolvedChannel,
        from: Offset,
        limit: usize,
    ) -> Result<ChannelHistoryPage, SubscribeError> {
        let (stream, source) = found.stream.as_ref().ok_or(SubscribeError::NoPast)?;
        let mut from = match source {
            ItemSource::Service(_) | ItemSource::Owned(..) => from,
            ItemSource::Namespace(name) => from.max(self.history_begin(name).await?),
            ItemSource::Presence => return Err(SubscribeError::NoPast),
        };
        let (mut past, mut bytes) =
            (ChannelHistoryPage { last: Offset(0), publications: Vec::new() }, 0);
        loop {
            let wanted = (limit - past.publications.len()).min(PAGE_ITEMS_MAX);
            let page = self.0.client.follower().page(stream, from, wanted).await;
            let page = page.map_err(|_failure| SubscribeError::NotNow)?;
            past.last = page.last;
            let items: Vec<Item> =
                page.items.into_iter().map(|(offset, item)| (offset, item.into())).collect();
            if let ItemSource::Service(channel) | ItemSource::Owned(channel, _) = source {
                let reader = found.reader.filter(|_| !probe::mutant!(HistoryUnchecked));
                for items in items.chunks(SHOWN_MAX) {
                    let shown = self.0.showing.show(channel, items, reader).await;
                    past.publications.extend(shown.map_err(|_problem| SubscribeError::NotNow)?);
                }
            } else {
                bytes += items.iter().map(|(_, item)| item.len()).sum::<usize>();
                if bytes > REPLY_BYTES_MAX {
                    return Err(SubscribeError::TooLarge);
                }
                past.publications.extend(items.iter().map(stored));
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
struct TopicGuard<'a>(&'a Topics, &'a Arc<Topic>);

impl Drop for TopicGuard<'_> {
    fn drop(&mut self) {
        let Self(topics, topic) = self;
        topic.lose();
        topics.with(|topics| {
            if topics.get(&*topic.name).is_some_and(|it| Arc::ptr_eq(it, topic)) {
                topics.remove(&*topic.name);
            }
        });
    }
}

fn stored((offset, item): &Item) -> Publication {
    Publication::stored(*offset, item)
}

fn join_or_leave(topic: &Topic, (offset, item): &Item) -> Option<ChannelPush> {
    let content = PushContent::Presence(JoinOrLeave::decode(item).ok()?.into());
    Some(ChannelPush::Presence(EncodedPush::new(&topic.name, *offset, content).into()))
}
