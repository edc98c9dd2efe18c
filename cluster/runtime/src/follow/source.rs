//! Subscription to one shard: received items, gaps to read again, and how long cached answers stay
//! valid.

use std::collections::{BTreeMap, BTreeSet};
use std::iter::repeat_n;
use std::time::Duration;

use bytes::Bytes;
use cluster::stream::{ChangeMark, POSITIONS_MAX, StreamId, StreamPage};
use entity::Offset;
use tasks::Moment;
use tokio::sync::mpsc;

use super::subscribers::{FollowedItem, ShardUpdateFrame, SubscriberPoll, SubscriberPollResponse};

/// How long a shard's change notifications are trusted after a poll that found nothing missing.
pub(crate) const TRUST: Duration = Duration::from_secs(1);

/// Readers are notified when a shard has not confirmed for this long that nothing was missed. Longer
/// than an election takes.
const SILENCE: Duration = Duration::from_secs(5);

/// Time without readers and queries after which a shard is no longer followed.
const IDLE_MAX: Duration = Duration::from_secs(10);

/// Most out-of-order frames that are buffered.
const EARLY_MAX: usize = 256;

/// State of the subscription to one shard.
pub(crate) struct FollowedShard {
    session: u64,
    /// Polls sent in this session.
    asked: u64,
    is_open: bool,
    /// Frames up to this number have arrived without a gap.
    received: u64,
    early: BTreeMap<u64, ShardUpdateFrame>,
    /// The last frame that the leader says it has sent, and when this node learned that.
    promised: Option<(u64, Moment)>,
    trusted: Option<Moment>,
    /// When the subscription was last known to be complete, and whether readers were notified of the silence since.
    whole: Moment,
    is_silent: bool,
    streams: BTreeMap<StreamId, FollowedStream>,
    /// Whether a stream may still lack the leader's confirmation.
    has_new: bool,
    unfollow: BTreeSet<StreamId>,
    wanted: Moment,
}

impl FollowedShard {
    /// `session` must not have been used by an earlier run of the node, or by an earlier subscription to the shard:
    /// answers cached under it would be trusted.
    pub(crate) fn new(session: u64, now: Moment) -> Self {
        Self {
            session: if probe::mutant!(CacheSessionReused) { 0 } else { session },
            asked: 0,
            is_open: false,
            received: 0,
            early: BTreeMap::new(),
            promised: None,
            trusted: None,
            whole: now,
            is_silent: false,
            streams: BTreeMap::new(),
            has_new: false,
            unfollow: BTreeSet::new(),
            wanted: now,
        }
    }

    /// Adds a reader of a stream.
    pub(crate) fn read(
        &mut self,
        stream: &StreamId,
        reader: impl StreamReader,
        urgency: ReaderUrgency,
    ) {
        self.unfollow.remove(stream);
        let followed = self.streams.entry(stream.clone()).or_default();
        followed.urgency = followed.urgency.max(urgency);
        self.has_new |= !followed.is_confirmed;
        if let Some(position) = followed.position {
            reader.offer(StreamReaderEvent::Begin(position));
            if self.is_silent {
                reader.offer(StreamReaderEvent::Silence);
            }
        }
        followed.readers.push(Box::new(reader));
    }

    /// Takes out the streams that have moved. None of them is confirmed: a split ends all sessions.
    pub(crate) fn take_moved(
        &mut self,
        has_moved: impl Fn(&StreamId) -> bool,
    ) -> Vec<(StreamId, FollowedStream)> {
        if !self.has_new {
            return Vec::new();
        }
        self.streams.extract_if(.., |stream, it| !it.is_confirmed && has_moved(stream)).collect()
    }

    /// Takes over a stream that has moved to this shard. If it has new readers already, the old ones are disconnected.
    pub(crate) fn adopt(&mut self, stream: StreamId, followed: FollowedStream) {
        self.unfollow.remove(&stream);
        self.streams.entry(stream).or_insert(followed);
        self.has_new = true;
    }

    /// The current session, if it has missed nothing so far. Counts as use of the shard.
    pub(crate) fn trusted(&mut self, now: Moment) -> Option<u64> {
        self.wanted = now;
        self.trusted.is_some_and(|until| now < until).then_some(self.session)
    }

