//! Memory limit for the buffers of all connections. The largest holders are evicted, as by `maxmemory-clients` of Redis.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::task::Waker;
use std::time::Duration;

use tasks::Shared;
use tokio::time::Instant;

/// Unit in which buffers are counted, in bytes. A connection below it takes no lock, and is never evicted.
const UNIT_BYTES: usize = 64 << 10;

/// How long the units of a connection stay the same before it counts as stalled.
const STALL: Duration = Duration::from_secs(10);

/// How many times the share all connections may hold. Buffers that move are soon free again.
const BURST_FACTOR: usize = 4;

/// The task of each holder and when its units last changed, by its units and its id.
type Holders = BTreeMap<(usize, u64), (Waker, Instant)>;

/// The share of all connections of a node.
pub(crate) struct ClientMemory {
    /// Limit of all stalled holders but the largest, which may exceed the share alone.
    units_max: usize,
    holders: Shared<Holders>,
}

/// What one connection holds, until it is dropped.
pub(crate) struct Usage {
    memory: Arc<ClientMemory>,
    id: u64,
    units: usize,
}

impl ClientMemory {
    pub(crate) fn new(mib: u32) -> Arc<Self> {
        let units_max = mib as usize * ((1 << 20) / UNIT_BYTES);
        Arc::new(Self { units_max, holders: Shared::default() })
    }

    pub(crate) fn usage(self: &Arc<Self>, id: u64) -> Usage {
        Usage { memory: Arc::clone(self), id, units: 0 }
    }

    /// The holder to evict next, if a limit is exceeded.
    fn victim(&self, holders: &Holders, now: Instant) -> Option<(usize, u64)> {
        let largest = |age: Duration, units_max: usize| {
            let mut keys = holders.iter().rev().filter(|(_, it)| now - it.1 >= age).map(|it| *it.0);
            let first = keys.next()?;
            (keys.map(|it| it.0).sum::<usize>() > units_max).then_some(first)
        };
        largest(STALL, self.units_max)
            .or_else(|| largest(Duration::ZERO, BURST_FACTOR * self.units_max))
    }
}

impl Usage {
    /// Records the size of the buffers. An eviction wakes `waker`, and every call fails from then on.
    pub(crate) fn record(&mut self, bytes: usize, waker: &Waker) -> io::Result<()> {
        let (before, units) = (self.units, bytes / UNIT_BYTES);
        if before == 0 && units == 0 {
            return Ok(());
        }
        self.memory.holders.with(|holders| {
            let (now, held) = (Instant::now(), holders.remove(&(before, self.id)));
            if before > 0 && held.is_none() {
                return Err(io::ErrorKind::OutOfMemory.into());
            }
            self.units = units;
            if units > 0 {
                let changed_at = held.filter(|_| units == before).map_or(now, |it| it.1);
                holders.insert((units, self.id), (waker.clone(), changed_at));
            }
            while units > before
                && let Some(key @ (_, client)) = self.memory.victim(holders, now)
                && let Some((task, _)) = holders.remove(&key)
            {
                tracing::warn!(client, "Redis client evicted: buffers exceed the memory budget");
                task.wake();
            }
            Ok(())
        })
    }
}

impl Drop for Usage {
    fn drop(&mut self) {
        self.memory.holders.with(|it| it.remove(&(self.units, self.id)));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn burst_above_the_share_is_served_unless_it_stalls() {
        let memory = ClientMemory::new(36);
        let mut clients: Vec<_> = (0..10).map(|id| memory.usage(id)).collect();
        for client in &mut clients {
            client.record(8 << 20, Waker::noop()).unwrap();
        }
        assert_eq!(memory.holders.with(|it| it.len()), 10);
        assert!(memory.holders.with(|it| memory.victim(it, Instant::now() + STALL)).is_some());
    }

    #[test]
    fn largest_holder_is_evicted_when_the_others_exceed_a_burst() {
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
            assert_eq!(clients[index].record(bytes, Waker::noop()).is_ok(), is_kept);
        }
        drop(clients);
        assert_eq!(memory.holders.with(|it| it.len()), 0);
    }
}
