//! One entity alone, for tests that set its head and its time, and look at the effects of each command.

use entity::registry::Registry;
use entity::transaction::{Effects, Transaction, TransactionScope};
use entity::{Caller, Context, Durability, Entity, Key, Release, Service, Time};

use crate::world::Stored;

pub(super) struct Lone<E> {
    registry: Registry,
    key: Vec<u8>,
    stored: Stored,
    pub(super) head: E,
    pub(super) now: Time,
    /// Effects of the last turn. Only its rows are applied.
    pub(super) effects: Effects,
}

impl<E: Entity> Lone<E> {
    pub(super) fn new(service: Service, key: &impl Key, head: E) -> Self {
        let (stored, now, effects) = Default::default();
        let registry = entity::service::registry(&[service]);
        Self { registry, key: key.to_bytes(), stored, head, now, effects }
    }

    pub(super) fn turn<T>(&mut self, work: impl FnOnce(&mut E, &mut Context<'_, E>) -> T) -> T {
        let scope = TransactionScope {
            key: &self.key,
            durability: Durability::Durable,
            caller: &Caller::Operator,
            now: self.now,
            shard: 1,
            release: Release::NEWEST,
            settings: &self.registry.settings,
            events: &self.registry.events,
            state: &self.stored,
        };
        self.effects = Effects::default();
        let mut cx = Context::new(Transaction::new(&scope, &mut self.effects));
        let result = work(&mut self.head, &mut cx);
        self.stored.write(self.effects.rows.clone());
        result
    }
}
