//! Memory limit for the buffers of all connections. The largest holders are evicted, as by `maxmemory-clients` of Redis.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::task::Waker;

use tasks::Shared;

/// Unit in which buffers are counted, in bytes. A connection below it takes no lock, and is never evicted.
const UNIT_BYTES: usize = 64 << 10;

/// The share of all connections of a node.
pub(crate) struct ClientMemory {
    /// Limit of all holders but the largest, which may exceed the share alone.
    units_max: usize,
    /// The task of each holder, by its units and its id.
    holders: Shared<BTreeMap<(usize, u64), Waker>>,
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
}

impl Usage {
    /// Records the size of the buffers. An eviction wakes `waker`, and every call fails from then on.
    pub(crate) fn record(&mut self, bytes: usize, waker: &Waker) -> io::Result<()> {
        let (before, units) = (self.units, bytes / UNIT_BYTES);
        if before == 0 && units == 0 {
            return Ok(());
        }
        self.memory.holders.with(|holders| {
            if before > 0 && holders.remove(&(before, self.id)).is_none() {
                return Err(io::ErrorKind::OutOfMemory.into());
            }
            self.units = units;
            if units > 0 {
                holders.insert((units, self.id), waker.clone());
            }
            while units > before
                && holders.keys().rev().skip(1).map(|it| it.0).sum::<usize>()
                    > self.memory.units_max
                && let Some(((_, client), task)) = holders.pop_last()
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
    fn largest_holder_is_evicted_when_the_others_exceed_the_share() {
        let memory = ClientMemory::new(1);
        let mut clients = [0, 1, 2].map(|id| memory.usage(id));
        let steps = [
            (0, 64 << 20, true),
            (1, 1 << 20, true),
            (2, UNIT_BYTES - 1, true),
            (0, 64 << 20, true),
            (2, UNIT_BYTES, true),
            (0, 0, false),
            (0, 0, false),
            (1, 1 << 20, true),
        ];
        for (index, bytes, is_kept) in steps {
            assert_eq!(clients[index].record(bytes, Waker::noop()).is_ok(), is_kept);
        }
        drop(clients);
        assert_eq!(memory.holders.with(|it| it.len()), 0);
    }
}