    /// Builds the next poll.
    pub(crate) fn order(&mut self) -> SubscriberPoll {
        if !self.is_open {
            // A new session, since this poll may reach another leader than the last one did.
            self.session = self.session.wrapping_add(1);
            self.asked = 0;
            self.begin();
        }
        self.asked += 1;
        self.leave_unread();
        let wanted = self.streams.iter().filter(|(_, it)| !it.is_confirmed);
        let follow = wanted.map(|(stream, _)| stream.clone()).take(POSITIONS_MAX).collect();
        let unfollow = self.unfollow.iter().take(POSITIONS_MAX).cloned().collect();
        SubscriberPoll { session: self.session, number: self.asked, follow, unfollow }
    }

    /// Unsubscribes from streams without readers.
    fn leave_unread(&mut self) {
        for followed in self.streams.values_mut() {
            followed.readers.retain(|it| !it.is_closed());
        }
        let unread = self.streams.extract_if(.., |_, it| it.readers.is_empty());
        self.unfollow.extend(unread.map(|(stream, _)| stream));
    }

    /// Handles the response to a poll sent at `asked`. An empty response means that the leader does not know the
    /// session.
    pub(crate) fn answered(
        &mut self,
        watch: SubscriberPoll,
        asked: Moment,
        answer: Option<SubscriberPollResponse>,
    ) {
        if watch.session != self.session {
            return;
        }
        let Some(SubscriberPollResponse { sent, lasts }) = answer else { return self.lose() };
        self.is_open = true;
        for (stream, last) in watch.follow.iter().zip(lasts) {
            if let Some(followed) = self.streams.get_mut(stream) {
                followed.confirm(last, sent);
            }
        }
        self.has_new = self.streams.values().any(|it| !it.is_confirmed);
        for stream in watch.unfollow {
            self.unfollow.remove(&stream);
        }
        let is_late = self.promised.is_some_and(|(promised, _)| self.received < promised);
        if is_late {
            return self.lose();
        }
        self.promised = Some((sent, asked));
        self.keep_promise();
    }

    fn keep_promise(&mut self) {
        if let Some((sent, asked)) = self.promised
            && self.received >= sent
        {
            let ttl = probe::knob!(TrustedFor, TRUST);
            let factor = if probe::mutant!(TrustedLong) { 60 } else { 1 };
            self.trusted = Some(asked + factor * ttl);
            self.promised = None;
            (self.whole, self.is_silent) = (asked, false);
        }
    }

    /// Notifies readers, once, when the shard has long been silent.
    pub(crate) fn listen(&mut self, now: Moment) {
        if self.is_silent || now - self.whole < SILENCE || probe::mutant!(SilenceUnreported) {
            return;
        }
        self.is_silent = true;
        probe::sometimes!(SilenceReported, !self.streams.is_empty());
        for followed in self.streams.values_mut() {
            // A reader that does not keep up is disconnected.
            followed.readers.retain(|it| it.offer(StreamReaderEvent::Silence));
        }
    }

    /// Changes may have been missed: starts another session.
    fn lose(&mut self) {
        probe::sometimes!(SessionLost, self.is_open);
        self.is_open = false;
        self.begin();
    }

    fn begin(&mut self) {
        (self.received, self.promised, self.trusted) = (0, None, None);
        self.early.clear();
        self.streams.values_mut().for_each(|it| (it.is_confirmed, it.pushed) = (false, None));
        self.has_new = !self.streams.is_empty();
    }

