//! One turn of a partition: its rows, and the count of its work.
//!
//! An interrupt unwinds the handler, as a missing row does, so that commands need no error path for it and no script can
//! catch it. The whole turn has no effect then.

use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};

use entity::builtin::prelude::*;
use entity::transaction::{ScanOrder, UnwindReason};
use resp::RespVersion;

use crate::stores::batch::{BlockedOnKeys, CountReads, KeyReadySignal, Ready};
use crate::stores::blob::{Binary, ChunkedBytes};
use crate::stores::events::PubSubAudience;
use crate::stores::partition::rows::{
    Cx, Garbage, MeteredRow, RawRowKey, StorePartition, SweepGarbage, hash, mix,
};
use crate::stores::slot::StorePartitionId;
use crate::stores::types::{
    CommandMemoryMib, MemoryLimits, SIGNALS_MAX, STEPS_MAX, StoreSizeLimit,
};

/// Steps for reading a row by its key, and for each row that is scanned or written.
const ROW_STEPS: (u64, u64) = (250, 80);

/// Bytes that are read or copied in a step.
const STEP_BYTES: usize = 4;

/// A turn begins no further work above this many steps, and bytes of effects. So the batches of other nodes get their turn.
const TURN_MAX: (u64, usize) = (2_000_000, 300_000);

/// Memory overhead of a row, besides its key and content, in bytes.
pub const ROW_BYTES: usize = 160;

/// Steps between two yield points.
const YIELD_STEPS: u64 = 1 << 15;

/// The due time of rows that were discarded [to free space](Tx::free_space_soon). It makes their sweep free space too.
pub(super) const FREEING_DUE: u64 = 0;

/// Why a turn is unwound.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum TurnInterrupt {
    /// A query has to change something.
    Writes,
    /// A key is locked by a prepared transaction.
    Locked,
    /// A chunk has been removed.
    ChunkLost,
    /// A limit of size is reached.
    TooLarge(StoreSizeLimit),
    /// The steps are spent.
    TooSlow,
    /// A script takes too much memory.
    ScriptMemory,
    /// A panic.
    Defect,
}

impl TurnInterrupt {
    pub(crate) fn raise(self) -> ! {
        resume_unwind(Box::new(self))
    }

    /// Runs work that may be interrupted. A panic counts as one in releases, because three of them would quarantine a store.
    pub(crate) fn catch<T>(work: impl FnOnce() -> T) -> Result<T, Self> {
        catch_unwind(AssertUnwindSafe(work)).map_err(|payload| {
            match (payload.downcast_ref::<Self>(), payload.downcast_ref::<UnwindReason>()) {
                (Some(interrupt), _) => *interrupt,
                (_, Some(UnwindReason::Limit(_))) => Self::TooLarge(StoreSizeLimit::WrittenBytes),
                (_, None) if !cfg!(debug_assertions) => Self::Defect,
                (_, Some(UnwindReason::Miss(_)) | None) => resume_unwind(payload),
            }
        })
    }
}

impl StoreSizeLimit {
    pub(crate) fn raise(self) -> ! {
        TurnInterrupt::TooLarge(self).raise()
    }
}

enum TxAccess<'a> {
    Query(&'a Cx<'a>),
    Command(Cx<'a>),
}

/// One turn of a partition: the transaction of a command or a query, with its budgets and pending effects.
pub struct Tx<'a> {
    access: TxAccess<'a>,
    pub head: &'a mut StorePartition,
    pub(crate) id: StorePartitionId,
    /// In milliseconds since 1970.
    pub now: u64,
    pub(crate) session: CallSession,
    /// Whether commands that need room are refused.
    pub(crate) is_full: bool,
    /// See [`Tx::free_space_soon`].
    pub(super) is_freeing: bool,
    /// The steps that the scripts of the unit have left.
    pub(crate) steps: u64,
    /// The steps of the turn so far.
    pub(super) spent: u64,
    pub(crate) limits: MemoryLimits,
    /// The bytes that the unit has loaded.
    loaded_bytes: usize,
    chance: u64,
    /// The chunks that the unit has read, by their content.
    pub(super) known: BTreeMap<Vec<u8>, u64>,
    /// The string that is the reply of the call, if it was not loaded.
    pub(super) passed: Option<ChunkedBytes>,
    pub(crate) signals: Vec<KeyReadySignal>,
    pub(crate) outgoing: OutgoingPublications,
    /// The bytes that `outgoing` adds to the effects when the turn ends.
    pub(crate) published_bytes: usize,
    pub(crate) reads: CountReads,
    /// Set by a call that waits.
    pub(crate) blocked: Option<BlockedOnKeys>,
}

