//! The wake-ups of a shard that are not due yet.
//!
//! There may be millions, so each is kept in its stored form, and decoded when it is due.

use std::collections::BTreeMap;

use bytes::Bytes;
use entity::{EntityAddress, Id, Time};

use super::stored::{StoredWakeUp, decode};
use crate::slots::HashSlot;
use crate::storage;

/// Stored wake-ups in the order of their times.
#[derive(Default)]
pub(super) struct PendingWakeUps(BTreeMap<WakeUpKey, Box<[u8]>>);

/// The parts of the key of a wake-up's row.
#[derive(Clone, Copy, Eq, Ord, PartialEq, PartialOrd)]
pub(super) struct WakeUpKey {
    pub(super) at: Time,
    pub(super) slot: HashSlot,
    pub(super) id: Id,
}

impl WakeUpKey {
    pub(super) fn of(row_key: &[u8]) -> Self {
        let (slot, at, id) = storage::wake_up_of(row_key).expect("written by the executor");
        Self { at, slot, id }
    }

    pub(super) fn row_key(self) -> Bytes {
        storage::wake_up(self.slot, self.at, self.id)
    }
}

impl PendingWakeUps {
    pub(super) fn len(&self) -> usize {
        self.0.len()
    }

    pub(super) fn insert(&mut self, key: WakeUpKey, row: &[u8]) {
        self.0.insert(key, row.into());
    }

    /// Returns whether it was there.
    pub(super) fn remove(&mut self, key: WakeUpKey) -> bool {
        self.0.remove(&key).is_some()
    }

    pub(super) fn first_at(&self) -> Option<Time> {
        self.0.first_key_value().map(|it| it.0.at)
    }

    /// Takes out the first one, if it is due.
    pub(super) fn pop_due(&mut self, now: Time) -> Option<(Bytes, StoredWakeUp)> {
        let (key, row) = self.0.first_entry().filter(|it| it.key().at <= now)?.remove_entry();
        Some((key.row_key(), decode(&row)))
    }

    /// Takes out those that `is_wanted` selects by their time and row.
    pub(super) fn extract(
        &mut self,
        is_wanted: impl Fn(Time, &StoredWakeUp) -> bool,
    ) -> Vec<(Bytes, StoredWakeUp)> {
        let rows = self.0.extract_if(.., |key, row| is_wanted(key.at, &decode(row)));
        rows.map(|(key, row)| (key.row_key(), decode(&row))).collect()
    }

    pub(super) fn retain_slots(&mut self, is_kept: impl Fn(HashSlot) -> bool) {
        self.0.retain(|key, _| is_kept(key.slot));
    }

    /// Those of one entity. There is no index by entity, which every timer would pay for.
    pub(super) fn of(&self, entity: &EntityAddress) -> impl Iterator<Item = (Bytes, StoredWakeUp)> {
        let slot = HashSlot::of(&entity.key);
        let rows = self.0.iter().filter(move |it| it.0.slot == slot);
        rows.map(|(key, row)| (key.row_key(), decode::<StoredWakeUp>(row)))
            .filter(move |it| it.1.to == *entity)
    }
}