    /// Handles a frame. Returns the entities that have changed.
    pub(crate) fn frame(&mut self, frame: ShardUpdateFrame) -> Vec<ChangeMark> {
        let mut changed = Vec::new();
        if frame.session != self.session || frame.number <= self.received {
            return changed;
        }
        probe::sometimes!(FrameEarly, frame.number > self.received + 1);
        if self.early.len() < probe::knob!(EarlyFrames, EARLY_MAX) {
            self.early.insert(frame.number, frame);
        }
        let first = self.early.first_key_value().map(|(number, _)| number - 1);
        if probe::mutant!(FrameSkipped) {
            self.received = self.received.max(first.unwrap_or(0));
        }
        while let Some(frame) = self.early.remove(&(self.received + 1)) {
            self.received += 1;
            changed.extend(frame.changed.into_iter().map(ChangeMark));
            for FollowedItem { of, offset, item } in frame.published {
                if let Some(followed) = self.streams.get_mut(&of) {
                    followed.push(offset, item.into(), frame.number);
                }
            }
        }
        self.keep_promise();
        changed
    }

    /// The streams of which items are missing, and the first one of each that is.
    pub(crate) fn missing(&self, limit: usize) -> Vec<(StreamId, Offset)> {
        let missing = self.streams.iter().filter_map(|(stream, it)| {
            let position = it.position.filter(|position| *position < it.last)?;
            Some((stream.clone(), Offset(position.0 + 1)))
        });
        missing.take(limit).collect()
    }

    /// Delivers a page of missed items.
    pub(crate) fn page(&mut self, stream: &StreamId, page: StreamPage) {
        if let Some(followed) = self.streams.get_mut(stream) {
            followed.page(page);
        }
    }

    /// Whether there has been no reader and no query for [`IDLE_MAX`].
    pub(crate) fn is_idle(&self, now: Moment) -> bool {
        self.streams.is_empty() && now - self.wanted > IDLE_MAX
    }

    /// Whether a frame is in flight.
    pub(crate) fn awaits_frame(&self) -> bool {
        self.promised.is_some()
    }

    /// Whether neither the cache nor a reader needs frequent polls.
    pub(crate) fn may_rest(&self, now: Moment) -> bool {
        now - self.wanted > IDLE_MAX && !self.streams.values().any(FollowedStream::is_urgent)
    }

    /// Whether the next poll is due at once.
    pub(crate) fn is_poll_due(&self) -> bool {
        !self.is_open || self.has_new
    }
}

// Readers of one stream on a node: each gets every item once and in order.

/// The input of the reader of a stream.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum StreamReaderEvent {
    /// The following items come after this offset.
    Begin(Offset),
    /// The next item. One that is not stored has [`Offset::NONE`].
    Item(Offset, Bytes),
    /// Earlier items are no longer stored; the stream resumes at this offset.
    Gap(Offset),
    /// The shard has been silent for seconds: items may be delayed. They arrive once it responds again.
    Silence,
}

/// The queue of a reader of a stream. It is dropped when the reader is disconnected.
///
/// Its methods run under the lock of all subscriptions, so they must not wait or call the follower.
pub trait StreamReader: Send + 'static {
    /// Queues an event. Returns false if the queue is full or closed, which disconnects the reader.
    fn offer(&self, event: StreamReaderEvent) -> bool;

    /// Whether the reader has gone.
    fn is_closed(&self) -> bool;
}

impl StreamReader for mpsc::Sender<StreamReaderEvent> {
    fn offer(&self, event: StreamReaderEvent) -> bool {
        self.try_send(event).is_ok()
    }

    fn is_closed(&self) -> bool {
        Self::is_closed(self)
    }
}

/// When a reader has to learn of a lost item within a second.
#[derive(Clone, Copy, Default, Eq, Ord, PartialEq, PartialOrd)]
pub(crate) enum ReaderUrgency {
    #[default]
    Never,
    AfterFirstItem,
    Always,
}

/// A stream that is followed.
#[derive(Default)]
pub(crate) struct FollowedStream {
    pub(super) is_confirmed: bool,
    pub(super) urgency: ReaderUrgency,
    /// The last offset delivered to the readers.
    pub(super) position: Option<Offset>,
    /// The last offset known to exist.
    pub(super) last: Offset,
    /// The stored item that a transient one follows, if that comes after the frame with this number.
    pushed: Option<(Offset, u64)>,
    pub(super) readers: Vec<Box<dyn StreamReader>>,
}

impl FollowedStream {
    fn is_urgent(&self) -> bool {
        self.urgency == ReaderUrgency::Always
            || self.urgency == ReaderUrgency::AfterFirstItem && self.last.0 > 0
    }

