//! Shared log: the leader of a shared group puts the records of all its shards into one entry (group commit).
//!
//! It is the only writer of its group, and claims it as an executor would. So the replicas check one fence, that of the group,
//! and the fences of the shards are checked here.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::pin::pin;
use std::sync::{Arc, Weak};
use std::time::Duration;

use bytes::Bytes;
use cluster::ledger::{Ledger, LedgerCompletion};
use cluster::limits::{BATCH_BYTES, BATCH_BYTES_EAGER, RECORDS_IN_FLIGHT_MAX};
use cluster::record::{Fence, Record};
use cluster::sharing::{self, ShardKeyPrefix};
use cluster::slots::ShardId;
use entity::Time;
use entity::transaction::{Range, RowReadResult, RowRequest, RowSource};
use tasks::{Moment, Shared};
use tokio::sync::{Notify, mpsc};

use crate::group::RaftGroup;
use crate::ledger::{CompletionQueue, RaftLedger};

/// Longest time from one entry until the next is due. Between distant nodes several entries are in flight.
const GATHER_MAX: Duration = Duration::from_millis(10);

/// After an entry with this many commands the log waits for their clients, so that their next commands share an entry. It
/// waits for as long as the commit took at most.
const COMMANDS_BUSY: usize = 8;

/// Longest wait of a due entry for the shards that have kept a record for it, or that handle its messages.
const COLLECT_MAX: Duration = Duration::from_millis(1);

/// Handle on the log of a shared group that this node leads. Clones share state.
#[derive(Clone)]
pub struct SharedLog {
    group: RaftGroup,
    gate: Arc<Shared<BatchGate>>,
    /// Bounded by what the executors have in flight.
    orders: mpsc::UnboundedSender<(SharedLogShard, SharedLogRequest)>,
}

/// One shard on a [`SharedLog`].
pub struct SharedLedger {
    log: SharedLog,
    seat: SharedLogShard,
    waiter: BatchGateWaiter,
    /// Its activation; before the claim, a lower bound that the activation has to exceed.
    activation: u64,
    /// The envelopes of the record that is proposed next.
    envelopes: Envelopes,
}

/// Envelopes, each with its receiver.
type Envelopes = Vec<(ShardId, Bytes)>;

#[derive(Clone)]
struct SharedLogShard {
    shard: ShardId,
    completed: Arc<CompletionQueue>,
}

enum SharedLogRequest {
    Claim { above: u64 },
    Commit(Record, Envelopes),
    Barrier(SharedLogBarrier),
}

struct SharedLogBarrier {
    ticket: u64,
    activation: u64,
}

impl SharedLog {
    /// Opens the log over the ledger of its group. The future writes it, and ends when the group may be lost.
    /// Operations in flight then get no completion.
    pub fn open(ledger: RaftLedger) -> (Self, impl Future<Output = ()>) {
        let (group, (orders, queue)) = (ledger.group().clone(), mpsc::unbounded_channel());
        let gate = Arc::new(Shared::new(BatchGate::new(ledger.notifier())));
        (Self { group, gate: Arc::clone(&gate), orders }, async move {
            SharedLogWriter::run(ledger, gate, queue).await;
        })
    }

    /// A ledger of a shard. Its activation will be greater than `above`.
    pub fn ledger(&self, shard: ShardId, above: u64) -> SharedLedger {
        let seat = SharedLogShard { shard, completed: Arc::default() };
        let waiter = BatchGateWaiter::new(shard, seat.completed.notifier());
        SharedLedger { log: self.clone(), seat, waiter, activation: above, envelopes: Vec::new() }
    }
}

/// The state of the next entry.
enum NextEntryPhase {
    /// Shards keep their small records open. `commands` counts those of the last entry.
    Gathering { until: Moment, commands: usize },
    /// The entry is due, and the records of these shards are awaited.
    Collecting { until: Moment, shards: BTreeSet<ShardId> },
    /// The entry is proposed with its first record.
    Ready,
}

