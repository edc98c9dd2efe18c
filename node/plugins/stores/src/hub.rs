//! Hub: the subscribers of one store on one node. It follows the store's stream of messages once for all of them, and
//! records their number under a lease. When it may have missed a message, its subscribers are closed.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use entity::{Data, Id, Offset};
use runtime::follow::Event;
use stores::stores::Messages;
use stores::stores::api::{Audience, Binary, LISTENER_TTL, Listen, PartitionId, Published, Topic};
use stores::stores::commands::glob;
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep_until, timeout_at};

use crate::errors::{Error, TRY_AGAIN};
use crate::observer::is_of_keyspace;
use crate::store::{DEADLINE, StoreBackend, next_event, run_until};

/// Most orders that are recorded together.
const ORDERS_MAX: usize = 1_000;

/// A command takes no further topic above so many bytes, and what each takes besides its name.
const CHANGES_BYTES: (usize, usize) = (50_000, 50);

/// Time between two renewals of the lease: a quarter of it.
const RENEW_PERIOD: Duration = Duration::from_secs(LISTENER_TTL.as_secs() / 4);

/// Recipient, channel and payload of a message.
pub(crate) type Message = (Audience, Binary, Vec<u8>);

/// Sender of pushes to a connection.
pub(crate) type Inbox = mpsc::UnboundedSender<SubscriberPush>;

/// What a connection gets, in order.
pub(crate) enum SubscriberPush {
    /// A message, and the pattern that has matched.
    Message(Arc<Message>, Option<Binary>),
    /// Its oldest order has taken effect here, or has failed.
    Done(Result<(), Error>),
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
    pub(crate) inbox: Inbox,
    pub(crate) topics: Vec<Topic>,
    pub(crate) is_adding: bool,
}

struct PubSubHub {
    backend: Arc<StoreBackend>,
    partition: PartitionId,
    subscribers: BTreeMap<Topic, BTreeMap<u64, Inbox>>,
    /// Topics whose recorded number may be wrong.
    unrecorded: BTreeSet<Topic>,
    /// The lease, once it has begun.
    listener: Option<Id>,
    renews_at: Instant,
    messages: Option<mpsc::Receiver<Event>>,
    /// The last message that has been delivered.
    position: Option<Offset>,
}

/// Runs a hub until its store has no connection.
pub(crate) async fn run(
    backend: Arc<StoreBackend>,
    partition: PartitionId,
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
            event = next_event(&mut hub.messages) => hub.hear(event).await,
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
    ) -> Result<(), Error> {
        for SubscriptionChange { client, topics, is_adding, .. } in orders {
            let has = |topic: &Topic| {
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
            let Ok(last) =
                run_until(&self.backend.pass, deadline, |cx| cx.call(&self.partition, &listen))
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

    async fn deliver_until(&mut self, last: Offset) -> Result<(), Error> {
        while self.position.is_none_or(|it| it < last) {
            let event = self.messages.as_mut().ok_or(TRY_AGAIN)?.recv().await;
            self.hear(event).await;
        }
        Ok(())
    }

    async fn hear(&mut self, event: Option<Event>) {
        match event {
            Some(Event::Begin(offset)) => self.position = Some(offset),
            // The deadline of an order has ended the wait for the chunks of an item.
            Some(Event::Item(offset, _)) if self.position.is_some_and(|it| it.0 + 1 < offset.0) => {
                self.lose();
            }
            Some(Event::Item(offset, bytes)) => match self.fetch(&bytes).await {
                Some(messages) => {
                    self.position = Some(offset);
                    for message in messages {
                        self.deliver(&Arc::new(message));
                    }
                }
                None => self.lose(),
            },
            Some(Event::Silence) => {}
            Some(Event::Gap(_)) | None => self.lose(),
        }
    }

    /// The messages of an item.
    async fn fetch(&self, item: &[u8]) -> Option<Vec<Message>> {
        let mut messages = Vec::new();
        for (audience, channel, blob) in Published::decode(item).ok()?.0 {
            let mut message = Vec::new();
            self.backend.fetch(self.partition, &blob, &mut message).await.ok()?;
            messages.push((audience, channel, message));
        }
        Some(messages)
    }

    fn deliver(&self, message: &Arc<Message>) {
        if message.0 == Audience::Overflow {
            tracing::info!(
                "too many keyspace notifications of one command; closing their subscribers"
            );
            let topics = self.subscribers.iter().filter(|it| is_of_keyspace(it.0));
            return topics
                .flat_map(|it| it.1.values())
                .for_each(|it| drop(it.send(SubscriberPush::Lost)));
        }
        let (is_shard, channel) = (message.0 == Audience::Shard, &message.1);
        let kind = if is_shard { Topic::Shard } else { Topic::Channel };
        let exact = self.subscribers.get_key_value(&kind(channel.clone()));
        let patterns = Topic::Pattern(Binary::default())..Topic::Shard(Binary::default());
        for (topic, inboxes) in
            exact.into_iter().chain(self.subscribers.range(patterns).take_while(|_| !is_shard))
        {
            let pattern = match topic {
                Topic::Channel(_) | Topic::Shard(_) => None,
                Topic::Pattern(pattern) if glob::matches(&pattern.0, &channel.0, u64::MAX).0 => {
                    Some(pattern)
                }
                Topic::Pattern(_) => continue,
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