    pub(super) fn confirm(&mut self, last: Offset, frames_sent: u64) {
        self.is_confirmed = true;
        self.pushed.get_or_insert((last, frames_sent));
        self.last = self.last.max(last);
        if probe::mutant!(ReaderSkips) && self.position.is_some_and(|it| it < last) {
            self.position = Some(last);
        }
        if self.position.is_none() {
            self.position = Some(last);
            self.broadcast(StreamReaderEvent::Begin(last));
        }
    }

    pub(super) fn push(&mut self, offset: Offset, item: Bytes, frame: u64) {
        if offset == Offset::NONE {
            // It is dropped unless the readers are exactly at its place.
            if self.pushed.is_some_and(|it| Some(it.0) == self.position && it.1 < frame) {
                self.broadcast(StreamReaderEvent::Item(offset, item));
            }
            return;
        }
        (self.last, self.pushed) = (self.last.max(offset), Some((offset, 0)));
        if self.position.is_some_and(|it| it.0 + 1 == offset.0) {
            self.position = Some(offset);
            self.broadcast(StreamReaderEvent::Item(offset, item));
        }
    }

    pub(super) fn page(&mut self, page: StreamPage) {
        let Some(mut position) = self.position else { return };
        if page.items.is_empty() && position < page.last {
            position = page.last;
            self.broadcast(StreamReaderEvent::Gap(Offset(position.0 + 1)));
        }
        for (offset, item) in page.items {
            if offset <= position {
                continue;
            }
            if offset.0 > position.0 + 1 {
                self.broadcast(StreamReaderEvent::Gap(offset));
            }
            position = offset;
            probe::sometimes!(ReaderResumed);
            self.broadcast(StreamReaderEvent::Item(offset, item.into()));
        }
        self.position = Some(position);
        // A newer item may have been pushed since the page was read.
        self.last = self.last.max(page.last);
    }

    /// Disconnects a reader that does not keep up: its channel closes, and it resumes from its own offset.
    fn broadcast(&mut self, event: StreamReaderEvent) {
        let mut events = repeat_n(event, self.readers.len());
        self.readers.retain(|it| {
            let is_sent = events.next().is_some_and(|event| it.offer(event));
            probe::sometimes!(ReaderLeftBehind, !is_sent && !it.is_closed());
            is_sent
        });
    }
}

#[cfg(test)]
mod tests {
    use entity::EntityAddress;
    use probe::{Mutant, assert_kills};
    use tasks::{ClockDrift, NodeContext};

    use super::*;

    fn stream() -> StreamId {
        StreamId { entity: EntityAddress { kind: 1, key: b"x".to_vec() }, stream: 1 }
    }

    /// A source with one reader, followed up to `last`.
    fn following(
        context: &NodeContext,
        last: u64,
    ) -> (FollowedShard, mpsc::Receiver<StreamReaderEvent>) {
        let (sender, receiver) = mpsc::channel(16);
        let mut source = FollowedShard::new(7, context.now());
        source.read(&stream(), sender, ReaderUrgency::Always);
        watch(&mut source, context, 0, last);
        (source, receiver)
    }

    fn watch(source: &mut FollowedShard, context: &NodeContext, sent: u64, last: u64) {
        let order = source.order();
        let lasts = order.follow.iter().map(|_| Offset(last)).collect();
        source.answered(order, context.now(), Some(SubscriberPollResponse { sent, lasts }));
    }

    fn frame(source: &mut FollowedShard, number: u64, offsets: &[u64]) -> Vec<ChangeMark> {
        let item = |it: &u64| FollowedItem {
            of: stream(),
            offset: Offset(*it),
            item: it.to_be_bytes().to_vec(),
        };
        let published = offsets.iter().map(item).collect();
        let mark = u32::try_from(number).unwrap();
        source.frame(ShardUpdateFrame {
            session: source.session,
            number,
            changed: vec![mark],
            published,
        })
    }