struct SharedLogWriter {
    ledger: RaftLedger,
    gate: Arc<Shared<BatchGate>>,
    phase: NextEntryPhase,
    /// Fence and time of the last record of the group, and when it was proposed.
    last: (Fence, Time, Moment),
    /// Fence and time of the last claim or record that was taken of each shard.
    heads: BTreeMap<ShardId, (Fence, Time)>,
    waiting: VecDeque<(SharedLogShard, Record)>,
    waiting_bytes: usize,
    /// When the first of the waiting records came.
    waiting_since: Moment,
    /// The completions of the last activation of each shard.
    seats: BTreeMap<ShardId, Weak<CompletionQueue>>,
    /// Whether the last entry had [`COMMANDS_BUSY`] commands.
    is_busy: bool,
    /// The completions of each record in flight, by its sequence.
    in_flight: BTreeMap<u64, Vec<(SharedLogShard, LedgerCompletion)>>,
    /// The barriers of shards, by the ticket of the group's barrier that proves them. That of `ticket` has not begun.
    barriers: BTreeMap<u64, Vec<(SharedLogShard, SharedLogBarrier)>>,
    ticket: u64,
}

impl SharedLogWriter {
    async fn run(
        mut ledger: RaftLedger,
        gate: Arc<Shared<BatchGate>>,
        mut orders: mpsc::UnboundedReceiver<(SharedLogShard, SharedLogRequest)>,
    ) -> Option<()> {
        let (notifier, context) = (ledger.notifier(), ledger.group().context().clone());
        ledger.claim();
        notifier.notified().await;
        let LedgerCompletion::Claimed { activation, time } = ledger.poll()? else { return None };
        let last = (Fence { activation, sequence: 0 }, time, context.now());
        let (heads, seats, waiting, in_flight, barriers) = Default::default();
        let mut writer = Self {
            ledger,
            gate,
            phase: NextEntryPhase::Ready,
            last,
            heads,
            waiting,
            waiting_bytes: 0,
            waiting_since: last.2,
            seats,
            is_busy: false,
            in_flight,
            barriers,
            ticket: 0,
        };
        // One timer for all entries: postponing it is free, while a new one wakes the runtime's driver.
        let mut timer = pin!(context.sleep(GATHER_MAX));
        loop {
            let until = match writer.phase {
                NextEntryPhase::Gathering { until, .. }
                | NextEntryPhase::Collecting { until, .. } => Some(until),
                NextEntryPhase::Ready => None,
            };
            if let Some(until) = until.map(|it| context.instant(it))
                && until != timer.deadline()
            {
                timer.as_mut().reset(until);
            }
            tokio::select! {
                biased;
                () = notifier.notified() => {}
                order = orders.recv() => writer.take(order?, context.now())?,
                () = &mut timer, if until.is_some() => {}
            }
            while let Some(completion) = writer.ledger.poll() {
                writer.complete(&completion, context.now())?;
            }
            if writer.advance(context.now()) || writer.barriers.contains_key(&writer.ticket) {
                // Lets other shards add their records, above all those whose last ones have just committed.
                tokio::task::yield_now().await;
            }
            while let Ok(order) = orders.try_recv() {
                writer.take(order, context.now())?;
            }
            while writer.advance(context.now()) {
                writer.propose(context.now());
            }
            if writer.barriers.contains_key(&writer.ticket) {
                writer.ledger.barrier(writer.ticket);
                writer.ticket += 1;
            }
        }
    }

    /// None if the rows cannot be read.
    fn take(
        &mut self,
        (seat, order): (SharedLogShard, SharedLogRequest),
        now: Moment,
    ) -> Option<()> {
        let stored =
            || self.ledger.group().rows(seat.shard).head().ok().map(|it| (it.fence, it.time));
        let (fence, time) = self.heads.get(&seat.shard).copied().or_else(stored)?;
        let (record, envelopes) = match order {
            SharedLogRequest::Claim { above } => {
                let fence = Fence { activation: fence.activation.max(above) + 1, sequence: 0 };
                self.seats.insert(seat.shard, Arc::downgrade(&seat.completed));
                (Record { fence, time, writes: Vec::new() }, Vec::new())
            }
            SharedLogRequest::Commit(record, envelopes)
                if record.follows(fence, time) || probe::mutant!(ShardFenceUnchecked) =>
            {
                (record, envelopes)
            }
            SharedLogRequest::Commit(Record { fence, .. }, envelopes) => {
                if probe::mutant!(LostRecordChained) {
                    self.waiting_since = now;
                    self.chain(seat.shard, envelopes, now);
                }
                seat.completed.push(LedgerCompletion::Lost { fence });
                return Some(());
            }
            SharedLogRequest::Barrier(barrier) => {
                self.barriers.entry(self.ticket).or_default().push((seat, barrier));
                return Some(());
            }
        };
        if let NextEntryPhase::Collecting { shards, .. } = &mut self.phase {
            shards.remove(&seat.shard);
        }
        self.heads.insert(seat.shard, (record.fence, record.time));
        self.waiting_bytes += record.bytes();
        if self.waiting.is_empty() {
            self.waiting_since = now;
        }
        self.chain(seat.shard, envelopes, now);
        self.waiting.push_back((seat, record));
        Some(())
    }

