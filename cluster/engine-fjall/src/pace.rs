//! Throttling of flushes and merges: they pause often, so that other threads get the processor.
//!
//! Being nicer than others is not enough: as long as a thread has something to do, its core is not idle, and Linux does
//! not move anything there that waits at another core. With two cores a flush without rests took a fifth of the machine
//! from request threads, however nice it was; `SCHED_IDLE` does not help either.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::sleep;
use std::time::Duration;

use fjall::compaction::filter::{
    CompactionFilter, CompactionFilterResult, Context, Factory, ItemAccessor, Verdict,
};

use crate::store::TableWrite;

/// Rows that are worked on between two rests: some tenths of a millisecond.
const STEP_ROWS: usize = 400;

/// So many bytes of a value are as much work as a further row.
const ROW_BYTES: usize = 512;

/// How long a rest is: with them a flush takes about six times as long.
const REST: Duration = Duration::from_millis(2);

/// A compaction filter that keeps all rows and pauses between them: it is the only hook into lsm-tree's merges.
struct ThrottlingFilter {
    pace: Arc<WriteThrottle>,
    rows: usize,
}

/// Creates the throttling filter for each merge of a keyspace.
pub(crate) struct ThrottlingFilterFactory(pub(crate) Arc<WriteThrottle>);

impl Factory for ThrottlingFilterFactory {
    fn name(&self) -> &'static str {
        "pace"
    }

    fn make_filter(&self, _: &Context) -> Box<dyn CompactionFilter> {
        Box::new(ThrottlingFilter { pace: Arc::clone(&self.0), rows: 0 })
    }
}

impl CompactionFilter for ThrottlingFilter {
    fn filter_item(&mut self, item: ItemAccessor<'_>, _: &Context) -> CompactionFilterResult {
        self.pace.count(&mut self.rows, item.value()?.len());
        Ok(Verdict::Keep)
    }
}

/// Throttle of background writes, which is turned off when they fall behind.
#[derive(Debug, Default)]
pub(crate) struct WriteThrottle {
    is_hurried: AtomicBool,
}

impl WriteThrottle {
    /// Turns the throttle off or on.
    pub(crate) fn hurry(&self, is_hurried: bool) {
        self.is_hurried.store(is_hurried, Ordering::Relaxed);
    }

    /// Pauses, unless the throttle is off.
    pub(crate) fn rest(&self) {
        if !self.is_hurried.load(Ordering::Relaxed) {
            sleep(REST);
        }
    }

    /// Pauses after every few rows, unless the throttle is off.
    pub(crate) fn rest_between(
        &self,
        rows: impl Iterator<Item = TableWrite>,
    ) -> impl Iterator<Item = TableWrite> {
        let mut count = 0;
        rows.inspect(move |(_, value)| {
            self.count(&mut count, value.as_ref().map_or(0, |it| it.len()));
        })
    }

    /// Adds a row with a value of this length to those since the last rest, and rests after a whole step.
    pub(crate) fn count(&self, rows: &mut usize, bytes: usize) {
        *rows += 1 + bytes / ROW_BYTES;
        if *rows >= STEP_ROWS {
            *rows = 0;
            self.rest();
        }
    }
}