    fn got(receiver: &mut mpsc::Receiver<StreamReaderEvent>) -> Vec<String> {
        let text = |event| match event {
            StreamReaderEvent::Begin(at) => format!("begin {}", at.0),
            StreamReaderEvent::Item(at, _) => at.0.to_string(),
            StreamReaderEvent::Gap(at) => format!("gap {}", at.0),
            StreamReaderEvent::Silence => "silence".to_owned(),
        };
        std::iter::from_fn(|| receiver.try_recv().ok()).map(text).collect()
    }

    #[tokio::test(start_paused = true)]
    async fn readers_get_every_item_once_and_in_order() {
        let context = NodeContext::new(1, ClockDrift::default());
        let (mut source, mut reader) = following(&context, 3);
        assert_eq!(frame(&mut source, 2, &[5]), [], "a frame is on its way");
        assert_eq!(frame(&mut source, 1, &[4]), [ChangeMark(1), ChangeMark(2)]);
        frame(&mut source, 2, &[5]);
        assert_eq!(got(&mut reader), ["begin 3", "4", "5"]);
        assert_eq!(source.missing(9), []);
    }

    #[tokio::test(start_paused = true)]
    async fn a_transient_item_comes_in_its_place_or_not_at_all() {
        let context = NodeContext::new(1, ClockDrift::default());
        let (mut source, mut reader) = following(&context, 3);
        frame(&mut source, 1, &[0, 4, 0, 6, 0]);
        assert_eq!(got(&mut reader), ["begin 3", "0", "4", "0"]);
        let items = (5..=7).map(|it| (Offset(it), Vec::new())).collect();
        source.page(&stream(), StreamPage { last: Offset(7), items });
        frame(&mut source, 2, &[0, 7, 0]);
        assert_eq!(got(&mut reader), ["5", "6", "7", "0"]);

        // A new leader has stored items that this node does not know of yet.
        source.lose();
        let order = source.order();
        frame(&mut source, 1, &[0]);
        let answer = SubscriberPollResponse { sent: 1, lasts: vec![Offset(9)] };
        source.answered(order, context.now(), Some(answer));
        source.page(&stream(), StreamPage { last: Offset(9), items: Vec::new() });
        frame(&mut source, 2, &[0]);
        assert_eq!(got(&mut reader), ["gap 10", "0"]);
    }

