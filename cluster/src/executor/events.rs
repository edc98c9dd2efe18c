//! Event log of the shard: appends published events, and removes old ones.
//!
//! Events are accounted for in segments, whose rows are in memory. A segment that is too old, or beyond the size that is
//! kept, is removed a few events with each record.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use entity::kind::Offset;
use entity::{Address, Release, Time, data};

use super::shard::Executor;
use super::stored::encode;
use crate::events::{
    CONSUMERS_MAX, ConsumerList, ConsumerView, EventsKeptHours, EventsKeptMib, ForgetConsumer,
    PositionError, Published, StorePosition, event_log, is_consumer_name,
};
use crate::record::Write;
use crate::storage;
use crate::stream::Publication;

/// Most events of one segment.
const SEGMENT_EVENTS: u64 = 1_024;

/// Events removed with a record, besides twice as many as it appends: removing gains on appending.
const REMOVED_AT_ONCE: u64 = 64;

/// Consecutive events of the log.
#[data]
#[derive(Copy)]
pub(super) struct Segment {
    /// Its last event.
    pub(super) last: Offset,
    /// What its events take, in bytes.
    pub(super) bytes: u64,
    /// Time of its last event.
    pub(super) at: Time,
}

/// What is in memory of the event log.
#[derive(Debug, Default)]
pub(super) struct EventLog {
    /// Oldest first, each with its first event.
    segments: VecDeque<(Offset, Segment)>,
    /// What all of them take, in bytes.
    bytes: u64,
    /// The last event that was ever published.
    last: Offset,
    /// How many events the open record appends.
    appended: u64,
    /// How far each consumer has come.
    positions: BTreeMap<String, Offset>,
}

/// Retention of events: how long, and how many bytes of them.
#[derive(Clone, Copy, Debug)]
struct Retention {
    ttl: Duration,
    bytes_max: u64,
}

impl EventLog {
    /// Takes in a segment that was stored, in order.
    pub(super) fn load(&mut self, first: Offset, segment: Segment) {
        self.last = segment.last;
        self.bytes += segment.bytes;
        self.segments.push_back((first, segment));
    }

    /// Takes in a stored position.
    pub(super) fn load_position(&mut self, consumer: String, position: Offset) {
        self.positions.insert(consumer, position);
    }

    /// The last event that was ever published.
    pub(super) fn last(&self) -> Offset {
        self.last
    }

    /// The oldest event that is kept; behind the last one when none is.
    fn first(&self) -> Offset {
        self.segments.front().map_or(Offset(self.last.0 + 1), |(first, _)| *first)
    }

    fn append(&mut self, at: Time, bytes: u64) -> Offset {
        self.last = Offset(self.last.0 + 1);
        self.appended += 1;
        self.bytes += bytes;
        let events_max = probe::knob!(SegmentEvents, SEGMENT_EVENTS);
        match self.segments.back_mut() {
            Some((first, segment)) if segment.last.0 + 1 - first.0 < events_max => {
                *segment = Segment { last: self.last, bytes: segment.bytes + bytes, at };
            }
            Some(_) | None => {
                self.segments.push_back((self.last, Segment { last: self.last, bytes, at }));
            }
        }
        self.last
    }

    /// Whether the oldest segment is to go. The newest one stays: it says how many events there were.
    fn is_oldest_due(&self, now: Time, kept: Retention) -> bool {
        let Some((_, oldest)) = self.segments.front().filter(|_| self.segments.len() > 1) else {
            return false;
        };
        self.bytes > kept.bytes_max || now.since(oldest.at) > kept.ttl
    }

    /// What a record writes of the log besides the events: the segment that has grown, and removals.
    fn take_writes(&mut self, now: Time, kept: Retention, release: Release) -> Vec<Write> {
        let appended = std::mem::take(&mut self.appended);
        let mut writes = Vec::new();
        if appended == 0 {
            return writes;
        }
        let grown = self.segments.iter().rev();
        let grown = grown.take_while(|(_, it)| it.last.0 + appended > self.last.0);
        writes.extend(grown.map(|(first, segment)| Write {
            key: storage::event_segment(*first),
            value: Some(encode(segment, release)),
        }));
        let mut left = REMOVED_AT_ONCE + 2 * appended;
        while left > 0 && self.is_oldest_due(now, kept) {
            let (first, mut oldest) = self.segments[0];
            let to = Offset(oldest.last.0.min(first.0 + left - 1));
            let removed = to.0 + 1 - first.0;
            let events = (first.0..=to.0).map(|it| storage::event(Offset(it)));
            let keys = events.chain([storage::event_segment(first)]);
            writes.extend(keys.map(|key| Write { key, value: None }));
            let bytes = oldest.bytes * removed / (oldest.last.0 + 1 - first.0);
            (self.bytes, oldest.bytes, left) =
                (self.bytes - bytes, oldest.bytes - bytes, left - removed);
            if to == oldest.last {
                self.segments.pop_front();
                continue;
            }
            // What is left is a segment of its own: another activation goes on from there.
            let first = Offset(to.0 + 1);
            let (key, value) = (storage::event_segment(first), Some(encode(&oldest, release)));
            writes.push(Write { key, value });
            self.segments[0] = (first, oldest);
        }
        writes
    }

