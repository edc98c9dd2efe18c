//! Subscribers of a shard, as its leader tracks them. In memory only: a new leader begins without any.

use std::collections::{BTreeMap, BTreeSet};
use std::iter::repeat_n;
use std::time::Duration;

use cluster::executor::ExecutorInput;
use cluster::limits::FOLLOWED_MAX;
use cluster::stream::{ChangeMark, CommittedStreamItem, StreamId};
use cluster::trace::is_causes;
use cluster::transport::NodeId;
use entity::{Offset, data};
use tasks::Moment;

/// How long invalidations are batched. Stream items are sent at once, together with the pending invalidations.
const GATHERED: Duration = Duration::from_millis(50);

/// Size above which a frame is closed, in bytes.
const FRAME_BYTES: usize = 256 * 1024;

/// Silence after which a node's subscriptions are dropped.
const SILENCE_MAX: Duration = Duration::from_secs(5);

/// The nodes that follow a shard, and their pending notifications.
#[derive(Default)]
pub(crate) struct ShardSubscribers {
    seats: BTreeMap<NodeId, ShardSubscriber>,
    streams: BTreeMap<StreamId, BTreeSet<NodeId>>,
    /// How many streams are followed, each counted once for every node.
    followed: usize,
}

struct ShardSubscriber {
    session: u64,
    /// Number of the last poll.
    asked: u64,
    /// Number of the last frame.
    number: u64,
    heard: Moment,
    /// Closed, and not sent yet.
    ready: Vec<ShardUpdateFrame>,
    changed: BTreeSet<ChangeMark>,
    published: Vec<FollowedItem>,
    bytes: usize,
    /// When the open frame is due to be sent.
    due: Option<Moment>,
}

impl ShardSubscribers {
    /// Handles a subscriber's poll. Returns the input for the executor; none if the session is unknown, or the poll is
    /// stale or exceeds the limits.
    pub(crate) fn watch(
        &mut self,
        node: NodeId,
        watch: &SubscriberPoll,
        now: Moment,
    ) -> Option<Vec<ExecutorInput>> {
        let mut inputs = self.leave_the_silent(now);
        let known = self.seats.get(&node).filter(|it| it.session == watch.session);
        let (is_known, asked) = (known.is_some(), known.map_or(0, |it| it.asked));
        let is_next = if is_known { watch.number > asked } else { watch.number == 1 };
        if !is_next || self.followed + watch.follow.len() > FOLLOWED_MAX {
            return None;
        }
        if !is_known {
            inputs.extend(self.leave(node));
            if self.seats.is_empty() {
                inputs.push(ExecutorInput::ReportChanges(true));
            }
            self.seats.insert(node, ShardSubscriber::new(watch.session, now));
        }
        if let Some(seat) = self.seats.get_mut(&node) {
            (seat.heard, seat.asked) = (now, watch.number);
        }
        inputs.extend(watch.unfollow.iter().filter_map(|it| self.unfollow(node, it)));
        inputs.extend(watch.follow.iter().filter_map(|it| self.follow(node, it)));
        Some(inputs)
    }

    fn follow(&mut self, node: NodeId, stream: &StreamId) -> Option<ExecutorInput> {
        let nodes = self.streams.entry(stream.clone()).or_default();
        let is_first = nodes.is_empty();
        self.followed += usize::from(nodes.insert(node));
        is_first.then(|| ExecutorInput::Follow(stream.clone()))
    }

    fn unfollow(&mut self, node: NodeId, stream: &StreamId) -> Option<ExecutorInput> {
        let nodes = self.streams.get_mut(stream)?;
        self.followed -= usize::from(nodes.remove(&node));
        if !nodes.is_empty() {
            return None;
        }
        self.streams.remove(stream);
        Some(ExecutorInput::Unfollow(stream.clone()))
    }

    /// Removes a node's subscriptions.
    fn leave(&mut self, node: NodeId) -> Vec<ExecutorInput> {
        if self.seats.remove(&node).is_none() {
            return Vec::new();
        }
        let followed = self.streams.iter().filter(|(_, nodes)| nodes.contains(&node));
        let followed: Vec<_> = followed.map(|(stream, _)| stream.clone()).collect();
        let mut inputs: Vec<_> =
            followed.iter().filter_map(|stream| self.unfollow(node, stream)).collect();
        if self.seats.is_empty() {
            inputs.push(ExecutorInput::ReportChanges(false));
        }
        inputs
    }

    fn leave_the_silent(&mut self, now: Moment) -> Vec<ExecutorInput> {
        let silence = probe::knob!(FollowerSilence, SILENCE_MAX);
        let is_silent = |(_, seat): &(&NodeId, &ShardSubscriber)| now - seat.heard > silence;
        let silent: Vec<_> = self.seats.iter().filter(is_silent).map(|(node, _)| *node).collect();
        silent.into_iter().flat_map(|node| self.leave(node)).collect()
    }

