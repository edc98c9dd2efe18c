//! Executor state machine: takes a shard over, loads its state, and then turns inputs into outputs.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use entity::transaction::{Range, RowRequest, ScanOrder};
use entity::{Durability, EntityAddress, Key, Time};

use super::commands::PendingAnswers;
use super::commit::{CommitPipeline, OpenRecord};
use super::entities::{CachedEntity, EntityCache, EntityHash};
use super::events::EventLog;
use super::idempotency::{KeyExpiryCache, ReplyCache};
use super::interface::{
    CommandAdmission, ExecutorInput, ExecutorOutput, ExecutorSetup, ExecutorStatus,
};
use super::journals::ShardJournals;
use super::lag::DelayedReplies;
use super::links::{EnvelopeArrival, LinkInbox, LinkOutbox};
use super::load::LoadMeter;
use super::messages::EntityMailboxes;
use super::monitor::HandlerMonitor;
use super::quarantine::ShardQuarantines;
use super::resealing::ResealProgress;
use super::row_cache::RowCache;
use super::run::DetachedRuns;
use super::scheduler::{WorkItem, WorkQueue};
use super::spans::ShardSpans;
use super::split::SplitState;
use super::stored::{ShardCounters, StoredWakeUp, decode};
use super::view::UncommittedOverlay;
use super::volatile::VolatileEntities;
use super::wake_ups::{PendingWakeUps, WakeUpKey};
use crate::envelope::Envelope;
use crate::ledger::{FetchResult, Ledger, LedgerCompletion};
use crate::limits::ROW_CACHE_ENTITY_BYTES;
use crate::request::{EntityRequest, ShardResponse};
use crate::sharing::{ShardGroupStage, ShardGroupState};
use crate::slots::ShardId;
use crate::storage::{self, RowClass};
use crate::stream::StreamId;

/// Low bits of a ticket; the bits above them distinguish activations.
const TICKET_BITS: u32 = 32;

/// Runs one shard.
pub struct Executor {
    pub(super) setup: ExecutorSetup,
    pub(super) phase: ExecutorPhase,
    /// The time of the current step, by the node's clock.
    pub(super) now: Time,
    /// Hybrid logical time of the last command.
    pub(super) time: Time,
    /// Time of the last record.
    pub(super) sealed: Time,
    pub(super) activation: u64,
    pub(super) queue: WorkQueue,
    pub(super) entities: EntityCache,
    pub(super) row_cache: RowCache,
    pub(super) detaching: DetachedRuns,
    pub(super) monitor: Option<Arc<dyn HandlerMonitor>>,
    pub(super) journals: ShardJournals,
    pub(super) volatile: VolatileEntities,
    pub(super) overlay: UncommittedOverlay,
    pub(super) batch: OpenRecord,
    pub(super) flight: CommitPipeline,
    pub(super) answers: PendingAnswers,
    pub(super) delayed: DelayedReplies,
    pub(super) events: EventLog,
    pub(super) replies: ReplyCache,
    pub(super) key_expiry: KeyExpiryCache,
    pub(super) outbox: LinkOutbox,
    pub(super) inbox: LinkInbox,
    pub(super) mailboxes: EntityMailboxes,
    /// Remaining budget of messages that may send messages of their own although the outbox is full.
    pub(super) let_through: usize,
    /// Whether postponed work waits for fewer wake-ups, or for a release. It is retried after a pause, to avoid a busy
    /// loop.
    pub(super) is_backing_off: bool,
    /// When a message first needed a later release. A new leader may meet old messages before it learns of that release.
    pub(super) release_missed_at: Option<Time>,
    pub(super) wake_ups: PendingWakeUps,
    /// Whether wake-ups wait although they are due.
    pub(super) holds_wake_ups: bool,
    /// Due wake-ups that are in the work queue, and the first message of each mailbox.
    pub(super) due: BTreeMap<Bytes, StoredWakeUp>,
    /// Due wake-ups that an operator discarded while they were queued. They are dropped at their turn.
    pub(super) discarded: BTreeSet<Bytes>,
    pub(super) quarantines: ShardQuarantines,
    pub(super) counters: ShardCounters,
    pub(super) splits: SplitState,
    pub(super) resealing: ResealProgress,
    pub(super) load: LoadMeter,
    pub(super) spans: ShardSpans,
    /// Bounded by the node's subscriptions. Each has the hash of its entity first, so that a search compares numbers.
    pub(super) followed: BTreeSet<(EntityHash, StreamId)>,
    pub(super) reports_changes: bool,
    pub(super) admission: CommandAdmission,
    pub(super) outputs: VecDeque<ExecutorOutput>,
    last_ticket: u64,
}

