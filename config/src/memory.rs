//! Memory budget of a node, and its shares. `docs/capacity.md` lists what the budget does not bound.

use crate::Config;
use crate::fields::ROWS_MIB_MIN;

/// Memory that is not shared out, in MiB: up to 64 each for the log's cache and the read cache, and an estimate for the
/// program, search and requests in flight.
const RESERVED_MIB: u64 = 256;

/// The log's cache and the read cache each take one part in this many of the budget, out of the reserve.
const RUNTIME_CACHE_DIVISOR: u64 = 32;

/// Budget from which no default is lowered, in MiB.
const AMPLE_MIB: u64 = 6 * 1_024;

/// Least share of uploads, of pictures and of Redis connections, in MiB.
const POOL_MIB_MIN: u64 = 16;

// These are the shares of what the budget has above its minimum. They add up to 100.
const ROWS_PERCENT: u64 = 25;
const QUERY_PERCENT: u64 = 15;
const CONNECTIONS_PERCENT: u64 = 10;
const UPLOADS_PERCENT: u64 = 10;
const PICTURES_PERCENT: u64 = 10;
const VIDEO_PERCENT: u64 = 10;
const ENTITIES_PERCENT: u64 = 5;
const REDIS_PERCENT: u64 = 5;
const CACHE_PERCENT: u64 = 5;
const HASHES_PERCENT: u64 = 5;

/// Memory of an idle connection with TLS, in bytes. Source: `docs/benchmarks.md`.
const CONNECTION_BYTES: u64 = 16 << 10;

/// Estimated memory of an entity, in bytes.
const ENTITY_BYTES: u64 = 512;

/// Estimated memory of a process that encodes a video, in bytes.
const VIDEO_PROCESS_BYTES: u64 = 256 << 20;

/// Limits of the consumers of memory.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct MemoryShares {
    /// Memory of the storage engine, in MiB.
    pub rows_mib: u64,
    /// Memory of the log's cache, and also of the read cache, in MiB.
    pub runtime_cache_mib: usize,
    /// Default memory of a query of the warehouse, in MiB.
    pub query_mib: u32,
    /// Memory of all queries of the warehouse together, in MiB.
    pub queries_mib: u64,
    /// Buffers of all uploads, in MiB. None: memory is ample.
    pub uploads_mib: Option<u32>,
    /// Memory of all pictures that are being decoded, in MiB. None: memory is ample.
    pub pictures_mib: Option<u32>,
    /// Buffers of all Redis connections, in MiB. None: memory is ample.
    pub redis_mib: Option<u32>,
    pub connections_max: usize,
    /// Upper bound on the default number of processes that encode videos.
    pub video_processes_max: usize,
    /// Upper bound on the entities that each shard keeps in memory.
    pub entities_max: usize,
    /// Memory of the edge cache, in MiB.
    pub cache_mib: u64,
    /// Upper bound on concurrent password hashes.
    pub hashes_max: usize,
}

/// The budget is below what a node needs with its settings.
#[derive(Clone, Copy, Debug, Eq, PartialEq, thiserror::Error)]
#[error(
    "memory_too_small: the memory budget is {budget_mib} MiB, and a node with these settings needs at least \
     {needed_mib} MiB. Raise the budget, or lower rows_memory_mib or cache_memory_mib if they are set."
)]
pub struct BudgetError {
    budget_mib: u64,
    needed_mib: u64,
}

impl Config {
    /// Divides the budget. An explicit setting replaces its share; without a budget no default is lowered.
    pub fn memory_shares(&self) -> MemoryShares {
        let budget_mib = self.memory_mib.filter(|it| *it < AMPLE_MIB).unwrap_or(u32::MAX.into());
        let spare_mib = budget_mib.saturating_sub(self.memory_needed_mib());
        let mib = |percent: u64| spare_mib * percent / 100;
        let count = |percent: u64, bytes: u64| {
            usize::try_from((mib(percent) << 20) / bytes.max(1)).unwrap_or(usize::MAX)
        };
        let pool = |percent: u64| {
            u32::try_from(mib(percent).max(POOL_MIB_MIN)).ok().filter(|_| budget_mib < AMPLE_MIB)
        };
        let rows_mib = (ROWS_MIB_MIN + mib(ROWS_PERCENT)).min(512);
        let runtime_cache_mib = (budget_mib / RUNTIME_CACHE_DIVISOR).clamp(16, 64);
        let connections_max = count(CONNECTIONS_PERCENT, CONNECTION_BYTES).clamp(1_000, 20_000);
        let hash_bytes = u64::from(self.argon2_memory_kib) << 10;
        MemoryShares {
            rows_mib: self.rows_memory_mib.unwrap_or(rows_mib),
            runtime_cache_mib: usize::try_from(runtime_cache_mib).expect("it is clamped"),
            query_mib: u32::try_from(mib(QUERY_PERCENT).clamp(64, 1_024)).expect("it is clamped"),
            queries_mib: mib(QUERY_PERCENT),
            uploads_mib: pool(UPLOADS_PERCENT),
            pictures_mib: pool(PICTURES_PERCENT),
            redis_mib: pool(REDIS_PERCENT),
            connections_max: self.connections_max.unwrap_or(connections_max),
            video_processes_max: count(VIDEO_PERCENT, VIDEO_PROCESS_BYTES).max(1),
            entities_max: count(ENTITIES_PERCENT, ENTITY_BYTES * u64::from(self.shards)).max(1_000),
            cache_mib: self.cache_memory_mib.unwrap_or_else(|| mib(CACHE_PERCENT).clamp(4, 64)),
            hashes_max: count(HASHES_PERCENT, hash_bytes).saturating_add(1),
        }
    }

