//! Queries to the committed rows of a replica, without an executor.

use entity::registry::{Outcome, Ran, Registry};
use entity::transaction::{Read, Scope, State};
use entity::{Durability, Key, Release, Time};

use super::view::DurableRows;
use crate::request::{Request, Verb};
use crate::slots::{Directory, ShardId, Slot};
use crate::storage;

/// The rows of a shard at one moment.
pub struct Replica<'a> {
    /// Which shard.
    pub shard: ShardId,
    /// Its rows, by the keys of [`storage`].
    pub rows: &'a dyn State,
    /// The directory of the meta group.
    pub directory: &'a Directory,
    /// The registered kinds.
    pub registry: &'a Registry,
    /// What layouts may be written.
    pub release: Release,
    /// The time that queries see.
    pub now: Time,
}

impl Replica<'_> {
    /// Answers a query. None if it takes the leader: the entity is ephemeral or not the shard's, or the query fails.
    pub fn ask(&self, request: &Request) -> Option<Outcome> {
        let Self { shard, rows, registry, release, now, .. } = *self;
        let Request { to, caller, verb, tag, body, .. } = request;
        let family = registry.kind(to.kind).filter(|it| (it.is_key)(&to.key))?;
        let durability = family.durability(&to.key);
        let is_query = *verb == Verb::Query && family.query(*tag).is_some();
        if !is_query || durability != Durability::Durable || !self.has(Slot::of(&to.key))? {
            return None;
        }
        let Read::Ready(head) = rows.get(&storage::head(to)) else { return None };
        let entity = (family.load)(head.as_deref()).ok()?;
        let (settings, events) = (&registry.settings, &registry.events);
        let (key, shard, state) = (&to.key, shard.0, &DurableRows { rows, entity: to });
        let scope = Scope { key, durability, caller, now, shard, release, settings, events, state };
        match entity.ask(&scope, *tag, body) {
            Ran::Done { outcome, .. } => Some(outcome),
            Ran::Miss(_) | Ran::Limit(_) | Ran::Panicked(_) | Ran::Malformed => None,
        }
    }

    /// Whether the rows of a slot are whole, and the shard's own. The directory may be ahead of them, or behind.
    fn has(&self, slot: Slot) -> Option<bool> {
        let Read::Ready(row) = self.rows.get(&storage::slots()) else { return None };
        let Some(row) = row else { return Some(self.shard.0 < self.directory.founded()) };
        let (first, end) = <(u16, u16)>::from_bytes(&row)?;
        Some((first..end).contains(&slot.0))
    }
}
