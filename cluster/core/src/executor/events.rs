//! Event log of the shard: appends published events, and removes old ones.
//!
//! Retention works on segments, whose metadata is in memory. A segment that exceeds the age or size limit is removed
//! incrementally, a few events with each record. A segment of zero bytes is a gap: offsets that a restore has skipped.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use entity::kind::Offset;
use entity::{Data, EntityAddress, Release, Time, data};

use super::shard::Executor;
use super::stored::encode;
use crate::events::{
    CONSUMERS_MAX, ConsumerList, ConsumerView, ERASED_TAG, EraseEvents, EventLogEntry,
    EventsKeptHours, EventsKeptMib, ForgetConsumer, PositionError, StorePosition, event_log,
    is_consumer_name,
};
use crate::record::RowWrite;
use crate::storage::{self, RowClass};
use crate::stream::CommittedStreamItem;

/// Most events of one segment.
const SEGMENT_EVENTS: u64 = 1_024;

/// Events that a record removes in addition to twice as many as it appends, so that removal outpaces appending.
const REMOVED_AT_ONCE: u64 = 64;

/// Only a log with a gap reaches this offset. Read as a time, it is in 2005.
const RESTORED_MIN: Offset = Offset(1 << 50);

/// Consecutive events of the log.
#[data(json)]
#[derive(Copy)]
pub(super) struct EventLogSegment {
    /// Its last event.
    pub(super) last: Offset,
    /// Size of its events, in bytes.
    pub(super) bytes: u64,
    /// Time of its last event.
    pub(super) at: Time,
}

/// The gap that a restore leaves in the log of a shard. Consumers may hold offsets of events that were undone, also by
/// another restore of the same backup. No shard publishes an event each microsecond, so the current time exceeds all
/// such offsets.
#[derive(Debug, Default)]
pub struct EventGap {
    after: Offset,
}

impl EventGap {
    /// Notes a write that is restored.
    pub fn note(&mut self, write: &RowWrite) {
        if storage::class_of(&write.key) == Some(RowClass::EventSegment as u8)
            && let Some(Ok(segment)) = write.value.as_deref().map(EventLogSegment::decode)
        {
            self.after = self.after.max(segment.last);
        }
    }

    /// The write that makes offsets continue above `now`.
    pub fn until(&self, now: Time) -> RowWrite {
        let first = Offset(self.after.0 + 1);
        let gap = EventLogSegment { last: first.max(Offset(now.0)), bytes: 0, at: now };
        RowWrite { key: storage::event_segment(first), value: Some(encode(&gap, Release::NEWEST)) }
    }
}

impl EventLogSegment {
    fn is_gap(&self) -> bool {
        self.bytes == 0
    }
}

/// The in-memory state of the event log.
#[derive(Debug, Default)]
pub(super) struct EventLog {
    /// Oldest first, each with its first event.
    segments: VecDeque<(Offset, EventLogSegment)>,
    /// Total size of the segments, in bytes.
    bytes: u64,
    /// The last event that was ever published.
    last: Offset,
    /// How many events the open record appends.
    appended: u64,
    /// The position of each consumer.
    positions: BTreeMap<String, Offset>,
}

/// Retention limits of events: age and bytes.
#[derive(Clone, Copy, Debug)]
struct EventRetention {
    ttl: Duration,
    bytes_max: u64,
}

impl EventLog {
    /// Loads a stored segment. Segments must be loaded in order.
    pub(super) fn load(&mut self, first: Offset, segment: EventLogSegment) {
        if !segment.is_gap() {
            self.last = segment.last;
        }
        self.bytes += segment.bytes;
        self.segments.push_back((first, segment));
    }

    /// Loads a stored position.
    pub(super) fn load_position(&mut self, consumer: String, position: Offset) {
        self.positions.insert(consumer, position);
    }

    /// The last event that was ever published.
    pub(super) fn last(&self) -> Offset {
        self.last
    }

    /// The last offset that was used or skipped.
    fn end(&self) -> Offset {
        self.segments.back().map_or(self.last, |(_, it)| it.last)
    }

    /// The segments that have events.
    fn filled(&self) -> impl Iterator<Item = &(Offset, EventLogSegment)> {
        self.segments.iter().filter(|(_, it)| !it.is_gap())
    }

    /// The number of events after a position. After a restore, only retained events count.
    fn lag(&self, position: Offset) -> u64 {
        if self.end() < RESTORED_MIN {
            return self.last.0.saturating_sub(position.0);
        }
        self.filled().map(|(first, it)| it.last.0.saturating_sub(position.0.max(first.0 - 1))).sum()
    }

    /// The oldest retained event, or the offset after the last one if none is retained.
    fn first(&self) -> Offset {
        self.segments.front().map_or(Offset(self.last.0 + 1), |(first, _)| *first)
    }

