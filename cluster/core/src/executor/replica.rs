//! Queries to the committed rows of a replica, without an executor.

use std::cell::Cell;

use bytes::Bytes;
use entity::limits::{ANSWER_BYTES_MAX, BODY_BYTES_MAX, ENTITY_KEY_BYTES_MAX};
use entity::registry::{EncodedOutcome, HandlerResult, Registry};
use entity::transaction::{Range, RowReadResult, RowSource, TransactionScope};
use entity::{Data, Durability, Key, Release, Time};

use super::monitor::{HandlerMonitor, HandlerRun};
use super::stored::{QuarantineRecord, QuarantineState};
use super::view::DurableRows;
use crate::limits::DETACHED_AGE_MAX;
use crate::request::{EntityRequest, RequestKind};
use crate::slots::{HashSlot, ShardId, SlotDirectory};
use crate::storage;

/// A snapshot of a replica's rows, on which queries can run.
pub struct ReplicaSnapshot<'a> {
    pub shard: ShardId,
    /// Its rows, by the keys of [`storage`].
    pub rows: &'a dyn RowSource,
    /// The directory of the meta group.
    pub directory: &'a SlotDirectory,
    pub registry: &'a Registry,
    /// The finalized release, whose layouts may be written.
    pub release: Release,
    /// The time that queries see.
    pub now: Time,
    /// An earlier time at which the answer has to be the same. For a strong read it is that of the last record: commands
    /// since then may not be in the log yet, and one of them may have renewed what seems to have expired.
    pub since: Option<Time>,
    /// Whether the queries have exceeded their time budget, and fall back to the leader.
    pub is_late: &'a dyn Fn() -> bool,
    pub monitor: Option<&'a dyn HandlerMonitor>,
}

/// A row source that records whether the query reads the time.
struct TimeTrackingRows<'a>(DurableRows<'a>, Cell<bool>, &'a dyn Fn() -> bool);

impl RowSource for TimeTrackingRows<'_> {
    fn get(&self, key: &[u8]) -> RowReadResult<Option<Bytes>> {
        self.0.get(key)
    }

    fn scan(&self, range: &Range) -> RowReadResult<Vec<(Bytes, Bytes)>> {
        self.0.scan(range)
    }

    fn should_yield(&self) -> bool {
        self.2()
    }

    fn note_time(&self) {
        self.1.set(true);
    }
}

impl ReplicaSnapshot<'_> {
    /// Answers a query. None if it needs the leader: the entity is ephemeral or quarantined, has a journal or belongs
    /// to another shard, or the query fails, is slow or has a long answer.
    pub fn ask(&self, request: &EntityRequest) -> Option<EncodedOutcome> {
        let Self { shard, rows, registry, release, now, monitor, .. } = *self;
        let EntityRequest { to, caller, verb, tag, body, .. } = request;
        let fits = to.key.len() <= ENTITY_KEY_BYTES_MAX && body.len() <= BODY_BYTES_MAX;
        let descriptor = registry.kind(to.kind).filter(|it| fits && (it.is_key)(&to.key))?;
        let durability = descriptor.durability(&to.key);
        let is_query = *verb == RequestKind::Query && descriptor.query(*tag).is_some();
        if !is_query || durability != Durability::Durable || !self.has(HashSlot::of(&to.key))? {
            return None;
        }
        let RowReadResult::Ready(None) = rows.get(&storage::journal(to)) else { return None };
        let RowReadResult::Ready(quarantine) = rows.get(&storage::quarantine(to)) else {
            return None;
        };
        if let Some(row) = quarantine
            && QuarantineRecord::decode(&row).ok()?.state != QuarantineState::Released
        {
            return None;
        }
        let RowReadResult::Ready(head) = rows.get(&storage::head(to)) else { return None };
        let run = HandlerRun { entity: to, tag: *tag, is_query: true, at: now, is_detached: false };
        if monitor.is_some_and(|it| it.is_disabled(&run)) {
            return None;
        }
        let entity = run.watch(monitor, || (descriptor.load)(head.as_deref())).ok()?;
        let (settings, events) = (&registry.settings, &registry.events);
        let (key, shard, state) = (
            &to.key,
            shard.0,
            &TimeTrackingRows(DurableRows { rows, entity: to }, Cell::default(), self.is_late),
        );
        let at = |now| {
            let scope = TransactionScope {
                key,
                durability,
                caller,
                now,
                shard,
                release,
                settings,
                events,
                state,
            };
            match run.watch_handler(monitor, &scope, |scope| entity.ask(scope, *tag, body)).0 {
                HandlerResult::Done { outcome, .. } => Some(outcome),
                HandlerResult::Miss(_)
                | HandlerResult::Limit(_)
                | HandlerResult::Panicked(_)
                | HandlerResult::Malformed => None,
            }
        };
        let outcome = at(now).filter(|it| it.bytes().len() <= ANSWER_BYTES_MAX)?;
        // A detached run may have begun before the last record.
        let mut earlier = self
            .since
            .filter(|_| state.1.get())
            .into_iter()
            .flat_map(|it| [it, it - DETACHED_AGE_MAX]);
        earlier.all(|it| at(it).as_ref() == Some(&outcome)).then_some(outcome)
    }

    /// Whether the shard owns a slot and has all its rows. The directory may be ahead of the rows, or behind.
    fn has(&self, slot: HashSlot) -> Option<bool> {
        let RowReadResult::Ready(row) = self.rows.get(&storage::slots()) else { return None };
        let Some(row) = row else { return Some(self.shard.0 < self.directory.founded()) };
        let (first, end) = <(u16, u16)>::from_bytes(&row)?;
        Some((first..end).contains(&slot.0))
    }
}
