//! Item dispatcher: takes the items of followed streams to the members of their topics, in batches.
//!
//! A topic has a queue, and no task. The topics that got items from the same frames form a batch for each kind of
//! channel, which one task renders and pushes. A topic is in one batch at a time, which keeps its items in order. It
//! leaves the batch as soon as its own items are pushed.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::mem::{replace, take};
use std::sync::{Arc, Once};
use std::time::Duration;

use base::realtime::api::{ChannelName, JoinOrLeave};
use cluster::request::ShardFailure;
use cluster::stream::StreamId;
use cluster::trace::{Span, SpanKind};
use entity::channel::SHOWN_MAX;
use entity::{ChannelType, Data, Id, Offset};
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use runtime::client::Client;
use runtime::follow::follower::READER_ITEMS_MAX;
use runtime::follow::{StreamReader, StreamReaderEvent};
use serde_json::value::RawValue;
use tasks::Shared;
use tokio::sync::Notify;
use tokio::time::sleep;

use super::outbox::ChannelPush;
use super::publication::{ClientPublication, EncodedPush, PushContent};
use super::sessions;
use super::topic::{
    ChannelTopic, ItemReservation, PositionedItem, PublicationRenderer, SharedRendering,
    TOGETHER_MAX,
};

/// The supervisor's name for the tasks of channels.
pub(super) const TASKS: &str = "channels";

/// Most topics of a batch: a larger one would keep its thread from other tasks, and leave other threads idle.
const BATCH_TOPICS_MAX: usize = 256;

/// Fewest members for which a topic pauses after a push. Writing to this many sockets takes about a millisecond.
const PAUSE_MEMBERS_MIN: usize = 200;

/// Pause for each member: the time of one write to a socket, and as long again.
const PAUSE_PER_MEMBER: Duration = Duration::from_micros(10);

/// Longest pause, since it delays the next item.
const PAUSE_MAX: Duration = Duration::from_millis(20);

/// How often a pause checks for a burst of items, which would overflow the queue.
const PAUSE_STEP: Duration = Duration::from_millis(4);

/// Events for which an idle topic keeps room.
const IDLE_CAPACITY: usize = 4;

/// The source of a stream's items.
#[derive(Clone, Debug)]
pub(super) enum ItemSource {
    /// Items of a service, which renders them.
    Service(Arc<ChannelType>),
    /// Items of a service, which renders them for the one account that may follow the channel.
    Owned(Arc<ChannelType>, Box<Id>),
    /// Publications of a channel in a namespace.
    Namespace(ChannelName),
    /// Joins and leaves of such a channel.
    Presence,
    /// Events of an actor's sessions.
    Sessions,
}

/// Delivers the items of all topics of a node.
#[derive(Debug)]
pub(super) struct ItemDispatcher {
    client: Client,
    renderer: PublicationRenderer,
    ready: Arc<ReadyTopics>,
    /// The first subscriber starts the task, so that it runs on the runtime of the sessions.
    start: Once,
}

/// The topics that have events, and are in no batch.
#[derive(Debug, Default)]
struct ReadyTopics {
    queues: Shared<Vec<Arc<TopicQueue>>>,
    added: Notify,
}

/// The events of a stream that wait for its topic.
struct TopicQueue {
    topic: Arc<ChannelTopic>,
    stream: StreamId,
    source: ItemSource,
    state: Shared<TopicQueueState>,
}

#[derive(Default)]
struct TopicQueueState {
    events: VecDeque<StreamReaderEvent>,
    /// Whether the topic is ready or in a batch.
    is_scheduled: bool,
}

/// The follower's end of a topic's queue.
struct TopicReader {
    queue: Arc<TopicQueue>,
    ready: Arc<ReadyTopics>,
}

/// A topic in a batch. If it is dropped unfinished, also by a panic, the topic ends and its members subscribe again.
struct TopicTurn {
    queue: Arc<TopicQueue>,
    items: Vec<PositionedItem>,
    reservation: ItemReservation,
    /// Whether the topic ends after these items.
    is_last: bool,
    is_finished: bool,
}

