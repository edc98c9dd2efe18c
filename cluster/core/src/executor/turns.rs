//! Scheduling of pending work, in order per entity.

use std::collections::BTreeMap;
use std::time::Duration;

use entity::Address;
use entity::transaction::RowRequest;

use super::journals::JournalStage;
use super::operate::is_for_shard;
use super::queue::{NextWork, WorkItem, WorkTurn};
use super::shard::Executor;
use crate::journal::JournalState;
use crate::ledger::Ledger;
use crate::limits::{LOG_BYTE_NANOS, STEP_TIME};
use crate::request::{Answer, Failure, Verb};
use crate::slots::ShardId;
use crate::storage;

/// Most receivers of an envelope whose heads are fetched ahead.
const PREFETCHED_MAX: usize = 128;

/// A request that still misses rows this long after its arrival is refused, because it blocks all other work of its
/// entity. Its fetches have warmed the cache for a retry.
const FETCHING_MAX: Duration = Duration::from_secs(4);

/// Fetches that a request may make before [`FETCHING_MAX`] applies.
const FETCHES_MIN: usize = 8;

/// How an attempt to handle some work ended.
pub(super) enum AttemptResult {
    /// It is handled.
    Done,
    /// It needs rows that are not in memory. Nothing happened.
    Miss(RowRequest),
    /// Its handler runs detached, or it waits for a journal. Nothing has happened yet.
    Detached,
    /// It has to wait until the outbox is shorter. Nothing happened.
    Postpone,
    /// A wake-up needs a release that is not finalized. It stays due, and the next activation runs it.
    Hold,
}

impl Executor {
    /// Handles queued work, until the open record is full or the step has used up its time.
    pub(super) fn work(&mut self, ledger: &mut dyn Ledger) {
        if self.queue.can_run() {
            self.detaching.begin_step();
        }
        for _ in 0..self.setup.knobs.step_commands_max {
            let ends = !self.batch.is_empty() && probe::buggify!(RecordEndsEarly);
            if ends || self.is_batch_full() {
                self.seal(ledger);
            }
            if !self.has_room() || self.detaching.spent >= STEP_TIME {
                return;
            }
            match self.queue.next() {
                Some(NextWork::Ready(work)) => self.begin(ledger, work),
                Some(NextWork::Resumed(address, turn)) => self.resume(ledger, &address, turn),
                None => return,
            }
        }
    }

    /// Whether the open record can take another command.
    pub(super) fn has_room(&self) -> bool {
        !self.is_batch_full() && !self.has_split()
    }

    pub(super) fn is_batch_full(&self) -> bool {
        let knobs = &self.setup.knobs;
        self.batch.commands >= knobs.batch_commands_max || self.batch.bytes >= knobs.batch_bytes
    }

    fn begin(&mut self, ledger: &mut dyn Ledger, work: WorkItem) {
        if let WorkItem::Request { request, at, .. } = &work
            && !is_for_shard(&request.to)
        {
            self.detaching.note_wait(self.now.since(*at));
            self.load.count(&request.to, self.now);
        }
        let mut turn = WorkTurn { work, fetched: BTreeMap::new() };
        if self.queue.has_blocked()
            && !matches!(turn.work, WorkItem::Link(it) if self.needs_mailbox(it, &self.head_message(it)))
        {
            let address = self.concerns(&turn.work);
            match self.queue.wait_behind(&address, turn.work) {
                Ok(()) => return,
                Err(work) => turn.work = work,
            }
        }
        match self.attempt(ledger, &turn) {
            AttemptResult::Done | AttemptResult::Hold => {}
            AttemptResult::Miss(want) => {
                let address = self.concerns(&turn.work);
                self.block(ledger, &address, turn, want);
            }
            AttemptResult::Detached => self.await_run(&self.concerns(&turn.work), turn),
            AttemptResult::Postpone => self.queue.postpone(turn.work, self.now),
        }
    }

    fn resume(&mut self, ledger: &mut dyn Ledger, address: &Address, turn: WorkTurn) {
        match self.attempt(ledger, &turn) {
            AttemptResult::Done | AttemptResult::Hold => self.unblock(address),
            AttemptResult::Miss(want) => match turn.work {
                WorkItem::Request { ticket, at, .. }
                    if turn.fetched.len() >= FETCHES_MIN && self.now.since(at) > FETCHING_MAX =>
                {
                    self.answer(ticket, Answer::Failure(Failure::Overloaded));
                    self.unblock(address);
                }
                WorkItem::Request { .. } | WorkItem::Link(_) | WorkItem::WakeUp(_) => {
                    self.block(ledger, address, turn, want);
                }
            },
            AttemptResult::Detached => self.await_run(address, turn),
            AttemptResult::Postpone => {
                self.queue.postpone(turn.work, self.now);
                self.unblock(address);
            }
        }
    }