/// Phase of an activation.
#[derive(Debug)]
pub(super) enum ExecutorPhase {
    /// No step has run yet.
    New,
    /// The claim of the shard is pending.
    Claiming,
    /// Loading the state that has to be in memory.
    Loading,
    /// Waiting for a barrier to confirm that no other activation has begun during loading.
    Confirming {
        /// Ticket of the confirming barrier.
        ticket: u64,
    },
    /// Handling commands.
    Serving,
    /// The shard is lost.
    Ended,
}

impl Executor {
    /// A new activation. It claims the shard in its first step.
    pub fn new(setup: ExecutorSetup) -> Self {
        Self {
            phase: ExecutorPhase::New,
            now: Time::default(),
            time: Time::default(),
            sealed: Time::default(),
            activation: 0,
            queue: WorkQueue::default(),
            entities: EntityCache::new(setup.chance),
            row_cache: RowCache::new(setup.knobs.live_max.saturating_mul(ROW_CACHE_ENTITY_BYTES)),
            detaching: DetachedRuns::default(),
            monitor: None,
            journals: ShardJournals::default(),
            volatile: VolatileEntities::default(),
            overlay: UncommittedOverlay::default(),
            batch: OpenRecord::default(),
            flight: CommitPipeline::default(),
            answers: PendingAnswers::default(),
            delayed: DelayedReplies::default(),
            events: EventLog::default(),
            replies: ReplyCache::default(),
            key_expiry: KeyExpiryCache::default(),
            outbox: LinkOutbox::default(),
            inbox: LinkInbox::default(),
            let_through: 0,
            is_backing_off: false,
            release_missed_at: None,
            wake_ups: PendingWakeUps::default(),
            holds_wake_ups: false,
            due: BTreeMap::new(),
            mailboxes: EntityMailboxes::default(),
            discarded: BTreeSet::new(),
            quarantines: ShardQuarantines::default(),
            counters: ShardCounters::default(),
            splits: SplitState::new(&setup),
            resealing: ResealProgress::default(),
            load: LoadMeter::default(),
            spans: ShardSpans::default(),
            followed: BTreeSet::new(),
            reports_changes: false,
            admission: CommandAdmission::All,
            outputs: VecDeque::new(),
            last_ticket: 0,
            setup,
        }
    }

    /// Sets the monitor that observes all runs of handlers. Call it before the first step.
    pub fn set_monitor(&mut self, monitor: Option<Arc<dyn HandlerMonitor>>) {
        self.monitor = monitor;
    }

    /// Takes an input. A request that cannot be handled is answered at once.
    pub fn input(&mut self, input: ExecutorInput) {
        match input {
            ExecutorInput::Request { ticket, request } => {
                self.request(ticket, request, Duration::MAX);
            }
            ExecutorInput::Envelope(bytes) => self.arrive(&bytes),
            ExecutorInput::Acknowledged { incarnation, by, number } => {
                if incarnation == self.setup.incarnation {
                    self.outbox.acknowledge(by, number, self.now);
                }
            }
            ExecutorInput::Redirected(shard) => {
                self.outbox.redirected(shard);
                if let Some(number) = self.inbox.redirected(shard) {
                    self.outputs.push_back(ExecutorOutput::Acknowledge { to: shard, number });
                }
            }
            ExecutorInput::Follow(stream) => {
                self.followed.insert((self.entities.place(&stream.entity), stream));
            }
            ExecutorInput::Unfollow(stream) => {
                self.followed.remove(&(self.entities.place(&stream.entity), stream));
            }
            ExecutorInput::ReportChanges(is_on) => self.reports_changes = is_on,
            ExecutorInput::Splits { directory, splitting } => {
                self.splits.learn(directory, splitting);
            }
        }
    }