impl ItemDispatcher {
    pub(super) fn new(client: Client, renderer: PublicationRenderer) -> Self {
        Self { client, renderer, ready: Arc::default(), start: Once::new() }
    }

    /// Delivers the items of a stream to a topic, until that is over.
    pub(super) fn follow(
        self: &Arc<Self>,
        topic: Arc<ChannelTopic>,
        stream: &StreamId,
        source: ItemSource,
    ) -> Result<(), ShardFailure> {
        self.start.call_once(|| {
            let dispatcher = Arc::clone(self);
            self.client.supervisor().keep(TASKS, move || Arc::clone(&dispatcher).run());
        });
        let queue = TopicQueue { topic, stream: stream.clone(), source, state: Shared::default() };
        let reader = TopicReader { queue: Arc::new(queue), ready: Arc::clone(&self.ready) };
        self.client.follower().read_into(stream, reader)
    }

    /// Starts a task for each batch: one that waits for a shard, or panics, must not hold up the next.
    async fn run(self: Arc<Self>) {
        loop {
            let mut queues = self.ready.queues.with(take);
            queues.sort_by_key(|it| it.kind());
            let kinds = queues.chunk_by(|one, other| one.kind() == other.kind());
            for batch in kinds.flat_map(|it| it.chunks(BATCH_TOPICS_MAX)) {
                let turns = batch.iter().cloned().map(TopicTurn::new).collect();
                self.client.supervisor().spawn(TASKS, Arc::clone(&self).deliver(turns));
            }
            drop(queues);
            self.ready.added.notified().await;
            if probe::buggify!(DispatchLate) {
                sleep(Duration::from_millis(100)).await;
            }
        }
    }

    /// Delivers the waiting items of topics of one kind.
    async fn deliver(self: Arc<Self>, mut turns: Vec<TopicTurn>) {
        turns.iter_mut().for_each(TopicTurn::take_items);
        for turn in turns.extract_if(.., |it| it.items.is_empty()) {
            turn.finish(&self.ready);
        }
        if probe::buggify!(RenderingLate) {
            sleep(Duration::from_millis(100)).await;
        }
        let Some(channel) = turns.first().and_then(|it| it.queue.channel()).cloned() else {
            return run_all(turns.into_iter().map(|it| self.publish_stored(it))).await;
        };

        let groups = group_by_items(turns);
        let items: Vec<&[u8]> = groups.iter().flat_map(|it| it[0].encoded()).collect();
        let shown = self.renderer.show_together(&channel, &items).await;

        let mut end = 0;
        let groups = groups.into_iter().map(|group| {
            let begin = end;
            end += group[0].items.len();
            self.publish_group(&channel, group, shown.as_ref().map(|it| &it[begin..end]))
        });
        run_all(groups).await;
    }

    /// Publishes to topics that have the same items, with one query for the readers who differ. Whatever else a topic
    /// needs is rendered for it alone, so that it waits for no shard of another topic's reader.
    async fn publish_group(
        &self,
        channel: &ChannelType,
        mut turns: Vec<TopicTurn>,
        shown: Option<&[Arc<RawValue>]>,
    ) {
        if turns.len() == 1 {
            let shared = SharedRendering { shown, differing: None };
            return self.publish_rendered(channel, turns.remove(0), shared).await;
        }
        probe::sometimes!(TopicsGrouped);
        let mut differing = None;
        if shown.is_some() {
            let mut readers: Vec<Id> =
                turns.iter().flat_map(|it| &*it.reservation.readers).copied().collect();
            readers.sort_unstable();
            readers.dedup();
            let asked = self.renderer.differing(channel, &turns[0].items, &readers, TOGETHER_MAX);
            differing = asked.await.ok().map(BTreeSet::from_iter);
        }
        let each = turns.into_iter().map(|turn| {
            let readers = turn.reservation.readers.iter().copied();
            let differing =
                differing.as_ref().map(|all| readers.filter(|it| all.contains(it)).collect());
            self.publish_rendered(channel, turn, SharedRendering { shown, differing })
        });
        run_all(each).await;
    }