    #[tokio::test(start_paused = true)]
    async fn items_pushed_before_the_subscribe_reply_are_read_again() {
        let context = NodeContext::new(1, ClockDrift::default());
        let (sender, mut reader) = mpsc::channel(16);
        let mut source = FollowedShard::new(7, context.now());
        source.read(&stream(), sender, ReaderUrgency::Always);
        let order = source.order();
        frame(&mut source, 1, &[4]);
        let answer = SubscriberPollResponse { sent: 0, lasts: vec![Offset(3)] };
        source.answered(order, context.now(), Some(answer));
        assert_eq!(source.missing(9), [(stream(), Offset(4))]);
        frame(&mut source, 2, &[5, 6]);
        let items = vec![(Offset(4), Vec::new()), (Offset(5), Vec::new())];
        source.page(&stream(), StreamPage { last: Offset(5), items });
        assert_eq!(source.missing(9), [(stream(), Offset(6))], "pushed since it was read");
        frame(&mut source, 3, &[7]);
        let items = vec![(Offset(6), Vec::new()), (Offset(7), Vec::new())];
        source.page(&stream(), StreamPage { last: Offset(7), items });
        frame(&mut source, 4, &[8]);
        assert_eq!(got(&mut reader), ["begin 3", "4", "5", "6", "7", "8"]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_lost_frame_ends_the_session_and_what_is_missing_is_read() {
        let context = NodeContext::new(1, ClockDrift::default());
        let (mut source, mut reader) = following(&context, 3);
        let before = source.trusted(context.now());
        assert!(before.is_some());
        frame(&mut source, 2, &[5]);
        watch(&mut source, &context, 2, 0);
        context.sleep(TRUST).await;
        assert!(source.trusted(context.now()).is_none(), "a frame is missing");
        watch(&mut source, &context, 2, 0);
        let order = source.order();
        assert!(order.number == 1 && order.follow == [stream()], "{order:?}");
        source.answered(
            order,
            context.now(),
            Some(SubscriberPollResponse { sent: 0, lasts: vec![Offset(5)] }),
        );
        assert_eq!(source.missing(9), [(stream(), Offset(4))]);
        let items = vec![(Offset(5), Vec::new())];
        source.page(&stream(), StreamPage { last: Offset(5), items });
        assert_eq!(got(&mut reader), ["begin 3", "gap 5", "5"]);
        let after = source.trusted(context.now());
        assert!(after.is_some() && after != before, "what was kept before may be old");
    }

    #[tokio::test(start_paused = true)]
    async fn a_leader_that_does_not_know_the_session_ends_it() {
        let context = NodeContext::new(1, ClockDrift::default());
        let (mut source, _reader) = following(&context, 3);
        let order = source.order();
        source.answered(order.clone(), context.now(), None);
        assert!(source.trusted(context.now()).is_none() && source.order().number == 1);
        let late = SubscriberPollResponse { sent: 0, lasts: Vec::new() };
        source.answered(order, context.now(), Some(late));
        assert!(
            source.trusted(context.now()).is_none(),
            "the answer belongs to the session before"
        );
    }

    #[tokio::test(start_paused = true)]
    async fn trust_ends_without_answers() {
        let context = NodeContext::new(1, ClockDrift::default());
        let (mut source, _reader) = following(&context, 3);
        context.sleep(TRUST).await;
        assert!(source.trusted(context.now()).is_none());
    }

    #[tokio::test(start_paused = true)]
    async fn readers_learn_of_a_silence_once() {
        let context = NodeContext::new(1, ClockDrift::default());
        let (mut source, mut reader) = following(&context, 3);
        context.sleep(SILENCE.mul_f32(0.99)).await;
        source.listen(context.now());
        assert_eq!(got(&mut reader), ["begin 3"]);
        for _ in 0..3 {
            context.sleep(SILENCE).await;
            source.listen(context.now());
        }
        assert_eq!(got(&mut reader), ["silence"]);
        let (sender, mut late) = mpsc::channel(16);
        source.read(&stream(), sender, ReaderUrgency::Always);
        assert_eq!(got(&mut late), ["begin 3", "silence"]);
        watch(&mut source, &context, 0, 3);
        context.sleep(SILENCE).await;
        source.listen(context.now());
        assert_eq!(got(&mut reader), ["silence"], "it was heard between them");
    }

    #[tokio::test(start_paused = true)]
    async fn readers_that_do_not_keep_up_see_the_end() {
        let context = NodeContext::new(1, ClockDrift::default());
        let (mut source, mut slow) = following(&context, 0);
        let (sender, quick) = mpsc::channel(64);
        source.read(&stream(), sender, ReaderUrgency::Always);
        for number in 1..=20 {
            frame(&mut source, number, &[number]);
        }
        assert_eq!(got(&mut slow).len(), 16);
        assert!(slow.is_closed());
        drop(quick);
        assert_eq!(source.order().unfollow, [stream()]);
        context.sleep(2 * IDLE_MAX).await;
        assert!(source.is_idle(context.now()));
    }

    #[tokio::test(start_paused = true)]
    async fn a_shard_rests_until_a_stream_of_changes_has_an_item() {
        let context = NodeContext::new(1, ClockDrift::default());
        let (sender, _reader) = mpsc::channel(16);
        let mut source = FollowedShard::new(7, context.now());
        source.read(&stream(), sender, ReaderUrgency::AfterFirstItem);
        watch(&mut source, &context, 0, 0);
        context.sleep(2 * IDLE_MAX).await;
        assert!(source.may_rest(context.now()));
        frame(&mut source, 1, &[1]);
        assert!(!source.may_rest(context.now()));
    }

    #[test]
    fn mutants_are_killed() {
        assert_kills(Mutant::FrameSkipped, readers_get_every_item_once_and_in_order);
        assert_kills(
            Mutant::ReaderSkips,
            a_lost_frame_ends_the_session_and_what_is_missing_is_read,
        );
        assert_kills(Mutant::TrustedLong, trust_ends_without_answers);
    }
}
