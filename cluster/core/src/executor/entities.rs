//! Cache of the entities in memory, with the rows of ephemeral ones.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::ops::Bound;
use std::ops::Bound::{Excluded, Included};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use entity::registry::EntityActivation;
use entity::transaction::{Range, RowReadResult, RowSource, ScanOrder};
use entity::{EntityAddress, Time};
use hashbrown::HashTable;

use crate::limits::{IDLE_MIN, NEW_IDLE_MIN};

/// Least time between two searches for idle entities.
const SWEEP_PERIOD: Duration = Duration::from_millis(100);

/// Most entities that one search visits: about a millisecond of work.
const SWEPT_MAX: usize = 2_000;

/// The entities in memory, with clock eviction.
///
/// The hash is seeded, so that clients cannot choose keys that collide. The order of hashes depends on the seed alone.
pub(super) struct EntityCache {
    seed: u64,
    buckets: BTreeMap<u64, Vec<CachedEntity>>,
    count: usize,
    /// The clock hand: the hash at which the eviction scan resumes.
    hand: u64,
    /// When the time last moved the hand.
    swept_at: Time,
    /// The hashes of new entities, each with the time of its last visit, and whether the next one is its first.
    probation: VecDeque<(u64, Time, bool)>,
}

/// The hash of an entity's kind and key.
#[derive(Clone, Copy, Debug, Default, Eq, Ord, PartialEq, PartialOrd)]
pub(super) struct EntityHash(u64);

/// One entity in memory. Only its newest version is kept, committed or not.
pub(super) struct CachedEntity {
    pub(super) live: Box<dyn EntityActivation>,
    /// The rows of an ephemeral entity. Empty for a durable one.
    pub(super) rows: EphemeralRows,
    /// How many of its next runs are detached from the shard.
    pub(super) detached_runs_left: u16,
    key: Box<[u8]>,
    kind: u16,
    /// Reference bit: whether it was used since the eviction scan last passed it.
    used: bool,
    /// Index of the write of its head within the record `written_by`.
    pub(super) written_at: u32,
    /// Sequence number of the last record that wrote the entity's head.
    pub(super) written_by: u64,
}

impl EntityCache {
    pub(super) fn new(seed: u64) -> Self {
        let (buckets, count, hand, swept_at, probation) = Default::default();
        Self { seed, buckets, count, hand, swept_at, probation }
    }

    /// Hashes the address of an entity.
    pub(super) fn place(&self, address: &EntityAddress) -> EntityHash {
        // The hash is stable within one build, which is enough for a table in memory.
        let mut hasher = DefaultHasher::new();
        (self.seed, address.kind).hash(&mut hasher);
        hasher.write(&address.key);
        EntityHash(hasher.finish())
    }

    /// The entity, if it is in memory.
    pub(super) fn get(
        &mut self,
        place: EntityHash,
        address: &EntityAddress,
    ) -> Option<&mut CachedEntity> {
        let cached = self.buckets.get_mut(&place.0)?.iter_mut().find(|it| it.is(address))?;
        cached.used = true;
        Some(cached)
    }

    /// Whether the entity is in memory.
    pub(super) fn contains(&mut self, place: EntityHash, address: &EntityAddress) -> bool {
        self.get(place, address).is_some()
    }

    /// Keeps an entity that was just loaded.
    pub(super) fn insert(
        &mut self,
        place: EntityHash,
        address: &EntityAddress,
        live: Box<dyn EntityActivation>,
    ) {
        let (key, kind) = (address.key.clone().into(), address.kind);
        let (detached_runs_left, written_at, written_by) = Default::default();
        let cached = CachedEntity {
            live,
            rows: self.no_rows(),
            detached_runs_left,
            key,
            kind,
            used: true,
            written_at,
            written_by,
        };
        self.put(place, cached);
    }

    /// Evicts an entity that had no stored head soon, unless it stays in use. Many are created and then left alone.
    pub(super) fn put_on_probation(&mut self, place: EntityHash, now: Time) {
        self.probation.push_back((place.0, now, true));
    }