/// Connection state under which a call runs.
#[derive(Clone, Copy, Default)]
pub(crate) struct CallSession {
    /// The id of the connection, or 0 if the unit does not name it.
    pub(crate) client: u64,
    pub(crate) database: u8,
    pub(crate) protocol: RespVersion,
    /// The error for commands that write, if they are refused.
    pub(crate) write_error: Option<&'static str>,
    /// Whether the command only reads, so that its keys count as hits and misses.
    pub(crate) is_reading: bool,
    /// Whether the call has blocked before.
    pub(crate) is_retry: bool,
    pub(crate) is_script: bool,
}

/// Messages and key events that a turn publishes to other nodes when it ends.
#[derive(Default)]
pub(crate) struct OutgoingPublications {
    pub(super) messages: Vec<(PubSubAudience, Binary, ChunkedBytes)>,
    pub(super) changes: Vec<KeyChange>,
    /// The bytes of the messages that are keyspace notifications.
    pub(super) notified_bytes: usize,
    /// Changed keys, each with its client.
    pub(super) invalidated: BTreeMap<Binary, u64>,
    pub(crate) invalidates_all: bool,
}

/// Effect of a call on a key.
#[derive(Clone, Copy, Eq, PartialEq)]
pub(super) enum KeyEffect {
    /// A lookup missed the key.
    Missed,
    /// It was not there before the write that follows.
    Created,
    /// It has another value or expiry.
    Written { expires: bool },
    /// An event that does not depend on the call.
    Event(&'static str),
    /// An event of expiry or eviction, which no client has caused.
    Lapsed(&'static str),
}

/// An effect that is not published yet.
pub(super) struct KeyChange {
    pub(super) database: u8,
    pub(super) key: Vec<u8>,
    pub(super) effect: KeyEffect,
}

/// Reads the rows of a range one by one, in pages that grow.
pub(crate) struct RowCursor<T: Table> {
    range: Option<(RawRowKey, RawRowKey)>,
    order: ScanOrder,
    page_rows: usize,
    page: std::vec::IntoIter<(RawRowKey, T::Row)>,
}

impl<'a> Tx<'a> {
    /// The turn of a command. It has to end with `finish`.
    pub fn command(head: &'a mut StorePartition, cx: &'a mut Cx<'_>, seed: u64) -> Self {
        cx.allow_bulk();
        let (id, now) = (cx.key(), cx.now());
        Self::new(TxAccess::Command(cx.reborrow()), head, (id, now), seed)
    }

    /// The turn of a query, with a copy of the head.
    pub(crate) fn query(head: &'a mut StorePartition, cx: &'a Cx<'_>, seed: u64) -> Self {
        Self::new(TxAccess::Query(cx), head, (cx.key(), cx.now()), seed)
    }

    fn new(
        access: TxAccess<'a>,
        head: &'a mut StorePartition,
        (id, now): (StorePartitionId, Time),
        chance: u64,
    ) -> Self {
        let command_mib = match &access {
            TxAccess::Query(cx) => cx.setting::<CommandMemoryMib>(),
            TxAccess::Command(cx) => cx.setting::<CommandMemoryMib>(),
        };
        Self {
            access,
            limits: MemoryLimits::of(command_mib),
            head,
            id,
            now: now.0 / 1_000,
            session: CallSession::default(),
            is_full: false,
            is_freeing: false,
            steps: STEPS_MAX,
            spent: 0,
            loaded_bytes: 0,
            passed: None,
            chance,
            known: BTreeMap::new(),
            signals: Vec::new(),
            outgoing: OutgoingPublications::default(),
            published_bytes: 0,
            reads: CountReads::default(),
            blocked: None,
        }
    }

    pub(crate) fn is_query(&self) -> bool {
        matches!(self.access, TxAccess::Query(_))
    }

    pub(crate) fn view(&self) -> &Cx<'a> {
        match &self.access {
            TxAccess::Query(cx) => cx,
            TxAccess::Command(cx) => cx,
        }
    }

    /// The context for changes. It interrupts a query, to be repeated as a command, and a command that has written too much.
    pub(crate) fn cx(&mut self) -> &mut Cx<'a> {
        match &mut self.access {
            TxAccess::Query(_) => TurnInterrupt::Writes.raise(),
            TxAccess::Command(cx) => {
                if cx.effects_bytes() + self.published_bytes > self.limits.written {
                    StoreSizeLimit::WrittenBytes.raise();
                }
                cx
            }
        }
    }

