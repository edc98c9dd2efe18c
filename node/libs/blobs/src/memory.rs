//! Memory limit for the buffers of all uploads. An upload reserves memory as its bytes arrive, and waits if there is none.

use std::io;
use std::time::Duration;

use bytes::Bytes;
use futures::{Stream, StreamExt};
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::time::{Instant, timeout};

use crate::writer::BUFFERED_BYTES_MAX;

/// Unit of reservations, in bytes. An upload below it reserves nothing, so it never waits.
const UNIT_BYTES: usize = 256 << 10;

/// How long a client may take to send a unit while memory is exhausted.
const STALL_MAX: Duration = Duration::from_secs(5);

/// The share of all uploads of a node.
pub(crate) struct UploadMemory {
    units: Semaphore,
    /// Lets one upload exceed the share. Otherwise all could hold some of it and wait for more.
    overdraft: Semaphore,
}

/// What one upload holds, until it is dropped.
#[derive(Default)]
pub(crate) struct Reservation<'a> {
    memory: Option<&'a UploadMemory>,
    units: Vec<SemaphorePermit<'a>>,
    overdraft: Option<SemaphorePermit<'a>>,
    received_bytes: usize,
    /// Time spent waiting for the client since its last whole unit.
    stalled: Duration,
}

impl UploadMemory {
    pub(crate) fn new(mib: u32) -> Self {
        let units = Semaphore::new(mib as usize * ((1 << 20) / UNIT_BYTES));
        Self { units, overdraft: Semaphore::new(1) }
    }

    fn is_exhausted(&self) -> bool {
        self.units.available_permits() + self.overdraft.available_permits() == 0
    }
}

impl<'a> Reservation<'a> {
    pub(crate) fn new(memory: Option<&'a UploadMemory>) -> Self {
        Self { memory, ..Self::default() }
    }

    /// Waits until there is memory for some more bytes.
    pub(crate) async fn grow(&mut self, bytes: usize) {
        let Some(memory) = self.memory else { return };
        if self.received_bytes % UNIT_BYTES + bytes >= UNIT_BYTES {
            self.stalled = Duration::ZERO;
        }
        self.received_bytes += bytes;
        let needed = self.received_bytes.min(BUFFERED_BYTES_MAX) / UNIT_BYTES;
        while self.overdraft.is_none() && self.units.len() < needed {
            tokio::select! {
                biased;
                unit = memory.units.acquire() => self.units.push(unit.expect("it is never closed")),
                permit = memory.overdraft.acquire() => self.overdraft = permit.ok(),
            }
        }
        // The overdraft covers the whole upload.
        if self.overdraft.is_some() {
            self.units.clear();
        }
    }

    /// Reads the next piece. Fails if the client stalls while it holds memory and none is left.
    pub(crate) async fn read(
        &mut self,
        body: &mut (impl Stream<Item = io::Result<Bytes>> + Unpin + Send),
    ) -> Option<io::Result<Bytes>> {
        let Some(memory) = self.memory.filter(|_| self.received_bytes >= UNIT_BYTES) else {
            return body.next().await;
        };
        while self.stalled < STALL_MAX || !memory.is_exhausted() {
            let began = Instant::now();
            let piece = timeout(STALL_MAX, body.next()).await;
            self.stalled += began.elapsed();
            if let Ok(piece) = piece {
                return piece;
            }
        }
        Some(Err(io::Error::other("it arrived too slowly while the node was short of memory")))
    }
}

#[cfg(test)]
mod tests {
    use futures::{FutureExt, stream};

    use super::*;

    #[test]
    fn only_large_uploads_wait_and_stalled_ones_fail() {
        let memory = UploadMemory::new(1);
        let [mut huge, mut fitting, mut late] = [Some(&memory); 3].map(Reservation::new);
        assert!(huge.grow(1 << 30).now_or_never().is_some());
        assert!(fitting.grow(1 << 20).now_or_never().is_some());
        assert!(late.grow(UNIT_BYTES - 1).now_or_never().is_some());
        assert!(late.grow(1).now_or_never().is_none());

        fitting.stalled = STALL_MAX;
        assert!(matches!(fitting.read(&mut stream::pending()).now_or_never(), Some(Some(Err(_)))));
        drop(fitting);
        assert!(late.grow(1).now_or_never().is_some());
    }
}
