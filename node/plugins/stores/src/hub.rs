//! Pub/sub: the subscriptions of a connection, and the hub that follows the message stream of a store once for all
//! subscribers on a node.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use entity::{Data, Id, Offset};
use resp::{RespReply, RespVersion};
use runtime::follow::StreamReaderEvent;
use stores::stores::Messages;
use stores::stores::api::{
    Binary, LISTENER_TTL, Listen, PubSubAudience, PubSubTopic, Published, StorePartitionId,
    TOPIC_BYTES_MAX,
};
use stores::stores::commands::glob;
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep_until, timeout_at};

use crate::connection::RedisConnection;
use crate::errors::{RedisCallError, RedisErrorText, TRY_AGAIN};
use crate::observer::{self, is_of_keyspace};
use crate::pipeline::KeyPlacement;
use crate::socket::OUTPUT_BYTES_MAX;
use crate::store::{DEADLINE, OpenStore, StoreBackend, next_event, run_until};

/// Most orders that are recorded together.
const ORDERS_MAX: usize = 1_000;

/// A command takes no further topic above this many bytes, and what each takes besides its name.
const CHANGES_BYTES: (usize, usize) = (50_000, 50);

/// Time between two renewals of the lease: a quarter of it.
const RENEW_PERIOD: Duration = Duration::from_secs(LISTENER_TTL.as_secs() / 4);

/// Recipient, channel and payload of a message.
pub(crate) type PubSubMessage = (PubSubAudience, Binary, Vec<u8>);

/// Sender of pushes to a connection.
pub(crate) type PushSender = mpsc::UnboundedSender<SubscriberPush>;

/// A push to a connection. Pushes keep their order.
pub(crate) enum SubscriberPush {
    /// A message, and the pattern that has matched.
    Message(Arc<PubSubMessage>, Option<Binary>),
    /// The connection's oldest subscription change has taken effect here, or has failed.
    Done(Result<(), RedisErrorText>),
    /// Keys that it tracks have changed, or all may have.
    Invalidate(Option<Vec<Binary>>),
    /// An invalidation that another connection has redirected here.
    Redirected(Option<Vec<Binary>>),
    /// Messages may have been lost.
    Lost,
}

/// A subscriber adds or removes topics.
pub(crate) struct SubscriptionChange {
    pub(crate) client: u64,
    pub(crate) inbox: PushSender,
    pub(crate) topics: Vec<PubSubTopic>,
    pub(crate) is_adding: bool,
}

struct PubSubHub {
    backend: Arc<StoreBackend>,
    partition: StorePartitionId,
    subscribers: BTreeMap<PubSubTopic, BTreeMap<u64, PushSender>>,
    /// Topics whose recorded subscriber count may be wrong.
    unrecorded: BTreeSet<PubSubTopic>,
    /// The lease, once it has begun.
    listener: Option<Id>,
    renews_at: Instant,
    messages: Option<mpsc::Receiver<StreamReaderEvent>>,
    /// The last message that has been delivered.
    position: Option<Offset>,
}

/// Runs a hub until its store has no connection.
pub(crate) async fn run(
    backend: Arc<StoreBackend>,
    partition: StorePartitionId,
    mut orders: mpsc::UnboundedReceiver<SubscriptionChange>,
) {
    let (subscribers, unrecorded, listener, messages, position) = Default::default();
    let mut hub = PubSubHub {
        backend,
        partition,
        subscribers,
        unrecorded,
        listener,
        renews_at: Instant::now(),
        messages,
        position,
    };
    let mut taken = Vec::new();
    loop {
        tokio::select! {
            biased;
            () = sleep_until(hub.renews_at), if hub.listener.is_some() => hub.change(Vec::new()).await,
            count = orders.recv_many(&mut taken, ORDERS_MAX) => match count {
                0 => return,
                _ => hub.change(std::mem::take(&mut taken)).await,
            },
            event = next_event(&mut hub.messages) => hub.on_event(event).await,
        }
    }
}