    /// The head, for a change that has to last.
    pub(crate) fn change(&mut self) -> &mut StorePartition {
        self.cx();
        self.head
    }

    /// Gives the next unit the whole of each limit.
    pub(crate) fn begin_unit(&mut self, session: CallSession) {
        self.loaded_bytes = 0;
        (self.steps, self.session, self.blocked) = (STEPS_MAX, session, None);
        self.known.clear();
    }

    /// Whether the turn has used up its budget, so that further work should wait for the next one.
    pub(crate) fn is_long(&self) -> bool {
        let bytes = self.view().effects_bytes() + self.published_bytes;
        self.spent > TURN_MAX.0 || bytes > TURN_MAX.1
    }

    /// Counts work. Only that of scripts adds up to a limit: all other commands end by themselves.
    pub(crate) fn spend(&mut self, steps: u64) {
        let left = self.steps.checked_sub(steps).unwrap_or_else(|| TurnInterrupt::TooSlow.raise());
        if self.session.is_script {
            self.steps = left;
        }
        if self.spent % YIELD_STEPS + steps >= YIELD_STEPS {
            self.view().yield_point();
        }
        self.spent += steps;
    }

    /// Counts memory before it is allocated.
    pub(crate) fn reserve(&mut self, bytes: usize) {
        self.loaded_bytes = self.loaded_bytes.saturating_add(bytes);
        if self.loaded_bytes > self.limits.loaded {
            StoreSizeLimit::LoadedBytes.raise();
        }
    }

    pub(crate) fn spend_bytes(&mut self, bytes: usize) {
        self.spend((bytes / STEP_BYTES) as u64);
    }

    /// A number above all earlier ones. It follows the time, so it also rises when a volatile partition has lost its head.
    pub(crate) fn next_id(&mut self) -> u64 {
        let least = self.cx().now().0;
        self.head.counter = least.max(self.head.counter + 1);
        self.head.counter
    }

    pub(crate) fn random(&mut self) -> u64 {
        self.chance = self.chance.wrapping_add(0x9E37_79B9_7F4A_7C15);
        mix(self.chance)
    }

    /// A random index of something that is not empty.
    pub(crate) fn random_below(&mut self, count: usize) -> usize {
        usize::try_from(self.random() % count as u64).expect("below a size")
    }

    /// A hash that clients cannot foresee unless they know the id of the store.
    pub(crate) fn hash(&self, bytes: &[u8]) -> u64 {
        let id = self.id.store.0.to_le_bytes();
        hash(hash(0, &id), bytes)
    }

    pub(crate) fn get<T: Table<Key = RawRowKey>>(&mut self, key: &RawRowKey) -> Option<T::Row> {
        self.spend(ROW_STEPS.0);
        self.view().get::<T>(key)
    }

    /// Reads at most `limit` rows of a range.
    pub(crate) fn scan<T: Table<Key = RawRowKey, Row: MeteredRow>>(
        &mut self,
        range: (RawRowKey, RawRowKey),
        order: ScanOrder,
        limit: usize,
    ) -> Vec<(RawRowKey, T::Row)> {
        let mut cursor = RowCursor::<T>::new(range, order, limit);
        std::iter::from_fn(|| cursor.next(self)).take(limit).collect()
    }

    /// Writes or removes a row, which was `old`. Keeps the count of memory, and of the holders of chunks.
    pub(crate) fn replace<T: Table<Key = RawRowKey, Row: MeteredRow>>(
        &mut self,
        key: &RawRowKey,
        old: Option<&T::Row>,
        new: Option<&T::Row>,
    ) {
        self.spend(ROW_STEPS.1);
        match new {
            Some(row) => self.cx().put::<T>(key, row),
            None => self.cx().remove::<T>(key),
        }
        for (row, sign) in [(new, 1), (old, -1)] {
            let Some(row) = row else { continue };
            self.count_bytes(sign, row_bytes(key, row) as u64);
            for chunk in row.content().1.into_iter().flatten().flat_map(|it| &it.chunks) {
                self.hold(chunk.id, sign);
            }
        }
    }

    pub(crate) fn insert<T: Table<Key = RawRowKey, Row: MeteredRow>>(
        &mut self,
        key: &RawRowKey,
        row: &T::Row,
    ) {
        self.replace::<T>(key, None, Some(row));
    }

    pub(crate) fn remove<T: Table<Key = RawRowKey, Row: MeteredRow>>(
        &mut self,
        key: &RawRowKey,
        old: &T::Row,
    ) {
        self.replace::<T>(key, Some(old), None);
    }