    pub(super) fn no_rows(&self) -> EphemeralRows {
        EphemeralRows::new(self.seed)
    }

    /// Takes an entity out, until it is [put](Self::put) back.
    pub(super) fn take(
        &mut self,
        place: EntityHash,
        address: &EntityAddress,
    ) -> Option<CachedEntity> {
        let cached = self.buckets.get_mut(&place.0)?.extract_if(.., |it| it.is(address)).next()?;
        self.count -= 1;
        Some(cached)
    }

    pub(super) fn put(&mut self, place: EntityHash, cached: CachedEntity) {
        // Nearly every hash has one entity: do not reserve for more.
        self.buckets.entry(place.0).or_insert_with(|| Vec::with_capacity(1)).push(cached);
        self.count += 1;
    }

    pub(super) fn count(&self) -> usize {
        self.count
    }

    /// Evicts entities until at most `max` are left or none is evictable, those not recently used first, and returns
    /// their hashes. An evicted ephemeral entity loses its state; its callers refill it.
    pub(super) fn evict(
        &mut self,
        max: usize,
        stays: impl Fn(&EntityAddress, &CachedEntity) -> bool,
    ) -> Vec<EntityHash> {
        let mut gone = Vec::new();
        // Two passes: the first clears the reference bit, the second evicts.
        let mut looks = 2 * self.buckets.len();
        while self.count > max
            && looks > 0
            && let Some(hash) = self.next_in_turn()
        {
            looks -= 1;
            gone.extend(self.visit(hash, &stays));
        }
        gone
    }

    /// Moves the clock hand on with the time, once around in [`IDLE_MIN`], and visits the entities on probation.
    /// Returns the hashes of the idle ones that it has evicted.
    pub(super) fn passivate(
        &mut self,
        now: Time,
        stays: impl Fn(&EntityAddress, &CachedEntity) -> bool,
    ) -> Vec<EntityHash> {
        self.swept_at = self.swept_at.min(now);
        let (elapsed, mut gone) = (now.since(self.swept_at).min(IDLE_MIN), Vec::new());
        for _ in 0..SWEPT_MAX {
            // A clock that was set back delays nothing.
            let is_due = |it: &mut (u64, Time, bool)| now < it.1 || it.1 + NEW_IDLE_MIN <= now;
            let Some((hash, _, is_first)) = self.probation.pop_front_if(is_due) else { break };
            gone.extend(self.visit(hash, &stays));
            self.probation.extend(is_first.then_some((hash, now, false)));
        }
        if elapsed < SWEEP_PERIOD {
            return gone;
        }
        self.swept_at = now;
        let share = u128::from(u64::MAX) * elapsed.as_millis() / IDLE_MIN.as_millis();
        let until = self.hand.saturating_add(share.try_into().expect("one turn at most"));
        for _ in 0..SWEPT_MAX {
            let next = self.buckets.range((Excluded(self.hand), Included(until))).next();
            let Some((&hash, _)) = next else {
                self.hand = if until == u64::MAX { 0 } else { until };
                break;
            };
            self.hand = hash;
            gone.extend(self.visit(hash, &stays));
        }
        gone
    }

    /// Evicts the entities of a hash that were not used since the last visit. Returns the hash if there were any.
    fn visit(
        &mut self,
        hash: u64,
        stays: &impl Fn(&EntityAddress, &CachedEntity) -> bool,
    ) -> Option<EntityHash> {
        let bucket = self.buckets.get_mut(&hash)?;
        let goes = |cached: &mut CachedEntity| {
            !std::mem::take(&mut cached.used) && !stays(&cached.address(), cached)
        };
        let gone = bucket.extract_if(.., goes).count();
        if bucket.is_empty() {
            self.buckets.remove(&hash);
        }
        probe::sometimes!(PutOut, gone > 0);
        self.count -= gone;
        (gone > 0).then_some(EntityHash(hash))
    }