impl PubSubHub {
    /// Carries out orders at one place among the messages: each subscriber gets those that were published while it counted.
    async fn change(&mut self, orders: Vec<SubscriptionChange>) {
        let deadline = Instant::now() + DEADLINE;
        let recorded = timeout_at(deadline, self.record(&orders, deadline)).await;
        let recorded = recorded.unwrap_or_else(|_| Err(TRY_AGAIN.to_owned()));
        let count = orders.len() as u64;
        for SubscriptionChange { client, inbox, topics, is_adding } in orders {
            for topic in topics {
                let of_topic = self.subscribers.entry(topic.clone()).or_default();
                if !is_adding {
                    of_topic.remove(&client);
                } else if recorded.is_ok() {
                    of_topic.insert(client, inbox.clone());
                }
                if of_topic.is_empty() {
                    self.subscribers.remove(&topic);
                    self.backend.subscribers.with(|all| all.remove(&topic));
                } else {
                    self.backend.subscribers.with(|all| all.insert(topic, of_topic.len()));
                }
            }
            drop(inbox.send(SubscriberPush::Done(
                recorded.clone().or_else(|it| if is_adding { Err(it) } else { Ok(()) }),
            )));
        }
        self.backend.hub_orders.send_modify(|it| it.1 += count);
        if recorded.is_err() {
            self.renews_at = Instant::now() + RENEW_PERIOD / 10;
        }
        if self.subscribers.is_empty() && self.unrecorded.is_empty() {
            self.lose();
        }
    }

    /// Records the numbers of subscribers as they are after some orders, and delivers the messages up to there.
    async fn record(
        &mut self,
        orders: &[SubscriptionChange],
        deadline: Instant,
    ) -> Result<(), RedisErrorText> {
        for SubscriptionChange { client, topics, is_adding, .. } in orders {
            let has = |topic: &PubSubTopic| {
                self.subscribers.get(topic).is_some_and(|it| it.contains_key(client))
            };
            self.unrecorded.extend(topics.iter().filter(|it| has(it) != *is_adding).cloned());
        }
        if self.unrecorded.is_empty() && !orders.is_empty() {
            return Ok(());
        }
        if self.messages.is_none() {
            self.messages = Some(self.backend.follow::<Messages>(self.partition).ok_or(TRY_AGAIN)?);
        }
        self.deliver_until(Offset(0)).await?;
        let mut clients: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
        for topic in &self.unrecorded {
            clients.insert(
                topic.clone(),
                self.subscribers.get(topic).into_iter().flat_map(BTreeMap::keys).copied().collect(),
            );
        }
        for (order, topic) in
            orders.iter().flat_map(|order| order.topics.iter().map(move |it| (order, it)))
        {
            let Some(of_topic) = clients.get_mut(topic) else { continue };
            _ = if order.is_adding {
                of_topic.insert(order.client)
            } else {
                of_topic.remove(&order.client)
            };
        }
        let count =
            |(topic, it): (_, BTreeSet<_>)| (topic, it.len().try_into().unwrap_or(u32::MAX));
        let mut changes: Vec<_> = clients.into_iter().map(count).collect();
        // A lease ends with its last topic.
        changes.sort_by_key(|it| it.1 == 0);
        let mut changes = changes.into_iter().peekable();
        loop {
            let is_first = self.subscribers.is_empty();
            let listener =
                *self.listener.get_or_insert_with(|| self.backend.gateway.driver.ports.id());
            let (mut listen, mut bytes) = (Listen { listener, is_first, changes: Vec::new() }, 0);
            while let Some(change) = changes.next_if(|_| bytes < CHANGES_BYTES.0) {
                bytes += change.0.name().len() + CHANGES_BYTES.1;
                listen.changes.push(change);
            }
            let Ok(last) = run_until(&self.backend.pass, deadline, async |cx| {
                cx.try_call(&self.partition, &listen).await
            })
            .await?
            else {
                self.lose();
                return Err(TRY_AGAIN.to_owned());
            };
            if changes.peek().is_none() {
                self.deliver_until(last.0).await?;
                self.unrecorded.clear();
                self.renews_at = Instant::now() + RENEW_PERIOD;
                return Ok(());
            }
        }
    }

    async fn deliver_until(&mut self, last: Offset) -> Result<(), RedisErrorText> {
        while self.position.is_none_or(|it| it < last) {
            let event = self.messages.as_mut().ok_or(TRY_AGAIN)?.recv().await;
            self.on_event(event).await;
        }
        Ok(())
    }

    async fn on_event(&mut self, event: Option<StreamReaderEvent>) {
        match event {
            Some(StreamReaderEvent::Begin(offset)) => self.position = Some(offset),
            // The deadline of an order has ended the wait for the chunks of an item.
            Some(StreamReaderEvent::Item(offset, _))
                if self.position.is_some_and(|it| it.0 + 1 < offset.0) =>
            {
                self.lose();
            }
            Some(StreamReaderEvent::Item(offset, bytes)) => match self.fetch(&bytes).await {
                Some(messages) => {
                    self.position = Some(offset);
                    for message in messages {
                        self.deliver(&Arc::new(message));
                    }
                }
                None => self.lose(),
            },
            Some(StreamReaderEvent::Silence) => {}
            Some(StreamReaderEvent::Gap(_)) | None => self.lose(),
        }
    }

