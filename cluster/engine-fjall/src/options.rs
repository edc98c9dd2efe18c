//! Options of the engine: limits, and the division of memory.

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct FjallOptions {
    /// Peak memory of the engine, in bytes. Half is the block cache. The other half is unflushed rows: an eighth is
    /// flushed while another one fills, and a row takes up to twice the size of its key and value. Indexes and filters
    /// of tables come on top, about 1 % of the rows.
    pub memory_bytes: u64,
    /// Free disk space, in bytes, below which the engine refuses rows but still takes removals.
    /// Buffered rows and the next compactions must fit.
    pub free_bytes_min: u64,
    /// Most files of tables that are kept open. A few more are open while tables are written.
    pub files_max: usize,
    /// Staggers flushes: engines with replicas of the same groups fill at the same pace, and should not all flush at
    /// once. Consecutive numbers are a third of a flush apart.
    pub turn: u32,
}

impl Default for FjallOptions {
    fn default() -> Self {
        Self {
            memory_bytes: 512 * 1024 * 1024,
            free_bytes_min: 512 * 1024 * 1024,
            files_max: 900,
            turn: 0,
        }
    }
}

/// The period of [`FjallOptions::turn`]: engines this far apart flush together.
const TURNS: u64 = 3;

/// Unflushed data at which writes wait (back-pressure), in eighths of one flush.
pub const WAITING_MAX: u64 = 16;

/// Unflushed data at which pressure rises, in the same eighths: shards then admit no commands.
pub const WAITING_RISING: u64 = 14;

/// Unflushed data at which flushes are no longer throttled, in the same eighths, so that they end before pressure
/// rises.
pub const WAITING_HURRIED: u64 = 10;

/// Runs in the first level at which flushes wait for a merge: every read searches each run.
pub const RUNS_MAX: usize = 30;

/// Runs of tables in the first level from which pressure rises. They are merged at 4.
pub const RUNS_RISING: usize = 16;

/// Runs in the first level from which merges are no longer throttled.
pub const RUNS_HURRIED: usize = 8;

/// Size at which a buffer is sealed, in bytes. Smaller buffers have fewer cache misses on insert, but a scan has to
/// merge more of them.
pub const BUFFER_BYTES_MAX: usize = 4 << 20;

/// Minimum size of a flush, in bytes: smaller ones would make too many tables.
pub const GATHERED_BYTES_MIN: u64 = 64 * 1024;

/// Size of a table, in bytes. It is written and synced at once, and removed at once: the log of the node waits as long,
/// since both are on one disk.
pub const TABLE_BYTES: u64 = 8 * 1024 * 1024;

/// Background threads of fjall, which have no work. With several it keeps one free for flushes, which spins on a core
/// while a compaction is queued.
pub const WORKERS: usize = 1;

/// Bytes applied between checks of free disk space.
pub const SPACE_CHECKED_BYTES: u64 = 4 * 1024 * 1024;

/// Bytes of an installed generation that are written at once.
pub const INSTALL_BATCH_BYTES: usize = 8 * 1024 * 1024;

/// Rows of an old generation that are removed at once.
pub const SWEEP_ROWS: usize = 50_000;

impl FjallOptions {
    pub(crate) fn cache_bytes(&self) -> u64 {
        self.memory_bytes / 2
    }

    /// The unflushed bytes at which a flush begins.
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
            FjallOptions { memory_bytes: 24 << 20, turn, ..FjallOptions::default() }.first_bytes()
                >> 20
        };
        assert_eq!([0, 1, 2, 3].map(first), [3, 2, 1, 3]);
    }

    #[test]
    fn memory_is_divided() {
        let options = FjallOptions::default();
        let most = 2 * WAITING_MAX * options.gathered_bytes() / 8;
        assert_eq!(options.cache_bytes() + most, options.memory_bytes);
        let least = FjallOptions { memory_bytes: 0, ..options };
        assert_eq!(least.gathered_bytes(), GATHERED_BYTES_MIN);
    }
}
