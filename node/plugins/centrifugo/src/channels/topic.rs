//! Topic: a channel with at least one subscriber on this node.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cluster::request::Trace;
use entity::channel::{READERS_MAX, SHOWN_MAX, View};
use entity::{Caller, ChannelType, Id, Offset, Problem};
use futures::future::try_join_all;
use gateway::driver::{Driver, RequestScope};
use serde_json::Value;
use serde_json::value::RawValue;
use tasks::Shared;
use tokio::sync::{Notify, oneshot};
use tokio::task::yield_now;
use tokio::time::{Instant, sleep};

use super::outbox::{ChannelPush, OutboxClosed, SendQueue};
use super::publication::{EncodedPush, Publication};

/// A channel with followers on this node.
#[derive(Debug)]
pub(super) struct ChannelTopic {
    /// The channel's name, as clients use it.
    pub(super) name: Arc<str>,
    state: Shared<TopicState>,
    /// Notified when a subscriber leaves.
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
    topic: Arc<ChannelTopic>,
    number: u64,
}

/// A connection that has joined, and when it learns from where on it gets items.
pub(super) struct TopicJoin {
    pub(super) membership: TopicMembership,
    pub(super) begins: oneshot::Receiver<Offset>,
}

impl ChannelTopic {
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

    /// Sets the position after which new items follow.
    pub(super) fn begin(&self, position: Offset) {
        self.state.with(|state| {
            state.position = Some(position);
            for waiting in state.waiting.drain(..) {
                // The subscriber may have left meanwhile.
                waiting.send(position).unwrap_or_default();
            }
        });
    }

    /// Pushes the items up to a position to all members.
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

    /// Reserves the items up to a position for the current members: later members begin after it. Returns the number of
    /// the last member, and the accounts among them.
    fn reserve(&self, last: Offset) -> (u64, Vec<Id>) {
        self.state.with(|state| {
            state.position = Some(last);
            let readers: BTreeSet<Id> = state.readers.values().copied().collect();
            (state.numbers, readers.into_iter().collect())
        })
    }

