//! Memory limit for the buffers of all connections: back-pressure for clients that make progress, eviction for those that stall.
//!
//! A connection waits only for those that hold more, or as much for longer. So the largest never wait, and there is no deadlock.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use tasks::Shared;
use tokio::time::{Instant, Sleep, sleep};

/// Unit in which buffers are counted, in bytes. A connection below it takes no lock, never waits, and is never evicted.
const UNIT_BYTES: usize = 64 << 10;

/// How long the units of a connection stay the same before it counts as stalled.
const STALL: Duration = Duration::from_secs(10);

/// Poll interval at which a waiting connection looks for stalled ones.
const STALL_PERIOD: Duration = Duration::from_secs(1);

/// How many times the share may be held ahead of a connection that grows. Stalled connections can keep one share of it.
const WAIT_FACTOR: usize = 2;

/// How many times the share all unpaced connections may hold.
const BURST_FACTOR: usize = 4;

/// The units of a holder, since when it has any, and its id.
type Rank = (Reverse<usize>, Instant, u64);

type Holders = BTreeMap<Rank, MemoryHolder>;

/// The share of all connections of a node. No limit counts the largest holder, which may exceed the share alone.
pub(crate) struct ClientMemory {
    units_max: usize,
    holders: Shared<Holders>,
}

/// What one connection holds, until it is dropped.
pub(crate) struct ConnectionMemory {
    memory: Arc<ClientMemory>,
    id: u64,
    rank: Option<Rank>,
    timer: Option<Pin<Box<Sleep>>>,
}

/// The size of the buffers of a connection.
#[derive(Clone, Copy)]
pub(crate) struct BufferSizes {
    pub(crate) bytes: usize,
    /// The part that could not wait for room: messages to a subscriber, and replies without chunks.
    pub(crate) unpaced_bytes: usize,
}

struct MemoryHolder {
    task: Waker,
    changed_at: Instant,
    awaits: MemoryWait,
    is_unpaced: bool,
}

#[derive(Clone, Copy, Eq, PartialEq)]
enum MemoryWait {
    Client,
    Room,
    Store,
}

impl ClientMemory {
    pub(crate) fn new(mib: u32) -> Arc<Self> {
        let units_max = mib as usize * ((1 << 20) / UNIT_BYTES);
        Arc::new(Self { units_max, holders: Shared::default() })
    }

    pub(crate) fn usage(self: &Arc<Self>, id: u64) -> ConnectionMemory {
        ConnectionMemory { memory: Arc::clone(self), id, rank: None, timer: None }
    }

    /// The last rank that may grow. None if all may.
    fn cutoff(&self, holders: &Holders) -> Option<Rank> {
        let mut sum = 0;
        holders.keys().skip(1).copied().find(|(Reverse(units), ..)| {
            sum += *units;
            sum > WAIT_FACTOR * self.units_max
        })
    }

    /// Evicts holders above the limits, and wakes those that have room now.
    fn enforce(&self, holders: &mut Holders, now: Instant) {
        let is_stalled =
            |it: &MemoryHolder| it.awaits == MemoryWait::Client && now - it.changed_at >= STALL;
        while let Some(rank @ (_, _, client)) = victim(holders, self.units_max, is_stalled)
            .or_else(|| victim(holders, BURST_FACTOR * self.units_max, |it| it.is_unpaced))
            && let Some(holder) = holders.remove(&rank)
        {
            tracing::warn!(client, "Redis client evicted: buffers exceed the memory budget");
            holder.task.wake();
        }
        let cutoff = self.cutoff(holders);
        for (rank, holder) in &*holders {
            if holder.awaits == MemoryWait::Room && cutoff.is_none_or(|it| *rank <= it) {
                holder.task.wake_by_ref();
            }
        }
    }
}

impl ConnectionMemory {
    /// Records the buffers while they wait for the client. An eviction wakes `waker`, and every call fails from then on.
    pub(crate) fn record(&mut self, buffers: BufferSizes, waker: &Waker) -> io::Result<()> {
        self.update(buffers, None, waker).map(drop)
    }

    /// Waits until the buffers may grow, and counts `more_bytes` on top of them until the next call.
    pub(crate) fn poll_room(
        &mut self,
        cx: &mut Context<'_>,
        buffers: BufferSizes,
        more_bytes: usize,
    ) -> Poll<io::Result<()>> {
        self.timer = None;
        while self.update(buffers, Some(more_bytes), cx.waker())? == MemoryWait::Room {
            if self.timer.insert(Box::pin(sleep(STALL_PERIOD))).as_mut().poll(cx).is_pending() {
                return Poll::Pending;
            }
        }
        Poll::Ready(Ok(()))
    }

