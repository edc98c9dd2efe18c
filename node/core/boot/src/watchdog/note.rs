//! The note that each thread keeps of the handler that it runs.
//!
//! Only its own thread changes a note, with plain stores. The signal handler and the watchdog's thread read it without a
//! lock. A record in the file is a copy of its words, in little-endian order:
//!
//! | bytes | hold |
//! |---|---|
//! | 0 | the cause; 0 in a free record |
//! | 1 | whether it is a query |
//! | 2 | whether the run is detached; later processes write their [`FaultProgress`] here |
//! | 3 | the length of the key |
//! | 4 to 7 | the tags of the kind, and of the command or query |
//! | 8 to 15 | the time that the handler saw |
//! | from 16 | the key |

use std::cell::Cell;
use std::fs;
use std::os::fd::RawFd;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering::{Acquire, Relaxed, Release};
use std::sync::atomic::{AtomicBool, AtomicI32, AtomicU64, fence};

use cluster::executor::{FaultCause, HandlerFault, HandlerRun};
use entity::limits::ENTITY_KEY_BYTES_MAX;
use entity::{EntityAddress, Time};
use tasks::Shared;

use super::signals;

const WORDS: usize = 2 + ENTITY_KEY_BYTES_MAX.div_ceil(8);

pub(super) const RECORD_BYTES: usize = 8 * WORDS;

pub(super) type FaultRecord = [u8; RECORD_BYTES];

/// The notes of all threads that have run a handler, for any node of this process.
static NOTES: Shared<Vec<Arc<HandlerThreadState>>> = Shared::new(Vec::new());

thread_local! {
    static REGISTRATION: ThreadRegistration = ThreadRegistration::new();
    /// A signal handler must not be the first to touch [`REGISTRATION`], which allocates.
    static IS_REGISTERED: Cell<bool> = const { Cell::new(false) };
}

/// The offset of the [`FaultProgress`] in a record.
pub(super) const PROGRESS_OFFSET: u64 = 2;

/// The processing state of a stored fault.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum FaultProgress {
    /// It crashed the previous process.
    New,
    /// A later process has read it.
    Read = 2,
    /// Its shard has stored it.
    Reported,
}

/// The free record in the file of a node.
#[derive(Clone, Copy)]
pub(super) struct FaultSlot {
    pub(super) descriptor: RawFd,
    pub(super) offset: u64,
}

pub(super) struct HandlerThreadState {
    /// Odd while a handler runs, and different for each run.
    run: AtomicU64,
    yield_count: AtomicU64,
    is_reading: AtomicBool,
    /// The run that is to end at its next yield point. This alone is written by the watchdog's thread.
    overdue_run: AtomicU64,
    descriptor: AtomicI32,
    offset: AtomicU64,
    words: [AtomicU64; WORDS],
    /// The thread's file `stat` under `/proc`.
    pub(super) stat: PathBuf,
}

/// A copy of the note of a thread that runs a handler.
pub(super) struct RunningHandler {
    pub(super) run: u64,
    pub(super) yield_count: u64,
    pub(super) is_reading: bool,
    pub(super) destination: FaultSlot,
    record: FaultRecord,
}

struct ThreadRegistration(Arc<HandlerThreadState>);

impl HandlerThreadState {
    /// Runs `work` on the note of this thread.
    pub(super) fn with<T>(work: impl FnOnce(&Self) -> T) -> T {
        REGISTRATION.with(|it| work(&it.0))
    }

    /// The handler that this thread runs. It is async-signal-safe.
    pub(super) fn running_here() -> Option<RunningHandler> {
        if IS_REGISTERED.get() { REGISTRATION.try_with(|it| it.0.running()).ok()? } else { None }
    }

    pub(super) fn all() -> Vec<Arc<Self>> {
        NOTES.with(|it| it.clone())
    }

    pub(super) fn begin(&self, run: &HandlerRun<'_>, destination: FaultSlot) {
        let EntityAddress { kind, key } = run.entity;
        let header = u64::from(run.is_query) << 8
            | u64::from(run.is_detached) << 16
            | (key.len() as u64) << 24
            | u64::from(*kind) << 32
            | u64::from(run.tag) << 48;
        // A reader that sees any of the new words also sees that the last run has ended.
        fence(Release);
        self.words[0].store(header, Relaxed);
        self.words[1].store(run.at.0, Relaxed);
        let (whole, rest) = key.as_chunks();
        for (word, bytes) in self.words[2..].iter().zip(whole) {
            word.store(u64::from_le_bytes(*bytes), Relaxed);
        }
        let last = rest.iter().rfold(0, |word, it| word << 8 | u64::from(*it));
        self.words[2 + whole.len()].store(last, Relaxed);
        self.descriptor.store(destination.descriptor, Relaxed);
        self.offset.store(destination.offset, Relaxed);
        self.is_reading.store(false, Relaxed);
        self.run.store((self.run.load(Relaxed) + 2) | 1, Release);
    }

    pub(super) fn end(&self) {
        self.run.store((self.run.load(Relaxed) | 1) + 1, Release);
    }