    /// Pushes reserved items to the members up to a number: each gets those of its account, or else the common ones.
    fn publish_reserved(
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

    /// Pushes the newest state to all members.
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

    /// Marks the topic as lost after a gap: members are notified, and no connection can join.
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
    /// Makes the membership depend on the authorization of a caller. Returns the topic if its reviews have to be
    /// started.
    pub(super) fn depend_on(&self, caller: Caller) -> Option<Arc<ChannelTopic>> {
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

// Rendering of stream items into publications.
//
// A post reaches many channels at once. Their items are rendered in one batch, each item once: the
// round trips dominate the cost, whatever the batch size.

/// Timeout for rendering items.
const SHOW_MAX: Duration = Duration::from_secs(5);

/// Timeout for rendering the items of several channels together: one unavailable item would delay the others.
const TOGETHER_MAX: Duration = Duration::from_secs(1);

/// Pause before items that could not be shown are tried again.
const SHOW_PAUSE: Duration = Duration::from_millis(100);

/// An encoded item and its position.
pub(super) type Item = (Offset, Bytes);

/// Renders stream items into publications.
#[derive(Debug)]
pub(super) struct PublicationRenderer {
    driver: Driver,
    /// By the kind of their channel.
    waiting: Shared<BTreeMap<&'static str, Vec<PendingRender>>>,
}

/// Items of one channel that are to be shown together with those of others.
struct PendingRender {
    items: Vec<Item>,
    sender: oneshot::Sender<Vec<Publication>>,
}

impl PublicationRenderer {
    pub(super) fn new(driver: Driver) -> Self {
        Self { driver, waiting: Shared::default() }
    }

    /// Renders live items, and pushes them to the members of a topic. `owner` is the reader of an owned channel. None
    /// if the topic ends first.
    pub(super) async fn publish(
        &self,
        topic: &ChannelTopic,
        channel: &ChannelType,
        owner: Option<Id>,
        items: &[Item],
    ) -> Option<()> {
        let common = match self.show_together(channel, items).await {
            Some(shown) => shown,
            None => retry(topic, || self.show(channel, items, None)).await?,
        };
        let (last_member, mut readers) = topic.reserve(items.last()?.0);
        readers.extend(owner);
        let mut own = retry(topic, || self.show_differing(channel, items, &readers)).await?;
        let pushes = |shown: Vec<Publication>| -> Vec<ChannelPush> {
            shown.into_iter().map(|it| ChannelPush::Item(it.line(&topic.name).into())).collect()
        };
        let common = pushes(owner.and_then(|it| own.remove(&it)).unwrap_or(common));
        let own = own.into_iter().map(|(reader, shown)| (reader, pushes(shown))).collect();
        topic.publish_reserved(last_member, &common, &own);
        Some(())
    }

    /// Shows items of one channel, for an account or for everybody.
    pub(super) async fn show(
        &self,
        channel: &ChannelType,
        items: &[Item],
        reader: Option<Id>,
    ) -> Result<Vec<Publication>, Problem> {
        let encoded: Vec<&[u8]> = items.iter().map(|(_, item)| &**item).collect();
        let shown = self.run(channel, &encoded, reader, SHOW_MAX).await?;
        let offsets = items.iter().map(|(offset, _)| *offset);
        Ok(offsets.zip(shown).map(|(offset, data)| Publication::new(offset, data)).collect())
    }

    /// Shows items of one channel, and with them what has come to others of its kind. None if something of it all
    /// cannot be shown now.
    async fn show_together(
        &self,
        channel: &ChannelType,
        items: &[Item],
    ) -> Option<Vec<Publication>> {
        let (sender, shown) = oneshot::channel();
        let waiting = PendingRender { items: items.to_vec(), sender };
        let is_first = self.waiting.with(|all| {
            let all = all.entry(channel.name).or_default();
            all.push(waiting);
            all.len() == 1
        });
        if is_first {
            // The other topics wait for the first one, which is never dropped alone: the tasks of all topics end
            // with the node. Those that have something from the same frame get their turn before this continues.
            yield_now().await;
            let all = self.waiting.with(|all| all.remove(channel.name)).unwrap_or_default();
            self.show_all(channel, all).await;
        }
        shown.await.ok()
    }

    /// Shows live items for each of the readers who do not get what everybody gets.
    async fn show_differing(
        &self,
        channel: &ChannelType,
        items: &[Item],
        readers: &[Id],
    ) -> Result<BTreeMap<Id, Vec<Publication>>, Problem> {
        let encoded: Vec<&[u8]> = items.iter().map(|(_, item)| &**item).collect();
        let (scope, mut shown) = (background_scope(Caller::Anyone, SHOW_MAX), BTreeMap::new());
        for readers in readers.chunks(READERS_MAX).filter(|_| !probe::mutant!(LiveItemsUnchecked)) {
            let differing = self
                .driver
                .run(&scope, async |cx| channel.differing(&encoded, readers, &cx).await)
                .await?;
            let each = differing.iter().map(|it| self.show(channel, items, Some(*it)));
            let each = try_join_all(each).await?;
            shown.extend(differing.into_iter().zip(each));
        }
        Ok(shown)
    }

    async fn show_all(&self, channel: &ChannelType, all: Vec<PendingRender>) {
        let items: BTreeSet<&[u8]> =
            all.iter().flat_map(|it| &it.items).map(|(_, item)| &**item).collect();
        let items: Vec<&[u8]> = items.into_iter().collect();
        let parts = items.chunks(SHOWN_MAX).map(|it| self.run(channel, it, None, TOGETHER_MAX));
        let Ok(shown) = try_join_all(parts).await else { return };
        let shown: BTreeMap<_, _> =
            items.iter().copied().zip(shown.into_iter().flatten()).collect();
        let publication = |(offset, item): &Item| {
            let data = shown[&**item].clone();
            Publication::new(*offset, data)
        };
        let results: Vec<Vec<_>> =
            all.iter().map(|it| it.items.iter().map(publication).collect()).collect();
        for (waiting, publications) in all.into_iter().zip(results) {
            // The receiver may have gone.
            waiting.sender.send(publications).ok();
        }
    }

    async fn run(
        &self,
        channel: &ChannelType,
        items: &[&[u8]],
        reader: Option<Id>,
        timeout: Duration,
    ) -> Result<Vec<Box<RawValue>>, Problem> {
        let caller = match channel.view {
            View::Shared => Caller::Operator,
            View::PerReader => reader.map_or(Caller::Anyone, Caller::Account),
        };
        let scope = background_scope(caller, timeout);
        let shown = self.driver.run(&scope, async |cx| channel.show(items, &cx).await).await;
        shown.inspect_err(|problem| {
            tracing::debug!(channel.name, problem.detail, "rendering channel items failed");
        })
    }
}

/// Tries until it succeeds. None if the topic ends first, which it does when items cannot be shown for long.
async fn retry<T, F>(topic: &ChannelTopic, attempt: impl Fn() -> F) -> Option<T>
where
    F: Future<Output = Result<T, Problem>>,
{
    let begun = Instant::now();
    loop {
        if let Ok(done) = attempt().await {
            return Some(done);
        }
        if begun.elapsed() > SHOW_MAX {
            topic.silence();
        }
        if topic.end() {
            return None;
        }
        sleep(SHOW_PAUSE).await;
    }
}

/// The scope of a request that the node makes on its own: without idempotency key or trace, and not counted.
pub(crate) fn background_scope(caller: Caller, timeout: Duration) -> RequestScope {
    let (deadline, trace) = (Instant::now() + timeout, Trace::default());
    RequestScope { caller, key: None, deadline, trace, is_counted: false }
}

#[cfg(test)]
mod tests {

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn members_that_are_denied_or_unverified_get_nothing_more() {
        let (topic, ttl) = (Arc::new(ChannelTopic::new("c")), Duration::from_secs(5));
        let [kept, denied, unverified] = [1, 2, 3].map(|account| {
            let outbox = Arc::new(SendQueue::new(1_000));
            let membership = topic.join(&outbox, None).unwrap().membership;
            assert_eq!(membership.depend_on(Caller::Account(Id(account))).is_some(), account == 1);
            (membership, outbox)
        });
        sleep(ttl).await;
        topic.confirm(kept.0.number);
        topic.deny(denied.0.number);
        topic.remove_unverified(ttl);
        topic.show(&Value::Null);
        assert!(matches!(kept.1.take().await.unwrap()[..], [ChannelPush::State(_)]));
        assert!(matches!(denied.1.take().await.unwrap()[..], [ChannelPush::Denied { .. }]));
        assert!(matches!(unverified.1.take().await.unwrap()[..], [ChannelPush::Lost { .. }]));
    }
}