    /// Checks that the budget, if there is one, is enough for a node.
    pub fn check_memory(&self) -> Result<(), BudgetError> {
        let needed_mib = self.memory_needed_mib();
        let too_small = self.memory_mib.filter(|it| *it < needed_mib);
        too_small.map_or(Ok(()), |budget_mib| Err(BudgetError { budget_mib, needed_mib }))
    }

    /// The least budget: the reserve, the engine, an explicit edge cache, and one password hash.
    fn memory_needed_mib(&self) -> u64 {
        RESERVED_MIB
            + self.rows_memory_mib.unwrap_or(ROWS_MIB_MIN)
            + self.cache_memory_mib.unwrap_or(0)
            + u64::from(self.argon2_memory_kib).div_ceil(1_024)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn within(budget_mib: u64) -> Config {
        Config { memory_mib: Some(budget_mib), ..Config::default() }
    }

    fn sizes(config: &Config) -> (u64, u64, u32, usize) {
        let shares = config.memory_shares();
        (shares.rows_mib, shares.cache_mib, shares.query_mib, shares.connections_max)
    }

    #[test]
    fn shares_follow_the_budget() {
        let cases = [
            (1, (16, 4, 64, 1_000), (1_000, 1, 1)),
            (1_024, (199, 36, 109, 4_672), (9_216, 2, 1)),
            (4_096, (512, 64, 570, 20_000), (48_640, 11, 1)),
        ];
        for (budget_mib, expected, counts) in cases {
            let config = within(budget_mib);
            assert_eq!(sizes(&config), expected);
            let it = config.memory_shares();
            assert_eq!((it.entities_max, it.hashes_max, it.video_processes_max), counts);
        }
    }

    #[test]
    fn runtime_caches_follow_the_budget() {
        let mib = |budget_mib| within(budget_mib).memory_shares().runtime_cache_mib;
        assert_eq!([291, 1_024, 2_048, AMPLE_MIB].map(mib), [16, 32, 64, 64]);
    }

    #[test]
    fn budget_of_zero_is_refused_with_the_least_that_would_do() {
        let mut config = Config::default();
        crate::merge(&mut config, "memory_mib", "0").unwrap();
        assert_eq!(config.check_memory(), Err(BudgetError { budget_mib: 0, needed_mib: 291 }));
    }

    #[test]
    fn ample_memory_lowers_no_default() {
        for config in [Config::default(), Config { shards: 256, ..within(AMPLE_MIB) }] {
            assert_eq!(sizes(&config), (512, 64, 1_024, 20_000));
            let it = config.memory_shares();
            assert_eq!([it.uploads_mib, it.pictures_mib, it.redis_mib], [None; 3]);
            assert!(it.entities_max.min(it.hashes_max).min(it.video_processes_max) > 100_000);
        }
    }

    #[test]
    fn explicit_settings_win_and_leave_less_for_the_others() {
        let mut config = within(1_024);
        let settings =
            [("rows_memory_mib", "512"), ("cache_memory_mib", "0"), ("connections_max", "50000")];
        for (name, text) in settings {
            crate::merge(&mut config, name, text).unwrap();
        }
        assert_eq!(sizes(&config), (512, 0, 64, 50_000));
    }

    #[test]
    fn small_budget_is_refused_with_the_least_that_would_do() {
        for (rows_memory_mib, least) in [(None, 291), (Some(512), 787)] {
            let check = |mib| Config { rows_memory_mib, ..within(mib) }.check_memory();
            assert_eq!(check(least), Ok(()));
            let error = check(least - 1).unwrap_err().to_string();
            assert!(error.starts_with("memory_too_small: "), "{error}");
            assert!(error.contains(&format!("at least {least} MiB")), "{error}");
        }
    }
}
