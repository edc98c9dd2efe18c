//! Topic: a channel with at least one subscriber on this node.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use bytes::Bytes;
use cluster::request::Trace;
use entity::channel::{READERS_MAX, SHOWN_MAX, View};
use entity::{Caller, ChannelType, Id, Offset, Problem};
use futures::future::try_join_all;
use gateway::driver::{OperationDriver, RequestScope};
use serde_json::Value;
use serde_json::value::RawValue;
use tasks::Shared;
use tokio::sync::{Notify, oneshot};
use tokio::time::{Instant, sleep};

use super::outbox::{ChannelPush, OutboxClosed, SendQueue};
use super::publication::{ClientPublication, EncodedPush};

/// The topics that connections can join, by name.
pub(super) type TopicsByName = Shared<BTreeMap<Arc<str>, Arc<ChannelTopic>>>;

/// A channel with followers on this node.
#[derive(Debug)]
pub(super) struct ChannelTopic {
    /// The channel's name, as clients use it.
    pub(super) name: Arc<str>,
    state: Shared<TopicState>,
    /// Set under the lock of `state`, and read without it: a push to many members holds that for long.
    is_over: AtomicBool,
    /// Where it is listed until it ends.
    topics: Weak<TopicsByName>,
    /// Notified when the last subscriber leaves.
    left: Notify,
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
    /// Those accounts in order, each once. None after they have changed.
    distinct_readers: Option<Arc<[Id]>>,
    /// Whether a task reviews them.
    is_reviewed: bool,
    waiting: Vec<oneshot::Sender<Offset>>,
    numbers: u64,
}

/// The members for whom some items are reserved. Later members begin after those items.
#[derive(Default)]
pub(super) struct ItemReservation {
    last_member: u64,
    pub(super) member_count: usize,
    /// The accounts among them, each once, where items depend on the reader.
    pub(super) readers: Arc<[Id]>,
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
    pub(super) fn new(name: &str, topics: &Arc<TopicsByName>) -> Self {
        Self {
            name: name.into(),
            state: Shared::default(),
            is_over: AtomicBool::new(false),
            topics: Arc::downgrade(topics),
            left: Notify::new(),
        }
    }