    /// The messages of an item.
    async fn fetch(&self, item: &[u8]) -> Option<Vec<PubSubMessage>> {
        let mut messages = Vec::new();
        for (audience, channel, blob) in Published::decode(item).ok()?.0 {
            let mut message = Vec::new();
            self.backend.fetch(self.partition, &blob, &mut message).await.ok()?;
            messages.push((audience, channel, message));
        }
        Some(messages)
    }

    fn deliver(&self, message: &Arc<PubSubMessage>) {
        if message.0 == PubSubAudience::Overflow {
            tracing::info!(
                "too many keyspace notifications of one command; closing their subscribers"
            );
            let topics = self.subscribers.iter().filter(|it| is_of_keyspace(it.0));
            return topics
                .flat_map(|it| it.1.values())
                .for_each(|it| drop(it.send(SubscriberPush::Lost)));
        }
        let (is_shard, channel) = (message.0 == PubSubAudience::Shard, &message.1);
        let kind = if is_shard { PubSubTopic::Shard } else { PubSubTopic::Channel };
        let exact = self.subscribers.get_key_value(&kind(channel.clone()));
        let patterns =
            PubSubTopic::Pattern(Binary::default())..PubSubTopic::Shard(Binary::default());
        for (topic, inboxes) in
            exact.into_iter().chain(self.subscribers.range(patterns).take_while(|_| !is_shard))
        {
            let pattern = match topic {
                PubSubTopic::Channel(_) | PubSubTopic::Shard(_) => None,
                PubSubTopic::Pattern(pattern)
                    if glob::matches(&pattern.0, &channel.0, u64::MAX).0 =>
                {
                    Some(pattern)
                }
                PubSubTopic::Pattern(_) => continue,
            };
            for it in inboxes.values() {
                drop(it.send(SubscriberPush::Message(Arc::clone(message), pattern.cloned())));
            }
        }
    }

    /// Closes all subscribers, and lets the lease run out.
    fn lose(&mut self) {
        let inboxes =
            std::mem::take(&mut self.subscribers).into_values().flat_map(BTreeMap::into_values);
        inboxes.for_each(|it| drop(it.send(SubscriberPush::Lost)));
        self.backend.subscribers.with(BTreeMap::clear);
        (self.unrecorded, self.listener, self.messages, self.position) = Default::default();
    }
}

// Subscriptions of a connection, and what is pushed to it.
//
// An order goes to the hub as soon as it is read, and the connection reads on until the hub confirms it. So a subscription
// that waits behind another one also counts before the commands that reach this node later.

/// Most topics of a connection.
const TOPICS_MAX: usize = 100_000;

/// Topics and calls that await the hub, above which the connection reads no further call.
const UNCONFIRMED_MAX: usize = 10_000;

/// Unsent bytes above which a subscriber is closed. Source: the default of Redis.
const UNSENT_BYTES_MAX: usize = 32 << 20;

/// Bytes of messages that are sent at once.
const WRITE_BYTES: usize = 64 << 10;

/// The subscriptions and the inbox of a connection.
pub(crate) struct PubSubClient {
    /// The confirmed channels and patterns, and the shard channels, which are counted separately.
    topics: [BTreeSet<PubSubTopic>; 2],
    pattern_count: usize,
    unconfirmed: VecDeque<PendingSubscribe>,
    /// Number of topics and calls in `unconfirmed`, reset when all are confirmed.
    unconfirmed_count: usize,
    pub(crate) sender: PushSender,
    pub(crate) inbox: mpsc::UnboundedReceiver<SubscriberPush>,
    /// Keeps the keys of a volatile store expiring on time.
    sweeper: Option<Arc<()>>,
}

/// A call that awaits the hub.
struct PendingSubscribe {
    command: &'static str,
    topics: Vec<PubSubTopic>,
    /// The arguments of the calls of `PING` behind it.
    pings: Vec<Option<Vec<u8>>>,
}

impl Default for PubSubClient {
    fn default() -> Self {
        let (sender, inbox) = mpsc::unbounded_channel();
        let (topics, unconfirmed) = Default::default();
        Self {
            topics,
            pattern_count: 0,
            unconfirmed,
            unconfirmed_count: 0,
            sender,
            inbox,
            sweeper: None,
        }
    }
}

impl PubSubClient {
    /// Numbers of confirmed channels, patterns and shard channels.
    pub(crate) fn counts(&self) -> [usize; 3] {
        let patterns = self.pattern_count;
        [self.topics[0].len() - patterns, patterns, self.topics[1].len()]
    }

