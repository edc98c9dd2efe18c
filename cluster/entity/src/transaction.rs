//! One run of a handler, type-erased: its reads, effects and limits.

use std::any::Any;
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::ops::Bound::{Excluded, Included, Unbounded};
use std::panic::resume_unwind;

use bytes::Bytes;

use crate::call::CallOutcome;
use crate::event::EventRegistry;
use crate::key::Key;
use crate::kind::Offset;
use crate::limits::{
    BODY_BYTES_MAX, BULK_BYTES_MAX, EFFECTS_BYTES_MAX, ENTITY_KEY_BYTES_MAX,
    INLINE_EFFECTS_BYTES_MAX, MESSAGES_MAX, ROW_BYTES_MAX, ROW_KEY_BYTES_MAX, ROWS_WRITTEN_MAX,
    SCAN_ROWS_MAX, WAKE_UPS_MAX,
};
use crate::sealing::Sealer;
use crate::setting::SettingValues;
use crate::{Caller, Durability, Id, ProblemClass, Release, Time};

/// First byte of a key within an entity, which gives the type of the row.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
#[repr(u8)]
pub enum EntityRowType {
    /// The head; nothing follows.
    Head = 0,
    /// A row: table tag, key.
    Row = 1,
    /// The length of a stream: stream tag. The last item implies it too, but finding that takes a scan, which for a
    /// stream that is not in memory would search every table.
    Stream = 2,
    /// An item of a stream: stream tag, offset.
    Item = 3,
    /// A row that the model keeps for the entity, such as a named timer: its class, and what that needs.
    System = 4,
}

/// The rows of one entity, as they are before the transaction. Keys begin with a [`EntityRowType`].
pub trait RowSource {
    /// Reads one row.
    fn get(&self, key: &[u8]) -> RowReadResult<Option<Bytes>>;
    /// Reads the rows of a range.
    fn scan(&self, range: &Range) -> RowReadResult<Vec<(Bytes, Bytes)>>;
    /// Hints that rows will be read.
    fn prefetch(&self, _keys: &mut dyn Iterator<Item = Vec<u8>>) {}
    /// Notes that the result depends on the time.
    fn note_time(&self) {}
    /// Whether the run has used up its time on the shard's thread. It ends then as after a miss.
    fn should_yield(&self) -> bool {
        false
    }
}

/// The result of a read.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum RowReadResult<T> {
    /// The value, which was in memory.
    Ready(T),
    /// It is not in memory: fetch it, then run again.
    Miss,
}

/// Rows in a range of keys.
#[derive(Clone, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub struct Range {
    /// First key.
    pub from: Vec<u8>,
    /// Before this key.
    pub to: Vec<u8>,
    /// The direction of the scan.
    pub order: ScanOrder,
    /// Most rows.
    pub limit: usize,
}

/// The direction of a scan.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub enum ScanOrder {
    /// Smallest key first.
    Up,
    /// Largest key first.
    Down,
}

/// Why a handler was unwound.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum UnwindReason {
    /// These rows are not in memory.
    Miss(RowRequest),
    /// A limit was reached.
    Limit(TransactionLimit),
}

/// The rows to fetch. Keys begin with a [`EntityRowType`].
#[derive(Clone, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub enum RowRequest {
    /// One row.
    Row(Vec<u8>),
    /// The rows of a range.
    Rows(Range),
}

