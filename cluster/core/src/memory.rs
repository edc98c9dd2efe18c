//! In-memory ledger for tests, with scripted faults.
//!
//! A [`MemoryShard`] is the shared state, and each node accesses it through its own [`MemoryLedger`]. Entries are appended to
//! the log when they are proposed, and are applied in that order.

use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;
use entity::Time;
use entity::limits::RECORD_BYTES_MAX;
use entity::transaction::{Range, RowReadResult, RowRequest, ScanOrder};

use crate::ledger::{FetchResult, Ledger, LedgerCompletion};
use crate::record::{Fence, Record};

/// The scripted outcome of a proposed record.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum CommitFate {
    /// Commits at once.
    Commit,
    /// Commits after this many calls of [`MemoryShard::advance`], and delays all later records too.
    Delay(u32),
    /// Commits, but is reported as unknown.
    CommitUnknown,
    /// Does not commit, and is reported as unknown.
    DropUnknown,
    /// Another activation claims the shard just before.
    Rival,
}

/// Whether reads hit memory or need a fetch.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub enum ReadBehavior {
    /// Everything is in memory.
    #[default]
    Warm,
    /// Nothing is in memory: all has to be fetched.
    Cold,
}

/// Order in which the completions of one node are delivered.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub enum CompletionOrder {
    #[default]
    InOrder,
    /// The latest first.
    Reversed,
}

#[derive(Clone, Debug, Default)]
pub struct MemoryShard {
    rows: BTreeMap<Bytes, Bytes>,
    /// The number of applied entries, which is the log index of the next one.
    applied: u64,
    current: Fence,
    time: Time,
    log: VecDeque<MemoryLogEntry>,
    script: VecDeque<CommitFate>,
    seats: BTreeMap<u32, MemoryLedgerState>,
    /// How long a fetch takes, in calls of [`MemoryShard::advance`].
    fetch_delay: u32,
    pub reads: ReadBehavior,
    pub completion_order: CompletionOrder,
    /// Every record applied, newest last, when [`MemoryShard::keep_history`] was called.
    history: Option<Vec<Record>>,
}

#[derive(Clone, Debug, Default)]
struct MemoryLedgerState {
    activation: u64,
    completions: VecDeque<LedgerCompletion>,
}

#[derive(Clone, Debug)]
struct MemoryLogEntry {
    seat: u32,
    delay: u32,
    content: MemoryLogPayload,
}

#[derive(Clone, Debug)]
enum MemoryLogPayload {
    Claim,
    Record(Record, CommitFate),
    Barrier { ticket: u64, activation: u64 },
    Fetch { ticket: u64, want: RowRequest },
}

impl MemoryShard {
    pub fn new() -> Self {
        Self::default()
    }

    /// Scripts the outcomes of the next records; later ones commit.
    pub fn script(&mut self, fates: impl IntoIterator<Item = CommitFate>) {
        self.script.extend(fates);
    }

    /// How long each fetch takes from now on, in calls of [`MemoryShard::advance`].
    pub fn delay_fetches(&mut self, delay: u32) {
        self.fetch_delay = delay;
    }

    /// Keeps every record from now on.
    pub fn keep_history(&mut self) {
        self.history.get_or_insert_default();
    }

    /// Takes the recorded history, oldest first.
    pub fn take_history(&mut self) -> Vec<Record> {
        self.history.as_mut().map_or_default(std::mem::take)
    }