    /// Publishes items of a service.
    async fn publish_rendered(
        &self,
        channel: &ChannelType,
        turn: TopicTurn,
        shared: SharedRendering<'_>,
    ) {
        let TopicTurn { queue, items, reservation, .. } = &turn;
        let pushes =
            self.renderer.pushes(&queue.topic, channel, (items, &*reservation.readers), shared);
        let Some((common, mut own)) = pushes.await else { return };
        let common = queue.owner().and_then(|it| own.remove(&it)).unwrap_or(common);
        queue.topic.publish(reservation, &common, &own);
        self.record_spans(&queue.stream, items);
        turn.pause_and_finish(&self.ready).await;
    }

    /// Publishes items that need no rendering: those of a channel in a namespace, or of sessions.
    async fn publish_stored(&self, turn: TopicTurn) {
        let TopicQueue { topic, source, .. } = &*turn.queue;
        let push = |(offset, item): &PositionedItem| {
            Some(if matches!(source, ItemSource::Presence) {
                let content = PushContent::Presence(JoinOrLeave::decode(item).ok()?.into());
                ChannelPush::Presence(EncodedPush::new(&topic.name, *offset, content).into())
            } else {
                ChannelPush::Item(ClientPublication::stored(*offset, item).line(&topic.name).into())
            })
        };
        let pushes = if matches!(source, ItemSource::Sessions) {
            sessions::pushes(&topic.name, &turn.items, &turn.reservation.readers)
        } else {
            turn.items.iter().map(push).collect::<Option<_>>().map(|it| (it, BTreeMap::new()))
        };
        let Some((common, own)) = pushes else { return };
        topic.publish(&turn.reservation, &common, &own);
        turn.pause_and_finish(&self.ready).await;
    }

    /// Records a span for each item of a sampled command: from its handling until the sockets have it in their queues.
    fn record_spans(&self, stream: &StreamId, items: &[PositionedItem]) {
        let (client, tracer) = (&self.client, self.client.tracer());
        for (trace, at) in items.iter().filter_map(|(offset, _)| tracer.cause_of(stream, *offset)) {
            let span = tracer.begin(trace, "send to sockets".to_owned(), SpanKind::Producer, at);
            tracer.record([Span { end: client.now().max(at), ..span }]);
        }
    }
}

/// Runs futures concurrently.
fn run_all<F: Future<Output = ()>>(
    futures: impl Iterator<Item = F>,
) -> futures::stream::Collect<FuturesUnordered<F>, ()> {
    futures.collect::<FuturesUnordered<F>>().collect()
}

/// Groups the topics whose items are the same, in the same order. Their offsets may differ.
fn group_by_items(mut turns: Vec<TopicTurn>) -> Vec<Vec<TopicTurn>> {
    turns.sort_by(|one, other| one.encoded().cmp(other.encoded()));
    let mut groups: Vec<Vec<TopicTurn>> = Vec::new();
    for turn in turns {
        let is_same = |first: &TopicTurn| {
            first.encoded().eq(turn.encoded())
                || probe::mutant!(UnequalItemsGrouped) && first.items.len() == turn.items.len()
        };
        match groups.last_mut().filter(|it| is_same(&it[0])) {
            Some(group) => group.push(turn),
            None => groups.push(vec![turn]),
        }
    }
    groups
}

impl ReadyTopics {
    fn add(&self, queue: &Arc<TopicQueue>) {
        let is_first = self.queues.with(|queues| {
            queues.push(Arc::clone(queue));
            queues.len() == 1
        });
        if is_first {
            self.added.notify_one();
        }
    }
}

impl TopicQueue {
    /// The channel that renders the items, if they need that.
    fn channel(&self) -> Option<&Arc<ChannelType>> {
        match &self.source {
            ItemSource::Service(channel) | ItemSource::Owned(channel, _) => Some(channel),
            ItemSource::Namespace(_) | ItemSource::Presence | ItemSource::Sessions => None,
        }
    }