    /// Passes the envelopes of an accepted record to their receivers on this log, and makes the entry wait for those.
    /// Their records come later in the log, so none commits without the one that has sent its messages.
    ///
    /// A busy log does not chain: its next entry follows anyway, and the wait would only delay this one.
    fn chain(&mut self, from: ShardId, envelopes: Envelopes, now: Moment) {
        let until = self.waiting_since + COLLECT_MAX;
        if self.is_busy || until <= now || matches!(self.phase, NextEntryPhase::Gathering { .. }) {
            return;
        }
        for (to, envelope) in envelopes {
            let Some(seat) = self.seats.get(&to).and_then(Weak::upgrade) else { continue };
            seat.push(LedgerCompletion::Chained { envelope: (to != from).then_some(envelope) });
            if let NextEntryPhase::Collecting { shards, .. } = &mut self.phase {
                shards.insert(to);
            } else {
                self.phase = NextEntryPhase::Collecting { until, shards: BTreeSet::from([to]) };
            }
        }
    }

    /// Ends the phases that are over. Returns whether an entry is to be proposed.
    fn advance(&mut self, now: Moment) -> bool {
        let is_large = self.waiting_bytes >= probe::knob!(EagerBytes, BATCH_BYTES_EAGER);
        if let NextEntryPhase::Gathering { until, .. } = self.phase
            && (is_large || until <= now || self.gate.with(|it| it.are_clients_back()))
        {
            self.phase = NextEntryPhase::Collecting {
                until: now + COLLECT_MAX,
                shards: self.gate.with(BatchGate::open),
            };
        }
        if matches!(&self.phase, NextEntryPhase::Collecting { until, shards } if shards.is_empty() || *until <= now)
        {
            self.phase = NextEntryPhase::Ready;
        }
        matches!(self.phase, NextEntryPhase::Ready)
            && !self.waiting.is_empty()
            && (self.in_flight.len() as u64) < RECORDS_IN_FLIGHT_MAX
    }

    fn propose(&mut self, now: Moment) {
        let (fence, time, _) = self.last;
        let fence = Fence { sequence: fence.sequence + 1, ..fence };
        let mut joined = Record { fence, time: Time(time.0 + 1), writes: Vec::new() };
        let (mut completions, mut bytes) = (Vec::new(), 0);
        while let Some(more) = self.waiting.front().map(|it| it.1.bytes())
            && (completions.is_empty() || bytes + more <= 2 * BATCH_BYTES)
            && let Some((seat, record)) = self.waiting.pop_front()
        {
            bytes += more;
            let completion = match record.fence {
                Fence { activation, sequence: 0 } => {
                    LedgerCompletion::Claimed { activation, time: record.time }
                }
                fence => LedgerCompletion::Committed { fence },
            };
            sharing::join(
                &mut joined,
                ShardKeyPrefix::of(self.ledger.group().id(), seat.shard),
                record,
            );
            completions.push((seat, completion));
        }
        probe::sometimes!(EntryShared, completions.len() > 1);
        self.waiting_bytes -= bytes;
        self.last = (fence, joined.time, now);
        let commands = self.gate.with(BatchGate::close);
        self.is_busy = commands >= COMMANDS_BUSY;
        self.phase = NextEntryPhase::Gathering { until: now + GATHER_MAX, commands };
        self.in_flight.insert(fence.sequence, completions);
        self.ledger.commit(joined);
    }

    /// None if the group may be lost.
    fn complete(&mut self, completion: &LedgerCompletion, now: Moment) -> Option<()> {
        if let LedgerCompletion::Committed { fence } = completion {
            // Start the wait before the completions are delivered, so that no client's next command arrives uncounted.
            if let NextEntryPhase::Gathering { until, commands } = &mut self.phase
                && *fence == self.last.0
            {
                if *commands >= COMMANDS_BUSY {
                    *until = (now + (now - self.last.2)).min(*until);
                    self.gate.with(|it| it.await_clients(*commands));
                } else {
                    *until = now;
                }
            }
            let committed = self.in_flight.extract_if(..=fence.sequence, |_, _| true);
            committed.flat_map(|it| it.1).for_each(|(seat, it)| seat.completed.push(it));
            return Some(());
        }
        let LedgerCompletion::Barrier { ticket, holds: true } = completion else { return None };
        for (seat, SharedLogBarrier { ticket, activation }) in self.barriers.remove(ticket)? {
            let holds = self.heads.get(&seat.shard).is_some_and(|it| it.0.activation == activation);
            seat.completed.push(LedgerCompletion::Barrier { ticket, holds });
        }
        Some(())
    }
}

