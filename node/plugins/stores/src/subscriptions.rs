//! Subscriptions of a connection, and what is pushed to it.
//!
//! An order goes to the hub as soon as it is read, and the connection reads on until the hub confirms it. So a subscription
//! that waits behind another one also counts before the commands that reach this node later.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

use resp::{Protocol, Reply};
use stores::stores::api::{Audience, Binary, TOPIC_BYTES_MAX, Topic};
use tokio::sync::mpsc;

use crate::connection::RedisConnection;
use crate::errors::{Error, RedisCallError};
use crate::hub::{Inbox, Message, SubscriberPush, SubscriptionChange};
use crate::observer;
use crate::routing::KeyPlacement;
use crate::socket::OUTPUT_BYTES_MAX;
use crate::store::OpenStore;

/// Most topics of a connection.
const TOPICS_MAX: usize = 100_000;

/// Topics and calls that await the hub, above which the connection reads no further call.
const UNCONFIRMED_MAX: usize = 10_000;

/// Unsent bytes above which a subscriber is closed. Source: the default of Redis.
const UNSENT_BYTES_MAX: usize = 32 << 20;

/// Bytes of messages that are sent at once.
const WRITE_BYTES: usize = 64 << 10;

/// The subscriptions and the inbox of a connection.
pub(crate) struct Subscriber {
    /// Its confirmed channels and patterns, and its shard channels, which are counted apart.
    topics: [BTreeSet<Topic>; 2],
    pattern_count: usize,
    unconfirmed: VecDeque<PendingSubscribe>,
    /// Counts their topics and calls, until all are confirmed.
    unconfirmed_count: usize,
    pub(crate) sender: Inbox,
    pub(crate) inbox: mpsc::UnboundedReceiver<SubscriberPush>,
    /// Keeps the keys of a volatile store expiring on time.
    sweeper: Option<Arc<()>>,
}

/// A call that awaits the hub.
struct PendingSubscribe {
    command: &'static str,
    /// Those that it names.
    topics: Vec<Topic>,
    /// The arguments of the calls of `PING` behind it.
    pings: Vec<Option<Vec<u8>>>,
}

impl Default for Subscriber {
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

impl Subscriber {
    /// Its confirmed channels, patterns and shard channels.
    pub(crate) fn counts(&self) -> [usize; 3] {
        let patterns = self.pattern_count;
        [self.topics[0].len() - patterns, patterns, self.topics[1].len()]
    }

    /// The topics that it has, or may have once the hub has caught up.
    fn possible_topics(&self) -> impl Iterator<Item = &Topic> {
        self.topics.iter().flatten().chain(self.unconfirmed.iter().flat_map(|it| &it.topics))
    }
}

fn topic_of(command: &str, name: &[u8]) -> Topic {
    let name = Binary(name.to_vec());
    match command {
        "psubscribe" | "punsubscribe" => Topic::Pattern(name),
        "ssubscribe" | "sunsubscribe" => Topic::Shard(name),
        _ => Topic::Channel(name),
    }
}

/// The topics of the kind that a command concerns.
fn of_kind<'a>(command: &str, topics: impl Iterator<Item = &'a Topic>) -> Vec<Topic> {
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
        let held = |it: &Subscriber| it.topics[0].len() + it.topics[1].len() + it.unconfirmed_count;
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
        if is_adding && store.first.is_volatile && given.iter().any(observer::is_of_keyspace) {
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

    /// Has a `PING` answered behind the last unconfirmed call, and says whether it is.
    pub(crate) fn defer_ping(&mut self, arguments: &[&[u8]]) -> bool {
        let Subscriber { unconfirmed, unconfirmed_count, .. } = &mut self.subscriber;
        let is_short =
            arguments.len() < 2 && arguments.iter().all(|it| it.len() <= TOPIC_BYTES_MAX);
        let fits = is_short && *unconfirmed_count < UNCONFIRMED_MAX;
        let Some(last) = unconfirmed.back_mut().filter(|_| fits) else { return false };
        last.pings.push(arguments.first().map(|it| it.to_vec()));
        *unconfirmed_count += 1;
        true
    }

    /// The reply of `PING`.
    pub(crate) fn pong(&self, argument: Option<&[u8]>) -> Reply {
        if self.is_subscribed() && self.protocol == Protocol::Resp2 {
            return Reply::Array(vec!["pong".into(), Reply::bulk(argument.unwrap_or_default())]);
        }
        argument.map_or_else(|| Reply::Status("PONG".to_owned()), Reply::bulk)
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
    fn confirm(&mut self, done: Result<(), Error>) {
        let PendingSubscribe { command, mut topics, pings } =
            self.subscriber.unconfirmed.pop_front().expect("the hub confirms each order once");
        if self.subscriber.unconfirmed.is_empty() {
            self.subscriber.unconfirmed_count = 0;
        }
        if let Err(error) = done {
            self.count_error(&error);
            self.reply(&Reply::Error(error));
        } else {
            let is_shard = matches!(topic_of(command, b""), Topic::Shard(_));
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
                let name = topic.map(|it| Reply::bulk(it.name()));
                Reply::Push(vec![command.into(), name.into(), held.len().into()])
                    .write(self.protocol, &mut self.socket.output);
            }
            if matches!(topic_of(command, b""), Topic::Pattern(_)) {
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
    pub(crate) fn send_push(&mut self, words: Vec<Reply>) {
        Reply::Push(words).write(self.protocol, &mut self.socket.output);
    }

    fn send_message(&mut self, (audience, channel, message): &Message, pattern: Option<Binary>) {
        // A cluster client subscribes to the channel of one key at one primary, and to the others at all.
        let names_key = pattern.is_none() && channel.0.starts_with(b"__keyspace@");
        if *audience == Audience::Keyspace && !names_key && self.is_on_cluster_port() {
            return;
        }
        let mut words: Vec<Reply> = match pattern {
            Some(pattern) => vec!["pmessage".into(), pattern.0.into()],
            None if *audience == Audience::Shard => vec!["smessage".into()],
            None => vec!["message".into()],
        };
        words.extend([Reply::bulk(&channel.0), Reply::bulk(message)]);
        self.send_push(words);
    }
}
