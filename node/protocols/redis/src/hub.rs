//! Hub: the subscribers of one store on one node. It follows the store's stream of messages once for all of them, and
//! records their number under a lease. When it may have missed a message, its subscribers are closed.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use entity::{Data, Id, Offset};
use keys::stores::Messages;
use keys::stores::api::{Binary, LISTENER_TTL, Listen, PartitionId, Published, Topic};
use keys::stores::commands::glob;
use runtime::follow::Event;
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep_until, timeout_at};

use crate::errors::{Error, TRY_AGAIN};
use crate::store::{Backend, DEADLINE, next_event, run_until};

/// Most topics of one command: each has a kilobyte at most.
const CHANGES_MAX: usize = 50;

/// Time between two renewals of the lease: a quarter of it.
const RENEW_PERIOD: Duration = Duration::from_secs(LISTENER_TTL.as_secs() / 4);

/// What a subscriber gets, in order.
pub(crate) enum Push {
    /// A channel with a message, and the pattern that has matched.
    Message(Arc<(Binary, Vec<u8>)>, Option<Binary>),
    /// Its last order has taken effect here, or has failed.
    Done(Result<(), Error>),
    /// Messages may have been lost.
    Lost,
}

/// A subscriber adds or removes topics.
pub(crate) struct Order {
    pub(crate) client: u64,
    pub(crate) inbox: mpsc::UnboundedSender<Push>,
    pub(crate) topics: Vec<Topic>,
    pub(crate) is_adding: bool,
}

struct Hub {
    backend: Arc<Backend>,
    partition: PartitionId,
    subscribers: BTreeMap<Topic, BTreeMap<u64, mpsc::UnboundedSender<Push>>>,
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
    backend: Arc<Backend>,
    partition: PartitionId,
    mut orders: mpsc::UnboundedReceiver<Order>,
) {
    let (subscribers, unrecorded, listener, messages, position) = Default::default();
    let mut hub = Hub {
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
            count = orders.recv_many(&mut taken, CHANGES_MAX) => match count {
                0 => return,
                _ => hub.change(std::mem::take(&mut taken)).await,
            },
            event = next_event(&mut hub.messages) => hub.hear(event).await,
        }
    }
}

impl Hub {
    /// Carries out orders at one place among the messages: each subscriber gets those that were published while it counted.
    async fn change(&mut self, orders: Vec<Order>) {
        let deadline = Instant::now() + DEADLINE;
        let recorded = timeout_at(deadline, self.record(&orders, deadline)).await;
        let recorded = recorded.unwrap_or_else(|_| Err(TRY_AGAIN.to_owned()));
        self.backend.hub_orders.send_modify(|it| it.1 += orders.len() as u64);
        for Order { client, inbox, topics, is_adding } in orders {
            for topic in topics {
                let of_topic = self.subscribers.entry(topic.clone()).or_default();
                if !is_adding {
                    of_topic.remove(&client);
                } else if recorded.is_ok() {
                    of_topic.insert(client, inbox.clone());
                }
                if of_topic.is_empty() {
                    self.subscribers.remove(&topic);
                }
            }
            drop(inbox.send(Push::Done(
                recorded.clone().or_else(|it| if is_adding { Err(it) } else { Ok(()) }),
            )));
        }
        self.renews_at =
            Instant::now() + if recorded.is_ok() { RENEW_PERIOD } else { RENEW_PERIOD / 10 };
        if self.subscribers.is_empty() && self.unrecorded.is_empty() {
            self.lose();
        }
    }

    /// Records the numbers of subscribers as they are after some orders, and delivers the messages up to there.
    async fn record(&mut self, orders: &[Order], deadline: Instant) -> Result<(), Error> {
        self.unrecorded.extend(orders.iter().flat_map(|it| it.topics.clone()));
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
            let of_topic = clients.entry(topic.clone()).or_default();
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
            let listen = Listen {
                listener,
                is_first,
                changes: changes.by_ref().take(CHANGES_MAX).collect(),
            };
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
    async fn fetch(&self, item: &[u8]) -> Option<Vec<(Binary, Vec<u8>)>> {
        let mut messages = Vec::new();
        for (channel, blob) in Published::decode(item).ok()?.0 {
            let mut message = Vec::new();
            self.backend.fetch(self.partition, &blob, &mut message).await.ok()?;
            messages.push((channel, message));
        }
        Some(messages)
    }

    fn deliver(&self, message: &Arc<(Binary, Vec<u8>)>) {
        let exact = self.subscribers.get_key_value(&Topic::Channel(message.0.clone()));
        for (topic, inboxes) in
            exact.into_iter().chain(self.subscribers.range(Topic::Pattern(Binary::default())..))
        {
            let pattern = match topic {
                Topic::Channel(_) => None,
                Topic::Pattern(pattern) if glob::matches(&pattern.0, &message.0.0, u64::MAX).0 => {
                    Some(pattern)
                }
                Topic::Pattern(_) => continue,
            };
            for it in inboxes.values() {
                drop(it.send(Push::Message(Arc::clone(message), pattern.cloned())));
            }
        }
    }

    /// Closes all subscribers, and lets the lease run out.
    fn lose(&mut self) {
        let inboxes =
            std::mem::take(&mut self.subscribers).into_values().flat_map(BTreeMap::into_values);
        inboxes.for_each(|it| drop(it.send(Push::Lost)));
        (self.unrecorded, self.listener, self.messages, self.position) = Default::default();
    }
}