    /// Queues a committed stream item for its subscribers.
    pub(crate) fn published(&mut self, publication: CommittedStreamItem, now: Moment) {
        let CommittedStreamItem { of, offset, item } = publication;
        if is_causes(&of) {
            for seat in self.seats.values_mut() {
                seat.publish(FollowedItem { of: of.clone(), offset, item: item.to_vec() }, now);
            }
            return;
        }
        let Some(nodes) = self.streams.get(&of) else { return };
        for (node, of) in nodes.iter().zip(repeat_n(of, nodes.len())) {
            if let Some(seat) = self.seats.get_mut(node) {
                seat.publish(FollowedItem { of, offset, item: item.to_vec() }, now);
            }
        }
    }

    /// Queues the invalidation of an entity.
    pub(crate) fn changed(&mut self, mark: ChangeMark, now: Moment) {
        for seat in self.seats.values_mut() {
            seat.changed.insert(mark);
            let due = now + probe::knob!(GatheredFor, GATHERED);
            seat.due = Some(seat.due.map_or(due, |before| before.min(due)));
        }
    }

    /// Takes the frames that are due.
    pub(crate) fn leaving(&mut self, now: Moment) -> Vec<(NodeId, ShardUpdateFrame)> {
        let mut frames = Vec::new();
        for (node, seat) in &mut self.seats {
            if seat.due.is_some_and(|due| due <= now) {
                seat.close();
            }
            frames.extend(seat.ready.drain(..).map(|frame| (*node, frame)));
        }
        frames
    }

    /// Closes a node's open frame, if the session is still current. Returns the number of the last frame.
    pub(crate) fn close(&mut self, node: NodeId, session: u64) -> Option<u64> {
        let seat = self.seats.get_mut(&node).filter(|it| it.session == session)?;
        seat.close();
        Some(seat.number)
    }

    /// When the next frame is due.
    pub(crate) fn due(&self) -> Option<Moment> {
        self.seats.values().filter_map(|it| it.due).min()
    }
}

impl ShardSubscriber {
    fn new(session: u64, heard: Moment) -> Self {
        Self {
            session,
            asked: 0,
            number: 0,
            heard,
            ready: Vec::new(),
            changed: BTreeSet::new(),
            published: Vec::new(),
            bytes: 0,
            due: None,
        }
    }

    fn publish(&mut self, item: FollowedItem, now: Moment) {
        self.bytes += item.item.len() + item.of.entity.key.len();
        self.published.push(item);
        self.due = Some(now);
        if self.bytes > probe::knob!(FrameBytes, FRAME_BYTES) {
            self.close();
        }
    }

    fn close(&mut self) {
        self.due = None;
        if self.changed.is_empty() && self.published.is_empty() {
            return;
        }
        self.number += 1;
        self.bytes = 0;
        let changed = std::mem::take(&mut self.changed).into_iter().map(|it| it.0).collect();
        let published = std::mem::take(&mut self.published);
        let (session, number) = (self.session, self.number);
        self.ready.push(ShardUpdateFrame { session, number, changed, published });
    }
}

// Messages between the leader of a shard and its subscribers.

/// A subscriber's poll: updates its subscriptions, and checks that it has missed no frame.
#[data(json)]
pub struct SubscriberPoll {
    /// A node starts a new session whenever it may have missed something.
    pub session: u64,
    /// Sequence number in the session; 1 opens it. A stale poll is ignored.
    pub number: u64,
    /// Streams to subscribe to.
    pub follow: Vec<StreamId>,
    /// Streams to unsubscribe from.
    pub unfollow: Vec<StreamId>,
}

/// Response to a poll. It proves that the sender led the shard at some moment after the poll was sent.
#[data(json)]
pub struct SubscriberPollResponse {
    /// Number of the last frame of this session: everything that had committed is in it, or in one
    /// before it.
    pub sent: u64,
    /// Position of the last item of each stream that was asked for, in order.
    pub lasts: Vec<Offset>,
}

/// A batch of invalidations and stream items for one subscriber.
#[data(json)]
pub struct ShardUpdateFrame {
    pub session: u64,
    /// Counts the frames of the session from 1.
    pub number: u64,
    /// Marks of entities that have changed.
    pub changed: Vec<u32>,
    /// New items, in the order of each stream.
    pub published: Vec<FollowedItem>,
}

/// An item of a stream.
#[data(json)]
pub struct FollowedItem {
    pub of: StreamId,
    pub offset: Offset,
    /// The encoded item.
    pub item: Vec<u8>,
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use entity::EntityAddress;
    use tasks::{ClockDrift, NodeContext};

    use super::*;

    fn stream(key: &str) -> StreamId {
        StreamId { entity: EntityAddress { kind: 1, key: key.into() }, stream: 1 }
    }