/// A limit of [`crate::limits`] that one command reached. It changes nothing.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum TransactionLimit {
    /// [`crate::limits::HEAD_BYTES_MAX`]
    HeadBytes,
    /// [`ROW_BYTES_MAX`]
    RowBytes,
    /// [`ROW_KEY_BYTES_MAX`]
    RowKeyBytes,
    /// [`ENTITY_KEY_BYTES_MAX`], of the receiver of a message.
    EntityKeyBytes,
    /// [`ROWS_WRITTEN_MAX`]
    RowsWritten,
    /// [`MESSAGES_MAX`]
    Messages,
    /// [`WAKE_UPS_MAX`]
    WakeUps,
    /// [`EFFECTS_BYTES_MAX`], [`BULK_BYTES_MAX`] or [`INLINE_EFFECTS_BYTES_MAX`]
    EffectsBytes,
    /// [`BODY_BYTES_MAX`], of a message or wake-up.
    BodyBytes,
    /// [`crate::limits::REPLY_BYTES_MAX`], or [`crate::limits::ANSWER_BYTES_MAX`] of a query.
    ReplyBytes,
    /// A stream or wake-up of an ephemeral entity, which cannot keep them.
    Ephemeral,
}

impl TransactionLimit {
    /// The status and code of the error response.
    pub fn class(self) -> ProblemClass {
        let code = match self {
            Self::HeadBytes => "head_too_large",
            Self::RowBytes => "row_too_large",
            Self::RowKeyBytes => "row_key_too_large",
            Self::EntityKeyBytes => "entity_key_too_large",
            Self::RowsWritten => "too_many_rows",
            Self::Messages => "too_many_messages",
            Self::WakeUps => "too_many_wake_ups",
            Self::EffectsBytes => "effects_too_large",
            Self::BodyBytes => "message_too_large",
            Self::ReplyBytes => "reply_too_large",
            Self::Ephemeral => "ephemeral_cannot_keep",
        };
        ProblemClass { status: 413, code }
    }
}

/// The environment of a transaction, which does not change during it.
#[derive(Clone, Copy)]
pub struct TransactionScope<'a> {
    /// The encoded key of the entity.
    pub key: &'a [u8],
    /// Whether the entity's state is committed.
    pub durability: Durability,
    /// The sender of the command.
    pub caller: &'a Caller,
    /// Time of the record.
    pub now: Time,
    /// The shard, for ids.
    pub shard: u32,
    /// The finalized release, whose layouts may be written.
    pub release: Release,
    /// The configured values of settings.
    pub settings: &'a SettingValues,
    /// Events and subscriptions.
    pub events: &'a EventRegistry,
    /// The rows before the transaction.
    pub state: &'a dyn RowSource,
}

/// The side effects of a handler, besides the change of its own state.
#[derive(Clone, Debug, Default)]
pub struct HandlerEffects {
    /// Rows written, and `None` for those removed. Keys begin with a [`EntityRowType`].
    pub rows: BTreeMap<Vec<u8>, Option<Bytes>>,
    /// Messages in the order of sending.
    pub messages: Vec<EntityMessage>,
    /// Wake-ups in the order of setting.
    pub wake_ups: Vec<ScheduledWakeUp>,
    /// The time and id of each wake-up of an earlier command that is cancelled.
    pub cancelled_wake_ups: Vec<(Time, Id)>,
    /// Events in the order of publishing: tag, encoded event.
    pub events: Vec<(u16, Bytes)>,
    /// Stream items appended: stream tag, offset, item as followers get it.
    pub appended: Vec<(u8, Offset, Bytes)>,
    /// How many ids the record has allocated, including those of earlier commands.
    pub ids: u32,
    /// State of the random number generator.
    pub chance: u64,
    /// The size of these effects in a record, in bytes, roughly.
    pub bytes: usize,
    /// The part of `bytes` that is rows of tables.
    pub table_bytes: usize,
    /// Ranges that scans have found empty.
    pub gaps: EmptyRanges,
    /// Whether [`BULK_BYTES_MAX`] is its limit.
    pub is_bulk: bool,
    /// Whether the entity is deleted when the handler returns.
    pub is_deleted: bool,
    /// The outcome that a continuation is called with, until its handler takes it.
    pub outcome: Option<CallOutcome>,
}

/// One command to one or many entities of a kind.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct EntityMessage {
    /// Kind of the receivers.
    pub kind: u16,
    /// Tag of the command.
    pub command: u16,
    /// The encoded command.
    pub body: Bytes,
    /// Encoded keys of the receivers.
    pub targets: Vec<Vec<u8>>,
    /// The command that the sender gets on a refusal instead of a dead letter: tag and body.
    pub refused: Option<(u16, Bytes)>,
}

