//! Options of the engine: limits, and the division of memory.

/// How an engine is opened.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Options {
    /// How much memory the engine takes, in bytes, when it is as busy as can be. Half is the cache of blocks. The other
    /// half are rows that wait for the disk: an eighth is written at once while another one fills, and a row takes up
    /// to twice as much as its key and value. Indexes and filters of tables come on top, about 1 % of the rows.
    pub memory_bytes: u64,
    /// Free disk space, in bytes, below which the engine refuses rows but still takes removals.
    /// Buffered rows and the next compactions must fit.
    pub free_bytes_min: u64,
    /// Most files of tables that are kept open. A few more are open while tables are written.
    pub files_max: usize,
    /// When this engine flushes: those that hold copies of the same groups fill at the same pace, and should not
    /// all be busy with that at the same time. Neighbours in this number are a third of a flush apart.
    pub turn: u32,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            memory_bytes: 512 * 1024 * 1024,
            free_bytes_min: 512 * 1024 * 1024,
            files_max: 900,
            turn: 0,
        }
    }
}

/// After how many neighbours the next one flushes together with the first.
const TURNS: u64 = 3;

/// How much may be in memory before writes wait (back-pressure), in eighths of what is flushed at once.
pub const WAITING_MAX: u64 = 16;

/// How much is in memory when pressure rises, in the same eighths: shards take no more commands then.
pub const WAITING_RISING: u64 = 14;

/// How much is in memory when a flush rests no more, in the same eighths. It needs the time until pressure rises.
pub const WAITING_HURRIED: u64 = 10;

/// Runs of tables in the first level at which nothing is flushed until they are merged: every read looks into each.
pub const RUNS_MAX: usize = 30;

/// Runs of tables in the first level from which pressure rises. They are merged at 4.
pub const RUNS_RISING: usize = 16;

/// Runs of tables in the first level from which merges rest no more.
pub const RUNS_HURRIED: usize = 8;

/// Size at which a buffer takes nothing more, in bytes. The smaller it is the more of it is in a cache when a row looks
/// for its place, and the more buffers a scan has to look into.
pub const BUFFER_BYTES_MAX: usize = 4 << 20;

/// Least that is flushed at once, in bytes: below it tables would be too many.
pub const GATHERED_BYTES_MIN: u64 = 64 * 1024;

/// Size of a table, in bytes. It is written and synced at once, and removed at once: the log of the node waits as long,
/// since both are on one disk.
pub const TABLE_BYTES: u64 = 8 * 1024 * 1024;

/// Threads of fjall in the background: it has nothing to do there. Of several it keeps one free for flushes, which
/// spins on a core while a compaction is queued.
pub const WORKERS: usize = 1;

/// Bytes applied between checks of free disk space.
pub const SPACE_CHECKED_BYTES: u64 = 4 * 1024 * 1024;

/// Bytes of an installed generation that are written at once.
pub const INSTALL_BATCH_BYTES: usize = 8 * 1024 * 1024;

/// Rows of an old generation that are removed at once.
pub const SWEEP_ROWS: usize = 50_000;

impl Options {
    pub(crate) fn cache_bytes(&self) -> u64 {
        self.memory_bytes / 2
    }

    /// How much is gathered in memory before it is flushed, in bytes.
    pub(crate) fn gathered_bytes(&self) -> u64 {
        (self.memory_bytes / 8).max(GATHERED_BYTES_MIN)
    }

    /// Threshold of the first flush, in bytes: staggered by `turn`.
    pub(crate) fn first_bytes(&self) -> u64 {
        self.gathered_bytes() * (TURNS - u64::from(self.turn) % TURNS) / TURNS
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn copies_flush_one_after_the_other() {
        let first = |turn| {
            Options { memory_bytes: 24 << 20, turn, ..Options::default() }.first_bytes() >> 20
        };
        assert_eq!([0, 1, 2, 3].map(first), [3, 2, 1, 3]);
    }

    #[test]
    fn memory_is_divided() {
        let options = Options::default();
        let most = 2 * WAITING_MAX * options.gathered_bytes() / 8;
        assert_eq!(options.cache_bytes() + most, options.memory_bytes);
        let least = Options { memory_bytes: 0, ..options };
        assert_eq!(least.gathered_bytes(), GATHERED_BYTES_MIN);
    }
}