    /// Takes a request that is refused unless it has begun when [`super::Workers::elapsed`] is `begin_by`.
    pub fn request(&mut self, ticket: u64, request: EntityRequest, begin_by: Duration) {
        match self.admit(&request) {
            Ok(()) => {
                let request = Box::new(request);
                self.queue.push(WorkItem::Request { ticket, request, at: self.now, begin_by });
            }
            Err(failure) => self.answer(ticket, ShardResponse::Failure(failure)),
        }
    }

    /// Sets which commands are admitted. Messages and wake-ups are always handled: they follow from commands that were
    /// already accepted.
    pub fn admit_only(&mut self, admission: CommandAdmission) {
        self.admission = admission;
    }

    /// Suspends or resumes wake-ups. Suspended ones wait as if the shard were down.
    pub fn hold_wake_ups(&mut self, are_held: bool) {
        self.holds_wake_ups = are_held;
    }

    /// Leaves journals and splits to the next activation. A transfer of leadership needs a log that has stopped growing.
    pub fn wind_down(&mut self) {
        self.journals.is_winding_down = true;
    }

    /// Sets the arrival time of the next inputs. The default is the time of the last step.
    pub fn set_now(&mut self, now: Time) {
        self.now = now;
    }

    pub fn output(&mut self) -> Option<ExecutorOutput> {
        self.outputs.pop_front()
    }

    /// Does the work that is possible at `now`. The clock may stall or jump back; the shard's own time still rises.
    pub fn step(&mut self, ledger: &mut dyn Ledger, now: Time) {
        self.now = now;
        if let ExecutorPhase::New = self.phase {
            self.phase = ExecutorPhase::Claiming;
            ledger.claim();
        }
        self.listen(ledger);
        if self.is_serving() {
            self.serve_once(ledger);
            // Handle at once what the ledger completed synchronously.
            self.listen(ledger);
        }
        if self.is_serving() {
            self.send_envelopes();
            self.release_delayed();
            if self.has_split() && self.batch.is_empty() && self.flight.count() == 0 {
                self.end(None);
            }
        }
    }

    fn listen(&mut self, ledger: &mut dyn Ledger) {
        while let Some(completion) = ledger.poll() {
            self.complete(ledger, completion);
        }
    }

    fn serve_once(&mut self, ledger: &mut dyn Ledger) {
        self.wake();
        let now = self.time.max(self.now);
        if self.replies.expire(now) {
            self.time = now;
        }
        let seen = self.queue.seen_by_all().unwrap_or(u64::MAX);
        if !probe::buggify!(OverlayKept) {
            self.overlay.retire(seen.min(self.flight.committed));
        }
        self.resume_postponed();
        self.splits.limit_closing(self.now);
        self.update_suspension();
        self.advance_journals(ledger);
        self.begin_saving();
        self.work(ledger);
        self.seal(ledger);
        if self.advance_splits(ledger) {
            self.seal(ledger);
        }
        self.publish_unrecorded();
        if self.answers.wants_barrier() {
            let ticket = self.ticket();
            self.answers.begin_barrier(ticket);
            ledger.barrier(ticket);
        }
        self.evict();
    }

    fn send_envelopes(&mut self) {
        for (to, envelope) in self.outbox.leaving(self.now, self.setup.knobs.link_window) {
            if to != self.setup.shard {
                if probe::buggify!(EnvelopeTwice) {
                    let envelope = envelope.clone();
                    self.outputs.push_back(ExecutorOutput::Envelope { to, envelope });
                }
                self.outputs.push_back(ExecutorOutput::Envelope { to, envelope });
            }
        }
    }

    /// When to step again even without input: a wake-up is due, an envelope has to be resent, a message is let through
    /// a full outbox, a reply is delayed, a split or a journal continues, or a suspension ends.
    pub fn next_step(&self) -> Option<Time> {
        let wake_up = self.wake_ups.first_at().filter(|_| !self.holds_wake_ups);
        let (resend, postponed) = (self.outbox.next_resend(), self.postponed_until());
        let (split, journal) = (self.splits.paused_until(self.now), self.journals_paused_until());
        [
            wake_up,
            resend,
            postponed,
            self.delayed.next_check(),
            split,
            journal,
            self.suspended_until(),
        ]
        .into_iter()
        .flatten()
        .min()
    }

