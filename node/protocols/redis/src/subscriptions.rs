//! Subscriptions of a connection.

use std::collections::BTreeSet;

use keys::stores::api::{Binary, TOPIC_BYTES_MAX, Topic};
use resp::Reply;
use tokio::sync::mpsc;

use crate::connection::Connection;
use crate::errors::Failure;
use crate::hub::{Order, Push};
use crate::store::OpenStore;

/// Most topics of a connection.
const TOPICS_MAX: usize = 100_000;

/// Unsent bytes above which a subscriber is closed. Source: the default of Redis.
const UNSENT_BYTES_MAX: usize = 32 << 20;

/// Bytes of messages that are sent at once.
const WRITE_BYTES: usize = 64 << 10;

/// What a connection has once it has subscribed.
pub(crate) struct Subscriber {
    pub(crate) topics: BTreeSet<Topic>,
    sender: mpsc::UnboundedSender<Push>,
    inbox: mpsc::UnboundedReceiver<Push>,
}

impl Subscriber {
    /// Has the hub forget it.
    pub(crate) fn leave(self, client: u64, store: &OpenStore) {
        if !self.topics.is_empty() {
            store.order_hub(Order {
                client,
                inbox: self.sender,
                topics: Vec::from_iter(self.topics),
                is_adding: false,
            });
        }
    }
}

/// The next push of a connection that may have no subscriptions.
pub(crate) async fn next_push(subscriber: &mut Option<Subscriber>) -> Push {
    match subscriber {
        Some(subscriber) => subscriber.inbox.recv().await.unwrap_or(Push::Lost),
        None => std::future::pending().await,
    }
}

impl Connection {
    pub(crate) fn is_subscribed(&self) -> bool {
        self.subscriber.as_ref().is_some_and(|it| !it.topics.is_empty())
    }

    /// `SUBSCRIBE`, `PSUBSCRIBE`, `UNSUBSCRIBE` and `PUNSUBSCRIBE`.
    pub(crate) async fn subscribe(
        &mut self,
        command: &'static str,
        names: &[&[u8]],
    ) -> Result<(), Failure> {
        let (is_pattern, is_adding) = (command.starts_with('p'), !command.contains("unsub"));
        let Subscriber { topics: held, sender, .. } = self.subscriber.get_or_insert_with(|| {
            let (sender, inbox) = mpsc::unbounded_channel();
            Subscriber { topics: BTreeSet::new(), sender, inbox }
        });
        if names.iter().any(|it| it.len() > TOPIC_BYTES_MAX) {
            return Err(format!("ERR a name has at most {TOPIC_BYTES_MAX} bytes").into());
        }
        if is_adding && held.len() + names.len() > TOPICS_MAX {
            return Err(format!("ERR a connection has at most {TOPICS_MAX} subscriptions").into());
        }
        let topic = if is_pattern { Topic::Pattern } else { Topic::Channel };
        let all = held
            .iter()
            .filter(|it| names.is_empty() && is_pattern == matches!(it, Topic::Pattern(_)));
        let topics: Vec<_> =
            names.iter().map(|it| topic(Binary(it.to_vec()))).chain(all.cloned()).collect();

        let changed: Vec<_> =
            topics.iter().filter(|it| held.contains(it) != is_adding).cloned().collect();
        if !changed.is_empty() {
            let order =
                Order { client: self.id, inbox: sender.clone(), topics: changed, is_adding };
            self.store().order_hub(order);
            self.await_hub().await?;
        }
        for topic in topics.iter().map(Some).chain(topics.is_empty().then_some(None)) {
            let held = &mut self.subscriber.as_mut().ok_or(Failure::Closed)?.topics;
            let name = topic.map(|topic| {
                _ = if is_adding { held.insert(topic.clone()) } else { held.remove(topic) };
                let (Topic::Channel(name) | Topic::Pattern(name)) = topic;
                name.0.clone()
            });
            let confirmation = Reply::Push(vec![command.into(), name.into(), held.len().into()]);
            self.reply(&confirmation);
        }
        Ok(())
    }

    /// Passes messages on until the hub has carried out an order.
    async fn await_hub(&mut self) -> Result<(), Failure> {
        loop {
            match next_push(&mut self.subscriber).await {
                Push::Done(done) => return Ok(done?),
                push @ (Push::Message(..) | Push::Lost) => self.push(push)?,
            }
        }
    }

    /// Sends a message, and those that wait behind it as far as they fill one write.
    pub(crate) fn push_all(&mut self, first: Push) -> Result<(), Failure> {
        self.push(first)?;
        while self.socket.unsent_bytes() < WRITE_BYTES
            && let Some(push) = self.subscriber.as_mut().and_then(|it| it.inbox.try_recv().ok())
        {
            self.push(push)?;
        }
        Ok(())
    }

    fn push(&mut self, push: Push) -> Result<(), Failure> {
        let Push::Message(message, pattern) = push else { return Err(Failure::Closed) };
        if self.socket.unsent_bytes() > UNSENT_BYTES_MAX {
            tracing::info!(from = %self.from, "closing a subscriber that does not read its messages");
            return Err(Failure::Closed);
        }
        let kind =
            pattern.map_or(vec!["message".into()], |it| vec!["pmessage".into(), it.0.into()]);
        let content = [Reply::bulk(&message.0.0), Reply::bulk(&message.1)];
        Reply::Push(kind.into_iter().chain(content).collect())
            .write(self.protocol, &mut self.socket.output);
        Ok(())
    }
}
