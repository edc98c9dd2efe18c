//! Interface to the node's watchdog, which observes each run of a handler.
//!
//! A handler that overflows its stack, aborts or never returns cannot be unwound: it ends the process. The monitor
//! persists that fault, and the next process has the entity [quarantined](super::quarantine) before it runs any
//! handler.

use std::cell::Cell;
use std::fmt;

use bytes::Bytes;
use entity::registry::{HandlerResult, Registry};
use entity::transaction::{Range, RowReadResult, RowSource, TransactionScope};
use entity::{EntityAddress, Time, data};

/// Watches handlers. The calls for one run come from the thread that runs it, and have to take only nanoseconds.
pub trait HandlerMonitor: Send + Sync {
    /// Called when this thread begins a run.
    fn begin(&self, run: &HandlerRun<'_>);

    /// Called before and after a read of rows, whose time does not count against the handler.
    fn set_reading(&self, is_reading: bool);

    /// Called at a yield point. Returns whether the run is detached and has timed out, so that it has to end.
    fn is_overdue(&self) -> bool;

    /// Called when the run has ended.
    fn end(&self);

    /// The faults that have ended processes of this node or another, until their shards have stored them.
    fn faults(&self) -> Vec<HandlerFault>;

    /// Whether the handler is disabled: it has crashed this node for too many entities.
    fn is_disabled(&self, run: &HandlerRun<'_>) -> bool;
}

/// One run of a handler.
#[derive(Clone, Copy, Debug)]
pub struct HandlerRun<'a> {
    pub entity: &'a EntityAddress,
    /// The tag of the command or query.
    pub tag: u16,
    /// Whether it is a query.
    pub is_query: bool,
    /// The time that the handler sees.
    pub at: Time,
    /// Whether the run is detached from the shard's thread, so that it blocks only its own entity.
    pub is_detached: bool,
}

/// A run of a handler that has not returned.
#[data]
pub struct HandlerFault {
    pub entity: EntityAddress,
    /// The tag of the command or query.
    pub tag: u16,
    /// Whether it was a query.
    pub is_query: bool,
    /// The time that the handler saw.
    pub at: Time,
    pub cause: FaultCause,
}

/// Why a handler has not returned.
#[data]
#[derive(Copy)]
pub enum FaultCause {
    /// An invalid access to memory. In safe Rust that is a stack overflow.
    StackOverflow,
    /// It called `abort` or `exit`.
    Abort,
    /// It took too long.
    Timeout,
}

impl fmt::Display for FaultCause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::StackOverflow => "overflowed its stack",
            Self::Abort => "aborted the process",
            Self::Timeout => "did not return in time",
        })
    }
}

impl HandlerFault {
    /// The name of the kind, the key, and the name of the command or query. None if the program has no such entity.
    pub fn names(&self, registry: &Registry) -> Option<(&'static str, String, &'static str)> {
        let descriptor =
            registry.kind(self.entity.kind).filter(|it| (it.is_key)(&self.entity.key))?;
        let entry =
            if self.is_query { descriptor.query(self.tag) } else { descriptor.command(self.tag) };
        let command = entry.map_or("unknown", |it| it.name);
        Some((descriptor.name, (descriptor.show_key)(&self.entity.key), command))
    }
}

impl HandlerRun<'_> {
    /// The fault of this run.
    pub fn fault(&self, cause: FaultCause) -> HandlerFault {
        let Self { entity, tag, is_query, at, .. } = *self;
        HandlerFault { entity: entity.clone(), tag, is_query, at, cause }
    }

    /// Runs code of the entity that reads no rows.
    pub(super) fn watch<T>(
        &self,
        monitor: Option<&dyn HandlerMonitor>,
        work: impl FnOnce() -> T,
    ) -> T {
        let _guard = monitor.map(|it| {
            it.begin(self);
            EndOnDrop(it)
        });
        work()
    }

    /// Runs the handler. Also returns whether the monitor has ended it at a yield point.
    pub(super) fn watch_handler(
        &self,
        monitor: Option<&dyn HandlerMonitor>,
        scope: &TransactionScope<'_>,
        handler: impl FnOnce(&TransactionScope<'_>) -> HandlerResult,
    ) -> (HandlerResult, bool) {
        let Some(monitor) = monitor else { return (handler(scope), false) };
        let rows = MonitoredRows { rows: scope.state, monitor, is_overdue: Cell::new(false) };
        let ran =
            self.watch(Some(monitor), || handler(&TransactionScope { state: &rows, ..*scope }));
        (ran, rows.is_overdue.get())
    }
}

struct EndOnDrop<'a>(&'a dyn HandlerMonitor);

impl Drop for EndOnDrop<'_> {
    fn drop(&mut self) {
        self.0.end();
    }
}

struct MonitoredRows<'a> {
    rows: &'a dyn RowSource,
    monitor: &'a dyn HandlerMonitor,
    is_overdue: Cell<bool>,
}

impl MonitoredRows<'_> {
    fn read<T>(&self, read: impl FnOnce() -> T) -> T {
        self.monitor.set_reading(true);
        let found = read();
        self.monitor.set_reading(false);
        found
    }
}

impl RowSource for MonitoredRows<'_> {
    fn get(&self, key: &[u8]) -> RowReadResult<Option<Bytes>> {
        self.read(|| self.rows.get(key))
    }

    fn scan(&self, range: &Range) -> RowReadResult<Vec<(Bytes, Bytes)>> {
        self.read(|| self.rows.scan(range))
    }

    fn prefetch(&self, keys: &mut dyn Iterator<Item = Vec<u8>>) {
        self.rows.prefetch(keys);
    }

    fn note_time(&self) {
        self.rows.note_time();
    }

    fn should_yield(&self) -> bool {
        self.is_overdue.update(|it| it || self.monitor.is_overdue());
        self.is_overdue.get() || self.rows.should_yield()
    }
}