    /// A connection joins; none if the topic is over.
    pub(super) fn join(
        self: &Arc<Self>,
        outbox: &Arc<SendQueue>,
        reader: Option<Id>,
    ) -> Option<TopicJoin> {
        let (sender, begins) = oneshot::channel();
        let number = self.state.with(|state| {
            if self.is_over() {
                return None;
            }
            state.numbers += 1;
            state.members.insert(state.numbers, Arc::clone(outbox));
            if let Some(reader) = reader {
                state.readers.insert(state.numbers, reader);
                if !probe::mutant!(NewReaderMissed) {
                    state.distinct_readers = None;
                }
            }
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

    /// Reserves the items up to a position for the current members.
    pub(super) fn reserve(&self, last: Offset) -> ItemReservation {
        self.state.with(|state| {
            state.position = state.position.max(Some(last));
            ItemReservation {
                last_member: state.numbers,
                member_count: state.members.len(),
                readers: state.distinct_readers(),
            }
        })
    }

    /// Pushes reserved items: each member gets those of its account, or else the common ones.
    pub(super) fn publish(
        &self,
        reservation: &ItemReservation,
        common: &[ChannelPush],
        own: &BTreeMap<Id, Vec<ChannelPush>>,
    ) {
        self.state.with(|state| {
            // Readers are members, and both are in the order of their numbers.
            let mut readers = state.readers.iter().peekable();
            for (number, outbox) in state.members.range(..=reservation.last_member) {
                let reader = readers.next_if(|it| it.0 == number);
                outbox.push_all(reader.and_then(|it| own.get(it.1)).map_or(common, Vec::as_slice));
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
            self.is_over.store(true, Ordering::Relaxed);
            state.waiting.clear();
            for outbox in state.members.values() {
                outbox.push(ChannelPush::Lost { channel: Arc::clone(&self.name) });
            }
        });
        self.unlist();
    }

    /// Leaves the list of topics, unless another topic has taken its place.
    fn unlist(&self) {
        let Some(topics) = self.topics.upgrade() else { return };
        topics.with(|topics| {
            if topics.get(&self.name).is_some_and(|it| std::ptr::eq(Arc::as_ptr(it), self)) {
                topics.remove(&self.name);
            }
        });
    }

    /// Handles a channel whose shard is silent on this node. Connections that follow it end, and their clients look for
    /// another node; those that are about to follow it learn that it cannot be read now.
    pub(super) fn silence(&self) {
        self.state.with(|state| {
            state.waiting.clear();
            if state.position.is_none() {
                return;
            }
            self.is_over.store(true, Ordering::Relaxed);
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
        self.is_over.load(Ordering::Relaxed)
    }

    /// Ends, if there are no followers.
    fn end(&self) -> bool {
        self.state.with(|state| self.is_over.fetch_or(state.members.is_empty(), Ordering::Relaxed));
        self.is_over()
    }
}

impl TopicState {
    fn distinct_readers(&mut self) -> Arc<[Id]> {
        if self.readers.is_empty() {
            return Arc::default();
        }
        Arc::clone(self.distinct_readers.get_or_insert_with(|| {
            let mut readers: Vec<Id> = self.readers.values().copied().collect();
            readers.sort_unstable();
            readers.dedup();
            readers.into()
        }))
    }

    fn remove(&mut self, number: u64, last: ChannelPush) {
        if let Some(outbox) = self.take_member(number) {
            outbox.push(last);
        }
    }

    fn take_member(&mut self, number: u64) -> Option<Arc<SendQueue>> {
        self.authorized.remove(&number);
        if self.readers.remove(&number).is_some() {
            self.distinct_readers = None;
        }
        self.members.remove(&number)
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
            state.take_member(self.number);
            state.members.is_empty()
        });
        if is_empty && self.topic.end() {
            self.topic.unlist();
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
pub(super) const TOGETHER_MAX: Duration = Duration::from_secs(1);

/// Pause before items that could not be shown are tried again.
const SHOW_PAUSE: Duration = Duration::from_millis(100);

/// An encoded item and its position.
pub(super) type PositionedItem = (Offset, Bytes);

/// Renders stream items into publications.
#[derive(Clone, Debug)]
pub(super) struct PublicationRenderer {
    driver: OperationDriver,
}

/// Results for a topic's items from rendering them together with those of other topics.
#[derive(Default)]
pub(super) struct SharedRendering<'a> {
    /// The common JSON of each item.
    pub(super) shown: Option<&'a [Arc<RawValue>]>,
    /// The topic's readers who do not get that.
    pub(super) differing: Option<Vec<Id>>,
}

/// The pushes for the members of a topic: the common ones, and those of the readers who differ.
pub(super) type TopicPushes = (Vec<ChannelPush>, BTreeMap<Id, Vec<ChannelPush>>);

impl PublicationRenderer {
    pub(super) fn new(driver: OperationDriver) -> Self {
        Self { driver }
    }

    /// Renders live items for the readers of a topic, as far as `shared` lacks them. None if the topic ends first.
    pub(super) async fn pushes(
        &self,
        topic: &ChannelTopic,
        channel: &ChannelType,
        (items, readers): (&[PositionedItem], &[Id]),
        shared: SharedRendering<'_>,
    ) -> Option<TopicPushes> {
        let SharedRendering { shown, mut differing } = shared;
        let push = |it: ClientPublication| ChannelPush::Item(it.line(&topic.name).into());
        let common = if let Some(shown) = shown {
            let shown = items.iter().zip(shown);
            shown
                .map(|(item, data)| push(ClientPublication::new(item.0, Arc::clone(data))))
                .collect()
        } else {
            let shown = Box::pin(retry(topic, || self.show(channel, items, None))).await?;
            shown.into_iter().map(push).collect()
        };
        if differing.as_deref().unwrap_or(readers).is_empty() {
            return Some((common, BTreeMap::new()));
        }
        // Only the first attempt relies on the shared rendering: access may change before the next.
        let attempt = || self.show_differing(channel, items, readers, differing.take());
        let own = Box::pin(retry(topic, attempt)).await?.into_iter();
        let own = own.map(|(reader, shown)| (reader, shown.into_iter().map(push).collect()));
        Some((common, own.collect()))
    }

    /// Shows items of one channel, for an account or for all readers.
    pub(super) async fn show(
        &self,
        channel: &ChannelType,
        items: &[PositionedItem],
        reader: Option<Id>,
    ) -> Result<Vec<ClientPublication>, Problem> {
        let encoded: Vec<&[u8]> = items.iter().map(|(_, item)| &**item).collect();
        let shown = self.run(channel, &encoded, reader, SHOW_MAX).await?;
        let offsets = items.iter().map(|(offset, _)| *offset);
        Ok(offsets.zip(shown).map(|(offset, data)| ClientPublication::new(offset, data)).collect())
    }

    /// The common JSON of each of some items, of any channels of one kind. Equal items are shown once. None if one of
    /// them cannot be shown now.
    pub(super) async fn show_together(
        &self,
        channel: &ChannelType,
        items: &[&[u8]],
    ) -> Option<Vec<Arc<RawValue>>> {
        let mut distinct = items.to_vec();
        distinct.sort_unstable();
        distinct.dedup();
        let parts = distinct.chunks(SHOWN_MAX).map(|it| self.run(channel, it, None, TOGETHER_MAX));
        let shown = try_join_all(parts).await.ok()?;
        let shown: Vec<Arc<RawValue>> = shown.into_iter().flatten().map(Arc::from).collect();
        items.iter().map(|it| shown.get(distinct.binary_search(it).ok()?).cloned()).collect()
    }

    /// The readers that need their own rendering. The items are consecutive ones of one stream, which a channel may
    /// rely on.
    pub(super) async fn differing(
        &self,
        channel: &ChannelType,
        items: &[PositionedItem],
        readers: &[Id],
        timeout: Duration,
    ) -> Result<Vec<Id>, Problem> {
        let encoded: Vec<&[u8]> = items.iter().map(|(_, item)| &**item).collect();
        let (scope, mut differing) = (background_scope(Caller::Anyone, timeout), Vec::new());
        for readers in readers.chunks(READERS_MAX).filter(|_| !probe::mutant!(LiveItemsUnchecked)) {
            let asked =
                self.driver.run(&scope, async |cx| channel.differing(&encoded, readers, &cx).await);
            differing.extend(asked.await?);
        }
        Ok(differing)
    }

    /// Shows live items for each of the readers who differ. The channel is queried for them unless they are `known`.
    async fn show_differing(
        &self,
        channel: &ChannelType,
        items: &[PositionedItem],
        readers: &[Id],
        known: Option<Vec<Id>>,
    ) -> Result<BTreeMap<Id, Vec<ClientPublication>>, Problem> {
        let differing = match known {
            Some(known) => known,
            None => self.differing(channel, items, readers, SHOW_MAX).await?,
        };
        let mut shown = BTreeMap::new();
        for readers in differing.chunks(READERS_MAX) {
            let each = readers.iter().map(|it| self.show(channel, items, Some(*it)));
            let each = try_join_all(each).await?;
            shown.extend(readers.iter().copied().zip(each));
        }
        Ok(shown)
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
async fn retry<T, F>(topic: &ChannelTopic, mut attempt: impl FnMut() -> F) -> Option<T>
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
    use probe::{Mutant, assert_kills};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn members_that_are_denied_or_unverified_get_nothing_more() {
        let topic = Arc::new(ChannelTopic::new("c", &Arc::default()));
        let ttl = Duration::from_secs(5);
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

    #[test]
    fn a_reservation_has_the_current_readers() {
        assert_kills(Mutant::NewReaderMissed, || {
            let topic = Arc::new(ChannelTopic::new("c", &Arc::default()));
            let outbox = Arc::new(SendQueue::new(1_000));
            let join = |account| topic.join(&outbox, Some(Id(account))).unwrap();
            let readers = || topic.reserve(Offset(1)).readers.to_vec();
            let [first, _second, _third] = [3, 2, 2].map(join);
            assert_eq!(readers(), [Id(2), Id(3)]);
            let _fourth = join(1);
            assert_eq!(readers(), [Id(1), Id(2), Id(3)]);
            drop(first);
            assert_eq!(readers(), [Id(1), Id(2)]);
        });
    }

    #[test]
    fn a_topic_ends_with_its_last_member_and_leaves_its_successor_listed() {
        let (topics, outbox) = (Arc::<TopicsByName>::default(), Arc::new(SendQueue::new(1_000)));
        let [(old, first), (_, second)] = [(); 2].map(|()| {
            let topic = Arc::new(ChannelTopic::new("c", &topics));
            topics.with(|it| it.insert(Arc::clone(&topic.name), Arc::clone(&topic)));
            let joined = topic.join(&outbox, None).unwrap();
            (topic, joined)
        });
        drop(first);
        assert!(old.join(&outbox, None).is_none());
        assert_eq!(topics.with(|it| it.len()), 1);
        drop(second);
        assert_eq!(topics.with(|it| it.len()), 0);
    }
}