    fn kind(&self) -> Option<&'static str> {
        self.channel().map(|it| it.name)
    }

    fn owner(&self) -> Option<Id> {
        if let ItemSource::Owned(_, owner) = &self.source { Some(**owner) } else { None }
    }
}

impl TopicReader {
    /// Queues an event, unless the topic is over or `events_max` wait already.
    fn push(&self, event: StreamReaderEvent, events_max: usize) -> bool {
        let was_scheduled = self.queue.state.with(|state| {
            if self.is_closed() || state.events.len() >= events_max {
                return None;
            }
            state.events.push_back(event);
            Some(replace(&mut state.is_scheduled, true))
        });
        if was_scheduled.is_some_and(|it| !it || probe::mutant!(TopicInTwoBatches)) {
            self.ready.add(&self.queue);
        }
        was_scheduled.is_some()
    }
}

impl StreamReader for TopicReader {
    fn offer(&self, event: StreamReaderEvent) -> bool {
        self.push(event, probe::knob!(ReaderItems, READER_ITEMS_MAX))
    }

    fn is_closed(&self) -> bool {
        self.queue.topic.is_over()
    }
}

impl Drop for TopicReader {
    /// The topic is disconnected: all that follows the queued items is a gap.
    fn drop(&mut self) {
        self.push(StreamReaderEvent::Gap(Offset::MAX), usize::MAX);
    }
}

impl TopicTurn {
    fn new(queue: Arc<TopicQueue>) -> Self {
        let (items, reservation) = Default::default();
        Self { queue, items, reservation, is_last: false, is_finished: false }
    }

    /// Handles waiting events, and reserves up to [`SHOWN_MAX`] items for the current members.
    fn take_items(&mut self) {
        let TopicQueue { topic, state, .. } = &*self.queue;
        while self.items.len() < SHOWN_MAX && !self.is_last {
            match state.with(|it| it.events.pop_front()) {
                Some(StreamReaderEvent::Begin(position)) => topic.begin(position),
                Some(StreamReaderEvent::Item(offset, item)) => self.items.push((offset, item)),
                Some(StreamReaderEvent::Silence) => topic.silence(),
                // Clients find out what is missing when they return.
                Some(StreamReaderEvent::Gap(_)) => self.is_last = true,
                None => break,
            }
        }
        if topic.is_over() {
            self.items.clear();
            self.is_last = true;
        }
        if let Some(last) = self.items.iter().map(|it| it.0).max() {
            self.reservation = topic.reserve(last);
            if let Some(owner) = self.queue.owner() {
                self.reservation.readers = Arc::from([owner]);
            }
        }
    }

    fn encoded(&self) -> impl Iterator<Item = &[u8]> {
        self.items.iter().map(|(_, item)| &**item)
    }

    /// Finishes after a push. A large topic pauses first, so that the next items share a write to each socket, until
    /// enough of them wait.
    async fn pause_and_finish(self, ready: &ReadyTopics) {
        let count = self.reservation.member_count;
        if count >= probe::knob!(PauseMembers, PAUSE_MEMBERS_MIN) {
            probe::sometimes!(TopicPaused);
            let pause = PAUSE_PER_MEMBER.saturating_mul(count.try_into().unwrap_or(u32::MAX));
            let mut left = pause.min(PAUSE_MAX);
            while !left.is_zero() && self.queue.state.with(|it| it.events.len() < SHOWN_MAX) {
                // Boxed, so that the turns of small topics do not carry a timer.
                Box::pin(sleep(left.min(PAUSE_STEP))).await;
                left = left.saturating_sub(PAUSE_STEP);
            }
        }
        self.finish(ready);
    }

    /// Leaves the batch. The topic is ready again if events have come meanwhile.
    fn finish(mut self, ready: &ReadyTopics) {
        if self.is_last {
            return;
        }
        self.is_finished = true;
        let has_events = self.queue.state.with(|state| {
            state.is_scheduled = !state.events.is_empty();
            if !state.is_scheduled {
                state.events.shrink_to(IDLE_CAPACITY);
            }
            state.is_scheduled
        });
        if has_events {
            ready.add(&self.queue);
        }
    }
}

