//! Work: a unit on its way to a partition. Consecutive calls of one command in a pipeline share a unit, so that they are
//! queued, encoded and answered together.

use stores::stores::api::{Blob, Mode, Unit};

use crate::errors::Error;
use crate::statistics::UnitTrace;

/// Most bytes of the calls that share a unit.
const JOINED_BYTES_MAX: usize = 8_000;

/// A unit that is to run.
pub(crate) struct PendingUnit {
    pub(crate) unit: Unit,
    /// Number of the replies that it owes.
    pub(crate) count: usize,
    /// Whether it is sent as a command.
    pub(crate) writes: bool,
    /// Why it does not run. That is told when the units before it have.
    pub(crate) error: Option<Error>,
    pub(crate) trace: UnitTrace,
}

impl PendingUnit {
    /// Appends a call, and returns whether there was room for it.
    pub(crate) fn join(&mut self, call: &[u8]) -> bool {
        let has_room = self.unit.calls.bytes() + call.len() <= JOINED_BYTES_MAX;
        if has_room {
            self.unit.calls.inline.0.extend_from_slice(call);
            (self.unit.mode, self.count) = (Mode::Pipeline, self.count + 1);
        }
        has_room
    }

    /// Removes the first calls, which have run.
    pub(crate) fn advance(&mut self, count: usize) {
        let bytes: usize = self.unit.pieces().take(count).map(<[u8]>::len).sum();
        self.unit.calls.inline.0.drain(..bytes);
        self.count -= count;
    }

    /// Gives each call a unit of its own, if they share one.
    pub(crate) fn separate(self) -> Vec<Self> {
        if self.count == 1 {
            return vec![self];
        }
        let single = |call| Self {
            unit: Unit { calls: Blob::inline(call), mode: Mode::Single, ..self.unit },
            count: 1,
            writes: self.writes,
            error: self.error.clone(),
            trace: self.trace.clone(),
        };
        self.unit.pieces().map(single).collect()
    }
}