    /// Advances the clock hand to the next hash, wrapping around.
    fn next_in_turn(&mut self) -> Option<u64> {
        let behind = (Excluded(self.hand), Bound::Unbounded);
        let mut turn = self.buckets.range(behind).chain(self.buckets.range(..));
        self.hand = *turn.next()?.0;
        Some(self.hand)
    }
}

impl CachedEntity {
    fn is(&self, address: &EntityAddress) -> bool {
        self.kind == address.kind && *self.key == *address.key
    }

    fn address(&self) -> EntityAddress {
        EntityAddress { kind: self.kind, key: self.key.to_vec() }
    }
}

// Rows of an ephemeral entity: hash tables, and an ordered index that only insertions and removals touch.

/// Number of hash tables. A table is resized in one go on the shard's thread, so each holds only a share of the rows.
const TABLES: usize = 32;

/// All rows of an entity. No result depends on the order of hashes.
pub(super) struct EphemeralRows {
    /// Keeps clients from choosing keys that collide.
    seed: u64,
    /// Empty before the first row.
    tables: Vec<HashTable<EphemeralRow>>,
    keys: BTreeSet<Arc<[u8]>>,
}

struct EphemeralRow {
    hash: u64,
    key: Arc<[u8]>,
    value: Bytes,
}

impl EphemeralRows {
    pub(super) fn new(seed: u64) -> Self {
        Self { seed, tables: Vec::new(), keys: BTreeSet::new() }
    }

    pub(super) fn write(&mut self, key: &[u8], value: Option<Bytes>) {
        let Some(value) = value else { return drop(self.remove(key)) };
        let (table, hash) = self.place(key);
        self.tables.resize_with(TABLES, HashTable::new);
        if let Some(row) = self.tables[table].find_mut(hash, |it| *it.key == *key) {
            row.value = value;
        } else {
            let key = Arc::from(key);
            self.keys.insert(Arc::clone(&key));
            self.tables[table].insert_unique(hash, EphemeralRow { hash, key, value }, |it| it.hash);
        }
    }

    pub(super) fn remove(&mut self, key: &[u8]) -> Option<Bytes> {
        let (table, hash) = self.place(key);
        let table = self.tables.get_mut(table)?;
        let (row, _) = table.find_entry(hash, |it| *it.key == *key).ok()?.remove();
        if table.len() < table.capacity() / 8 {
            table.shrink_to(2 * table.len(), |it| it.hash);
        }
        self.keys.remove(key);
        Some(row.value)
    }

    /// Takes the rows out, in the order of their keys.
    pub(super) fn into_writes(mut self) -> impl Iterator<Item = (Vec<u8>, Option<Bytes>)> {
        std::mem::take(&mut self.keys).into_iter().map(move |key| (key.to_vec(), self.remove(&key)))
    }

    fn find(&self, key: &[u8]) -> Option<Bytes> {
        let (table, hash) = self.place(key);
        self.tables.get(table)?.find(hash, |it| *it.key == *key).map(|it| it.value.clone())
    }

    /// The table and the hash of a key.
    fn place(&self, key: &[u8]) -> (usize, u64) {
        let mut hasher = DefaultHasher::new();
        hasher.write_u64(self.seed);
        hasher.write(key);
        let hash = hasher.finish();
        // The hash table uses the lowest and highest bits, so the table is chosen by a middle byte.
        (usize::from(hash.to_le_bytes()[5]) % TABLES, hash)
    }
}

impl RowSource for EphemeralRows {
    fn get(&self, key: &[u8]) -> RowReadResult<Option<Bytes>> {
        RowReadResult::Ready(self.find(key))
    }

    fn scan(&self, range: &Range) -> RowReadResult<Vec<(Bytes, Bytes)>> {
        let keys = self.keys.range::<[u8], _>((Included(&range.from[..]), Excluded(&range.to[..])));
        let rows =
            keys.map(|key| (Bytes::copy_from_slice(key), self.find(key).expect("it is indexed")));
        RowReadResult::Ready(match range.order {
            ScanOrder::Up => rows.take(range.limit).collect(),
            ScanOrder::Down => rows.rev().take(range.limit).collect(),
        })
    }
}
