//! The log of segments: appending, sealing and retention. All of it blocks, and nothing waits for the disk's cache.

use std::collections::VecDeque;
use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::time::Duration;

use entity::Time;
use tasks::Shared;

use super::segment::{SegmentBlock, TelemetrySegment, or_gone};
use crate::otlp::{SanitizedBatch, TelemetrySignal};

/// A segment is complete with this many bytes before compression. A search reads whole segments.
const SEGMENT_BYTES_MAX: u64 = 4 << 20;

/// A segment is also complete after this time, so that it can expire.
const SEGMENT_AGE_MAX: Duration = Duration::from_hours(1);

/// Retention of arrival times: the longest window of a rule.
const ARRIVALS_AGE_MAX: Duration = Duration::from_hours(1);

/// Resolution of arrival times.
const ARRIVALS_STEP: Duration = Duration::from_millis(100);

/// Limits of a store. Beyond either, its oldest segments are removed.
#[derive(Clone, Copy, Debug)]
pub(crate) struct TelemetryRetention {
    pub(crate) bytes: u64,
    pub(crate) age: Duration,
}

/// The records of one signal on this node.
#[derive(Debug)]
pub(crate) struct TelemetryStore {
    pub(crate) signal: TelemetrySignal,
    pub(crate) retention: TelemetryRetention,
    /// The first ordinal of this process. When earlier records arrived is not known.
    pub(super) opened_at: u64,
    folder: PathBuf,
    state: Shared<TelemetryStoreState>,
}

#[derive(Debug)]
struct TelemetryStoreState {
    segments: VecDeque<TelemetrySegment>,
    /// The ordinal of the next record.
    end: u64,
    /// The last segment, while it grows.
    open: Option<OpenSegment>,
    /// Times, each with the first ordinal that arrived then.
    arrivals: VecDeque<(Time, u64)>,
}

#[derive(Debug)]
struct OpenSegment {
    file: File,
    since: Time,
    uncompressed_bytes: u64,
}

impl TelemetryStore {
    /// Opens the store in a folder, which is made with the first record.
    pub(crate) fn open(
        folder: PathBuf,
        signal: TelemetrySignal,
        retention: TelemetryRetention,
    ) -> io::Result<Self> {
        let mut segments = Vec::new();
        for entry in or_gone(fs::read_dir(&folder).map(Some))?.into_iter().flatten() {
            let name = entry?.file_name();
            if let Some(first) = name.to_str().and_then(|it| it.strip_suffix(".otlp")?.parse().ok())
            {
                let segment = TelemetrySegment::open(&folder, first)?;
                if segment.end > first { segments.push(segment) } else { segment.remove()? }
            }
        }
        segments.sort_by_key(|it| it.first);
        let end = segments.last().map_or(0, |it| it.end);
        let state = Shared::new(TelemetryStoreState {
            segments: segments.into(),
            end,
            open: None,
            arrivals: VecDeque::new(),
        });
        Ok(Self { signal, retention, opened_at: end, folder, state })
    }

    pub(crate) fn folder(&self) -> &Path {
        &self.folder
    }

    /// The ordinal of the next record.
    pub(crate) fn end(&self) -> u64 {
        self.state.with(|it| it.end)
    }

    /// The ordinal of the first record that this process has got since a time.
    pub(super) fn first_since(&self, since: Time) -> u64 {
        self.state.with(|state| {
            let at = state.arrivals.partition_point(|it| it.0 + ARRIVALS_STEP <= since);
            state.arrivals.get(at).map_or(state.end, |it| it.1)
        })
    }

    /// The size of its files.
    pub(crate) fn bytes(&self) -> u64 {
        self.state.with(|it| it.bytes())
    }

