//! Channels of a store, in its hub. Nodes record their subscriptions under a lease, which gives the counts; messages are a
//! stream that those nodes follow. So `PUBLISH` commits with its transaction, and outlives a change of the leader.

use std::collections::BTreeMap;

use entity::Command;
use entity::builtin::prelude::*;

use crate::stores::batch::Ready;
use crate::stores::blob::{Binary, ChunkedBytes};
use crate::stores::events::{PubSubAudience, PubSubTopic, Published, SubscriberOffset};
use crate::stores::partition::rows::{
    Collection, CollectionType, Invalidations, Messages, Signals, StorePartition, SubscriberNode,
};
use crate::stores::partition::tx::Tx;
use crate::stores::slot::StorePartitionId;
use crate::stores::types::{LISTENER_TTL, ListenError, StoreSizeLimit};

/// An item of messages is closed above this, in bytes. One more message fits on top.
const ITEM_BYTES: usize = 32_000;

/// The bits of a count of subscribers.
const COUNT_MASK: u64 = u32::MAX as u64;

/// Most nodes with subscribers: they are in the head.
const LISTENERS_MAX: usize = 250;

impl SubscriberNode {
    /// The collection that counts a topic, and the first of its 32 bits in the number of an element.
    fn counts(&mut self, topic: &PubSubTopic) -> (&mut Collection, u32) {
        match topic {
            PubSubTopic::Channel(_) => (&mut self.channels, 0),
            PubSubTopic::Pattern(_) => (&mut self.patterns, 0),
            PubSubTopic::Shard(_) => (&mut self.channels, u32::BITS),
        }
    }
}

#[handlers(channels)]
impl StorePartition {
    /// Sets how many subscribers a node has, and renews its lease. The reply is the last offset of the messages so far.
    #[command(8, frees_space)]
    fn listen(
        &mut self,
        cx: &mut Context,
        /// Names the node, for as long as its lease lasts.
        listener: Id,
        /// Whether the node had no subscribers, so that a lease may begin. One ends with its last subscriber.
        is_first: bool,
        /// The changed subscriptions, at most as many as fit into a command.
        changes: Vec<(PubSubTopic, u32)>,
    ) -> Result<SubscriberOffset, ListenError> {
        let mut tx = Tx::command(self, cx, 0);
        let until = tx.now + LISTENER_TTL.as_secs() * 1_000;
        let now = tx.now;
        tx.drop_listeners(|it| it.until <= now);
        let known = tx.head.listeners.extract_if(.., |it| it.id == listener).next();
        let mut listener = match known {
            Some(known) => SubscriberNode { until, ..known },
            None if !is_first || tx.head.is_dropped || tx.head.listeners.len() == LISTENERS_MAX => {
                return Err(ListenError::Expired);
            }
            None => {
                let (channels, patterns) =
                    (tx.create(CollectionType::Hash), tx.create(CollectionType::Hash));
                SubscriberNode { id: listener, until, channels, patterns }
            }
        };

        for (topic, count) in changes {
            let ((of, shift), name) = (listener.counts(&topic), topic.name());
            let old = tx.member(of, name);
            let other = old.as_ref().map_or(0, |it| it.number & !(COUNT_MASK << shift));
            let number = other | u64::from(count) << shift;
            let new = (number > 0).then(|| tx.element(name, ChunkedBytes::default(), number));
            tx.replace_member(of, name, old.as_ref(), new.as_ref());
        }
        if listener.channels.count + listener.patterns.count > 0 {
            tx.head.listeners.push(listener);
        }
        tx.finish(0);
        Ok(SubscriberOffset(cx.last::<Messages>()))
    }

    #[command(9)]
    fn published(&mut self, published: Published, cx: &mut Context) {
        if !self.listeners.is_empty() && !cx.key().is_volatile {
            cx.append::<Messages>(&published);
        }
    }

    #[command(7)]
    fn ready(&mut self, ready: Ready, cx: &mut Context) {
        cx.append::<Signals>(&ready);
    }
}