    /// The topics that it has, or may have once the hub has caught up.
    fn possible_topics(&self) -> impl Iterator<Item = &PubSubTopic> {
        self.topics.iter().flatten().chain(self.unconfirmed.iter().flat_map(|it| &it.topics))
    }
}

fn topic_of(command: &str, name: &[u8]) -> PubSubTopic {
    let name = Binary(name.to_vec());
    match command {
        "psubscribe" | "punsubscribe" => PubSubTopic::Pattern(name),
        "ssubscribe" | "sunsubscribe" => PubSubTopic::Shard(name),
        _ => PubSubTopic::Channel(name),
    }
}

/// The topics of the kind that a command concerns.
fn of_kind<'a>(command: &str, topics: impl Iterator<Item = &'a PubSubTopic>) -> Vec<PubSubTopic> {
    let kind = std::mem::discriminant(&topic_of(command, b""));
    topics.filter(|it| std::mem::discriminant(*it) == kind).cloned().collect()
}

impl RedisConnection {
    pub(crate) fn is_subscribed(&self) -> bool {
        self.subscriber.topics.iter().any(|it| !it.is_empty())
    }

    /// Lets other connections to the store redirect their invalidations to this one.
    pub(crate) fn open_inbox(&self) {
        self.store()
            .observers
            .inboxes
            .with(|all| all.insert(self.id, self.subscriber.sender.clone()));
    }

    /// Ends the subscriptions and the tracking of the connection.
    pub(crate) fn close_inbox(&mut self, store: &OpenStore) {
        store.observers.inboxes.with(|all| all.remove(&self.id));
        self.tracking = None;
        let subscriber = std::mem::take(&mut self.subscriber);
        let topics: Vec<_> = subscriber.possible_topics().cloned().collect();
        if !topics.is_empty() {
            store.order_hub(SubscriptionChange {
                client: self.id,
                inbox: subscriber.sender,
                topics,
                is_adding: false,
            });
        }
    }

    /// `SUBSCRIBE` and `UNSUBSCRIBE`, also of patterns and shard channels.
    pub(crate) async fn subscribe(
        &mut self,
        command: &'static str,
        names: &[&[u8]],
    ) -> Result<(), RedisCallError> {
        self.settle().await?;
        let (store, is_adding) = (Arc::clone(self.store()), !command.contains("unsub"));
        let held =
            |it: &PubSubClient| it.topics[0].len() + it.topics[1].len() + it.unconfirmed_count;
        if self.subscriber.unconfirmed_count > UNCONFIRMED_MAX
            || held(&self.subscriber) + names.len() > TOPICS_MAX
        {
            self.await_hub().await?;
        }
        if names.iter().any(|it| it.len() > TOPIC_BYTES_MAX) {
            return Err(format!("ERR a name has at most {TOPIC_BYTES_MAX} bytes").into());
        }
        if is_adding && held(&self.subscriber) + names.len() > TOPICS_MAX {
            return Err(format!("ERR a connection has at most {TOPICS_MAX} subscriptions").into());
        }
        if command == "ssubscribe" {
            KeyPlacement::default().add(store.first, || names.to_vec())?;
        }

        let subscriber = &mut self.subscriber;
        let given: Vec<_> = names.iter().map(|it| topic_of(command, it)).collect();
        if is_adding && store.first.is_volatile && given.iter().any(is_of_keyspace) {
            subscriber.sweeper = Some(observer::sweeper(&store));
        }
        let topics = if given.is_empty() {
            of_kind(command, subscriber.possible_topics())
        } else {
            given.clone()
        };
        subscriber.unconfirmed_count += 1 + topics.len();
        subscriber.unconfirmed.push_back(PendingSubscribe {
            command,
            topics: given,
            pings: Vec::new(),
        });
        store.order_hub(SubscriptionChange {
            client: self.id,
            inbox: subscriber.sender.clone(),
            topics,
            is_adding,
        });
        Ok(())
    }

    /// Has a `PING` answered behind the last unconfirmed call, and returns whether it is.
    pub(crate) fn defer_ping(&mut self, arguments: &[&[u8]]) -> bool {
        let PubSubClient { unconfirmed, unconfirmed_count, .. } = &mut self.subscriber;
        let is_short =
            arguments.len() < 2 && arguments.iter().all(|it| it.len() <= TOPIC_BYTES_MAX);
        let fits = is_short && *unconfirmed_count < UNCONFIRMED_MAX;
        let Some(last) = unconfirmed.back_mut().filter(|_| fits) else { return false };
        last.pings.push(arguments.first().map(|it| it.to_vec()));
        *unconfirmed_count += 1;
        true
    }

