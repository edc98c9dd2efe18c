//! Entities in memory.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::ops::Bound;

use entity::Address;
use entity::registry::EntityActivation;

use super::ephemeral::EphemeralRows;

/// The entities in memory, with clock eviction.
///
/// The hash is seeded, so that clients cannot choose keys that collide. The order of hashes depends on the seed alone.
pub(super) struct EntityCache {
    seed: u64,
    residents: BTreeMap<u64, Vec<CachedEntity>>,
    count: usize,
    /// The clock hand: the hash at which the eviction scan resumes.
    hand: u64,
}

/// The hash of an entity's kind and key.
#[derive(Clone, Copy, Debug)]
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
    /// Sequence number of the last record that wrote its head.
    pub(super) written_by: u64,
}

impl EntityCache {
    pub(super) fn new(seed: u64) -> Self {
        Self { seed, residents: BTreeMap::new(), count: 0, hand: 0 }
    }

    /// Hashes the address of an entity.
    pub(super) fn place(&self, address: &Address) -> EntityHash {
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
        address: &Address,
    ) -> Option<&mut CachedEntity> {
        let resident = self.residents.get_mut(&place.0)?.iter_mut().find(|it| it.is(address))?;
        resident.used = true;
        Some(resident)
    }

    /// Whether the entity is in memory.
    pub(super) fn contains(&mut self, place: EntityHash, address: &Address) -> bool {
        self.get(place, address).is_some()
    }

    /// Keeps an entity that was just loaded.
    pub(super) fn insert(
        &mut self,
        place: EntityHash,
        address: &Address,
        live: Box<dyn EntityActivation>,
    ) {
        let (key, kind) = (address.key.clone().into(), address.kind);
        let (detached_runs_left, written_at, written_by) = Default::default();
        let resident = CachedEntity {
            live,
            rows: self.no_rows(),
            detached_runs_left,
            key,
            kind,
            used: true,
            written_at,
            written_by,
        };
        self.put(place, resident);
    }

    pub(super) fn no_rows(&self) -> EphemeralRows {
        EphemeralRows::new(self.seed)
    }

    /// Takes an entity out, until it is [put](Self::put) back.
    pub(super) fn take(&mut self, place: EntityHash, address: &Address) -> Option<CachedEntity> {
        let resident =
            self.residents.get_mut(&place.0)?.extract_if(.., |it| it.is(address)).next()?;
        self.count -= 1;
        Some(resident)
    }

    pub(super) fn put(&mut self, place: EntityHash, resident: CachedEntity) {
        // Nearly every hash has one entity: do not reserve for more.
        self.residents.entry(place.0).or_insert_with(|| Vec::with_capacity(1)).push(resident);
        self.count += 1;
    }

    pub(super) fn count(&self) -> usize {
        self.count
    }

    /// Evicts entities until at most `max` are left or none is evictable, those not recently used first. Entities with
    /// an uncommitted head stay, and so do those that `stays` selects. An evicted ephemeral entity loses its state; its
    /// callers refill it.
    pub(super) fn evict(&mut self, max: usize, committed: u64, stays: impl Fn(&Address) -> bool) {
        // Two passes: the first clears the reference bit, the second evicts.
        let mut looks = 2 * self.residents.len();
        while self.count > max && looks > 0 {
            looks -= 1;
            let Some(hash) = self.next_in_turn() else { return };
            let residents = self.residents.get_mut(&hash).expect("just found");
            let goes = |resident: &mut CachedEntity| {
                let is_idle = !std::mem::take(&mut resident.used);
                is_idle && resident.written_by <= committed && !stays(&resident.address())
            };
            let gone = residents.extract_if(.., goes).count();
            if residents.is_empty() {
                self.residents.remove(&hash);
            }
            probe::sometimes!(PutOut, gone > 0);
            self.count -= gone;
        }
    }

    /// Advances the clock hand to the next hash, wrapping around.
    fn next_in_turn(&mut self) -> Option<u64> {
        let behind = (Bound::Excluded(self.hand), Bound::Unbounded);
        let mut turn = self.residents.range(behind).chain(self.residents.range(..));
        self.hand = *turn.next()?.0;
        Some(self.hand)
    }
}

impl CachedEntity {
    fn is(&self, address: &Address) -> bool {
        self.kind == address.kind && *self.key == *address.key
    }

    fn address(&self) -> Address {
        Address { kind: self.kind, key: self.key.to_vec() }
    }
}
