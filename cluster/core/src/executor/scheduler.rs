//! Scheduling of pending work: fair among callers, and in order per entity.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use bytes::Bytes;
use entity::transaction::RowRequest;
use entity::{Caller, EntityAddress, Id, Time};

use super::journals::JournalStage;
use super::operator::is_for_shard;
use super::shard::Executor;
use super::view::FetchedRows;
use crate::fair::{FairQueue, ITEM_COST};
use crate::journal::JournalState;
use crate::ledger::{FetchResult, Ledger};
use crate::limits::{LOG_BYTE_NANOS, QUEUE_RESERVED, STEP_TIME};
use crate::request::{EntityRequest, RequestKind, ShardFailure, ShardResponse};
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
    /// Handles queued work, and proposes each record that fills up. Stops when a full record cannot be proposed yet, a
    /// split ends the activation, or the step has used up its time or its number of commands.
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
            && !matches!(turn.work, WorkItem::Link(it) if self.needs_mailbox(it, self.inbox.next_receiver(it)))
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

    fn resume(&mut self, ledger: &mut dyn Ledger, address: &EntityAddress, turn: WorkTurn) {
        match self.attempt(ledger, &turn) {
            AttemptResult::Done | AttemptResult::Hold => self.unblock(address),
            AttemptResult::Miss(want) => match turn.work {
                WorkItem::Request { ticket, at, .. }
                    if turn.fetched.len() >= FETCHES_MIN && self.now.since(at) > FETCHING_MAX =>
                {
                    self.answer(ticket, ShardResponse::Failure(ShardFailure::Overloaded));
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

    fn unblock(&mut self, address: &EntityAddress) {
        // Discards the result that a command has left behind by expiring during its detached run.
        self.detaching.results.remove(address);
        self.decide_journal(address, JournalStage::Removing, JournalState::Void);
        self.queue.unblock(address, self.flight.committed);
    }

    /// Blocks an entity until its detached run ends.
    fn await_run(&mut self, address: &EntityAddress, mut turn: WorkTurn) {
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
        address: &EntityAddress,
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
        let receivers = envelope.receivers().skip(first + 1).take(PREFETCHED_MAX);
        ledger.prefetch(&mut receivers.map(storage::head));
    }

    /// The entity that a work item addresses. The shard itself has an address too.
    fn concerns(&self, work: &WorkItem) -> EntityAddress {
        match work {
            WorkItem::Request { request, .. } => request.to.clone(),
            WorkItem::Link(from) => self.inbox.next_receiver(*from).clone(),
            WorkItem::WakeUp(key) => self.due[key].to.clone(),
        }
    }

    fn attempt(&mut self, ledger: &mut dyn Ledger, turn: &WorkTurn) -> AttemptResult {
        let fetched = &turn.fetched;
        if let WorkItem::Request { ticket, begin_by, .. } = turn.work
            && self.detaching.elapsed() > begin_by
            && !probe::mutant!(DeadlineIgnored)
        {
            self.answer(ticket, ShardResponse::Failure(ShardFailure::Overloaded));
            return AttemptResult::Done;
        }
        let (spent, bytes) = (self.detaching.spent, self.batch.bytes);
        self.begin_span(&turn.work);
        let attempt = match &turn.work {
            WorkItem::Request { ticket, request, .. } => match &request.verb {
                RequestKind::Query => self.ask(ledger, *ticket, request, fetched),
                RequestKind::Command(id) => self.command(ledger, *ticket, request, id, fetched),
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

#[derive(Clone, Debug)]
pub(super) enum WorkItem {
    /// A request from outside, with its arrival time. The ticket identifies it in the answer.
    Request { ticket: u64, request: Box<EntityRequest>, at: Time, begin_by: Duration },
    /// The next message of the link from a shard.
    Link(ShardId),
    /// A wake-up that is due, or the first message of a mailbox, by its key.
    WakeUp(Bytes),
}

/// A flow of the fair queue: work that shares one portion of a shard's time.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub(super) enum FairShareKey {
    Account(Id),
    /// The requests without an account to the entities of a kind.
    Kind(u16),
    Link(ShardId),
    WakeUps,
}

impl FairShareKey {
    fn side(self) -> usize {
        usize::from(!matches!(self, Self::Account(_)))
    }

    fn of(request: &EntityRequest) -> Self {
        if let Caller::Account(id) = request.caller
            && !probe::mutant!(CallersShareQueue)
        {
            return Self::Account(id);
        }
        Self::Kind(request.to.kind)
    }
}

impl WorkItem {
    pub(super) fn flow(&self) -> FairShareKey {
        match self {
            Self::Request { request, .. } => FairShareKey::of(request),
            Self::Link(from) => FairShareKey::Link(*from),
            Self::WakeUp(_) => FairShareKey::WakeUps,
        }
    }
}

/// A work item, and the rows that were fetched for it.
#[derive(Debug)]
pub(super) struct WorkTurn {
    pub(super) work: WorkItem,
    pub(super) fetched: FetchedRows,
}

/// Work by flow, and per entity the work that waits for a row or for a detached run.
#[derive(Debug, Default)]
pub(super) struct WorkQueue {
    /// The flows of accounts, and all others. Each side gets half of the time, so many accounts do not crowd out the rest.
    ready: [FairQueue<FairShareKey, WorkItem>; 2],
    /// The time charged to each side.
    spent: [Duration; 2],
    /// Entities whose handler runs detached.
    detached: BTreeSet<EntityAddress>,
    /// Entities whose first waiter can run again.
    resumable: VecDeque<EntityAddress>,
    /// Whether the last turn went to a resumable entity.
    has_resumed: bool,
    blocked: BTreeMap<EntityAddress, BlockedEntity>,
    /// The entity and the rows of each pending fetch, by ticket.
    fetches: BTreeMap<u64, (EntityAddress, RowRequest)>,
    /// Work that must wait until the outbox is shorter.
    postponed: Vec<WorkItem>,
    /// When the oldest of it was postponed.
    postponed_since: Time,
    /// The number of work items, without those in `postponed`.
    count: usize,
}

#[derive(Debug, Default)]
struct BlockedEntity {
    /// The last committed record when the turn of the first waiter began.
    since: u64,
    /// The waiter whose turn has begun.
    first: Option<WorkItem>,
    waiters: FairQueue<FairShareKey, WorkItem>,
    /// A message blocks its whole link, so at most one other waiter goes before it.
    links: VecDeque<WorkItem>,
    was_link_last: bool,
    fetched: FetchedRows,
    /// Whether one of its waiters has had a detached run.
    is_slow: bool,
}

impl BlockedEntity {
    fn pop(&mut self) -> Option<WorkItem> {
        self.first.take().or_else(|| {
            self.was_link_last =
                !self.links.is_empty() && (!self.was_link_last || self.waiters.is_empty());
            if self.was_link_last {
                self.links.pop_front()
            } else {
                Some(self.waiters.pop(|_| true)?.1)
            }
        })
    }
}

/// The next work to run.
pub(super) enum NextWork {
    Ready(WorkItem),
    /// The first waiter of an entity.
    Resumed(EntityAddress, WorkTurn),
}

impl WorkQueue {
    pub(super) fn len(&self) -> usize {
        self.count
    }

    pub(super) fn push(&mut self, work: WorkItem) {
        self.count += 1;
        let flow = work.flow();
        self.ready[flow.side()].push(flow, work);
    }

    /// Whether a request may be queued. Between `max` and twice that, only if its caller and entity have little queued.
    pub(super) fn has_room_for(&self, request: &EntityRequest, max: usize) -> bool {
        let own = || {
            let flow = FairShareKey::of(request);
            self.ready[flow.side()].of(flow).map_or(0, VecDeque::len)
                + self.blocked.get(&request.to).map_or(0, |it| it.waiters.len())
        };
        self.count < max || self.count < 2 * max && own() < max / QUEUE_RESERVED
    }

    pub(super) fn charge(&mut self, flow: FairShareKey, cost: Duration) {
        if !probe::mutant!(CostIgnored) {
            self.ready[flow.side()].charge(flow, cost);
            self.spent[flow.side()] += cost;
        }
    }

    /// Notes that a blocked entity waits for its detached run.
    pub(super) fn detached(&mut self, address: &EntityAddress) {
        self.detached.insert(address.clone());
        self.blocked.get_mut(address).expect("it was blocked").is_slow = true;
    }

    /// Whether work for this entity would wait behind detached runs.
    pub(super) fn is_slow(&self, address: &EntityAddress) -> bool {
        self.blocked.get(address).is_some_and(|it| it.is_slow)
    }

    /// Makes an entity resumable after its detached run, and charges the time of that run.
    pub(super) fn reattached(&mut self, address: EntityAddress, committed: u64, took: Duration) {
        self.detached.remove(&address);
        let blocked = self.blocked.get_mut(&address).expect("blocked until its run ends");
        if blocked.fetched.is_empty() {
            blocked.since = committed;
        }
        if let Some(first) = &blocked.first {
            blocked.waiters.charge(first.flow(), took);
        }
        self.resumable.push_back(address);
    }

    fn postpone(&mut self, work: WorkItem, now: Time) {
        if self.postponed.is_empty() {
            self.postponed_since = now;
        }
        self.postponed.push(work);
    }

    /// Requeues the postponed work.
    pub(super) fn resume_postponed(&mut self) {
        for work in std::mem::take(&mut self.postponed) {
            self.push(work);
        }
    }

    fn has_postponed(&self) -> bool {
        !self.postponed.is_empty()
    }

    /// When the oldest postponed work was postponed.
    pub(super) fn postponed_since(&self) -> Option<Time> {
        self.has_postponed().then_some(self.postponed_since)
    }

    /// Whether any work can run.
    pub(super) fn can_run(&self) -> bool {
        !self.resumable.is_empty() || self.has_ready()
    }

    fn has_ready(&self) -> bool {
        !self.ready.iter().all(FairQueue::is_empty)
    }

    fn pop_ready(&mut self) -> Option<WorkItem> {
        let side =
            (0..2).filter(|it| !self.ready[*it].is_empty()).min_by_key(|it| self.spent[*it])?;
        // An idle side accumulates no credit.
        self.spent[1 - side] = self.spent[1 - side].max(self.spent[side]);
        self.spent[side] += ITEM_COST;
        Some(self.ready[side].pop(|_| true)?.1)
    }

    /// Takes the next work, if any can run.
    pub(super) fn next(&mut self) -> Option<NextWork> {
        probe::bound!("entities without a wake-up", self.orphans(), 0u64);
        // Resumed and new work alternate, or a long queue behind one entity would starve all others.
        self.has_resumed = !self.resumable.is_empty() && (!self.has_resumed || !self.has_ready());
        if self.has_resumed
            && let Some(address) = self.resumable.pop_front()
        {
            let blocked = self.blocked.get_mut(&address).expect("resumable entities are blocked");
            let work = blocked.pop().expect("somebody waits");
            let fetched = std::mem::take(&mut blocked.fetched);
            self.count -= 1;
            return Some(NextWork::Resumed(address, WorkTurn { work, fetched }));
        }
        let work = self.pop_ready()?;
        self.count -= 1;
        Some(NextWork::Ready(work))
    }

    /// The number of entities that wait for a row although no fetch is pending.
    fn orphans(&self) -> u64 {
        let is_awaited = |it: &EntityAddress| {
            self.fetches.values().any(|(address, _)| address == it)
                || self.resumable.contains(it)
                || self.detached.contains(it)
        };
        self.blocked.keys().filter(|it| !is_awaited(it)).count() as u64
    }

    /// Queues work behind the waiters of an entity. Returns the work as the error if the entity is not blocked.
    fn wait_behind(&mut self, address: &EntityAddress, work: WorkItem) -> Result<(), WorkItem> {
        let Some(blocked) = self.blocked.get_mut(address) else { return Err(work) };
        if matches!(work, WorkItem::Link(_)) {
            blocked.links.push_back(work);
        } else {
            blocked.waiters.push(work.flow(), work);
        }
        self.count += 1;
        Ok(())
    }

    /// Adds work directly to the queue of its entity.
    pub(super) fn push_to(&mut self, address: &EntityAddress, work: WorkItem, committed: u64) {
        if let Err(work) = self.wait_behind(address, work) {
            self.block(address, WorkTurn { work, fetched: BTreeMap::new() }, committed);
            self.resumable.push_back(address.clone());
        }
    }

    /// Blocks an entity until what `turn` needs has been fetched; `turn` comes first then.
    pub(super) fn block(&mut self, address: &EntityAddress, turn: WorkTurn, committed: u64) {
        let new = || BlockedEntity { since: committed, ..BlockedEntity::default() };
        let blocked = self.blocked.entry(address.clone()).or_insert_with(new);
        blocked.first = Some(turn.work);
        blocked.fetched = turn.fetched;
        self.count += 1;
    }

    /// Notes that the rows for a blocked entity are being fetched under `ticket`.
    pub(super) fn fetching(&mut self, ticket: u64, address: &EntityAddress, want: RowRequest) {
        self.fetches.insert(ticket, (address.clone(), want));
    }

    /// Ends the turn of an entity's first waiter, so that the next one can run.
    fn unblock(&mut self, address: &EntityAddress, committed: u64) {
        let blocked = self.blocked.get_mut(address).expect("resumable entities are blocked");
        // Advance `since`, or the overlay would grow for as long as the entity has waiters.
        blocked.since = committed;
        if blocked.waiters.is_empty() && blocked.links.is_empty() {
            self.blocked.remove(address);
        } else if !probe::mutant!(WakeUpLost, one in 20) {
            self.resumable.push_back(address.clone());
        }
    }

    /// Gives fetched rows to the waiter that needs them.
    pub(super) fn fetched(&mut self, ticket: u64, rows: FetchResult) {
        let Some((address, want)) = self.fetches.remove(&ticket) else { return };
        let blocked = self.blocked.get_mut(&address).expect("blocked until its fetch ends");
        blocked.fetched.insert(want, rows);
        self.resumable.push_back(address);
    }

    /// The last record that every pending fetch has seen.
    pub(super) fn seen_by_all(&self) -> Option<u64> {
        // A detached run has a copy of its uncommitted rows.
        let fetching = self
            .blocked
            .iter()
            .filter(|it| !it.1.fetched.is_empty() || !self.detached.contains(it.0));
        fetching.map(|it| it.1.since).min()
    }

    /// Whether any work waits for a row.
    fn has_blocked(&self) -> bool {
        !self.blocked.is_empty()
    }

    /// Whether any work waits for a row of this entity.
    pub(super) fn is_blocked(&self, address: &EntityAddress) -> bool {
        self.blocked.contains_key(address)
    }

    /// Removes and returns all work.
    pub(super) fn drain(&mut self) -> Vec<WorkItem> {
        let blocked = std::mem::take(&mut self.blocked);
        let waiters = blocked.into_values().flat_map(|mut it| std::iter::from_fn(move || it.pop()));
        let postponed = std::mem::take(&mut self.postponed);
        let ready = std::iter::from_fn(|| self.pop_ready());
        let all = ready.chain(waiters).chain(postponed).collect();
        *self = Self::default();
        all
    }
}