    pub(super) fn set_reading(&self, is_reading: bool) {
        self.is_reading.store(is_reading, Relaxed);
    }

    /// Counts a yield point. Returns whether the run is to end.
    pub(super) fn yield_point(&self) -> bool {
        self.yield_count.store(self.yield_count.load(Relaxed) + 1, Relaxed);
        self.overdue_run.load(Relaxed) == self.run.load(Relaxed)
    }

    /// Makes a run end at its next yield point.
    pub(super) fn interrupt(&self, run: u64) {
        self.overdue_run.store(run, Relaxed);
    }

    /// None if no handler runs, or if its run has ended during the copy.
    pub(super) fn running(&self) -> Option<RunningHandler> {
        let run = self.run.load(Acquire);
        if run.is_multiple_of(2) {
            return None;
        }
        let mut record = [0; RECORD_BYTES];
        for (bytes, word) in record.as_chunks_mut().0.iter_mut().zip(&self.words) {
            *bytes = word.load(Relaxed).to_le_bytes();
        }
        let (descriptor, offset) = (self.descriptor.load(Relaxed), self.offset.load(Relaxed));
        let (yield_count, is_reading) =
            (self.yield_count.load(Relaxed), self.is_reading.load(Relaxed));
        fence(Acquire);
        if self.run.load(Relaxed) != run {
            return None;
        }
        let destination = FaultSlot { descriptor, offset };
        Some(RunningHandler { run, yield_count, is_reading, destination, record })
    }
}

impl RunningHandler {
    pub(super) fn is_detached(&self) -> bool {
        self.record[2] != 0
    }

    /// Makes it the record of a fault.
    pub(super) fn record(&mut self, cause: FaultCause) -> &FaultRecord {
        self.record[0] = match cause {
            FaultCause::StackOverflow => 1,
            FaultCause::Abort => 2,
            FaultCause::Timeout => 3,
        };
        &self.record
    }
}

/// None for a free record.
pub(super) fn decode(record: &FaultRecord) -> Option<(HandlerFault, FaultProgress)> {
    let cause = match record[0] {
        1 => FaultCause::StackOverflow,
        2 => FaultCause::Abort,
        3 => FaultCause::Timeout,
        _ => return None,
    };
    let [kind, tag] = [4, 6].map(|at| u16::from_le_bytes([record[at], record[at + 1]]));
    let at = Time(u64::from_le_bytes(*record[8..].first_chunk()?));
    let entity = EntityAddress { kind, key: record[16..][..record[3].into()].to_vec() };
    let progress = match record[2] {
        0 | 1 => FaultProgress::New,
        2 => FaultProgress::Read,
        _ => FaultProgress::Reported,
    };
    Some((HandlerFault { entity, tag, is_query: record[1] != 0, at, cause }, progress))
}

impl ThreadRegistration {
    fn new() -> Self {
        let thread = fs::read_link("/proc/thread-self").unwrap_or_else(|error| {
            tracing::warn!(%error, "handlers that hang are not noticed without /proc");
            PathBuf::from("none")
        });
        let note = Arc::new(HandlerThreadState {
            run: AtomicU64::new(0),
            yield_count: AtomicU64::new(0),
            is_reading: AtomicBool::new(false),
            overdue_run: AtomicU64::new(0),
            descriptor: AtomicI32::new(-1),
            offset: AtomicU64::new(0),
            words: [const { AtomicU64::new(0) }; WORDS],
            stat: Path::new("/proc").join(thread).join("stat"),
        });
        NOTES.with(|it| it.push(Arc::clone(&note)));
        IS_REGISTERED.set(true);
        Self(note)
    }
}

impl Drop for ThreadRegistration {
    fn drop(&mut self) {
        IS_REGISTERED.set(false);
        // Thread-locals are dropped within a handler only if it calls `exit`.
        if let Some(handler) = &mut self.0.running() {
            signals::store_fault(handler, FaultCause::Abort);
        }
        NOTES.with(|all| all.retain(|it| !Arc::ptr_eq(it, &self.0)));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_record_has_the_run_with_a_key_of_any_length() {
        for length in [ENTITY_KEY_BYTES_MAX, 0, 3, 8, 17] {
            let entity = EntityAddress { kind: 0x0102, key: (1..=u8::MAX).take(length).collect() };
            let (tag, at) = (0x0304, Time(5));
            let run = HandlerRun { entity: &entity, tag, is_query: true, at, is_detached: false };
            HandlerThreadState::with(|it| it.begin(&run, FaultSlot { descriptor: -1, offset: 0 }));
            let record = *HandlerThreadState::running_here().unwrap().record(FaultCause::Timeout);
            HandlerThreadState::with(HandlerThreadState::end);
            assert_eq!(record[..9], [3, 1, 0, u8::try_from(length).unwrap(), 2, 1, 4, 3, 5]);
            assert_eq!(decode(&record), Some((run.fault(FaultCause::Timeout), FaultProgress::New)));
            assert!(HandlerThreadState::running_here().is_none());
        }
        assert_eq!(decode(&[0; RECORD_BYTES]), None);
    }
}
