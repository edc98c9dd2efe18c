//! Searches of a store. Times and Bloom filters rule out segments, and a search of the bytes rules out blocks, before
//! anything is decoded.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::io;
use std::time::Duration;

use data_encoding::HEXLOWER;
use entity::Time;
use memchr::memmem::find;
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use super::log::TelemetryStore;
use super::segment::{OPERATIONS_MAX, SegmentBlock, ServiceOperations, TelemetrySegment, groups};
use crate::otlp::{TelemetryAttributes, TelemetryRecord};
use crate::query::{RecordSelection, TelemetryFilter};
use crate::recorder::SERVICE;

/// How long before the window of a rule a line may have been written, and still count. An import of old logs fires nothing.
const LATENESS_MAX: Duration = Duration::from_hours(1);

/// Prefix of the `target` of roost's own lines about alerts.
const ALERTING_TARGET: &str = "monitoring::";

/// A search that takes longer returns what it has found, as partial.
const SCAN_TIME_MAX: Duration = Duration::from_secs(4);

/// Most JSON of the records in a result, in bytes: half of what nodes can send each other.
const RESULT_BYTES_MAX: usize = 4 << 20;

/// Words that a record may have although its bytes do not.
const UNWRITTEN: [&str; 5] = ["true", "false", "null", "unknown", "service"];

/// The result of a search on one node.
#[derive(Debug, Default, Deserialize, Serialize)]
pub(crate) struct NodeSearchResult {
    /// In the wanted order, with their ordinals.
    pub(crate) records: Vec<(u64, TelemetryRecord)>,
    /// Whether more records may follow.
    pub(crate) has_more: bool,
    pub(crate) count: u64,
    pub(crate) operations: ServiceOperations,
    /// The ordinal from which later arrivals are found.
    pub(crate) end: u64,
    /// Time ran out, or a file was damaged.
    pub(crate) is_partial: bool,
}

struct SegmentScan<'a> {
    store: &'a TelemetryStore,
    filter: &'a TelemetryFilter,
    words: Vec<String>,
    deadline: Instant,
    is_partial: bool,
}

impl TelemetryStore {
    pub(crate) fn search(
        &self,
        filter: &TelemetryFilter,
        wanted: RecordSelection,
    ) -> NodeSearchResult {
        if let Some(since) = filter.since.filter(|_| filter.is_for_rule) {
            return self.count_arrivals(filter, since);
        }
        let (mut segments, end) = self.segments();
        segments.retain(|it| filter.overlaps(it.earliest, it.latest));
        let (words, deadline) = (filter.required_words(), Instant::now() + SCAN_TIME_MAX);
        let mut scan = SegmentScan { store: self, filter, words, deadline, is_partial: false };
        let mut found = NodeSearchResult { end, ..NodeSearchResult::default() };
        match wanted {
            RecordSelection::Newest { before, limit } => {
                found.records = scan.newest(segments, before, limit + 1);
            }
            RecordSelection::Arrived { from, limit } => {
                found.records = scan.arrived(&segments, from, limit + 1);
            }
            RecordSelection::Count => {
                for segment in &segments {
                    for block in scan.blocks(segment) {
                        scan.visit(&block, |_, _, _| found.count += 1);
                    }
                }
            }
            RecordSelection::Operations => found.operations = scan.operations(&segments),
        }
        if let RecordSelection::Newest { limit, .. } | RecordSelection::Arrived { limit, .. } =
            wanted
        {
            let mut bytes = 0;
            let fitting = found.records.iter().take(limit).take_while(|it| {
                bytes += serde_json::to_vec(it).map_or(0, |it| it.len());
                bytes <= RESULT_BYTES_MAX
            });
            let fitting = fitting.count();
            if let (RecordSelection::Arrived { .. }, Some((next, _))) =
                (wanted, found.records.get(fitting))
            {
                found.end = *next;
            }
            found.has_more = fitting < found.records.len();
            found.records.truncate(fitting);
        }
        NodeSearchResult { is_partial: scan.is_partial, ..found }
    }

    /// Counts lines by the time of their arrival; those of an earlier process by their own time.
    fn count_arrivals(&self, window: &TelemetryFilter, since: Time) -> NodeSearchResult {
        let filter =
            &TelemetryFilter { since: Some(since - LATENESS_MAX), until: None, ..window.clone() };
        let (from, (segments, end), mut count) = (self.first_since(since), self.segments(), 0);
        let is_within = |after: u64, earliest, latest| {
            after > from || after <= self.opened_at && window.overlaps(earliest, latest)
        };
        let (words, deadline) = (filter.required_words(), Instant::now() + SCAN_TIME_MAX);
        let mut scan = SegmentScan { store: self, filter, words, deadline, is_partial: false };
        for segment in segments.iter().filter(|it| is_within(it.end, it.earliest, it.latest)) {
            let mut blocks = scan.blocks(segment);
            blocks.retain(|it| is_within(it.first + 1, it.earliest, it.latest));
            for block in &blocks {
                scan.visit(block, |ordinal, line, _| {
                    let target = line.attributes.get("target").and_then(serde_json::Value::as_str);
                    let is_own = line.service == SERVICE
                        && target.is_some_and(|it| it.starts_with(ALERTING_TARGET));
                    count += u64::from(!is_own && is_within(ordinal + 1, line.time, line.time));
                });
            }
        }
        NodeSearchResult { count, end, is_partial: scan.is_partial, ..NodeSearchResult::default() }
    }
}

