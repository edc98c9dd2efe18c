//! Scan of key ranges under concurrent writes: yields every row, and again whenever it has changed.

use std::collections::BTreeMap;

use bytes::Bytes;
use entity::transaction::{Order, Range};

use crate::limits::SPLIT_PAGE_ROWS;
use crate::record::Write;
use crate::storage;

/// A scan under way.
#[derive(Debug)]
pub(super) struct RangeScan {
    /// First key and end of each range, in order.
    ranges: Vec<(Bytes, Bytes)>,
    /// All keys before this one have been read.
    cursor: Bytes,
    /// The last record whose writes were not noted. Nothing is read before it has committed.
    begins_after: u64,
    /// Ticket and range of the read under way.
    fetch: Option<(u64, Range)>,
    /// The newest values that were not taken yet, with the record that has written them.
    rows: BTreeMap<Bytes, (u64, Write)>,
    bytes: usize,
}

impl RangeScan {
    pub(super) fn new(mut ranges: Vec<(Bytes, Bytes)>, begins_after: u64) -> Self {
        ranges.sort();
        let (cursor, rows) = (Bytes::new(), BTreeMap::new());
        Self { ranges, cursor, begins_after, fetch: None, rows, bytes: 0 }
    }

    /// Notes what a record writes.
    pub(super) fn note(&mut self, sequence: u64, writes: &[Write]) {
        for write in writes {
            if self.ranges.iter().any(|(from, to)| (from..to).contains(&&write.key)) {
                self.bytes += write.bytes();
                let before = self.rows.insert(write.key.clone(), (sequence, write.clone()));
                self.bytes -= before.map_or(0, |(_, it)| it.bytes());
            }
        }
    }

    /// The range to read now, under `ticket`, if one is due.
    pub(super) fn next_fetch(&mut self, ticket: u64, committed: u64) -> Option<Range> {
        if self.fetch.is_some() || committed < self.begins_after || self.has_ready() {
            return None;
        }
        let (from, to) = self.ranges.iter().find(|(_, to)| *to > self.cursor)?;
        let (from, to) = (from.max(&self.cursor).to_vec(), to.to_vec());
        let limit = probe::knob!(SplitPageRows, SPLIT_PAGE_ROWS);
        let range = Range { from, to, order: Order::Up, limit };
        // This read or a later one finds what has committed.
        let read_later = self.rows.extract_if(.., |_, (sequence, _)| *sequence <= committed);
        self.bytes -= read_later.map(|(_, (_, it))| it.bytes()).sum::<usize>();
        self.fetch = Some((ticket, range.clone()));
        Some(range)
    }

    /// Whether a ticket is that of the read under way.
    pub(super) fn awaits(&self, ticket: u64) -> bool {
        self.fetch.as_ref().is_some_and(|(it, _)| *it == ticket)
    }

    /// Adds the rows of a fetch. A write that was noted meanwhile is at least as new, and wins.
    pub(super) fn fetched(&mut self, rows: Vec<(Bytes, Bytes)>) {
        let Some((_, range)) = self.fetch.take() else { return };
        let last = rows.last().filter(|_| rows.len() == range.limit);
        self.cursor = last.map_or(range.to.into(), |(key, _)| storage::join(key, &[0]));
        for (key, row) in rows {
            if !self.rows.contains_key(&key) {
                self.note(0, &[Write { key, value: Some(row) }]);
            }
        }
    }

    /// Takes about `bytes_max` of rows. Rows that the scan may still read stay, because that read could return an older
    /// value.
    pub(super) fn take(&mut self, bytes_max: usize) -> Vec<Write> {
        let (mut taken, before) = (Vec::new(), self.bytes);
        while self.has_ready() && before - self.bytes < bytes_max {
            let (_, (_, write)) = self.rows.pop_first().expect("one is ready");
            self.bytes -= write.bytes();
            taken.push(write);
        }
        taken
    }

    fn has_ready(&self) -> bool {
        self.rows.first_key_value().is_some_and(|(key, _)| *key < self.cursor)
    }

    /// Whether all ranges have been read.
    pub(super) fn is_read(&self) -> bool {
        self.ranges.last().is_none_or(|(_, to)| *to <= self.cursor)
    }

    /// Bytes of the rows that were not taken yet.
    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }
}