    /// Whether a further step could do something at once.
    pub fn has_work(&self) -> bool {
        let is_over = matches!(self.phase, ExecutorPhase::Ended);
        let can_journal = self.due_journals().next().is_some() || self.next_to_save().is_some();
        let can_run = (self.queue.can_run() || can_journal) && self.has_room();
        let can_seal = !self.batch.is_empty() && !self.flight.is_gathering && self.may_leave();
        !is_over && (!self.is_serving() || can_run || can_seal)
    }

    /// Whether it handles commands.
    pub fn is_serving(&self) -> bool {
        matches!(self.phase, ExecutorPhase::Serving)
    }

    /// The shard's time, against which the age of commands is checked. A sender whose clock is behind uses it as the
    /// `birth` of its commands, so that one forward jump of a clock does not lock all senders out.
    pub fn time(&self) -> Time {
        self.time.max(self.now)
    }

    pub fn status(&self) -> ExecutorStatus {
        ExecutorStatus {
            shard: self.setup.shard,
            serving: self.is_serving(),
            activation: self.activation,
            committed: self.flight.committed,
            in_flight: self.flight.count(),
            queued: self.queue.len() + self.mailboxes.messages(),
            live: self.entities.count(),
            outbox_bytes: self.outbox.bytes(),
            wake_ups: self.wake_ups.len(),
            quarantined: self.quarantines.count(),
            dead_letters: self.counters.dead_letters,
            load: self.load.report(self.now, |it| self.show(it)),
        }
    }

    pub(super) fn is_followed(&self, stream: &StreamId) -> bool {
        self.followed.contains(&(self.entities.place(&stream.entity), stream.clone()))
    }

    pub(super) fn ticket(&mut self) -> u64 {
        self.last_ticket += 1;
        self.last_ticket
    }

    pub(super) fn answer(&mut self, ticket: u64, answer: ShardResponse) {
        self.end_request_span(ticket, &answer);
        self.outputs.push_back(ExecutorOutput::Answer { ticket, answer });
    }

    fn complete(&mut self, ledger: &mut dyn Ledger, completion: LedgerCompletion) {
        if let ExecutorPhase::Ended = self.phase {
            return;
        }
        match completion {
            // The completion of an older claim arrived first, and this activation was superseded.
            LedgerCompletion::Claimed { .. } if !matches!(self.phase, ExecutorPhase::Claiming) => {
                self.end(None);
            }
            LedgerCompletion::Claimed { activation, time } => {
                self.activation = activation;
                self.last_ticket = activation << TICKET_BITS;
                (self.time, self.sealed) = (time, time);
                self.load(ledger);
            }
            LedgerCompletion::Committed { fence }
            | LedgerCompletion::Lost { fence }
            | LedgerCompletion::Unknown { fence }
                if fence.activation != self.activation => {}
            LedgerCompletion::Committed { fence } => self.committed(fence.sequence),
            LedgerCompletion::Lost { fence } => self.end(Some(fence.sequence)),
            LedgerCompletion::NotClaimed
            | LedgerCompletion::Unknown { .. }
            | LedgerCompletion::Unreadable => {
                self.end(None);
            }
            LedgerCompletion::Chained { envelope } => {
                self.flight.is_chained = true;
                if let Some(envelope) = envelope {
                    self.arrive(&envelope);
                }
            }
            LedgerCompletion::Barrier { ticket, holds } => self.barrier_ended(ticket, holds),
            LedgerCompletion::Fetched { ticket, rows } => match self.phase {
                ExecutorPhase::Loading if ticket == self.last_ticket => self.loaded(ledger, rows),
                ExecutorPhase::Serving if self.splits.awaits(ticket) => {
                    self.splits.fetched(rows, self.now);
                }
                ExecutorPhase::Serving => {
                    if let Some(rows) = self.journals.fetched(ticket, rows) {
                        self.queue.fetched(ticket, rows);
                    }
                }
                ExecutorPhase::New
                | ExecutorPhase::Claiming
                | ExecutorPhase::Loading
                | ExecutorPhase::Confirming { .. }
                | ExecutorPhase::Ended => {}
            },
        }
    }