    pub(super) fn count_bytes(&mut self, sign: i64, bytes: u64) {
        let usage = &mut self.head.usage;
        usage.memory_bytes = usage.memory_bytes.saturating_add_signed(sign * bytes.cast_signed());
    }

    /// Leaves the rows of a table with a prefix to the sweep.
    pub(crate) fn discard<T: Table>(&mut self, prefix: RawRowKey) {
        self.discard_range::<T>(prefix.prefixed());
    }

    pub(crate) fn discard_range<T: Table>(&mut self, (from, to): (RawRowKey, RawRowKey)) {
        let rows = SweepGarbage::Rows { table: T::TAG, from: Binary(from.0), to: Binary(to.0) };
        self.discard_at(if self.is_freeing { FREEING_DUE } else { self.now }, &rows);
    }

    pub(super) fn discard_at(&mut self, due: u64, refuse: &SweepGarbage) {
        let key = RawRowKey::of(due).with(self.next_id().to_be_bytes());
        self.cx().put::<Garbage>(&key, refuse);
        self.head.next_garbage = Some(self.head.next_garbage.map_or(due, |it| it.min(due)));
    }

    /// Signals blocked calls, if there have ever been any.
    pub(crate) fn signal(&mut self, signal: KeyReadySignal) {
        if !self.head.is_awaited {
            return;
        }
        let is_full = self.signals.len() == SIGNALS_MAX;
        match self
            .signals
            .iter_mut()
            .find(|it| [signal.mark, KeyReadySignal::ALL.mark].contains(&it.mark))
        {
            Some(same) => same.count = same.count.saturating_add(signal.count),
            None if is_full => self.signals = vec![KeyReadySignal::ALL],
            None => self.signals.push(signal),
        }
    }

    /// Ends the turn of a command: publishes its signals and messages, and schedules the next sweep.
    pub(crate) fn finish(&mut self, sender: u64) {
        if !self.signals.is_empty() {
            let ready = Ready { sender, signals: self.signals.clone() };
            self.announce(&ready);
        }
        self.flush_messages();
        self.head.usage.hits += u64::from(std::mem::take(&mut self.reads.hits));
        self.head.usage.misses += u64::from(std::mem::take(&mut self.reads.misses));
        self.schedule_sweep();
    }
}

/// Size of a row in memory without its chunks, in bytes.
pub(crate) fn row_bytes(key: &RawRowKey, row: &impl MeteredRow) -> usize {
    ROW_BYTES + key.0.len() + inline_bytes(row)
}

fn inline_bytes(row: &impl MeteredRow) -> usize {
    let (bytes, blobs) = row.content();
    bytes + blobs.into_iter().flatten().map(|it| it.inline.0.len()).sum::<usize>()
}

impl<T: Table<Key = RawRowKey, Row: MeteredRow>> RowCursor<T> {
    /// Most rows of a page.
    const PAGE_ROWS_MAX: usize = 256;

    /// A cursor whose reader expects to want this many rows.
    pub(crate) fn new(range: (RawRowKey, RawRowKey), order: ScanOrder, rows: usize) -> Self {
        let page_rows = rows.clamp(1, Self::PAGE_ROWS_MAX);
        Self { range: Some(range), order, page_rows, page: Vec::new().into_iter() }
    }

    pub(crate) fn next(&mut self, tx: &mut Tx<'_>) -> Option<(RawRowKey, T::Row)> {
        if self.page.len() == 0 {
            let (from, to) = self.range.take()?;
            tx.spend(2 * ROW_STEPS.0);
            let page = tx.view().scan_range::<T>((&from, &to), self.order, self.page_rows);
            tx.spend(ROW_STEPS.1 * page.len() as u64);
            let bytes = page.iter().map(|it| it.0.0.len() + inline_bytes(&it.1)).sum();
            tx.spend_bytes(bytes);
            // A read collects its rows for the reply. Removal has no limit.
            if tx.session.is_reading && !tx.session.is_script {
                tx.reserve(bytes + size_of_val(&page[..]));
            }
            self.range = page.get(self.page_rows - 1).map(|(last, _)| match self.order {
                ScanOrder::Up => (last.clone().with([0]), to),
                ScanOrder::Down => (from, last.clone()),
            });
            self.page_rows = (4 * self.page_rows).min(Self::PAGE_ROWS_MAX);
            self.page = page.into_iter();
        }
        self.page.next()
    }
}