    fn unblock(&mut self, address: &Address) {
        // A command that has expired during its detached run has not taken the result.
        self.detaching.results.remove(address);
        self.decide_journal(address, JournalStage::Removing, JournalState::Void);
        self.queue.unblock(address, self.flight.committed);
    }

    /// Blocks an entity until its detached run ends.
    fn await_run(&mut self, address: &Address, mut turn: WorkTurn) {
        if let WorkItem::Request { begin_by, .. } = &mut turn.work
            && !self.journals.held.contains(address)
        {
            *begin_by = Duration::MAX;
        } else if let WorkItem::Link(from) = turn.work {
            turn.work = self.release_link(from);
        }
        self.queue.block(address, turn, self.flight.committed);
        self.queue.detached(address);
    }

    /// Fetches the rows that some work needs, and blocks its entity until they arrive.
    fn block(
        &mut self,
        ledger: &mut dyn Ledger,
        address: &Address,
        turn: WorkTurn,
        want: RowRequest,
    ) {
        probe::sometimes!(RanAgain);
        let ticket = self.ticket();
        let widened = match &want {
            RowRequest::Row(key) => RowRequest::Row(key.clone()),
            RowRequest::Rows(range) => {
                RowRequest::Rows(self.reader(ledger, &turn.fetched).widened(range))
            }
        };
        ledger.fetch(ticket, widened);
        if let WorkItem::Link(from) = turn.work {
            self.prefetch_receivers(ledger, from);
        }
        self.queue.block(address, turn, self.flight.committed);
        self.queue.fetching(ticket, address, want);
    }

    /// Prefetches the heads of an envelope's receivers. A link is handled in order, so each cold receiver would
    /// otherwise cost a round trip.
    fn prefetch_receivers(&self, ledger: &dyn Ledger, from: ShardId) {
        let Some((envelope, first)) = self.inbox.head(from) else { return };
        let messages = (first + 1..=first + PREFETCHED_MAX).map_while(|n| envelope.message(n));
        let receivers =
            messages.map(|(parcel, key)| Address { kind: parcel.kind, key: key.to_vec() });
        ledger.prefetch(&mut receivers.map(|it| storage::head(&it)));
    }

    /// The entity that a work item addresses. The shard itself has an address too.
    fn concerns(&self, work: &WorkItem) -> Address {
        match work {
            WorkItem::Request { request, .. } => request.to.clone(),
            WorkItem::Link(from) => {
                let (envelope, n) = self.inbox.head(*from).expect("a link in line has a head");
                let (parcel, key) = envelope.message(n).expect("envelopes are never empty");
                Address { kind: parcel.kind, key: key.to_vec() }
            }
            WorkItem::WakeUp(key) => self.due[key].to.clone(),
        }
    }

    fn attempt(&mut self, ledger: &mut dyn Ledger, turn: &WorkTurn) -> AttemptResult {
        let fetched = &turn.fetched;
        if let WorkItem::Request { ticket, begin_by, .. } = turn.work
            && self.detaching.elapsed() > begin_by
            && !probe::mutant!(DeadlineIgnored)
        {
            self.answer(ticket, Answer::Failure(Failure::Overloaded));
            return AttemptResult::Done;
        }
        let (spent, bytes) = (self.detaching.spent, self.batch.bytes);
        self.begin_span(&turn.work);
        let attempt = match &turn.work {
            WorkItem::Request { ticket, request, .. } => match &request.verb {
                Verb::Query => self.ask(ledger, *ticket, request, fetched),
                Verb::Command(id) => self.command(ledger, *ticket, request, id, fetched),
            },
            WorkItem::Link(from) => self.message(ledger, *from, fetched),
            WorkItem::WakeUp(key) => self.wake_up(ledger, key, fetched),
        };
        self.end_attempt(&turn.work, matches!(attempt, AttemptResult::Done));
        let written = self.batch.bytes.saturating_sub(bytes) as u64;
        let took = self.detaching.spent.saturating_sub(spent);
        self.queue.charge(turn.work.flow(), took + Duration::from_nanos(written * LOG_BYTE_NANOS));
        attempt
    }
}