impl Tx<'_> {
    /// Publishes a message, and returns the number of its receivers. Another partition than the hub sends it there, and
    /// knows of none.
    pub(crate) fn publish(&mut self, channel: &PubSubTopic, message: &[u8]) -> u64 {
        let (is_hub, mut receivers) = (self.id == self.id.hub(), self.subscribers(channel));
        let audience = if matches!(channel, PubSubTopic::Shard(_)) {
            PubSubAudience::Shard
        } else {
            PubSubAudience::Channel
        };
        if audience == PubSubAudience::Channel {
            for (pattern, count) in self.topics(PubSubTopic::Pattern) {
                receivers += if self.matches(&pattern, channel.name()) { count } else { 0 };
            }
        }
        if receivers > 0 || !is_hub {
            let message = self.store(message);
            if !is_hub && !message.chunks.is_empty() {
                StoreSizeLimit::MessageBytes.raise();
            }
            self.add_message(audience, channel.name().to_vec(), message);
        }
        receivers
    }

    pub(super) fn add_message(
        &mut self,
        audience: PubSubAudience,
        channel: Vec<u8>,
        message: ChunkedBytes,
    ) {
        self.cx();
        self.published_bytes += channel.len() + message.size();
        self.outgoing.messages.push((audience, Binary(channel), message));
    }

    /// How many clients have subscribed to a topic.
    pub(crate) fn subscribers(&mut self, topic: &PubSubTopic) -> u64 {
        let all = self.listening(topic).into_iter();
        all.filter_map(|(of, shift)| {
            Some(self.member(&of, topic.name())?.number >> shift & COUNT_MASK)
        })
        .sum()
    }

    /// The topics of a kind that have subscribers, with their number.
    pub(crate) fn topics(&mut self, kind: fn(Binary) -> PubSubTopic) -> BTreeMap<Vec<u8>, u64> {
        let mut topics = BTreeMap::new();
        for (of, shift) in self.listening(&kind(Binary::default())) {
            for member in self.members(&of) {
                *topics.entry(member.name).or_default() +=
                    member.element.number >> shift & COUNT_MASK;
            }
        }
        topics.retain(|_, count| *count > 0);
        topics
    }

    pub(super) fn has_listeners(&self) -> bool {
        self.head.listeners.iter().any(|it| it.until > self.now)
    }

    fn listening(&mut self, topic: &PubSubTopic) -> Vec<(Collection, u32)> {
        let live = self.head.listeners.iter_mut().filter(|it| it.until > self.now);
        live.map(|it| it.counts(topic)).map(|(of, shift)| (*of, shift)).collect()
    }

    fn drop_listeners(&mut self, is_over: impl Fn(&SubscriberNode) -> bool) {
        let over: Vec<_> = self.head.listeners.extract_if(.., |it| is_over(it)).collect();
        over.iter()
            .flat_map(|it| [it.channels, it.patterns])
            .for_each(|it| self.drop_collection(&it));
    }

    pub(super) fn drop_channels(&mut self) {
        self.drop_listeners(|_| true);
        while self.cx().forget::<Messages>(64) > 0 {}
        self.head.is_awaited = false;
        self.signals.clear();
        self.cx().forget::<Signals>(usize::MAX);
        self.head.observers.tracking = None;
        self.cx().forget::<Invalidations>(usize::MAX);
    }

    /// Appends the messages and invalidations of the turn.
    pub(super) fn flush_messages(&mut self) {
        self.publish_changes("", &[]);
        self.flush_invalidations();
        for item in
            items(std::mem::take(&mut self.outgoing.messages), |it| it.1.0.len() + it.2.size())
        {
            self.append_at::<Messages>(self.id.hub(), &Published(item));
        }
    }

    /// Appends signals to the stream that nodes with blocked calls follow.
    pub(super) fn announce(&mut self, ready: &Ready) {
        self.append_at::<Signals>(self.id.durable(), ready);
    }

    /// Appends to a stream of this partition, or has another one append to its own.
    pub(super) fn append_at<S: Stream<Item: Command<Kind = StorePartition>>>(
        &mut self,
        partition: StorePartitionId,
        item: &S::Item,
    ) {
        if self.id == partition {
            self.cx().append::<S>(item);
        } else {
            self.cx().send(&partition, item);
        }
    }
}

/// Packs entries into as few items of a stream as they fit into: a node's reader holds a number of items.
pub(super) fn items<T>(
    entries: impl IntoIterator<Item = T>,
    size: impl Fn(&T) -> usize,
) -> impl Iterator<Item = Vec<T>> {
    let mut entries = entries.into_iter().peekable();
    std::iter::from_fn(move || {
        let (mut item, mut bytes) = (Vec::new(), 0);
        while let Some(entry) = entries.next_if(|_| bytes < ITEM_BYTES) {
            bytes += size(&entry);
            item.push(entry);
        }
        (!item.is_empty()).then_some(item)
    })
}