    /// Appends a sanitised batch in Protobuf.
    pub(crate) fn append(
        &self,
        batch: &[u8],
        accepted: SanitizedBatch,
        now: Time,
    ) -> io::Result<()> {
        let mut block = SegmentBlock::new(batch, accepted);
        self.state.with(|state| {
            // After an error the next block begins a segment: none may follow a torn one.
            let mut open = match state.open.take() {
                Some(open) => open,
                None => state.begin_segment(&self.folder, now)?,
            };
            block.first = state.end;
            let (bytes, last) = (block.encode(), state.segments.back_mut().expect("the open one"));
            last.bytes += bytes.len() as u64;
            open.file.write_all(&bytes)?;
            last.include(&block);
            state.end = last.end;
            if state.arrivals.back().is_none_or(|it| it.0 + ARRIVALS_STEP <= now) {
                let expired = state.arrivals.partition_point(|it| it.0 + ARRIVALS_AGE_MAX < now);
                state.arrivals.drain(..expired);
                state.arrivals.push_back((now, block.first));
            }
            open.uncompressed_bytes += batch.len() as u64;
            let has_room =
                open.uncompressed_bytes < SEGMENT_BYTES_MAX.min(self.retention.bytes / 8);
            state.open = has_room.then_some(open);
            Ok(())
        })
    }

    /// Removes what is beyond the retention, and indexes the oldest complete segment that has no index. Returns whether
    /// there was one. One caller at a time.
    pub(crate) fn maintain(&self, now: Time) -> io::Result<bool> {
        let (expired, unindexed) = self.state.with(|state| {
            state.open.take_if(|it| now.since(it.since) >= SEGMENT_AGE_MAX);
            let (mut expired, mut bytes) = (Vec::new(), state.bytes());
            for oldest in state.complete() {
                // The newest segment stays, even if one large batch has filled the budget.
                let fits = bytes <= self.retention.bytes || oldest.end == state.end;
                if fits && now.since(oldest.latest) <= self.retention.age {
                    break;
                }
                bytes -= oldest.bytes;
                expired.push(oldest.clone());
            }
            state.segments.drain(..expired.len());
            (expired, state.complete().find(|it| it.cells == 0 && it.end > it.first).cloned())
        });
        expired.iter().try_for_each(TelemetrySegment::remove)?;
        let Some(indexed) = unindexed.map(|it| it.index(self.signal)).transpose()? else {
            return Ok(false);
        };
        self.state.with(|state| {
            if let Some(it) = state.segments.iter_mut().find(|it| it.first == indexed.first) {
                *it = indexed;
            }
        });
        Ok(true)
    }

    /// The segments, oldest first, and the next ordinal.
    pub(super) fn segments(&self) -> (Vec<TelemetrySegment>, u64) {
        self.state.with(|it| (it.segments.iter().cloned().collect(), it.end))
    }

    /// Reads whole blocks from an ordinal on as one batch in Protobuf, until it has `bytes`. Returns it, how many
    /// records it has, and the ordinal after it. Expired and damaged blocks are skipped.
    pub(crate) fn read(&self, from: u64, bytes: usize) -> io::Result<(Vec<u8>, u64, u64)> {
        let (segments, end) = self.segments();
        let Some(segment) = segments.iter().find(|it| it.end > from) else {
            return Ok((Vec::new(), 0, end));
        };
        let (mut batch, mut count) = (Vec::new(), 0);
        for block in segment.blocks()?.iter().filter(|it| (from..segment.end).contains(&it.first)) {
            let Ok(more) = block.batch() else { continue };
            if count > 0 && batch.len() + more.len() > bytes {
                return Ok((batch, count, block.first));
            }
            batch.extend(more);
            count += block.count;
        }
        Ok((batch, count, segment.end))
    }
}

impl TelemetryStoreState {
    fn bytes(&self) -> u64 {
        self.segments.iter().map(|it| it.bytes).sum()
    }

    fn complete(&self) -> impl Iterator<Item = &TelemetrySegment> + use<'_> {
        self.segments.iter().take(self.segments.len() - usize::from(self.open.is_some()))
    }

    fn begin_segment(&mut self, folder: &Path, now: Time) -> io::Result<OpenSegment> {
        // A segment whose first block was not written has the same name.
        self.segments.retain(|it| it.first < self.end);
        let segment = TelemetrySegment::new(folder, self.end);
        fs::create_dir_all(folder)?;
        let file = File::create(&segment.path)?;
        self.segments.push_back(segment);
        Ok(OpenSegment { file, since: now, uncompressed_bytes: 0 })
    }
}