    fn barrier_ended(&mut self, ticket: u64, holds: bool) {
        let is_confirmation =
            matches!(self.phase, ExecutorPhase::Confirming { ticket: it } if it == ticket);
        if !is_confirmation && !self.answers.awaits(ticket) {
            return;
        }
        if !holds {
            return self.end(None);
        }
        if is_confirmation {
            return self.serve();
        }
        for (record, waiting) in self.answers.barrier_held() {
            if record > self.flight.committed {
                self.answers.after(record, waiting);
            } else {
                self.answer(waiting.ticket, waiting.answer);
            }
        }
    }

    /// Receives an envelope, and buffers it if it is within the window of its link.
    fn arrive(&mut self, bytes: &[u8]) {
        // A corrupt envelope, or one of another incarnation, is not acknowledged. Its sender resends it, if it still
        // exists.
        let Ok(envelope) = Envelope::open(bytes) else { return };
        let is_ours = envelope.incarnation == self.setup.incarnation && envelope.messages() > 0;
        if !is_ours || !self.is_serving() || probe::buggify!(EnvelopeDropped) {
            return;
        }
        let from = ShardId(envelope.from);
        match self.inbox.arrive(from, envelope, self.setup.knobs.link_window) {
            EnvelopeArrival::Queue => self.queue.push(WorkItem::Link(from)),
            EnvelopeArrival::Kept => {}
            EnvelopeArrival::Early => probe::sometimes!(EnvelopeEarly),
            EnvelopeArrival::Repeated => {
                probe::sometimes!(EnvelopeRepeated);
                let number = self.inbox.committed(from);
                self.outputs.push_back(ExecutorOutput::Acknowledge { to: from, number });
            }
        }
    }

    /// Enqueues the wake-ups that are due.
    fn wake(&mut self) {
        while !self.holds_wake_ups
            && let Some((key, wake_up)) = self.wake_ups.pop_due(self.now)
        {
            self.due.insert(key.clone(), wake_up);
            self.queue.push(WorkItem::WakeUp(key));
        }
    }

    fn evict(&mut self) {
        let mut max = self.setup.knobs.live_max;
        if probe::buggify!(MemoryShort) {
            max = 0;
            self.row_cache.evict(0);
        }
        let Self { entities, row_cache, queue, setup, flight, .. } = self;
        let descriptor =
            |it: &EntityAddress| setup.registry.kind(it.kind).expect("it is in memory");
        let is_busy = |it: &EntityAddress, cached: &CachedEntity| {
            cached.written_by > flight.committed || queue.is_blocked(it)
        };
        let evicted = entities.evict(max, |address, cached| {
            is_busy(address, cached) || (descriptor(address).is_volatile)(&address.key)
        });
        let idle = entities.passivate(self.now, |address, cached| {
            is_busy(address, cached)
                || descriptor(address).durability(&address.key) == Durability::Ephemeral
        });
        evicted.into_iter().chain(idle).for_each(|it| row_cache.remove(it));
    }
}

// Loading of a shard at takeover: rows that have to be in memory before the first command.

impl Executor {
    pub(super) fn load(&mut self, ledger: &mut dyn Ledger) {
        self.phase = ExecutorPhase::Loading;
        self.read_on(ledger, &storage::in_memory().0);
    }

    fn read_on(&mut self, ledger: &mut dyn Ledger, from: &Bytes) {
        let (from, to) = (from.to_vec(), storage::in_memory().1.to_vec());
        let range = Range { from, to, order: ScanOrder::Up, limit: self.setup.knobs.load_rows };
        ledger.fetch(self.ticket(), RowRequest::Rows(range));
    }

    /// Loads a page of rows, then fetches the next page or confirms the activation.
    pub(super) fn loaded(&mut self, ledger: &mut dyn Ledger, fetched: FetchResult) {
        // Loading fetches only ranges.
        let FetchResult::Rows(rows) = fetched else { return };
        for (key, row) in &rows {
            // The shard may have left this group: the cluster metadata that placed it here may be stale.
            if storage::is_residence(key)
                && decode::<ShardGroupState>(row).stage != ShardGroupStage::Serving
                && !probe::mutant!(SealIgnored)
            {
                return self.end(None);
            }
            self.keep(key, row);
        }
        match rows.last().filter(|_| rows.len() == self.setup.knobs.load_rows) {
            Some((last, _)) => {
                probe::sometimes!(LoadedInPages);
                self.read_on(ledger, &storage::join(last, &[0]));
            }
            None if probe::mutant!(LoadUnconfirmed) => self.serve(),
            None => self.confirm(ledger),
        }
    }