impl Drop for SharedLogWriter {
    /// Wakes the waiting shards, which learn of the end when they submit their records.
    fn drop(&mut self) {
        self.gate.with(BatchGate::open);
    }
}

impl SharedLedger {
    /// Notified when a completion may be ready.
    pub fn notifier(&self) -> Arc<Notify> {
        self.seat.completed.notifier()
    }

    fn order(&self, order: SharedLogRequest, refusal: LedgerCompletion) {
        if self.log.orders.send((self.seat.clone(), order)).is_err() {
            self.seat.completed.push(refusal);
        }
    }
}

impl Ledger for SharedLedger {
    fn claim(&mut self) {
        self.order(
            SharedLogRequest::Claim { above: self.activation },
            LedgerCompletion::NotClaimed,
        );
    }

    fn is_gathering(&mut self, commands: usize) -> bool {
        self.log.gate.with(|gate| self.waiter.waits(gate, commands))
    }

    fn chain(&mut self, to: ShardId, envelope: &Bytes) {
        self.envelopes.push((to, envelope.clone()));
    }

    fn commit(&mut self, record: Record) {
        self.log.gate.with(|gate| self.waiter.leave(gate));
        let (fence, envelopes) = (record.fence, std::mem::take(&mut self.envelopes));
        self.order(SharedLogRequest::Commit(record, envelopes), LedgerCompletion::Lost { fence });
    }

    fn barrier(&mut self, ticket: u64) {
        let barrier = SharedLogBarrier { ticket, activation: self.activation };
        self.order(
            SharedLogRequest::Barrier(barrier),
            LedgerCompletion::Barrier { ticket, holds: false },
        );
    }

    fn get(&self, key: &[u8]) -> RowReadResult<Option<Bytes>> {
        self.log.group.rows(self.seat.shard).get(key)
    }

    fn scan(&self, range: &Range) -> RowReadResult<Vec<(Bytes, Bytes)>> {
        self.log.group.rows(self.seat.shard).scan(range)
    }

    fn fetch(&mut self, ticket: u64, want: RowRequest) {
        self.seat.completed.fetch(&self.log.group, self.seat.shard, ticket, want);
    }

    fn poll(&mut self) -> Option<LedgerCompletion> {
        let completion = self.seat.completed.pop(&mut self.activation);
        self.waiter.note_poll(completion.as_ref());
        completion
    }
}

// Gathering for a [shared log](crate::shared_log): shards keep their small records open until the next entry is due.

/// Batching gate between the writer of a shared log and its shards. While it is closed, they hold small records back.
#[derive(Default)]
pub(crate) struct BatchGate {
    is_closed: bool,
    /// How often it has opened.
    round: u64,
    waiting: Vec<(ShardId, Arc<Notify>)>,
    /// The commands that have passed since it closed last.
    commands: usize,
    /// How many new commands are still awaited after a commit.
    missing: Option<usize>,
    /// Wakes the writer when no command is missing.
    writer: Arc<Notify>,
}

/// One executor at a [`BatchGate`].
pub(crate) struct BatchGateWaiter {
    shard: ShardId,
    notifier: Arc<Notify>,
    /// The round in which it began to wait.
    since: Option<u64>,
    /// The commands of its open record that the gate has seen.
    seen_commands: usize,
    /// Whether the current round of polls has found a commit.
    has_committed: bool,
    /// Whether the previous round of polls found a commit. The commands of that step arrived before its answers, so
    /// they are from other clients.
    is_backlog: bool,
}

impl BatchGate {
    fn new(writer: Arc<Notify>) -> Self {
        Self { writer, ..Self::default() }
    }

    /// Begins to wait for three quarters as many new commands as have been answered. Waiting for all would let the
    /// slowest clients delay the others.
    fn await_clients(&mut self, answered: usize) {
        self.missing = Some(answered * 3 / 4);
    }