    fn update(
        &mut self,
        buffers: BufferSizes,
        more_bytes: Option<usize>,
        waker: &Waker,
    ) -> io::Result<MemoryWait> {
        let (before, units) = (self.rank, (buffers.bytes + more_bytes.unwrap_or(0)) / UNIT_BYTES);
        if before.is_none() && units == 0 {
            return Ok(MemoryWait::Client);
        }
        self.memory.holders.with(|holders| {
            let (now, held) = (Instant::now(), before.and_then(|it| holders.remove(&it)));
            if before.is_some() && held.is_none() {
                return Err(io::ErrorKind::OutOfMemory.into());
            }
            let since = before.map_or(now, |it| it.1);
            // A waiting connection counts one unit at least, which keeps its place in the queue.
            let place = (Reverse((buffers.bytes / UNIT_BYTES).max(1)), since, self.id);
            let wanted = (units > 0).then_some((Reverse(units), since, self.id));
            let (awaits, after) = if more_bytes.is_none() || units == 0 {
                (MemoryWait::Client, wanted)
            } else if self.memory.cutoff(holders).is_some_and(|it| it < place) {
                (MemoryWait::Room, Some(place))
            } else {
                (MemoryWait::Store, wanted)
            };
            self.rank = after;
            if let Some(rank) = after {
                let unchanged = held.filter(|it| after == before && it.awaits != MemoryWait::Room);
                let changed_at = unchanged.map_or(now, |it| it.changed_at);
                let is_unpaced = buffers.unpaced_bytes > buffers.bytes / 2;
                holders.insert(
                    rank,
                    MemoryHolder { task: waker.clone(), changed_at, awaits, is_unpaced },
                );
            }
            if after != before || awaits == MemoryWait::Room {
                self.memory.enforce(holders, now);
            }
            Ok(awaits)
        })
    }
}

impl Drop for ConnectionMemory {
    fn drop(&mut self) {
        drop(self.record(BufferSizes { bytes: 0, unpaced_bytes: 0 }, Waker::noop()));
    }
}

/// The largest of some holders, if the others among them exceed a limit.
fn victim(
    holders: &Holders,
    units_max: usize,
    counts: impl Fn(&MemoryHolder) -> bool,
) -> Option<Rank> {
    let mut ranks = holders.iter().filter(|it| counts(it.1)).map(|it| *it.0);
    let largest = ranks.next()?;
    (ranks.map(|(Reverse(units), ..)| units).sum::<usize>() > units_max).then_some(largest)
}

#[cfg(test)]
mod tests {
    use super::*;

    const LONG_BYTES: usize = 8 << 20;

    fn paced(bytes: usize) -> BufferSizes {
        BufferSizes { bytes, unpaced_bytes: 0 }
    }

    fn may_grow(client: &mut ConnectionMemory, bytes: usize, more_bytes: usize) -> bool {
        let awaits = client.update(paced(bytes), Some(more_bytes), Waker::noop());
        awaits.expect("it is not evicted") != MemoryWait::Room
    }

    #[test]
    fn long_replies_wait_for_room_and_short_ones_do_not() {
        let memory = ClientMemory::new(1);
        let mut clients = [0, 1, 2].map(|id| memory.usage(id));
        assert_eq!(clients.each_mut().map(|it| may_grow(it, 0, LONG_BYTES)), [true, true, false]);
        assert!(may_grow(&mut memory.usage(3), 0, UNIT_BYTES - 1));
        clients[0].record(paced(0), Waker::noop()).unwrap();
        assert!(may_grow(&mut clients[2], 0, LONG_BYTES));
    }

    #[test]
    fn unfinished_calls_above_the_share_all_finish() {
        let memory = ClientMemory::new(1);
        let mut clients: Vec<_> = (0..20).map(|id| (memory.usage(id), 0)).collect();
        for _ in 0..20 * LONG_BYTES / UNIT_BYTES {
            for (client, bytes) in &mut clients {
                if may_grow(client, *bytes, 0) {
                    *bytes += UNIT_BYTES;
                }
            }
            assert!(clients.iter().map(|it| it.1).sum::<usize>() < 4 * LONG_BYTES);
            clients.retain(|it| it.1 < LONG_BYTES);
        }
        assert_eq!(clients.len(), 0);
    }

    #[test]
    fn stalled_holder_is_evicted_and_waiting_one_is_not() {
        let memory = ClientMemory::new(1);
        let mut clients = [0, 1, 2].map(|id| memory.usage(id));
        let is_kept =
            |it: &mut ConnectionMemory| it.record(paced(LONG_BYTES), Waker::noop()).is_ok();
        assert_eq!(clients.each_mut().map(is_kept), [true; 3]);
        assert!(!may_grow(&mut clients[2], LONG_BYTES, 0));
        memory.holders.with(|it| memory.enforce(it, Instant::now() + STALL));
        assert!(may_grow(&mut clients[2], LONG_BYTES, 0));
        assert_eq!(clients.each_mut().map(is_kept), [false, true, true]);
    }

    #[test]
    fn largest_unpaced_holder_is_evicted_when_the_others_exceed_a_burst() {
        let memory = ClientMemory::new(1);
        let mut clients = [0, 1, 2].map(|id| memory.usage(id));
        let steps = [
            (0, 64 << 20, true),
            (1, BURST_FACTOR << 20, true),
            (2, UNIT_BYTES - 1, true),
            (0, 64 << 20, true),
            (2, UNIT_BYTES, true),
            (0, 0, false),
            (0, 0, false),
            (1, BURST_FACTOR << 20, true),
        ];
        for (index, bytes, is_kept) in steps {
            let buffers = BufferSizes { bytes, unpaced_bytes: bytes };
            assert_eq!(clients[index].record(buffers, Waker::noop()).is_ok(), is_kept);
        }
        drop(clients);
        assert_eq!(memory.holders.with(|it| it.len()), 0);
    }
}