    fn append(&mut self, at: Time, bytes: u64) -> Offset {
        self.last = Offset(self.end().0 + 1);
        self.appended += 1;
        self.bytes += bytes;
        let events_max = probe::knob!(SegmentEvents, SEGMENT_EVENTS);
        match self.segments.back_mut() {
            Some((first, segment))
                if !segment.is_gap() && segment.last.0 + 1 - first.0 < events_max =>
            {
                *segment = EventLogSegment { last: self.last, bytes: segment.bytes + bytes, at };
            }
            Some(_) | None => {
                self.segments
                    .push_back((self.last, EventLogSegment { last: self.last, bytes, at }));
            }
        }
        self.last
    }

    /// Whether the oldest segment is due for removal. The newest one stays, because it records the last offset. A gap
    /// stays as long as the events after it, since a consumer whose position is in it has missed none.
    fn is_oldest_due(&self, now: Time, kept: EventRetention) -> bool {
        let Some((_, oldest)) = self.filled().next().filter(|(_, it)| it.last < self.last) else {
            return false;
        };
        self.bytes > kept.bytes_max || now.since(oldest.at) > kept.ttl
    }

    /// The log's bookkeeping writes for a record: the segment that has grown, and removals.
    fn take_writes(&mut self, now: Time, kept: EventRetention, release: Release) -> Vec<RowWrite> {
        let appended = std::mem::take(&mut self.appended);
        let mut writes = Vec::new();
        if appended == 0 {
            return writes;
        }
        let grown = self.segments.iter().rev();
        let grown = grown.take_while(|(_, it)| it.last.0 + appended > self.last.0);
        writes.extend(grown.map(|(first, segment)| RowWrite {
            key: storage::event_segment(*first),
            value: Some(encode(segment, release)),
        }));
        let mut left = REMOVED_AT_ONCE + 2 * appended;
        while left > 0 && self.is_oldest_due(now, kept) {
            let (first, mut oldest) = self.segments[0];
            if oldest.is_gap() {
                writes.push(RowWrite { key: storage::event_segment(first), value: None });
                self.segments.pop_front();
                continue;
            }
            let to = Offset(oldest.last.0.min(first.0 + left - 1));
            let removed = to.0 + 1 - first.0;
            let events = (first.0..=to.0).map(|it| storage::event(Offset(it)));
            let keys = events.chain([storage::event_segment(first)]);
            writes.extend(keys.map(|key| RowWrite { key, value: None }));
            let bytes = oldest.bytes * removed / (oldest.last.0 + 1 - first.0);
            (self.bytes, oldest.bytes, left) =
                (self.bytes - bytes, oldest.bytes - bytes, left - removed);
            if to == oldest.last {
                self.segments.pop_front();
                continue;
            }
            // The remainder is stored as a new segment, from which another activation can continue.
            let first = Offset(to.0 + 1);
            let (key, value) = (storage::event_segment(first), Some(encode(&oldest, release)));
            writes.push(RowWrite { key, value });
            self.segments[0] = (first, oldest);
        }
        writes
    }

    /// The consumers, as operators see them.
    pub(super) fn consumers(&self) -> ConsumerList {
        let (first, last) = (self.first(), self.last);
        let view = |(name, position): (&String, &Offset)| ConsumerView {
            name: name.clone(),
            position: *position,
            lag: self.lag(*position),
            is_behind: position.0 + 1 < first.0,
        };
        ConsumerList { consumers: self.positions.iter().map(view).collect(), first, last }
    }
}

impl Executor {
    /// Appends an event to the log.
    pub(super) fn log_event(&mut self, from: &EntityAddress, at: Time, event: u16, body: &[u8]) {
        if self.retention().bytes_max == 0 {
            return;
        }
        let published = EventLogEntry { at, event, from: from.clone(), body: body.to_vec() };
        let row = encode(&published, self.setup.release);
        let offset = self.events.append(at, row.len() as u64);
        self.write_row(storage::event(offset), Some(row.clone()));
        let of = event_log(self.setup.shard);
        if self.is_followed(&of) {
            self.batch.publications.push(CommittedStreamItem { of, offset, item: row });
        }
    }

    /// Overwrites events. Their segments still count the bytes that they had.
    pub(super) fn erase_events(&mut self, erase: EraseEvents) {
        for (offset, at) in erase.events {
            if self.events.filled().any(|(first, it)| (*first..=it.last).contains(&offset)) {
                let from = event_log(self.setup.shard).entity;
                let erased = EventLogEntry { at, event: ERASED_TAG, from, body: Vec::new() };
                let row = encode(&erased, self.setup.release);
                self.write_row(storage::event(offset), Some(row));
            }
        }
    }

    /// The log's bookkeeping writes for the open record.
    pub(super) fn take_event_writes(&mut self, now: Time) -> Vec<RowWrite> {
        let kept = self.retention();
        self.events.take_writes(now, kept, self.setup.release)
    }

    fn retention(&self) -> EventRetention {
        let settings = &self.setup.registry.settings;
        EventRetention {
            ttl: Duration::from_hours(settings.get::<EventsKeptHours>()),
            bytes_max: settings.get::<EventsKeptMib>() << 20,
        }
    }

