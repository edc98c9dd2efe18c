//! The ledger of a shard, with faults.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::time::Duration;

use bytes::Bytes;
use cluster::ledger::{FetchResult, Ledger, LedgerCompletion};
use cluster::memory::{CommitFate, MemoryShard, ReadBehavior};
use cluster::record::{Fence, Record};
use cluster::storage;
use entity::Time;
use entity::transaction::{Range, RowReadResult, RowRequest};
use workload::chance::Rng;

use super::plan::ExecutorFaultRates;
use super::sabotage::Sabotage;
use super::watch::RecordChecker;

/// Longest suspension of a node, in microseconds.
const STILL_MICROS_MAX: u64 = 1_000_000;

/// A [`MemoryShard`] as one executor sees it in one step.
#[derive(Debug)]
pub struct FaultyLedger<'a> {
    /// The shard. Reading through a seat borrows it as writing does.
    pub memory: RefCell<&'a mut MemoryShard>,
    /// Checks the shard's records.
    pub watch: &'a mut RecordChecker,
    /// The executor's seat at the ledger.
    pub seat: u32,
    /// Delayed completions.
    pub completions: &'a mut VecDeque<LedgerCompletion>,
    /// Completions are held until this time: the node is suspended.
    pub still_until: &'a mut Time,
    pub now: Time,
    /// The random stream for this shard's faults.
    pub chance: &'a mut Rng,
    pub faults: &'a ExecutorFaultRates,
    pub sabotage: Sabotage,
    /// Results of this step.
    pub ends: &'a mut StepEffects,
}

/// The side effects of a step.
#[derive(Debug, Default)]
pub struct StepEffects {
    /// Completions to deliver later.
    pub late: Vec<(Duration, LedgerCompletion)>,
    /// Barriers to submit later.
    pub barriers: Vec<(Duration, u64)>,
    /// Whether anything was submitted to the ledger.
    pub is_busy: bool,
    /// Whether a record is delayed.
    pub is_delayed: bool,
    /// Number of injected faults.
    pub faults: u64,
}

impl FaultyLedger<'_> {
    fn fate(&mut self) -> CommitFate {
        let delay = self.chance.within(1..=20);
        let fates = [
            (self.faults.record_delay, CommitFate::Delay(u32::try_from(delay).expect("small"))),
            (self.faults.commit_unknown, CommitFate::CommitUnknown),
            (self.faults.drop_unknown, CommitFate::DropUnknown),
            (self.faults.rival, CommitFate::Rival),
        ];
        let mut drawn = CommitFate::Commit;
        for (odds, fate) in fates {
            if self.chance.hits(odds) {
                drawn = fate;
            }
        }
        drawn
    }

    /// Sometimes drops a row from a record.
    fn lose_row(&mut self, record: &mut Record) {
        let Some(class) = self.sabotage.lost_class() else { return };
        if !self.chance.hits(Sabotage::ODDS) {
            return;
        }
        let lost = record.writes.iter().position(|write| {
            storage::class_of(&write.key) == Some(class as u8) && write.value.is_some()
        });
        if let Some(lost) = lost {
            record.writes.remove(lost);
        }
    }

    /// Reads the applied state now, and delivers the result later. It may lack records submitted
    /// earlier, and has none submitted later.
    fn read_early(&mut self, ticket: u64, read: impl FnOnce(&dyn Ledger) -> FetchResult) {
        let memory = self.memory.get_mut();
        let reads = std::mem::replace(&mut memory.reads, ReadBehavior::Warm);
        let rows = read(&memory.seat(self.seat));
        memory.reads = reads;
        let delay = self.chance.duration(1..=50_000);
        self.ends.late.push((delay, LedgerCompletion::Fetched { ticket, rows }));
    }

    /// Bypasses the fence: relabels a record of an old activation as one of the current activation.
    fn smuggle(&mut self, mut record: Record) {
        let original = record.fence;
        let Fence { activation, sequence } = self.watch.last();
        record.fence = Fence { activation, sequence: sequence + 1 };
        record.time = record.time.max(Time(self.memory.get_mut().time().0 + 1));
        self.memory.get_mut().seat(self.seat).commit(record);
        self.completions.push_back(LedgerCompletion::Committed { fence: original });
    }
}

impl Ledger for FaultyLedger<'_> {
    fn claim(&mut self) {
        self.ends.is_busy = true;
        self.memory.get_mut().seat(self.seat).claim();
    }

    fn commit(&mut self, mut record: Record) {
        self.ends.is_busy = true;
        let fate = self.fate();
        self.ends.faults += u64::from(fate != CommitFate::Commit);
        self.ends.is_delayed |= matches!(fate, CommitFate::Delay(_));
        self.lose_row(&mut record);
        if self.sabotage == Sabotage::FenceIgnored
            && record.fence.activation < self.watch.last().activation
        {
            return self.smuggle(record);
        }
        if self.sabotage == Sabotage::CommitInvented && self.chance.hits(Sabotage::ODDS) {
            self.completions.push_back(LedgerCompletion::Committed { fence: record.fence });
            return;
        }
        self.memory.get_mut().script([fate]);
        self.memory.get_mut().seat(self.seat).commit(record);
    }

    fn barrier(&mut self, ticket: u64) {
        self.ends.is_busy = true;
        let delay = Duration::from_micros(self.chance.magnitude(100..=1_000_000));
        if self.chance.hits(self.faults.completed_late) {
            self.ends.barriers.push((delay, ticket));
        } else {
            self.memory.get_mut().seat(self.seat).barrier(ticket);
        }
    }

    fn get(&self, key: &[u8]) -> RowReadResult<Option<Bytes>> {
        self.memory.borrow_mut().seat(self.seat).get(key)
    }

    fn scan(&self, range: &Range) -> RowReadResult<Vec<(Bytes, Bytes)>> {
        self.memory.borrow_mut().seat(self.seat).scan(range)
    }

    fn fetch(&mut self, ticket: u64, want: RowRequest) {
        self.ends.is_busy = true;
        if self.chance.hits(self.faults.completed_late) {
            return self.read_early(ticket, |all| match want {
                RowRequest::Row(key) => FetchResult::Row(here(all.get(&key))),
                RowRequest::Rows(range) => FetchResult::Rows(here(all.scan(&range))),
            });
        }
        self.memory.get_mut().seat(self.seat).fetch(ticket, want);
    }

    fn poll(&mut self) -> Option<LedgerCompletion> {
        if let Some(completion) = self.completions.pop_front() {
            return Some(completion);
        }
        loop {
            let completion = self.memory.get_mut().seat(self.seat).poll()?;
            if let LedgerCompletion::Claimed { activation, .. } = completion {
                self.watch.claimed(activation);
            }
            let delay = Duration::from_micros(self.chance.magnitude(100..=1_000_000));
            let is_late = self.chance.hits(self.faults.completed_late);
            if is_late && self.chance.flips() {
                let until = self.now + self.chance.duration(1_000..=STILL_MICROS_MAX);
                *self.still_until = until.max(*self.still_until);
            }
            let delay =
                self.still_until.since(self.now).max(if is_late { delay } else { Duration::ZERO });
            if delay.is_zero() {
                return Some(completion);
            }
            self.ends.faults += 1;
            self.ends.late.push((delay, completion));
        }
    }
}

/// Unwraps a read from a warm cache, which cannot miss.
fn here<T>(read: RowReadResult<T>) -> T {
    match read {
        RowReadResult::Ready(rows) => rows,
        RowReadResult::Miss => unreachable!("everything is in memory"),
    }
}