    /// Loads one of the executor's own rows into memory.
    fn keep(&mut self, key: &Bytes, row: &Bytes) {
        let class = storage::class_of(key);
        let is = |it: RowClass| class == Some(it as u8);
        let invalid = "written by the executor";
        if is(RowClass::Outbox) {
            let (to, number) = storage::outbox_of(key).expect(invalid);
            self.outbox.load(to, number, row.clone());
        } else if is(RowClass::LinkOut) {
            let last = u64::from_bytes(row).expect(invalid);
            self.outbox.load_last(storage::link_of(key).expect(invalid), last);
        } else if is(RowClass::LinkIn) {
            self.inbox.load(storage::link_of(key).expect(invalid), decode(row));
        } else if is(RowClass::Acknowledged) {
            let sender = storage::acknowledged_of(key).expect(invalid);
            self.replies.load_acknowledged(sender, row, self.time);
        } else if is(RowClass::Counters) {
            self.counters = decode(row);
        } else if is(RowClass::RepliesInside) {
            if probe::mutant!(RepliesForgotten) {
                return;
            }
            self.replies.load(storage::replies_inside_from(key).expect(invalid), row);
        } else if is(RowClass::WakeUp) {
            self.wake_ups.insert(WakeUpKey::of(key), row);
        } else if is(RowClass::EventSegment) {
            self.events.load(storage::event_segment_of(key).expect(invalid), decode(row));
        } else if is(RowClass::EventPosition) {
            let consumer = storage::event_position_of(key).expect(invalid);
            self.events.load_position(consumer, decode(row));
        } else if is(RowClass::Routing) {
            self.splits.routing = decode(row);
        } else if is(RowClass::SealedUnder) {
            self.resealing.mark = Some(row.clone());
        } else if is(RowClass::Journal) {
            self.load_journal(decode(row));
        } else if is(RowClass::Quarantine) {
            let quarantined: super::stored::QuarantineRecord = decode(row);
            // Skip retired kinds: their entities could never be released.
            if self.setup.registry.kind(quarantined.entity.kind).is_some() {
                self.quarantines.load(quarantined);
            }
        }
    }

    /// Confirms with a barrier that the activation is still current. The pages were read one by one, so they are
    /// consistent only if no other activation has begun meanwhile.
    fn confirm(&mut self, ledger: &mut dyn Ledger) {
        let ticket = self.ticket();
        self.phase = ExecutorPhase::Confirming { ticket };
        ledger.barrier(ticket);
    }

    /// Starts serving, once the loaded state is complete and confirmed.
    pub(super) fn serve(&mut self) {
        self.phase = ExecutorPhase::Serving;
        self.route_as_stored();
        for fault in self.monitor.as_ref().map_or_default(|it| it.faults()) {
            self.note_fault(&fault);
        }
        self.load_mailboxes();
        self.check_sealing_mark();
        self.replies.sort_by_age();
        let own = self.setup.shard;
        let handled = self.inbox.handled(own);
        // Acknowledgements are not stored, so the shard acknowledges its handled envelopes to itself again.
        self.outbox.acknowledge(own, handled, self.now);
        for envelope in self.outbox.unhandled(own, handled) {
            self.deliver_to_self(envelope);
        }
    }

    /// Delivers an envelope from the shard to itself, without the network.
    pub(super) fn deliver_to_self(&mut self, envelope: Envelope) {
        let own: ShardId = self.setup.shard;
        match self.inbox.arrive(own, envelope, usize::MAX) {
            EnvelopeArrival::Queue => self.queue.push(WorkItem::Link(own)),
            EnvelopeArrival::Kept => {}
            EnvelopeArrival::Repeated | EnvelopeArrival::Early => {
                unreachable!("a shard sends to itself in order")
            }
        }
    }
}
