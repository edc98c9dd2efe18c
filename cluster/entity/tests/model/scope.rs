//! The environment of a handler that runs without an executor.

use bytes::Bytes;
use entity::registry::Registry;
use entity::transaction::{Range, RowReadResult, RowSource, TransactionScope};
use entity::{Caller, Durability, Release, Time};

pub(crate) struct NoRows;

impl RowSource for NoRows {
    fn get(&self, _: &[u8]) -> RowReadResult<Option<Bytes>> {
        RowReadResult::Ready(None)
    }

    fn scan(&self, _: &Range) -> RowReadResult<Vec<(Bytes, Bytes)>> {
        RowReadResult::Ready(Vec::new())
    }
}

pub(crate) fn scope<'a>(
    registry: &'a Registry,
    release: Release,
    state: &'a dyn RowSource,
) -> TransactionScope<'a> {
    TransactionScope {
        key: &[],
        durability: Durability::Durable,
        caller: &Caller::Anyone,
        now: Time(1),
        shard: 0,
        release,
        settings: &registry.settings,
        events: &registry.events,
        state,
    }
}