    fn watch(session: u64, number: u64, follow: &[&str], unfollow: &[&str]) -> SubscriberPoll {
        let streams = |keys: &[&str]| keys.iter().map(|it| stream(it)).collect();
        SubscriberPoll { session, number, follow: streams(follow), unfollow: streams(unfollow) }
    }

    fn item(key: &str, offset: u64) -> CommittedStreamItem {
        CommittedStreamItem {
            of: stream(key),
            offset: Offset(offset),
            item: Bytes::from_static(b"item"),
        }
    }

    fn described(inputs: Option<Vec<ExecutorInput>>) -> Vec<String> {
        let text = |input: &ExecutorInput| match input {
            ExecutorInput::Follow(it) => format!("+{}", String::from_utf8_lossy(&it.entity.key)),
            ExecutorInput::Unfollow(it) => format!("-{}", String::from_utf8_lossy(&it.entity.key)),
            ExecutorInput::ReportChanges(is_on) => format!("changes {is_on}"),
            ExecutorInput::Request { .. }
            | ExecutorInput::Envelope(_)
            | ExecutorInput::Acknowledged { .. }
            | ExecutorInput::Splits { .. }
            | ExecutorInput::Redirected(_) => {
                unreachable!("an audience sends nothing")
            }
        };
        inputs.expect("the session is known").iter().map(text).collect()
    }

    const A: NodeId = NodeId(1);
    const B: NodeId = NodeId(2);

    #[tokio::test(start_paused = true)]
    async fn the_executor_is_notified_of_first_and_last_subscriber() {
        let context = NodeContext::new(1, ClockDrift::default());
        let (mut audience, now) = (ShardSubscribers::default(), context.now());
        assert!(audience.watch(A, &watch(7, 2, &[], &[]), now).is_none(), "not known");
        let first = audience.watch(A, &watch(7, 1, &["x", "y"], &[]), now);
        assert_eq!(described(first), ["changes true", "+x", "+y"]);
        assert!(audience.watch(A, &watch(7, 1, &["x"], &[]), now).is_none(), "again");
        assert_eq!(described(audience.watch(A, &watch(7, 2, &["x"], &[]), now)), [""; 0]);
        assert_eq!(described(audience.watch(B, &watch(3, 1, &["x"], &[]), now)), [""; 0]);
        assert_eq!(described(audience.watch(A, &watch(7, 4, &[], &["x", "y"]), now)), ["-y"]);
        assert!(audience.watch(A, &watch(7, 3, &["x"], &[]), now).is_none(), "it comes late");
        assert_eq!(described(audience.watch(B, &watch(4, 1, &["z"], &[]), now)), ["-x", "+z"]);
        context.sleep(SILENCE_MAX * 2).await;
        let last = audience.watch(A, &watch(8, 1, &[], &[]), context.now());
        assert_eq!(described(last), ["-z", "changes false", "changes true"]);
        assert_eq!(audience.followed, 0);
    }

    #[tokio::test(start_paused = true)]
    async fn items_leave_at_once_and_changes_together() {
        let context = NodeContext::new(1, ClockDrift::default());
        let (mut audience, now) = (ShardSubscribers::default(), context.now());
        audience.watch(A, &watch(7, 1, &["x"], &[]), now);
        audience.watch(B, &watch(8, 1, &[], &[]), now);
        audience.changed(ChangeMark(5), now);
        assert_eq!(audience.leaving(now), []);
        audience.published(item("x", 1), now);
        audience.published(item("y", 1), now);
        let frames = audience.leaving(now);
        let [(A, ShardUpdateFrame { session: 7, number: 1, changed, published })] = &frames[..]
        else {
            panic!("{frames:?}")
        };
        assert_eq!((&changed[..], published.len()), (&[5][..], 1));
        context.sleep_until(audience.due().unwrap()).await;
        let frames = audience.leaving(context.now());
        assert!(matches!(&frames[..], [(B, ShardUpdateFrame { number: 1, .. })]), "{frames:?}");
        assert_eq!(audience.close(A, 7), Some(1));
        assert_eq!(audience.close(A, 6), None, "the session of another life");
    }

    #[tokio::test(start_paused = true)]
    async fn long_frames_are_split() {
        let context = NodeContext::new(1, ClockDrift::default());
        let (mut audience, now) = (ShardSubscribers::default(), context.now());
        audience.watch(A, &watch(7, 1, &["x"], &[]), now);
        for offset in 1..=9 {
            let long = Bytes::from(vec![0; 60_000]);
            audience.published(CommittedStreamItem { item: long, ..item("x", offset) }, now);
        }
        let counts: Vec<_> =
            audience.leaving(now).iter().map(|(_, it)| it.published.len()).collect();
        assert_eq!(counts, [5, 4]);
    }
}