    /// Stores the position of a consumer.
    pub(super) fn store_position(&mut self, store: StorePosition) -> Result<(), PositionError> {
        let StorePosition { consumer, position } = store;
        let positions = &self.events.positions;
        if !is_consumer_name(&consumer) {
            return Err(PositionError::Name);
        }
        if !positions.contains_key(&consumer) && positions.len() >= CONSUMERS_MAX {
            return Err(PositionError::Full);
        }
        if position > self.events.end() {
            return Err(PositionError::Future);
        }
        if positions.get(&consumer).is_none_or(|before| *before < position) {
            let row = encode(&position, self.setup.release);
            self.batch.write(storage::event_position(&consumer), Some(row));
            self.events.positions.insert(consumer, position);
        }
        Ok(())
    }

    /// The rows that give the child of a split the same consumers, so that a consumer that ignores the child shows lag.
    /// After a restore the child also gets a gap: the old cluster may have had a shard of its number.
    pub(super) fn inherited_consumers(&self) -> Vec<RowWrite> {
        let value = Some(encode(&Offset(0), self.setup.release));
        let row = |it: &String| RowWrite { key: storage::event_position(it), value: value.clone() };
        let end = self.events.end();
        let gap = (end >= RESTORED_MIN).then(|| EventGap::default().until(Time(end.0)));
        self.events.positions.keys().map(row).chain(gap).collect()
    }

    pub(super) fn forget_consumer(&mut self, forget: &ForgetConsumer) {
        if self.events.positions.remove(&forget.consumer).is_some() {
            self.batch.write(storage::event_position(&forget.consumer), None);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEPT: EventRetention = EventRetention { ttl: Duration::from_mins(1), bytes_max: 1 << 20 };

    fn log(events: u64, seconds: u64) -> EventLog {
        let mut log = EventLog::default();
        for event in 0..events {
            log.append(Time(event * seconds * 1_000_000), 100);
        }
        log
    }

    /// Writes records until nothing more is removed, and returns the number of removed rows.
    fn removed(log: &mut EventLog, now: Time, kept: EventRetention) -> usize {
        let mut removed = 0;
        for _ in 0..10_000 {
            log.append(now, 100);
            let writes = log.take_writes(now, kept, Release::NEWEST);
            let is_event =
                |key: &bytes::Bytes| storage::class_of(key) == Some(RowClass::Event as u8);
            let gone = writes.iter().filter(|it| it.value.is_none() && is_event(&it.key)).count();
            removed += gone;
            if gone == 0 {
                return removed;
            }
        }
        panic!("removing does not end");
    }

    #[test]
    fn old_events_go_and_new_ones_stay() {
        let mut log = log(4 * SEGMENT_EVENTS, 0);
        assert_eq!(log.first(), Offset(1));
        let late = Time(61_000_000);
        assert_eq!(removed(&mut log, late, KEPT), 4 * 1_024);
        assert_eq!(log.first(), Offset(4 * SEGMENT_EVENTS + 1));
    }

    #[test]
    fn a_log_that_is_too_large_loses_its_oldest_segments() {
        let mut log = log(8 * SEGMENT_EVENTS, 0);
        let bytes_max = 3 * SEGMENT_EVENTS * 100;
        removed(&mut log, Time(1), EventRetention { bytes_max, ..KEPT });
        let kept = log.last.0 + 1 - log.first().0;
        assert!((2 * SEGMENT_EVENTS..=3 * SEGMENT_EVENTS).contains(&kept), "{kept} are kept");
    }

    #[test]
    fn a_gap_is_no_lag_and_stays_as_long_as_the_events_behind_it() {
        let (mut log, mut gap, now) = (log(3, 0), EventGap::default(), Time(1 << 51));
        gap.note(&log.take_writes(Time(0), KEPT, Release::NEWEST)[0]);
        let RowWrite { key, value } = gap.until(now);
        log.load(
            storage::event_segment_of(&key).unwrap(),
            EventLogSegment::decode(&value.unwrap()).unwrap(),
        );
        for (name, position) in [("a", 1), ("b", 3), ("c", 11)] {
            log.load_position(name.to_owned(), Offset(position));
        }
        let lags = |log: &EventLog| -> Vec<_> {
            log.consumers().consumers.iter().map(|it| (it.lag, it.is_behind)).collect()
        };
        assert_eq!((log.last, lags(&log)), (Offset(3), vec![(2, false), (0, false), (0, false)]));

        assert_eq!(removed(&mut log, now, KEPT), 3);
        assert_eq!(log.last, Offset(now.0 + 2));
        assert_eq!(lags(&log), [(2, true), (2, false), (2, false)]);

        for _ in 0..SEGMENT_EVENTS {
            log.append(now, 100);
        }
        assert_eq!(removed(&mut log, now + 2 * KEPT.ttl, KEPT), 1_024);
        assert_eq!(lags(&log), [(4, true); 3]);
    }

    #[test]
    fn segments_that_a_record_fills_are_all_written() {
        let mut log = log(SEGMENT_EVENTS + 5, 0);
        let writes = log.take_writes(Time(0), KEPT, Release::NEWEST);
        let keys: Vec<_> = writes.into_iter().map(|it| it.key).collect();
        let segment = |first| storage::event_segment(Offset(first));
        assert_eq!(keys, [segment(SEGMENT_EVENTS + 1), segment(1)]);
    }
}
