//! Eviction from a volatile partition. LRU and LFU are approximate, as in Redis: the worst of a random sample goes.

use super::rows::{Keys, Raw, Record, short};
use super::tx::Tx;
use crate::stores::api::Eviction;

/// Keys among which one is evicted. Redis samples fewer, but keeps a pool of candidates from earlier samples.
const SAMPLE_KEYS: usize = 12;

/// Resolution of the time of a key's last use, in milliseconds.
const TICK_MS: u64 = 100;

/// A generation ends when one in so many keys has been created or removed. Only the first read of a key in each generation
/// and minute writes its row, so the order of eviction is exact to about that share of the keys.
const GENERATIONS: u64 = 16;

/// Ticks without a use after which the count of uses is one less: a minute.
const DECAY_TICKS: u32 = 600;

/// The count of a new key, so that it has time to be used.
const USES_MIN: u8 = 5;

/// Each step of the count above [`USES_MIN`] takes so many uses more than the one before.
const USES_PER_STEP: u64 = 10;

impl Tx<'_> {
    /// Evicts until the partition is within its budget or the turn is long. It is full if nothing can be evicted.
    pub(crate) fn make_room(&mut self) {
        let Some(budget) = self.head.budget else { return };
        while self.is_above_budget() && !self.is_long() {
            if self.collect() {
                continue;
            }
            let has_evicted = match budget.eviction {
                Eviction::Lru => self.evict(|idle, _| (0, idle)),
                Eviction::Lfu => self.evict(|idle, uses| (u8::MAX - uses, idle)),
                Eviction::Expiry => self.drop_next_to_expire(),
            };
            if !has_evicted {
                self.is_full = true;
                return;
            }
            self.head.usage.evicted_keys += 1;
        }
    }

    pub(super) fn is_above_budget(&self) -> bool {
        self.head.usage.memory_bytes > self.budget_bytes()
    }

    /// Unlimited in a durable partition.
    pub(crate) fn budget_bytes(&self) -> u64 {
        self.head.budget.filter(|_| self.id.is_volatile).map_or(u64::MAX, |it| it.bytes)
    }

    /// Evicts the key of a sample with the highest rank, which follows from its idle ticks and its uses.
    fn evict(&mut self, rank: fn(u32, u8) -> (u8, u32)) -> bool {
        let mut rest =
            self.random() % self.head.databases.iter().map(|it| it.keys).sum::<u64>().max(1);
        let mut databases = self.head.databases.iter();
        let chosen =
            databases.find(|it| rest.checked_sub(it.keys).inspect(|it| rest = *it).is_none());
        let Some(space) = chosen.map(|it| Raw::of(it.space)) else { return false };
        let sample = self.sample_keys(space, SAMPLE_KEYS);
        let worst = sample.iter().max_by_key(|it| rank(self.idle(&it.1), self.uses(&it.1)));
        worst.inspect(|(key, record)| self.drop_key(key, record)).is_some()
    }

    /// Counts a use of a key, and says whether its row has to be written for that.
    pub(super) fn touch(&mut self, record: &mut Record) -> bool {
        let (idle, counted) = (self.idle(record), record.uses);
        let uses = self.uses(record).max(USES_MIN - 1);
        let odds = u64::from(uses.saturating_sub(USES_MIN)) * USES_PER_STEP + 1;
        record.uses = uses.saturating_add(self.random().is_multiple_of(odds).into());
        record.used_at = self.tick();
        let is_lfu = self.head.budget.is_some_and(|it| it.eviction == Eviction::Lfu);
        let generation_ticks = self.tick().wrapping_sub(self.head.generation_at);
        idle >= generation_ticks.clamp(1, DECAY_TICKS) || is_lfu && record.uses != counted
    }

    /// Gives a key that has just been written the idle time or the count of uses that it had elsewhere.
    pub(crate) fn set_use(&mut self, name: &[u8], idle_seconds: Option<u64>, uses: Option<u8>) {
        if !self.id.is_volatile {
            return;
        }
        let key = self.space().with(short(name));
        let mut record = self.get::<Keys>(&key).expect("it has just been written");
        let ticks = i32::try_from(idle_seconds.unwrap_or(0).saturating_mul(1_000 / TICK_MS));
        record.used_at = self.tick().wrapping_sub(ticks.unwrap_or(i32::MAX).unsigned_abs());
        record.uses = uses.unwrap_or(record.uses);
        self.cx().put::<Keys>(&key, &record);
    }

    /// Counts a key that is created or removed.
    pub(super) fn count_turnover(&mut self) {
        self.head.turnover += u64::from(self.id.is_volatile);
        if self.head.turnover * GENERATIONS > self.head.databases.iter().map(|it| it.keys).sum() {
            (self.head.generation_at, self.head.turnover) = (self.tick(), 0);
        }
    }

    #[expect(clippy::cast_possible_truncation, reason = "ticks wrap around, after 13 years")]
    fn tick(&self) -> u32 {
        (self.now / TICK_MS) as u32
    }

    fn idle(&self, record: &Record) -> u32 {
        self.tick().wrapping_sub(record.used_at)
    }

    pub(crate) fn uses(&self, record: &Record) -> u8 {
        record.uses.saturating_sub((self.idle(record) / DECAY_TICKS).try_into().unwrap_or(u8::MAX))
    }
}
