//! Queues of pending work, and of work that waits for a row or for a detached run.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use bytes::Bytes;
use entity::transaction::RowRequest;
use entity::{Address, Caller, Id, Time};

use super::view::FetchedRows;
use crate::fair::{FairQueue, ITEM_COST};
use crate::ledger::FetchResult;
use crate::limits::QUEUE_RESERVED;
use crate::request::Request;
use crate::slots::ShardId;

/// A unit of work.
#[derive(Clone, Debug)]
pub(super) enum WorkItem {
    /// A request from outside, with its arrival time. The ticket identifies it in the answer.
    Request { ticket: u64, request: Box<Request>, at: Time, begin_by: Duration },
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

    fn of(request: &Request) -> Self {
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
    detached: BTreeSet<Address>,
    /// Entities whose first waiter can run again.
    resumable: VecDeque<Address>,
    /// Whether the last turn went to a resumable entity.
    has_resumed: bool,
    blocked: BTreeMap<Address, BlockedEntity>,
    /// The entity and the rows of each pending fetch, by ticket.
    fetches: BTreeMap<u64, (Address, RowRequest)>,
    /// Work that must wait until the outbox is shorter.
    postponed: Vec<WorkItem>,
    /// When the oldest of it was postponed.
    postponed_since: Time,
    /// The number of work items, without those in `postponed`.
    count: usize,
}

#[derive(Debug, Default)]
struct BlockedEntity {
    /// The last record committed when the turn of its first waiter began.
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

/// What to handle next.
pub(super) enum NextWork {
    /// New work.
    Ready(WorkItem),
    /// The first waiter of an entity.
    Resumed(Address, WorkTurn),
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
    pub(super) fn has_room_for(&self, request: &Request, max: usize) -> bool {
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
    pub(super) fn detached(&mut self, address: &Address) {
        self.detached.insert(address.clone());
        self.blocked.get_mut(address).expect("it was blocked").is_slow = true;
    }

    /// Whether work for this entity would wait behind detached runs.
    pub(super) fn is_slow(&self, address: &Address) -> bool {
        self.blocked.get(address).is_some_and(|it| it.is_slow)
    }

    /// Makes an entity resumable after its detached run, and charges the time of that run.
    pub(super) fn reattached(&mut self, address: Address, committed: u64, took: Duration) {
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

    pub(super) fn postpone(&mut self, work: WorkItem, now: Time) {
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

    pub(super) fn has_postponed(&self) -> bool {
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
        let is_awaited = |it: &Address| {
            self.fetches.values().any(|(address, _)| address == it)
                || self.resumable.contains(it)
                || self.detached.contains(it)
        };
        self.blocked.keys().filter(|it| !is_awaited(it)).count() as u64
    }

    /// Queues work behind the waiters of an entity. Returns the work as the error if the entity is not blocked.
    pub(super) fn wait_behind(
        &mut self,
        address: &Address,
        work: WorkItem,
    ) -> Result<(), WorkItem> {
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
    pub(super) fn push_to(&mut self, address: &Address, work: WorkItem, committed: u64) {
        if let Err(work) = self.wait_behind(address, work) {
            self.block(address, WorkTurn { work, fetched: BTreeMap::new() }, committed);
            self.resumable.push_back(address.clone());
        }
    }

    /// Blocks an entity until what `turn` needs has been fetched; `turn` comes first then.
    pub(super) fn block(&mut self, address: &Address, turn: WorkTurn, committed: u64) {
        let new = || BlockedEntity { since: committed, ..BlockedEntity::default() };
        let blocked = self.blocked.entry(address.clone()).or_insert_with(new);
        blocked.first = Some(turn.work);
        blocked.fetched = turn.fetched;
        self.count += 1;
    }

    /// Notes that the rows for a blocked entity are being fetched under `ticket`.
    pub(super) fn fetching(&mut self, ticket: u64, address: &Address, want: RowRequest) {
        self.fetches.insert(ticket, (address.clone(), want));
    }

    /// Ends the turn of an entity's first waiter, so that the next one can run.
    pub(super) fn unblock(&mut self, address: &Address, committed: u64) {
        let blocked = self.blocked.get_mut(address).expect("resumable entities are blocked");
        // Otherwise the overlay would grow for as long as the entity has waiters.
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
    pub(super) fn has_blocked(&self) -> bool {
        !self.blocked.is_empty()
    }

    /// Whether something waits for a row of this entity.
    pub(super) fn is_blocked(&self, address: &Address) -> bool {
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