/// A timer: a command from an entity to itself.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct ScheduledWakeUp {
    /// The due time.
    pub at: Time,
    /// Its id, if the entity keeps that to cancel it.
    pub id: Option<Id>,
    /// Tag of the command.
    pub command: u16,
    /// The encoded command.
    pub body: Bytes,
}

/// One run of a handler.
pub struct Transaction<'a> {
    scope: &'a TransactionScope<'a>,
    effects: &'a mut HandlerEffects,
    /// Reads and bulk writes of single rows until the next one that is a yield point.
    accesses_left: Cell<u8>,
}

impl<'a> Transaction<'a> {
    /// Begins a run that notes in `effects` what it does.
    pub fn new(scope: &'a TransactionScope<'a>, effects: &'a mut HandlerEffects) -> Self {
        Self { scope, effects, accesses_left: Cell::new(0) }
    }

    pub(crate) fn key(&self) -> &[u8] {
        self.scope.key
    }

    pub(crate) fn now(&self) -> Time {
        self.scope.state.note_time();
        self.scope.now
    }

    pub(crate) fn caller(&self) -> &Caller {
        self.scope.caller
    }

    pub(crate) fn release(&self) -> Release {
        self.scope.release
    }

    pub(crate) fn settings(&self) -> &SettingValues {
        self.scope.settings
    }

    pub(crate) fn sealer(&self) -> &Sealer {
        &self.scope.settings.sealer
    }

    pub(crate) fn allow_bulk(&mut self) {
        self.effects.is_bulk = true;
    }

    pub(crate) fn effects_bytes(&self) -> usize {
        self.effects.bytes
    }