    /// The ledger of one node. A node that restarts uses a new number.
    pub fn seat(&mut self, number: u32) -> MemoryLedger<'_> {
        self.seats.entry(number).or_default();
        MemoryLedger { shard: self, number }
    }

    /// Drops the entries of a node that are not applied yet, as if they were lost in transit.
    pub fn drop_pending(&mut self, seat: u32) {
        self.log.retain(|entry| entry.seat != seat);
        self.apply_due();
    }

    /// Advances time by one tick. Returns whether anything is still delayed.
    pub fn advance(&mut self) -> bool {
        if let Some(first) = self.log.front_mut() {
            first.delay = first.delay.saturating_sub(1);
        }
        self.apply_due();
        !self.log.is_empty()
    }

    /// Flips a bit in rows, as a bad disk would.
    pub fn damage(&mut self, which: impl Fn(&[u8]) -> bool) {
        for (_, row) in self.rows.iter_mut().filter(|(key, _)| which(key)) {
            let mut damaged = row.to_vec();
            if let Some(first) = damaged.first_mut() {
                *first ^= 0x80;
            }
            *row = damaged.into();
        }
    }

    /// Every committed row, in the order of keys.
    pub fn rows(&self) -> impl Iterator<Item = (&Bytes, &Bytes)> {
        self.rows.iter()
    }

    /// Time of the last record.
    pub fn time(&self) -> Time {
        self.time
    }

    fn enqueue(&mut self, seat: u32, delay: u32, content: MemoryLogPayload) {
        self.log.push_back(MemoryLogEntry { seat, delay, content });
        self.apply_due();
    }

    fn apply_due(&mut self) {
        while self.log.front().is_some_and(|first| first.delay == 0) {
            let entry = self.log.pop_front().expect("just seen");
            let completion = self.apply(entry.seat, entry.content);
            self.complete(entry.seat, completion);
        }
    }

    fn apply(&mut self, seat: u32, content: MemoryLogPayload) -> LedgerCompletion {
        match content {
            MemoryLogPayload::Claim => {
                let activation = self.begin_activation();
                self.seats.entry(seat).or_default().activation = activation;
                LedgerCompletion::Claimed { activation, time: self.time }
            }
            MemoryLogPayload::Record(record, fate) => self.apply_record(record, fate),
            MemoryLogPayload::Barrier { ticket, activation } => {
                let holds = self.current.activation == activation;
                LedgerCompletion::Barrier { ticket, holds }
            }
            MemoryLogPayload::Fetch { ticket, want } => {
                let rows = match want {
                    RowRequest::Row(key) => FetchResult::Row(self.rows.get(&key[..]).cloned()),
                    RowRequest::Rows(range) => FetchResult::Rows(self.range(&range)),
                };
                LedgerCompletion::Fetched { ticket, rows }
            }
        }
    }

    fn begin_activation(&mut self) -> u64 {
        self.applied += 1;
        self.current = Fence { activation: self.applied, sequence: 0 };
        self.applied
    }

    fn apply_record(&mut self, record: Record, fate: CommitFate) -> LedgerCompletion {
        let fence = record.fence;
        if fate == CommitFate::Rival {
            self.begin_activation();
        }
        if fate == CommitFate::DropUnknown {
            return LedgerCompletion::Unknown { fence };
        }
        let next = Fence { sequence: self.current.sequence + 1, ..self.current };
        if record.fence != next {
            return LedgerCompletion::Lost { fence };
        }
        assert!(record.time > self.time, "record times rise");
        self.applied += 1;
        self.current = next;
        self.time = record.time;
        if let Some(history) = &mut self.history {
            history.push(record.clone());
        }
        for write in record.writes {
            match write.value {
                Some(value) => self.rows.insert(write.key, value),
                None => self.rows.remove(&write.key),
            };
        }
        match fate {
            CommitFate::CommitUnknown => LedgerCompletion::Unknown { fence },
            CommitFate::Commit
            | CommitFate::Delay(_)
            | CommitFate::DropUnknown
            | CommitFate::Rival => LedgerCompletion::Committed { fence },
        }
    }

    fn complete(&mut self, seat: u32, completion: LedgerCompletion) {
        let completions = &mut self.seats.entry(seat).or_default().completions;
        match self.completion_order {
            CompletionOrder::InOrder => completions.push_back(completion),
            CompletionOrder::Reversed => completions.push_front(completion),
        }
    }

    fn range(&self, range: &Range) -> Vec<(Bytes, Bytes)> {
        if range.from >= range.to {
            return Vec::new();
        }
        let bounds =
            (std::ops::Bound::Included(&range.from[..]), std::ops::Bound::Excluded(&range.to[..]));
        let rows = self.rows.range::<[u8], _>(bounds).map(|(key, row)| (key.clone(), row.clone()));
        match range.order {
            ScanOrder::Up => rows.take(range.limit).collect(),
            ScanOrder::Down => rows.rev().take(range.limit).collect(),
        }
    }
}

/// One node's [`Ledger`] on a [`MemoryShard`].
#[derive(Debug)]
pub struct MemoryLedger<'a> {
    shard: &'a mut MemoryShard,
    number: u32,
}

impl Ledger for MemoryLedger<'_> {
    fn claim(&mut self) {
        self.shard.enqueue(self.number, 0, MemoryLogPayload::Claim);
    }

    fn commit(&mut self, record: Record) {
        let bytes = record.bytes();
        assert!(bytes <= RECORD_BYTES_MAX, "a record of {bytes} bytes");
        let fate = self.shard.script.pop_front().unwrap_or(CommitFate::Commit);
        let delay = if let CommitFate::Delay(delay) = fate { delay } else { 0 };
        self.shard.enqueue(self.number, delay, MemoryLogPayload::Record(record, fate));
    }

    fn barrier(&mut self, ticket: u64) {
        let activation = self.shard.seats[&self.number].activation;
        self.shard.enqueue(self.number, 0, MemoryLogPayload::Barrier { ticket, activation });
    }

    fn get(&self, key: &[u8]) -> RowReadResult<Option<Bytes>> {
        match self.shard.reads {
            ReadBehavior::Warm => RowReadResult::Ready(self.shard.rows.get(key).cloned()),
            ReadBehavior::Cold => RowReadResult::Miss,
        }
    }

    fn scan(&self, range: &Range) -> RowReadResult<Vec<(Bytes, Bytes)>> {
        match self.shard.reads {
            ReadBehavior::Warm => RowReadResult::Ready(self.shard.range(range)),
            ReadBehavior::Cold => RowReadResult::Miss,
        }
    }

    fn fetch(&mut self, ticket: u64, want: RowRequest) {
        let delay = self.shard.fetch_delay;
        self.shard.enqueue(self.number, delay, MemoryLogPayload::Fetch { ticket, want });
    }

    fn poll(&mut self) -> Option<LedgerCompletion> {
        self.shard.seats.get_mut(&self.number)?.completions.pop_front()
    }
}