impl SegmentScan<'_> {
    fn newest(
        &mut self,
        mut segments: Vec<TelemetrySegment>,
        before: Option<(Time, u64)>,
        limit: usize,
    ) -> Vec<(u64, TelemetryRecord)> {
        let mut best: BTreeMap<(Time, u64), TelemetryRecord> = BTreeMap::new();
        // Whether something between two keys would be among the best.
        let competes = |best: &BTreeMap<_, _>, least, most| {
            before.is_none_or(|it| least < it)
                && (best.len() < limit || best.keys().next().is_some_and(|it| most > *it))
        };
        segments.sort_by_key(|it| Reverse((it.latest, it.first)));
        for segment in segments {
            if !competes(&best, (segment.earliest, segment.first), (segment.latest, segment.end)) {
                continue;
            }
            for block in self.blocks(&segment).iter().rev() {
                let end = block.first.saturating_add(block.count);
                if !competes(&best, (block.earliest, block.first), (block.latest, end)) {
                    continue;
                }
                self.visit(block, |ordinal, record, resource| {
                    let key = (record.time, ordinal);
                    if competes(&best, key, key) {
                        best.insert(key, TelemetryRecord { resource: resource.clone(), ..record });
                        if best.len() > limit {
                            best.pop_first();
                        }
                    }
                });
            }
        }
        best.into_iter().rev().map(|((_, ordinal), record)| (ordinal, record)).collect()
    }

    fn arrived(
        &mut self,
        segments: &[TelemetrySegment],
        from: u64,
        limit: usize,
    ) -> Vec<(u64, TelemetryRecord)> {
        let mut records = Vec::new();
        for segment in segments.iter().filter(|it| it.end > from) {
            for block in self.blocks(segment) {
                if records.len() == limit {
                    return records;
                }
                if block.first.saturating_add(block.count) > from {
                    self.visit(&block, |ordinal, record, resource| {
                        if ordinal >= from && records.len() < limit {
                            records.push((
                                ordinal,
                                TelemetryRecord { resource: resource.clone(), ..record },
                            ));
                        }
                    });
                }
            }
        }
        records
    }

    fn operations(&mut self, segments: &[TelemetrySegment]) -> ServiceOperations {
        let mut all = ServiceOperations::new();
        let mut add = |operation: (String, String)| {
            // A service with countless names must not hide the others.
            let first = (operation.0.clone(), String::new());
            let is_known = all.range(first..).next().is_some_and(|it| it.0 == operation.0);
            if all.len() < if is_known { OPERATIONS_MAX } else { 2 * OPERATIONS_MAX } {
                all.insert(operation);
            }
        };
        for segment in segments.iter().rev() {
            if segment.cells > 0 {
                self.or_partial(segment.operations()).into_iter().for_each(&mut add);
                continue;
            }
            for block in self.blocks(segment) {
                self.visit(&block, |_, record, _| add((record.service, record.text)));
            }
        }
        all
    }

    /// The blocks of a segment that may match.
    fn blocks(&mut self, segment: &TelemetrySegment) -> Vec<SegmentBlock> {
        if !segment.may_have(&self.words, &self.filter.traces) {
            return Vec::new();
        }
        if Instant::now() > self.deadline {
            self.is_partial = true;
            return Vec::new();
        }
        let mut blocks = self.or_partial(segment.blocks());
        blocks.retain(|it| it.first < segment.end && self.filter.overlaps(it.earliest, it.latest));
        blocks
    }

    /// Visits the matching records of a block, each with its ordinal and its resource.
    fn visit(
        &mut self,
        block: &SegmentBlock,
        mut visit: impl FnMut(u64, TelemetryRecord, &TelemetryAttributes),
    ) {
        let batch = self.or_partial(block.batch());
        if !self.may_match(&batch) {
            return;
        }
        let mut ordinals = block.first..;
        for group in self.or_partial(groups(self.store.signal, &batch)) {
            for (record, ordinal) in group.records.into_iter().zip(&mut ordinals) {
                if self.filter.matches(&record, &group.resource) {
                    visit(ordinal, record, &group.resource);
                }
            }
        }
    }

    /// Whether the bytes of a batch have the wanted trace and words. Trace ids and numbers are binary there.
    fn may_match(&self, batch: &[u8]) -> bool {
        let has_id =
            |id: &String| HEXLOWER.decode(id.as_bytes()).is_ok_and(|it| find(batch, &it).is_some());
        if !self.filter.traces.is_empty() && !self.filter.traces.iter().any(has_id) {
            return false;
        }
        let is_written = |word: &&String| {
            word.bytes().all(|it| it.is_ascii_alphanumeric())
                && !word.bytes().all(|it| it.is_ascii_digit() || it == b'e')
                && !UNWRITTEN.contains(&word.as_str())
        };
        let mut lower_case = None;
        self.words.iter().filter(is_written).all(|word| {
            let text = lower_case.get_or_insert_with(|| batch.to_ascii_lowercase());
            find(text, word.as_bytes()).is_some() || word.len() == 32 && has_id(word)
        })
    }

    fn or_partial<T: Default>(&mut self, result: io::Result<T>) -> T {
        result.unwrap_or_else(|error| {
            if !std::mem::replace(&mut self.is_partial, true) {
                let folder = self.store.folder().display();
                tracing::warn!(%error, %folder, "reading stored telemetry failed");
            }
            T::default()
        })
    }
}