    /// The consumers, for people.
    pub(super) fn consumers(&self) -> ConsumerList {
        let (first, last) = (self.first(), self.last);
        let view = |(name, position): (&String, &Offset)| ConsumerView {
            name: name.clone(),
            position: *position,
            lag: last.0 - position.0,
            is_behind: position.0 + 1 < first.0,
        };
        ConsumerList { consumers: self.positions.iter().map(view).collect(), first, last }
    }
}

impl Executor {
    /// Appends an event to the log.
    pub(super) fn log_event(&mut self, from: &Address, at: Time, event: u16, body: &[u8]) {
        if self.retention().bytes_max == 0 {
            return;
        }
        let published = Published { at, event, from: from.clone(), body: body.to_vec() };
        let row = encode(&published, self.setup.release);
        let offset = self.events.append(at, row.len() as u64);
        self.write_row(storage::event(offset), Some(row.clone()));
        let of = event_log(self.setup.shard);
        if self.followed.contains(&of) {
            self.batch.publications.push(Publication { of, offset, item: row });
        }
    }

    /// What the open record writes of the log besides the events.
    pub(super) fn take_event_writes(&mut self, now: Time) -> Vec<Write> {
        let kept = self.retention();
        self.events.take_writes(now, kept, self.setup.release)
    }

    fn retention(&self) -> Retention {
        let settings = &self.setup.registry.settings;
        Retention {
            ttl: Duration::from_hours(settings.get::<EventsKeptHours>()),
            bytes_max: settings.get::<EventsKeptMib>() << 20,
        }
    }

    /// Stores how far a consumer has come.
    pub(super) fn store_position(&mut self, store: StorePosition) -> Result<(), PositionError> {
        let StorePosition { consumer, position } = store;
        let positions = &self.events.positions;
        if !is_consumer_name(&consumer) {
            return Err(PositionError::Name);
        }
        if !positions.contains_key(&consumer) && positions.len() >= CONSUMERS_MAX {
            return Err(PositionError::Full);
        }
        if position > self.events.last {
            return Err(PositionError::Future);
        }
        if positions.get(&consumer).is_none_or(|before| *before < position) {
            let row = encode(&position, self.setup.release);
            self.batch.write(storage::event_position(&consumer), Some(row));
            self.events.positions.insert(consumer, position);
        }
        Ok(())
    }

    /// The rows that give the child of a split the same consumers, so that the lag of one that does not read it shows.
    pub(super) fn inherited_consumers(&self) -> Vec<Write> {
        let value = Some(encode(&Offset(0), self.setup.release));
        let row = |it: &String| Write { key: storage::event_position(it), value: value.clone() };
        self.events.positions.keys().map(row).collect()
    }

    /// Forgets a consumer.
    pub(super) fn forget_consumer(&mut self, forget: &ForgetConsumer) {
        if self.events.positions.remove(&forget.consumer).is_some() {
            self.batch.write(storage::event_position(&forget.consumer), None);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::storage::Class;

    const KEPT: Retention = Retention { ttl: Duration::from_mins(1), bytes_max: 1 << 20 };

    fn log(events: u64, seconds: u64) -> EventLog {
        let mut log = EventLog::default();
        for event in 0..events {
            log.append(Time(event * seconds * 1_000_000), 100);
        }
        log
    }

    /// Writes records until nothing more goes; how many rows were removed in all.
    fn removed(log: &mut EventLog, now: Time, kept: Retention) -> usize {
        let mut removed = 0;
        for _ in 0..10_000 {
            log.append(now, 100);
            let writes = log.take_writes(now, kept, Release::NEWEST);
            let is_event = |key: &bytes::Bytes| storage::class_of(key) == Some(Class::Event as u8);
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
        removed(&mut log, Time(1), Retention { bytes_max, ..KEPT });
        let kept = log.last.0 + 1 - log.first().0;
        assert!((2 * SEGMENT_EVENTS..=3 * SEGMENT_EVENTS).contains(&kept), "{kept} are kept");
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
