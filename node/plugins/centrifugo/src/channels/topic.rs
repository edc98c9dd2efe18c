//! Topic: a channel with at least one subscriber on this node.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use entity::{Caller, Id, Offset};
use serde_json::Value;
use tasks::Shared;
use tokio::sync::{Notify, oneshot};
use tokio::time::Instant;

use super::outbox::{ChannelPush, OutboxClosed, SendQueue};
use super::publication::EncodedPush;

/// A channel with followers on this node.
#[derive(Debug)]
pub(super) struct Topic {
    /// What clients call it.
    pub(super) name: Arc<str>,
    state: Shared<TopicState>,
    /// A follower has left.
    pub(super) left: Notify,
}

#[derive(Default)]
struct TopicState {
    /// Members have got, or will get from their outbox, everything up to here.
    position: Option<Offset>,
    members: BTreeMap<u64, Arc<SendQueue>>,
    /// The members that need authorization: when they last had it, and who they are.
    authorized: BTreeMap<u64, (Instant, Caller)>,
    /// The accounts of the members, where items depend on the reader.
    readers: BTreeMap<u64, Id>,
    /// Whether a task reviews them.
    is_reviewed: bool,
    waiting: Vec<oneshot::Sender<Offset>>,
    numbers: u64,
    is_over: bool,
}

/// A connection follows a channel until this is dropped.
#[derive(Debug)]
pub(crate) struct TopicMembership {
    topic: Arc<Topic>,
    number: u64,
}

/// A connection that has joined, and when it learns from where on it gets items.
pub(super) struct TopicJoin {
    pub(super) membership: TopicMembership,
    pub(super) begins: oneshot::Receiver<Offset>,
}

impl Topic {
    pub(super) fn new(name: &str) -> Self {
        Self { name: name.into(), state: Shared::default(), left: Notify::new() }
    }

    /// A connection joins; none if the topic is over.
    pub(super) fn join(
        self: &Arc<Self>,
        outbox: &Arc<SendQueue>,
        reader: Option<Id>,
    ) -> Option<TopicJoin> {
        let (sender, begins) = oneshot::channel();
        let number = self.state.with(|state| {
            if state.is_over {
                return None;
            }
            state.numbers += 1;
            state.members.insert(state.numbers, Arc::clone(outbox));
            state.readers.extend(reader.map(|it| (state.numbers, it)));
            match state.position {
                // The joining connection waits for it: the receiver is here.
                Some(position) => sender.send(position).unwrap_or_default(),
                None => state.waiting.push(sender),
            }
            Some(state.numbers)
        })?;
        Some(TopicJoin { membership: TopicMembership { topic: Arc::clone(self), number }, begins })
    }

    /// What comes now is behind this position.
    pub(super) fn begin(&self, position: Offset) {
        self.state.with(|state| {
            state.position = Some(position);
            for waiting in state.waiting.drain(..) {
                // It may have left meanwhile.
                waiting.send(position).unwrap_or_default();
            }
        });
    }

    /// Hands the items up to a position to all members.
    pub(super) fn publish(&self, pushes: &[ChannelPush], last: Offset) {
        self.state.with(|state| {
            for outbox in state.members.values() {
                for push in pushes {
                    outbox.push(push.clone());
                }
            }
            state.position = Some(last);
        });
    }

    /// Reserves the items up to a position for today's members: those who join from now on begin behind it. Yields the
    /// number of the last member, and the accounts among them.
    pub(super) fn reserve(&self, last: Offset) -> (u64, Vec<Id>) {
        self.state.with(|state| {
            state.position = Some(last);
            let readers: BTreeSet<Id> = state.readers.values().copied().collect();
            (state.numbers, readers.into_iter().collect())
        })
    }

    /// Hands reserved items to the members up to a number: each gets those of its account, or else the common ones.
    pub(super) fn publish_reserved(
        &self,
        last_member: u64,
        common: &[ChannelPush],
        own: &BTreeMap<Id, Vec<ChannelPush>>,
    ) {
        self.state.with(|state| {
            for (number, outbox) in state.members.range(..=last_member) {
                let own = state.readers.get(number).and_then(|it| own.get(it));
                for push in own.map_or(common, Vec::as_slice) {
                    outbox.push(push.clone());
                }
            }
        });
    }

    /// Hands the newest state to all members.
    pub(super) fn show(&self, state: &Value) {
        let line = Arc::new(EncodedPush::state(&self.name, state));
        self.state.with(|it| {
            for outbox in it.members.values() {
                outbox.push(ChannelPush::State(Arc::clone(&line)));
            }
        });
    }

    /// Waits until there are no followers, and ends.
    pub(super) async fn emptied(&self) {
        while !self.end() {
            self.left.notified().await;
        }
    }