    pub(crate) fn reborrow(&mut self) -> Transaction<'_> {
        Transaction::new(self.scope, self.effects)
    }

    pub(crate) fn id(&mut self) -> Id {
        self.effects.ids += 1;
        Id::of_record(self.scope.now, self.scope.shard, self.effects.ids)
    }

    /// The next number of a split-mix generator.
    pub(crate) fn entropy(&mut self) -> u64 {
        self.effects.chance = self.effects.chance.wrapping_add(0x9E37_79B9_7F4A_7C15);
        let mut bits = self.effects.chance;
        bits = (bits ^ (bits >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
        bits = (bits ^ (bits >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
        bits ^ (bits >> 31)
    }

    pub(crate) fn yield_point(&self) {
        if self.scope.state.should_yield() {
            halt(UnwindReason::Miss(RowRequest::Row(Vec::new())));
        }
    }

    fn count_access(&self) {
        if self.accesses_left.get() == 0 {
            self.accesses_left.set(YIELD_ACCESSES);
            self.yield_point();
        }
        self.accesses_left.update(|it| it - 1);
    }

    pub(crate) fn get(&self, key: &[u8]) -> Option<Bytes> {
        self.count_access();
        if let Some(written) = self.effects.rows.get(key) {
            return written.clone();
        }
        match self.scope.state.get(key) {
            RowReadResult::Ready(row) => row,
            RowReadResult::Miss => halt(UnwindReason::Miss(RowRequest::Row(key.to_vec()))),
        }
    }

    pub(crate) fn prefetch(&self, keys: &mut dyn Iterator<Item = Vec<u8>>) {
        self.scope.state.prefetch(keys);
    }

    pub(crate) fn put(&mut self, key: Vec<u8>, row: Option<Bytes>) {
        stop_above(ROW_KEY_BYTES_MAX, key.len() - 2, TransactionLimit::RowKeyBytes);
        stop_above(ROW_BYTES_MAX, row.as_ref().map_or(0, Bytes::len), TransactionLimit::RowBytes);
        if self.effects.is_bulk {
            self.count_access();
        } else {
            stop_above(
                ROWS_WRITTEN_MAX,
                self.effects.rows.len() + 1,
                TransactionLimit::RowsWritten,
            );
        }
        let key_bytes = self.scope.key.len() + key.len();
        let bytes = |row: &Option<Bytes>| key_bytes + row.as_ref().map_or(0, Bytes::len);
        let (added, is_of_table) = (bytes(&row), key[0] == EntityRowType::Row as u8);
        if row.is_some() {
            self.effects.gaps.split_at(&key);
        }
        // Of several writes of a row only the last one is recorded.
        let replaced = self.effects.rows.insert(key, row).map_or(0, |it| bytes(&it) + EFFECT_BYTES);
        self.effects.bytes -= replaced;
        if is_of_table {
            self.effects.table_bytes = self.effects.table_bytes + added + EFFECT_BYTES - replaced;
        }
        self.charge(added);
    }

    pub(crate) fn scan(
        &self,
        from: Vec<u8>,
        to: Vec<u8>,
        order: ScanOrder,
        limit: usize,
    ) -> Vec<(Bytes, Bytes)> {
        self.yield_point();
        let range = Range { from, to, order, limit: limit.min(SCAN_ROWS_MAX) };
        scan(self.scope.state, self.effects, range)
            .unwrap_or_else(|it| halt(UnwindReason::Miss(it)))
    }

    pub(crate) fn last(&self, stream: u8) -> Offset {
        let bytes = self.get(&[EntityRowType::Stream as u8, stream]);
        bytes.map_or(Offset(0), |bytes| {
            Offset::from_bytes(&bytes).expect("written only by `append`")
        })
    }

    pub(crate) fn append(
        &mut self,
        stream: u8,
        items_max: u64,
        item: Bytes,
        enriched: Option<Bytes>,
    ) -> Offset {
        self.stop_if_ephemeral();
        if let Some(enriched) = &enriched {
            stop_above(ROW_BYTES_MAX, enriched.len(), TransactionLimit::RowBytes);
            self.charge(enriched.len());
        }
        let offset = Offset(self.last(stream).0 + 1);
        self.put(vec![EntityRowType::Stream as u8, stream], Some(offset.to_bytes().into()));
        self.put(item_key(stream, offset), Some(item.clone()));
        if let Some(oldest) = offset.0.checked_sub(items_max).filter(|oldest| *oldest > 0) {
            self.put(item_key(stream, Offset(oldest)), None);
        }
        self.effects.appended.push((stream, offset, enriched.unwrap_or(item)));
        offset
    }

    pub(crate) fn append_transient(&mut self, stream: u8, item: Bytes) {
        stop_above(ROW_BYTES_MAX, item.len(), TransactionLimit::RowBytes);
        self.charge(item.len());
        self.effects.appended.push((stream, Offset::NONE, item));
    }

    pub(crate) fn send(
        &mut self,
        kind: u16,
        command: u16,
        body: Bytes,
        targets: &mut dyn Iterator<Item = Vec<u8>>,
        refused: Option<(u16, Bytes)>,
    ) {
        stop_above(BODY_BYTES_MAX, body.len(), TransactionLimit::BodyBytes);
        let mut sent: usize = self.effects.messages.iter().map(|it| it.targets.len()).sum();
        // The body is copied for each target shard, and their number is not known here.
        let bytes = body.len() + refused.as_ref().map_or(0, |(_, body)| body.len());
        let mut message = EntityMessage { kind, command, body, targets: Vec::new(), refused };
        for target in targets {
            sent += 1;
            stop_above(MESSAGES_MAX, sent, TransactionLimit::Messages);
            stop_above(ENTITY_KEY_BYTES_MAX, target.len(), TransactionLimit::EntityKeyBytes);
            self.charge(target.len() + bytes);
            message.targets.push(target);
        }
        if !message.targets.is_empty() {
            self.effects.messages.push(message);
        }
    }

    pub(crate) fn publish(&mut self, tag: u16, body: Bytes, event: &dyn Any) {
        let events = self.scope.events;
        assert!(events.get(tag).is_some(), "an event has to be declared by its service");
        stop_above(BODY_BYTES_MAX, body.len(), TransactionLimit::BodyBytes);
        stop_above(ROWS_WRITTEN_MAX, self.effects.events.len() + 1, TransactionLimit::RowsWritten);
        for subscription in events.subscriptions(tag) {
            subscription.deliver(event, self);
        }
        self.charge(self.scope.key.len() + body.len());
        self.effects.events.push((tag, body));
    }

    pub(crate) fn wake_at(&mut self, at: Time, id: Option<Id>, command: u16, body: Bytes) {
        self.stop_if_ephemeral();
        stop_above(BODY_BYTES_MAX, body.len(), TransactionLimit::BodyBytes);
        stop_above(WAKE_UPS_MAX, self.effects.wake_ups.len() + 1, TransactionLimit::WakeUps);
        self.charge(self.scope.key.len() + body.len());
        self.effects.wake_ups.push(ScheduledWakeUp { at, id, command, body });
    }

    pub(crate) fn cancel_wake_up(&mut self, at: Time, id: Id) {
        let is_own = self.effects.wake_ups.extract_if(.., |it| it.id == Some(id)).count() > 0;
        if !is_own {
            self.charge(size_of::<(Time, Id)>());
            self.effects.cancelled_wake_ups.push((at, id));
        }
    }

    pub(crate) fn take_outcome(&mut self) -> Option<CallOutcome> {
        self.effects.outcome.take()
    }

    pub(crate) fn delete(&mut self) {
        self.effects.is_deleted = true;
    }

    pub(crate) fn is_deleted(&self) -> bool {
        self.effects.is_deleted
    }

    fn charge(&mut self, bytes: usize) {
        self.effects.bytes += bytes + EFFECT_BYTES;
        let max = if self.effects.is_bulk { BULK_BYTES_MAX } else { EFFECTS_BYTES_MAX };
        stop_above(max, self.effects.bytes, TransactionLimit::EffectsBytes);
        let inline_bytes = self.effects.bytes - self.effects.table_bytes;
        stop_above(INLINE_EFFECTS_BYTES_MAX, inline_bytes, TransactionLimit::EffectsBytes);
    }

    fn stop_if_ephemeral(&self) {
        if self.scope.durability == Durability::Ephemeral {
            halt(UnwindReason::Limit(TransactionLimit::Ephemeral));
        }
    }
}

/// Overhead of an effect in a record besides its key and value, in bytes, rounded up.
const EFFECT_BYTES: usize = 48;

/// One in this many reads and bulk writes of single rows is a yield point. Not each, because that reads the clock.
const YIELD_ACCESSES: u8 = 8;

fn item_key(stream: u8, offset: Offset) -> Vec<u8> {
    let mut key = vec![EntityRowType::Item as u8, stream];
    offset.encode(&mut key);
    key
}

pub(crate) fn stop_above(limit: usize, value: usize, which: TransactionLimit) {
    if value > limit {
        halt(UnwindReason::Limit(which));
    }
}

#[cfg(not(panic = "unwind"))]
compile_error!(
    "roost unwinds a handler to load a row or to refuse a command; remove `panic = \"abort\"` from the profiles in Cargo.toml and from RUSTFLAGS"
);

/// Unwinds the handler. Not a panic: no hook runs, nothing is printed.
fn halt(why: UnwindReason) -> ! {
    resume_unwind(Box::new(why))
}

// Scans within a transaction: its writes on top of the stored rows.

/// Writes that one read of stored rows is merged with, beyond the number of rows that are wanted.
const WINDOW_WRITES: usize = 32;

/// Ranges in which a transaction has removed all rows: first key and end. None touches another.
///
/// Without them, a loop that removes the first row of a table would pass all earlier removals each time.
#[derive(Clone, Debug, Default)]
pub struct EmptyRanges(RefCell<BTreeMap<Vec<u8>, Vec<u8>>>);

/// Reads a range, or returns the stored rows that must be fetched first.
pub(crate) fn scan(
    state: &dyn RowSource,
    effects: &HandlerEffects,
    mut rest: Range,
) -> Result<Vec<(Bytes, Bytes)>, RowRequest> {
    let (mut rows, order) = (Vec::new(), rest.order);
    loop {
        effects.gaps.skip(&mut rest);
        if rest.from >= rest.to || rest.limit == 0 {
            return Ok(rows);
        }
        let (written, limit) = (first_writes(effects, &rest), rest.limit);
        let last = written.get(limit + WINDOW_WRITES - 1);
        // Each removal in this transaction may hide a stored row, so the limit is raised by the number of writes.
        let mut window = Range { limit: limit + written.len(), ..rest };
        let next = last.map(|(key, _)| match order {
            ScanOrder::Up => (after(key), std::mem::replace(&mut window.to, after(key))),
            ScanOrder::Down => (std::mem::replace(&mut window.from, key.to_vec()), key.to_vec()),
        });
        let RowReadResult::Ready(stored) = state.scan(&window) else {
            return Err(RowRequest::Rows(window));
        };
        let begins_with_removal = matches!(written.first(), Some((_, None)));
        let mut found = overlay(stored, written.into_iter(), order, limit);
        if begins_with_removal {
            match (found.first(), order) {
                (Some((key, _)), ScanOrder::Up) => window.to = key.to_vec(),
                (Some((key, _)), ScanOrder::Down) => window.from = after(key),
                (None, _) => {}
            }
            effects.gaps.add(window.from, window.to);
        }
        let limit = limit - found.len();
        rows.append(&mut found);
        let Some((from, to)) = next else { return Ok(rows) };
        rest = Range { from, to, order, limit };
    }
}

fn first_writes<'a>(
    effects: &'a HandlerEffects,
    range: &Range,
) -> Vec<(&'a [u8], Option<&'a Bytes>)> {
    let written = effects.rows.range::<Vec<u8>, _>(&range.from..&range.to);
    let written = written.map(|(key, row)| (&key[..], row.as_ref()));
    // Writes after the first `limit` written rows cannot be part of the result.
    let (mut rows, count) = (0, range.limit + WINDOW_WRITES);
    let is_needed = |(_, row): &(_, Option<&Bytes>)| {
        rows += usize::from(row.is_some());
        rows <= range.limit
    };
    match range.order {
        ScanOrder::Up => written.take(count).take_while(is_needed).collect(),
        ScanOrder::Down => written.rev().take(count).take_while(is_needed).collect(),
    }
}

fn after(key: &[u8]) -> Vec<u8> {
    [key, &[0]].concat()
}

impl EmptyRanges {
    /// Notes that a key has a row.
    pub(crate) fn split_at(&mut self, key: &[u8]) {
        let before = self.0.get_mut().range_mut::<[u8], _>((Unbounded, Included(key))).next_back();
        if let Some((_, end)) = before.filter(|it| key < &it.1[..]) {
            let end = std::mem::replace(end, key.to_vec());
            self.add(after(key), end);
        }
    }

    fn add(&self, mut from: Vec<u8>, mut to: Vec<u8>) {
        let mut gaps = self.0.borrow_mut();
        while let Some((first, end)) = gaps.range::<Vec<u8>, _>(..=&to).next_back()
            && *end >= from
        {
            let first = first.clone();
            to = to.max(gaps.remove(&first).expect("just seen"));
            from = from.min(first);
        }
        gaps.insert(from, to);
    }

    /// Moves the side of a range that is read first out of its gap.
    fn skip(&self, range: &mut Range) {
        let gaps = self.0.borrow();
        let bound = match range.order {
            ScanOrder::Up => Included(&range.from),
            ScanOrder::Down => Excluded(&range.to),
        };
        match (gaps.range::<Vec<u8>, _>((Unbounded, bound)).next_back(), range.order) {
            (Some((_, end)), ScanOrder::Up) if *end > range.from => range.from.clone_from(end),
            (Some((first, end)), ScanOrder::Down) if *end >= range.to => range.to.clone_from(first),
            _ => {}
        }
    }
}

/// Lays newer rows over those of a base, which is in `order`: `None` hides a row.
pub fn overlay<'a>(
    base: Vec<(Bytes, Bytes)>,
    newer: impl Iterator<Item = (&'a [u8], Option<&'a Bytes>)>,
    order: ScanOrder,
    limit: usize,
) -> Vec<(Bytes, Bytes)> {
    let mut newer = newer.peekable();
    if newer.peek().is_none() {
        let mut rows = base;
        rows.truncate(limit);
        return rows;
    }
    let mut rows: BTreeMap<Bytes, Bytes> = base.into_iter().collect();
    for (key, row) in newer {
        match row {
            Some(row) => rows.insert(Bytes::copy_from_slice(key), row.clone()),
            None => rows.remove(key),
        };
    }
    match order {
        ScanOrder::Up => rows.into_iter().take(limit).collect(),
        ScanOrder::Down => rows.into_iter().rev().take(limit).collect(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Rows, and how many scans have read.
    struct Rows(BTreeMap<Bytes, Bytes>, Cell<usize>);

    impl RowSource for Rows {
        fn get(&self, key: &[u8]) -> RowReadResult<Option<Bytes>> {
            RowReadResult::Ready(self.0.get(key).cloned())
        }

        fn scan(&self, range: &Range) -> RowReadResult<Vec<(Bytes, Bytes)>> {
            let rows = self.0.range(Bytes::from(range.from.clone())..Bytes::from(range.to.clone()));
            let rows = rows.map(|it| (it.0.clone(), it.1.clone()));
            let rows: Vec<_> = match range.order {
                ScanOrder::Up => rows.take(range.limit).collect(),
                ScanOrder::Down => rows.rev().take(range.limit).collect(),
            };
            self.1.update(|it| it + rows.len());
            RowReadResult::Ready(rows)
        }
    }

    fn key(number: usize) -> Vec<u8> {
        number.to_be_bytes().into()
    }

    fn rows(count: usize) -> Rows {
        Rows((0..count).map(|it| (key(2 * it).into(), Bytes::new())).collect(), Cell::new(0))
    }

    #[test]
    fn scans_see_the_writes_of_their_transaction() {
        let (stored, mut model, mut effects) = (rows(256), rows(256), HandlerEffects::default());
        for step in 0..10_000 {
            let [at, from, count, limit, choice, ..] =
                crate::digest::sha256(&key(step)).map(usize::from);
            let (at, row) = (key(at), (choice < 16).then(|| Bytes::from(key(step))));
            model.0.remove(&at[..]);
            if let Some(row) = &row {
                effects.gaps.split_at(&at);
                model.0.insert(at.clone().into(), row.clone());
            }
            effects.rows.insert(at, row);
            let order = [ScanOrder::Up, ScanOrder::Down][choice % 2];
            let range = Range { from: key(from), to: key(from + count), order, limit: limit % 9 };
            assert_eq!(
                Ok(model.scan(&range)),
                scan(&stored, &effects, range).map(RowReadResult::Ready)
            );
        }
    }

    #[test]
    fn removing_the_first_row_in_a_loop_takes_linear_time() {
        for order in [ScanOrder::Up, ScanOrder::Down] {
            let (stored, mut effects) = (rows(1_000), HandlerEffects::default());
            let range = Range { from: key(0), to: key(usize::MAX), order, limit: 1 };
            while let Some((key, _)) = scan(&stored, &effects, range.clone()).unwrap().pop() {
                effects.rows.insert(key.into(), None);
            }
            assert_eq!(effects.rows.len(), 1_000);
            assert!(stored.1.get() <= 2_000, "{:?}", stored.1);
        }
    }
}