    /// The reply of `PING`.
    pub(crate) fn pong(&self, argument: Option<&[u8]>) -> RespReply {
        if self.is_subscribed() && self.protocol == RespVersion::Resp2 {
            return RespReply::Array(vec![
                "pong".into(),
                RespReply::bulk(argument.unwrap_or_default()),
            ]);
        }
        argument.map_or_else(|| RespReply::Status("PONG".to_owned()), RespReply::bulk)
    }

    /// Passes messages on until the hub has carried out all orders of the connection.
    pub(crate) async fn await_hub(&mut self) -> Result<(), RedisCallError> {
        while !self.subscriber.unconfirmed.is_empty() {
            let push = self.subscriber.inbox.recv().await.ok_or(RedisCallError::Closed)?;
            self.push(push)?;
        }
        Ok(())
    }

    /// Answers the first unconfirmed call.
    fn confirm(&mut self, done: Result<(), RedisErrorText>) {
        let PendingSubscribe { command, mut topics, pings } =
            self.subscriber.unconfirmed.pop_front().expect("the hub confirms each order once");
        if self.subscriber.unconfirmed.is_empty() {
            self.subscriber.unconfirmed_count = 0;
        }
        if let Err(error) = done {
            self.count_error(&error);
            self.reply(&RespReply::Error(error));
        } else {
            let is_shard = matches!(topic_of(command, b""), PubSubTopic::Shard(_));
            let held = &mut self.subscriber.topics[usize::from(is_shard)];
            let before = held.len();
            if topics.is_empty() {
                topics = of_kind(command, held.iter());
            }
            for topic in topics.iter().map(Some).chain(topics.is_empty().then_some(None)) {
                if let Some(topic) = topic {
                    _ = if command.contains("unsub") {
                        held.remove(topic)
                    } else {
                        held.insert(topic.clone())
                    };
                }
                let name = topic.map(|it| RespReply::bulk(it.name()));
                RespReply::Push(vec![command.into(), name.into(), held.len().into()])
                    .write(self.protocol, &mut self.socket.output);
            }
            if matches!(topic_of(command, b""), PubSubTopic::Pattern(_)) {
                self.subscriber.pattern_count = self.subscriber.pattern_count + held.len() - before;
            }
        }
        for argument in pings {
            self.reply(&self.pong(argument.as_deref()));
        }
    }

    /// Sends the pushes that wait, as far as they fill one more write. No reply may be owed.
    pub(crate) fn push_waiting(&mut self) -> Result<(), RedisCallError> {
        let enough = self.socket.unsent_bytes() + WRITE_BYTES;
        while self.socket.unsent_bytes() < enough
            && let Ok(push) = self.subscriber.inbox.try_recv()
        {
            self.push(push)?;
        }
        Ok(())
    }

    pub(crate) fn push(&mut self, push: SubscriberPush) -> Result<(), RedisCallError> {
        // A client that only tracks keys may be reading a long reply.
        let replies = if self.is_subscribed() { 0 } else { OUTPUT_BYTES_MAX };
        if self.socket.unsent_bytes() > UNSENT_BYTES_MAX + replies {
            tracing::info!(from = %self.from, "closing a client that does not read its messages");
            return Err(RedisCallError::Closed);
        }
        match push {
            SubscriberPush::Message(message, pattern) => self.send_message(&message, pattern),
            SubscriberPush::Done(done) => self.confirm(done),
            SubscriberPush::Invalidate(keys) => self.invalidate(keys),
            SubscriberPush::Redirected(keys) => self.send_invalidation(keys),
            SubscriberPush::Lost => return Err(RedisCallError::Closed),
        }
        Ok(())
    }

    /// Sends a push, also while replies are off.
    pub(crate) fn send_push(&mut self, words: Vec<RespReply>) {
        RespReply::Push(words).write(self.protocol, &mut self.socket.output);
    }

    fn send_message(
        &mut self,
        (audience, channel, message): &PubSubMessage,
        pattern: Option<Binary>,
    ) {
        // A cluster client subscribes to the channel of one key at one primary, and to the others at all.
        let names_key = pattern.is_none() && channel.0.starts_with(b"__keyspace@");
        if *audience == PubSubAudience::Keyspace && !names_key && self.is_on_cluster_port() {
            return;
        }
        let mut words: Vec<RespReply> = match pattern {
            Some(pattern) => vec!["pmessage".into(), pattern.0.into()],
            None if *audience == PubSubAudience::Shard => vec!["smessage".into()],
            None => vec!["message".into()],
        };
        words.extend([RespReply::bulk(&channel.0), RespReply::bulk(message)]);
        self.send_push(words);
    }
}
