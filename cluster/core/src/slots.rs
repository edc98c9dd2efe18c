//! Mapping of keys to slots, and of slots to shards.

use std::ops::Range;

use entity::{EntityAddress, Key, Kind, data};

/// A hash partition of the key space. A key's slot never changes, but a slot may move to another shard.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub struct HashSlot(pub u16);

/// The fixed number of slots in a cluster.
pub const SLOTS: u16 = 16_384;

impl HashSlot {
    /// The slot of an entity, by its encoded key alone: entities of several kinds with one key live
    /// together.
    pub fn of(key: &[u8]) -> Self {
        let slots = u32::from(SLOTS);
        Self(u16::try_from(crc32c::crc32c(key) % slots).expect("below the number of slots"))
    }
}

/// A shard. Never reused.
#[data(json)]
#[derive(Copy, Ord, PartialOrd)]
pub struct ShardId(pub u32);

entity::key! { ShardId(u32) }

/// The shard of the meta group.
pub const META: ShardId = ShardId(u32::MAX);

/// The mapping of slots to shards. It follows from the number of shards at the founding, and the splits since.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct SlotDirectory {
    /// The shard of each slot.
    shards: Vec<ShardId>,
    /// The slots of each shard.
    ranges: Vec<Range<u16>>,
    /// The shard that each split has divided. The new shards follow the founded ones in this order.
    parents: Vec<ShardId>,
}

impl SlotDirectory {
    /// Distributes the slots evenly over shards 0 to `count`.
    ///
    /// # Panics
    ///
    /// When `count` is zero or above [`SLOTS`].
    pub fn even(count: u32) -> Self {
        assert!((1..=u32::from(SLOTS)).contains(&count), "{count} shards");
        let shards = (0..u32::from(SLOTS)).map(|slot| ShardId(slot * count / u32::from(SLOTS)));
        let first = |shard: u32| {
            u16::try_from((shard * u32::from(SLOTS)).div_ceil(count)).expect("at most all slots")
        };
        let ranges = (0..count).map(|it| first(it)..first(it + 1)).collect();
        Self { shards: shards.collect(), ranges, parents: Vec::new() }
    }

    /// The directory after these shards were split, in order. None if one of them cannot be.
    pub fn after(founded: u32, parents: &[ShardId]) -> Option<Self> {
        let mut directory = Self::even(founded);
        parents.iter().try_for_each(|it| directory.split(*it).map(drop))?;
        Some(directory)
    }

    /// Gives the [upper half](Self::upper_half) of a shard to a new one, and returns that.
    pub fn split(&mut self, parent: ShardId) -> Option<ShardId> {
        let (moved, child) = (self.upper_half(parent)?, ShardId(self.count()));
        self.shards[moved.start.into()..moved.end.into()].fill(child);
        self.ranges[parent.0 as usize].end = moved.start;
        self.ranges.push(moved);
        self.parents.push(parent);
        Some(child)
    }

    /// The slots that a split takes from a shard. None if it has fewer than two.
    pub fn upper_half(&self, of: ShardId) -> Option<Range<u16>> {
        let Range { start, end } = self.range(of);
        (end - start > 1).then(|| start.midpoint(end)..end)
    }

    /// How many shards there are.
    pub fn count(&self) -> u32 {
        u32::try_from(self.ranges.len()).expect("each has a slot")
    }

    /// How many shards the cluster was founded with.
    pub fn founded(&self) -> u32 {
        u32::try_from(self.ranges.len() - self.parents.len()).expect("each has a slot")
    }

    /// The shards that were split, in order.
    pub fn parents(&self) -> &[ShardId] {
        &self.parents
    }

    /// The shard that got a slot from `former`. It may have passed it on since.
    pub fn heir(&self, former: ShardId, slot: HashSlot) -> ShardId {
        let parent = |it: ShardId| self.parents.get(it.0.checked_sub(self.founded())? as usize);
        let mut heir = self.shard(slot);
        while let Some(parent) = parent(heir).filter(|it| **it != former) {
            heir = *parent;
        }
        heir
    }

    /// The shard that has a slot.
    pub fn shard(&self, slot: HashSlot) -> ShardId {
        self.shards[usize::from(slot.0)]
    }

    /// The shard that has the entities with this encoded key.
    pub fn shard_of(&self, key: &[u8]) -> ShardId {
        self.shard(HashSlot::of(key))
    }

    /// The shard that a request to `address` belongs to; none if it addresses a shard that does not exist.
    pub fn shard_for(&self, address: &EntityAddress) -> Option<ShardId> {
        match address.kind {
            Shards::TAG => {
                let shard = ShardId::from_bytes(&address.key)?;
                (shard == META || shard.0 < self.count()).then_some(shard)
            }
            META_KIND => Some(META),
            _ => Some(self.shard_of(&address.key)),
        }
    }

    /// The slots of a shard. Empty for an unknown shard.
    pub fn range(&self, of: ShardId) -> Range<u16> {
        self.ranges.get(of.0 as usize).cloned().unwrap_or_default()
    }
}

/// The tag of the [meta entity](crate::meta::MetaEntity), the only entity of the shard [`META`].
pub(crate) const META_KIND: u16 = 65_535;

/// The kind under which shards are addressed; see [`crate::operator`].
#[derive(Debug)]
pub enum Shards {}

impl Kind for Shards {
    const NAME: &'static str = "cluster.shard";
    const TAG: u16 = 0;
    type Key = ShardId;
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn slots_of_keys_never_change() {
        let cases: [(&[u8], u16); 3] = [(b"", 0), (b"ann", 4_352), (b"bob", 1_748)];
        for (key, slot) in cases {
            assert_eq!(HashSlot::of(key), HashSlot(slot));
        }
    }

    #[test]
    fn a_split_takes_the_upper_half() {
        let directory = SlotDirectory::after(2, &[0, 2, 0].map(ShardId)).unwrap();
        let ranges = [0, 1, 2, 3, 4].map(|it| directory.range(ShardId(it)));
        assert_eq!(ranges, [0..2_048, 8_192..16_384, 4_096..6_144, 6_144..8_192, 2_048..4_096]);
        assert_eq!(directory.shard(HashSlot(7_000)), ShardId(3));
        assert_eq!([0, 2].map(|it| directory.heir(ShardId(it), HashSlot(7_000)).0), [2, 3]);
        assert_eq!(SlotDirectory::after(2, &[ShardId(2)]), None, "there is no such shard");
        assert!(SlotDirectory::after(1, &[ShardId(0); 14]).is_some());
        assert_eq!(SlotDirectory::after(1, &[ShardId(0); 15]), None, "a slot is not divided");
    }

    #[test]
    fn every_slot_has_one_shard_and_shards_are_even() {
        for count in [1, 3, 8, 256] {
            let directory = SlotDirectory::even(count);
            let sizes: Vec<_> =
                (0..count).map(|shard| directory.range(ShardId(shard)).len()).collect();
            assert!(
                (0..SLOTS).all(|it| directory.range(directory.shard(HashSlot(it))).contains(&it))
            );
            assert_eq!(sizes.iter().sum::<usize>(), usize::from(SLOTS));
            assert!(sizes.iter().max().unwrap() - sizes.iter().min().unwrap() <= 1);
        }
    }
}