    /// Something was missed: members are notified, and no connection joins any more.
    pub(super) fn lose(&self) {
        self.state.with(|state| {
            state.is_over = true;
            state.waiting.clear();
            for outbox in state.members.values() {
                outbox.push(ChannelPush::Lost { channel: Arc::clone(&self.name) });
            }
        });
    }

    /// Nothing is heard of the channel here. Connections that follow it end, and their clients look for
    /// another node; those that are about to follow it learn that it cannot be read now.
    pub(super) fn silence(&self) {
        self.state.with(|state| {
            state.waiting.clear();
            if state.position.is_none() {
                return;
            }
            state.is_over = true;
            for outbox in state.members.values() {
                outbox.end(OutboxClosed::Silent);
            }
        });
    }

    /// The members that need authorization, the least recently verified first. With none, the reviews end.
    pub(super) fn due_for_review(&self) -> Vec<(u64, Caller)> {
        let mut all: Vec<_> = self.state.with(|state| {
            state.is_reviewed = !state.authorized.is_empty();
            state.authorized.iter().map(|(number, it)| (*number, it.clone())).collect()
        });
        all.sort_by_key(|(_, (verified_at, _))| *verified_at);
        all.into_iter().map(|(number, (_, caller))| (number, caller)).collect()
    }

    /// A member is still authorized.
    pub(super) fn confirm(&self, number: u64) {
        self.state.with(|state| {
            if let Some((verified_at, _)) = state.authorized.get_mut(&number) {
                *verified_at = Instant::now();
            }
        });
    }

    /// A member is no longer authorized: it is notified, and gets nothing more.
    pub(super) fn deny(&self, number: u64) {
        let denied = ChannelPush::Denied { channel: Arc::clone(&self.name) };
        self.state.with(|state| state.remove(number, denied));
    }

    /// Members that have not been verified within `ttl` get nothing more, and have to subscribe again.
    pub(super) fn remove_unverified(&self, ttl: Duration) {
        let now = Instant::now();
        self.state.with(|state| {
            let late = state.authorized.iter().filter(|(_, (at, _))| *at + ttl <= now);
            let late: Vec<u64> = late.map(|(number, _)| *number).collect();
            for number in late {
                state.remove(number, ChannelPush::Lost { channel: Arc::clone(&self.name) });
            }
        });
    }

    /// Whether it is over.
    pub(super) fn is_over(&self) -> bool {
        self.state.with(|state| state.is_over)
    }

    /// Ends, if there are no followers.
    pub(super) fn end(&self) -> bool {
        self.state.with(|state| {
            state.is_over |= state.members.is_empty();
            state.is_over
        })
    }
}

impl TopicState {
    fn remove(&mut self, number: u64, last: ChannelPush) {
        self.authorized.remove(&number);
        self.readers.remove(&number);
        if let Some(outbox) = self.members.remove(&number) {
            outbox.push(last);
        }
    }
}

impl TopicMembership {
    /// Makes it depend on the authorization of a caller. Yields the topic if reviews of it have to be started.
    pub(super) fn depend_on(&self, caller: Caller) -> Option<Arc<Topic>> {
        let was_reviewed = self.topic.state.with(|state| {
            state.authorized.insert(self.number, (Instant::now(), caller));
            std::mem::replace(&mut state.is_reviewed, true)
        });
        (!was_reviewed).then(|| Arc::clone(&self.topic))
    }

    /// Whether the topic has removed this member.
    pub(crate) fn is_removed(&self) -> bool {
        self.topic.state.with(|state| !state.members.contains_key(&self.number))
    }
}

impl Drop for TopicMembership {
    fn drop(&mut self) {
        let is_empty = self.topic.state.with(|state| {
            state.members.remove(&self.number);
            state.authorized.remove(&self.number);
            state.readers.remove(&self.number);
            state.members.is_empty()
        });
        if is_empty {
            self.topic.left.notify_one();
        }
    }
}

#[cfg(test)]
mod tests {

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn members_that_are_denied_or_unverified_get_nothing_more() {
        let (topic, ttl) = (Arc::new(Topic::new("c")), Duration::from_secs(5));
        let [kept, denied, unverified] = [1, 2, 3].map(|account| {
            let outbox = Arc::new(SendQueue::new(1_000));
            let membership = topic.join(&outbox, None).unwrap().membership;
            assert_eq!(membership.depend_on(Caller::Account(Id(account))).is_some(), account == 1);
            (membership, outbox)
        });
        tokio::time::sleep(ttl).await;
        topic.confirm(kept.0.number);
        topic.deny(denied.0.number);
        topic.remove_unverified(ttl);
        topic.show(&Value::Null);
        assert!(matches!(kept.1.take().await.unwrap()[..], [ChannelPush::State(_)]));
        assert!(matches!(denied.1.take().await.unwrap()[..], [ChannelPush::Denied { .. }]));
        assert!(matches!(unverified.1.take().await.unwrap()[..], [ChannelPush::Lost { .. }]));
    }
}
