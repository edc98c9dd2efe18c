//! Channels of a store, in its hub. Nodes record their subscriptions under a lease, which gives the counts; messages are a
//! stream that those nodes follow. So `PUBLISH` commits with its transaction, and outlives a change of the leader.

use std::collections::BTreeMap;

use entity::{Handle, Never};

use super::head::{Cx, Listener, Partition};
use super::rows::{Collection, Messages, Signals, Type};
use super::tx::{Interrupt, Tx};
use crate::stores::api::{
    Binary, Blob, LISTENER_TTL, Listen, ListenError, Listening, Published, Ready, Topic,
};

/// An item of messages is closed above this, in bytes. One more message fits on top.
const ITEM_BYTES: usize = 32_000;

/// Most nodes with subscribers: they are in the head.
const LISTENERS_MAX: usize = 250;

impl Handle<Listen> for Partition {
    fn handle(&mut self, listen: Listen, cx: &mut Cx<'_>) -> Result<Listening, ListenError> {
        let mut tx = Tx::command(self, cx, 0);
        let until = tx.now + LISTENER_TTL.as_secs() * 1_000;
        let now = tx.now;
        tx.drop_listeners(|it| it.until <= now);
        let known = tx.head.listeners.extract_if(.., |it| it.id == listen.listener).next();
        let mut listener = match known {
            Some(known) => Listener { until, ..known },
            None if !listen.is_first
                || tx.head.is_dropped
                || tx.head.listeners.len() == LISTENERS_MAX =>
            {
                return Err(ListenError::Expired);
            }
            None => {
                let (channels, patterns) = (tx.create(Type::Hash), tx.create(Type::Hash));
                Listener { id: listen.listener, until, channels, patterns }
            }
        };

        for (topic, count) in listen.changes {
            let (of, Binary(name)) = match topic {
                Topic::Channel(name) => (&mut listener.channels, name),
                Topic::Pattern(name) => (&mut listener.patterns, name),
            };
            let old = tx.member(of, &name);
            let new = (count > 0).then(|| tx.element(&name, Blob::default(), count.into()));
            tx.replace_member(of, &name, old.as_ref(), new.as_ref());
        }
        if listener.channels.count + listener.patterns.count > 0 {
            tx.head.listeners.push(listener);
        }
        tx.finish(0);
        Ok(Listening(cx.last::<Messages>()))
    }
}

impl Handle<Published> for Partition {
    fn handle(&mut self, published: Published, cx: &mut Cx<'_>) -> Result<(), Never> {
        if !self.listeners.is_empty() && !cx.key().is_volatile {
            cx.append::<Messages>(&published);
        }
        Ok(())
    }
}

impl Handle<Ready> for Partition {
    fn handle(&mut self, ready: Ready, cx: &mut Cx<'_>) -> Result<(), Never> {
        cx.append::<Signals>(&ready);
        Ok(())
    }
}

impl Tx<'_> {
    /// Publishes a message, and yields the number of its receivers. Another partition than the hub sends it there, and
    /// knows of none.
    pub(crate) fn publish(&mut self, channel: &[u8], message: &[u8]) -> u64 {
        let is_hub = self.id == self.id.hub();
        let mut receivers = self.subscribers(channel);
        for (pattern, count) in self.topics(|it| it.patterns) {
            receivers += if self.matches(&pattern, channel) { count } else { 0 };
        }
        if receivers > 0 || !is_hub {
            self.cx();
            let message = self.store(message);
            if !is_hub && !message.chunks.is_empty() {
                Interrupt::TooLarge.raise();
            }
            self.published_bytes += channel.len() + message.size();
            self.published.push((Binary(channel.to_vec()), message));
        }
        receivers
    }

    /// How many clients have subscribed to a channel by its name.
    pub(crate) fn subscribers(&mut self, channel: &[u8]) -> u64 {
        let all = self.listening(|it| it.channels);
        all.iter().filter_map(|it| self.member(it, channel)).map(|it| it.number).sum()
    }

    /// The channels or the patterns that have subscribers, with their number.
    pub(crate) fn topics(&mut self, of: fn(&Listener) -> Collection) -> BTreeMap<Vec<u8>, u64> {
        let mut topics = BTreeMap::new();
        for member in self.listening(of).iter().flat_map(|it| self.members(it)) {
            *topics.entry(member.name).or_default() += member.element.number;
        }
        topics
    }

    fn listening(&self, of: fn(&Listener) -> Collection) -> Vec<Collection> {
        self.head.listeners.iter().filter(|it| it.until > self.now).map(of).collect()
    }

    fn drop_listeners(&mut self, is_over: impl Fn(&Listener) -> bool) {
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
    }

    /// Appends the messages of the turn in as few items as they fit into: a node's reader holds a number of items.
    pub(super) fn flush_messages(&mut self) {
        let mut messages = std::mem::take(&mut self.published).into_iter().peekable();
        while messages.peek().is_some() {
            let (mut item, mut bytes) = (Published::default(), 0);
            while let Some(message) = messages.next_if(|_| bytes < ITEM_BYTES) {
                bytes += message.0.0.len() + message.1.size();
                item.0.push(message);
            }
            let hub = self.id.hub();
            if self.id == hub {
                self.cx().append::<Messages>(&item);
            } else {
                self.cx().send(&hub, &item);
            }
        }
    }

    /// Appends signals to the stream that nodes with blocked calls follow.
    pub(super) fn announce(&mut self, ready: &Ready) {
        let durable = self.id.durable();
        if self.id == durable {
            self.cx().append::<Signals>(ready);
        } else {
            self.cx().send(&durable, ready);
        }
    }
}