    fn are_clients_back(&self) -> bool {
        self.missing == Some(0)
    }

    fn note_new_commands(&mut self, count: usize) {
        if let Some(missing @ 1..) = self.missing {
            self.missing = Some(missing.saturating_sub(count));
            if self.are_clients_back() {
                self.writer.notify_one();
            }
        }
    }

    /// Holds records back from now on. Returns the number of commands that have passed since the last call.
    pub(crate) fn close(&mut self) -> usize {
        self.is_closed = true;
        std::mem::take(&mut self.commands)
    }

    /// Wakes the shards that wait, and returns them.
    pub(crate) fn open(&mut self) -> BTreeSet<ShardId> {
        (self.is_closed, self.round, self.missing) = (false, self.round + 1, None);
        self.waiting.drain(..).inspect(|it| it.1.notify_one()).map(|it| it.0).collect()
    }
}

impl BatchGateWaiter {
    pub(crate) fn new(shard: ShardId, notifier: Arc<Notify>) -> Self {
        Self {
            shard,
            notifier,
            since: None,
            seen_commands: 0,
            has_committed: false,
            is_backlog: false,
        }
    }

    /// Notes the result of a poll. An executor polls until nothing is left, both before and after it offers its record.
    fn note_poll(&mut self, completion: Option<&LedgerCompletion>) {
        if let Some(completion) = completion {
            self.has_committed |= matches!(completion, LedgerCompletion::Committed { .. });
        } else {
            self.is_backlog = std::mem::take(&mut self.has_committed);
        }
    }

    /// Whether a record with this many commands has to wait. A shard that has missed an opening passes, so none starves.
    pub(crate) fn waits(&mut self, gate: &mut BatchGate, commands: usize) -> bool {
        let waits = gate.is_closed && self.since.is_none_or(|it| it == gate.round);
        let seen = std::mem::replace(&mut self.seen_commands, commands);
        if waits && !self.is_backlog {
            gate.note_new_commands(commands.saturating_sub(seen));
        }
        if !waits {
            gate.commands += commands;
        } else if self.since.replace(gate.round).is_none() {
            gate.waiting.push((self.shard, Arc::clone(&self.notifier)));
        }
        waits
    }

    /// Records that the shard's record was submitted. A large one bypasses the gate.
    pub(crate) fn leave(&mut self, gate: &mut BatchGate) {
        self.seen_commands = 0;
        if self.since.take() == Some(gate.round) {
            gate.waiting.retain(|it| !Arc::ptr_eq(&it.1, &self.notifier));
        }
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::*;

    #[test]
    fn a_record_waits_for_one_opening() {
        let mut gate = BatchGate::default();
        let [mut slow, mut large] =
            [1, 2].map(|it| BatchGateWaiter::new(ShardId(it), Arc::default()));
        assert!(!slow.waits(&mut gate, 3));
        assert_eq!(gate.close(), 3);

        assert!(slow.waits(&mut gate, 1) && slow.waits(&mut gate, 2) && large.waits(&mut gate, 9));
        large.leave(&mut gate);
        assert_eq!(gate.open(), BTreeSet::from([ShardId(1)]));
        assert!(slow.notifier.notified().now_or_never().is_some());

        assert_eq!(gate.close(), 0);
        assert!(!slow.waits(&mut gate, 2));
        slow.leave(&mut gate);
        assert!(slow.waits(&mut gate, 1));
    }

    #[test]
    fn the_writer_is_woken_when_most_clients_are_back() {
        let mut gate = BatchGate::default();
        let [mut idle, mut answered] =
            [1, 2].map(|it| BatchGateWaiter::new(ShardId(it), Arc::default()));
        gate.close();
        assert!(idle.waits(&mut gate, 10));
        gate.await_clients(8);
        answered.note_poll(Some(&LedgerCompletion::Committed { fence: Fence::default() }));
        answered.note_poll(None);
        assert!(answered.waits(&mut gate, 10));
        answered.note_poll(None);

        assert!(idle.waits(&mut gate, 12) && answered.waits(&mut gate, 13));
        assert!(!gate.are_clients_back(), "commands from before the commit do not count");
        assert!(gate.writer.notified().now_or_never().is_none());
        assert!(idle.waits(&mut gate, 13) && gate.are_clients_back());
        assert!(gate.writer.notified().now_or_never().is_some());
        gate.open();
        assert!(!gate.are_clients_back());
    }
}