impl Drop for TopicTurn {
    fn drop(&mut self) {
        if !self.is_finished {
            self.queue.topic.lose();
        }
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use entity::EntityAddress;
    use tokio::time::Instant;

    use super::*;
    use crate::channels::SendQueue;
    use crate::channels::topic::TopicJoin;

    /// A topic with some members, which has begun.
    fn reader(ready: &Arc<ReadyTopics>, member_count: usize) -> (TopicReader, Vec<TopicJoin>) {
        let topic = Arc::new(ChannelTopic::new("c", &Arc::default()));
        let outbox = Arc::new(SendQueue::new(1_000));
        let members = (0..member_count).map(|_| topic.join(&outbox, None).unwrap()).collect();
        let stream = StreamId { entity: EntityAddress { kind: 1, key: Vec::new() }, stream: 1 };
        let (source, state) = (ItemSource::Presence, Shared::default());
        let queue = Arc::new(TopicQueue { topic, stream, source, state });
        let reader = TopicReader { queue, ready: Arc::clone(ready) };
        assert!(reader.offer(StreamReaderEvent::Begin(Offset(0))));
        (reader, members)
    }

    fn item(offset: u64, text: &'static str) -> StreamReaderEvent {
        StreamReaderEvent::Item(Offset(offset), Bytes::from(text))
    }

    fn batch(ready: &ReadyTopics) -> Vec<TopicTurn> {
        let mut turns: Vec<_> = ready.queues.with(take).into_iter().map(TopicTurn::new).collect();
        turns.iter_mut().for_each(TopicTurn::take_items);
        turns
    }

    #[test]
    fn a_topic_is_in_one_batch_at_a_time() {
        let ready = Arc::default();
        let (reader, _members) = reader(&ready, 1);
        reader.offer(item(1, "a"));
        let first = batch(&ready).remove(0);
        reader.offer(item(2, "b"));
        assert!(batch(&ready).is_empty());
        first.finish(&ready);
        let second = batch(&ready).remove(0);
        assert_eq!(second.items, [(Offset(2), Bytes::from("b"))]);
        drop(second);
        assert!(reader.is_closed(), "its item was not pushed");
    }

    #[test]
    fn a_topic_that_falls_behind_ends_after_its_queued_items() {
        let ready = Arc::default();
        let (reader, _members) = reader(&ready, 1);
        let topic = Arc::clone(&reader.queue.topic);
        let queued = (1..2_000).take_while(|it| reader.offer(item(*it, "a"))).count();
        assert_eq!(queued, READER_ITEMS_MAX - 1);
        drop(reader);
        let mut taken = 0;
        while let Some(turn) = batch(&ready).pop() {
            taken += turn.items.len();
            turn.finish(&ready);
        }
        assert_eq!((taken, topic.is_over()), (queued, true));
    }

    #[test]
    fn only_topics_with_the_same_items_are_grouped() {
        let ready = Arc::default();
        let _topics = [&["a", "b"][..], &["a"], &["b", "a"], &["ab"], &["a", "b"]].map(|texts| {
            let (reader, members) = reader(&ready, 1);
            assert!(texts.iter().zip(1..).all(|(text, offset)| reader.offer(item(offset, text))));
            (reader, members)
        });
        let sizes: Vec<_> = group_by_items(batch(&ready)).iter().map(Vec::len).collect();
        assert_eq!(sizes, [1, 2, 1, 1]);
    }

    #[tokio::test(start_paused = true)]
    async fn large_topics_pause_unless_they_are_behind() {
        for (members, items, millis) in [(199, 1, 0), (300, 1, 3), (3_000, 1, 20), (300, 200, 0)] {
            let (ready, begun) = (Arc::default(), Instant::now());
            let (reader, _members) = reader(&ready, members);
            assert!((1..=items).all(|it| reader.offer(item(it, "a"))));
            batch(&ready).remove(0).pause_and_finish(&ready).await;
            assert_eq!(begun.elapsed().as_millis(), millis, "{members} members, {items} items");
        }
    }
}
