//! The world of executors and its event loop.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cluster::executor::{Executor, ExecutorLimits, ExecutorOutput, ExecutorSetup};
use cluster::ledger::Ledger;
use cluster::memory::ReadBehavior;
use cluster::sender::CommandIdAllocator;
use cluster::slots::{ShardId, SlotDirectory};
use entity::Time;
use entity::registry::Registry;
use workload::chance::Rng;

use super::backup::ShardCopy;
use super::clients::PendingCall;
use super::cuts::LinkHistory;
use super::event::{EventQueue, ExecutorFault, InFlightMessage, WorldEvent};
use super::plan::{ExecutorFaultRates, WorldPlan};
use super::sabotage::Sabotage;
use super::setup::{ObservationOptions, SystemUnderTest};
use super::shard::SimulatedShard;
use super::tasks::Tasks;
use super::trace::TraceHash;
use super::upgrade::RollingUpgrade;
use super::watch::AllowsDeadLetters;
use crate::crew::WorkloadDriver;
use crate::finding::{Finding, Oracle};
use crate::sim::journal::HandlerJournal;
use crate::sim::outside::OutsideWorld;
use crate::timeline::{Timeline, TimelineCategory};

/// The start time of every world: 2026-01-01T00:00:00Z.
pub const BEGINNING: Time = Time(1_767_225_600_000_000);

/// Most events of one seed. More is a loop.
const EVENTS_MAX: u64 = 1_000_000;

/// How long after the last fault everything has to be settled, beyond the retention of the workloads.
const SETTLING_MAX: Duration = Duration::from_hours(2);

/// Shards, clients and a network.
pub struct ExecutorWorld {
    pub plan: WorldPlan,
    pub now: Time,
    /// Hash of all events.
    pub trace: TraceHash,
    /// The timeline, if it is recorded.
    pub timeline: Option<Timeline>,
    /// The time at which the run is stopped early.
    until: Option<Time>,
    /// Whether the run was stopped at `until`.
    pub(super) is_stopped: bool,
    pub counts: ExecutorWorldCounts,
    /// The first violation.
    pub violation: Option<Finding>,
    pub(super) phase: ExecutorWorldPhase,
    pub(super) faults: ExecutorFaultRates,
    pub(super) agenda: EventQueue,
    pub(super) shards: Vec<SimulatedShard>,
    /// The last copy of all shards; empty until there is one.
    pub(super) backup: Vec<ShardCopy>,
    pub(super) links: LinkHistory,
    /// No executor starts before this time.
    pub(super) stopped_until: Time,
    pub(super) gateways: Vec<CommandIdAllocator>,
    pub(super) crews: Vec<WorkloadDriver>,
    pub(super) calls: BTreeMap<u64, PendingCall>,
    /// Answered calls with an `Idempotency-Key`, which are repeated after the fault phase.
    pub(super) repeats: BTreeMap<u64, PendingCall>,
    /// The first answer to each command.
    pub(super) answered: BTreeMap<u64, Bytes>,
    pub(super) directory: Arc<SlotDirectory>,
    pub(super) registry: Arc<Registry>,
    allows_dead_letters: AllowsDeadLetters,
    set_fault_injection: fn(bool),
    /// The runs of handlers, if they are recorded.
    pub(crate) journal: Option<HandlerJournal>,
    pub(crate) tasks: Tasks,
    /// The workers of activities, if it is the world of an application.
    pub(super) outside: Option<Rc<OutsideWorld>>,
    pub(super) upgrade: Option<RollingUpgrade>,
    pub(super) net: Rng,
    pub(super) fault_chance: Rng,
    /// Faults drawn for each class, including those that the scenario skips.
    pub events: BTreeMap<&'static str, u64>,
}

/// The phase of a run.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum ExecutorWorldPhase {
    /// Workloads make their setup calls, without faults.
    Setup,
    /// Clients make calls while faults are injected.
    Faults,
    /// No more faults or new calls: the cluster recovers.
    Recovery,
}

#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub struct ExecutorWorldCounts {
    pub events: u64,
    /// Commands and queries of clients.
    pub calls: u64,
    pub faults: u64,
    /// Calls whose outcome is unknown.
    pub unknown: u64,
    /// Executors started.
    pub lives: u64,
    /// Gateways started.
    pub senders: u64,
}

impl ExecutorWorld {
    pub fn new(plan: WorldPlan, look: ObservationOptions, subject: SystemUnderTest) -> Self {
        let seed = plan.seed;
        let shards =
            (0..plan.shards as usize).map(|number| SimulatedShard::new(seed, number)).collect();
        let SystemUnderTest { registry, crews, allows_dead_letters, set_fault_injection } = subject;
        let mut world = Self {
            now: BEGINNING,
            trace: TraceHash::new(look.is_printed),
            timeline: look.is_drawn.then(Timeline::default),
            until: look.until.map(|it| BEGINNING + it),
            is_stopped: false,
            counts: ExecutorWorldCounts::default(),
            violation: None,
            phase: ExecutorWorldPhase::Setup,
            faults: ExecutorFaultRates::none(),
            agenda: EventQueue::default(),
            shards,
            backup: Vec::new(),
            links: LinkHistory::default(),
            stopped_until: BEGINNING,
            gateways: Vec::new(),
            crews,
            calls: BTreeMap::new(),
            repeats: BTreeMap::new(),
            answered: BTreeMap::new(),
            directory: Arc::new(SlotDirectory::even(plan.shards)),
            registry,
            allows_dead_letters,
            set_fault_injection,
            journal: None,
            tasks: Tasks::default(),
            outside: None,
            upgrade: None,
            net: Rng::of(seed, "net"),
            fault_chance: Rng::of(seed, "faults"),
            events: BTreeMap::new(),
            plan,
        };
        for _ in 0..world.plan.gateways {
            let gateway = world.new_gateway();
            world.gateways.push(gateway);
        }
        for shard in 0..world.shards.len() {
            world.begin(shard);
        }
        world
    }

    /// Processes events until none is left or a violation is found.
    pub fn run(&mut self) {
        let retention = self.crews.iter().map(|it| it.workload.retention()).max();
        let deadline = self.now + self.plan.duration + SETTLING_MAX + retention.unwrap_or_default();
        while self.violation.is_none()
            && let Some((at, event)) = self.agenda.take_next()
        {
            if self.until.is_some_and(|until| at > until) {
                self.is_stopped = true;
                return;
            }
            self.now = at;
            self.counts.events += 1;
            if at > deadline || self.counts.events > EVENTS_MAX {
                let what = format!("it does not settle: {}", self.unsettled());
                return self.blame(Oracle::Settling.finds(what));
            }
            self.happen(event);
        }
    }

    pub(super) fn happen(&mut self, event: WorldEvent) {
        if let WorldEvent::Step { shard, seat } = event
            && !self.is_due(shard, seat)
        {
            return;
        }
        event.note(self.now, &mut self.trace);
        match event {
            WorldEvent::Step { shard, seat } => self.step(shard, seat),
            WorldEvent::Completed { shard, seat, completion } => {
                if let Some(life) = self.shards[shard].life(seat) {
                    life.completions.push_back(completion);
                    self.step_soon(shard);
                }
            }
            WorldEvent::Barrier { shard, seat, ticket } => {
                if self.shards[shard].life(seat).is_some() {
                    self.shards[shard].memory.seat(seat).barrier(ticket);
                    self.step_soon(shard);
                }
            }
            WorldEvent::Advance { shard } => self.advance(shard),
            WorldEvent::Arrive(message) => self.arrive(message),
            WorldEvent::Think { crew, client } => self.think(crew, client),
            WorldEvent::Retry { call, attempt } => self.retry(call, attempt),
            WorldEvent::Fault(fault) => self.inject_fault(fault),
            WorldEvent::Restart { shard } => {
                if !self.shards[shard].is_led(self.now) {
                    self.begin(shard);
                }
            }
            WorldEvent::Stop { shard, seat } => {
                self.shards[shard].crash(seat);
                self.look(shard);
            }
            WorldEvent::Recovery => self.recover(),
            WorldEvent::Resume { task } => self.resume_task(task, None),
            WorldEvent::Deploy { shard, is_new } => self.deploy(shard, is_new),
            WorldEvent::Finalize => self.finalize(),
        }
    }

    /// Updates the timeline, if one is recorded.
    pub(super) fn draw(&mut self, work: impl FnOnce(&mut Timeline, Duration)) {
        let now = self.now.since(BEGINNING);
        if let Some(timeline) = &mut self.timeline {
            work(timeline, now);
        }
    }

    /// Records a violation, unless there already is one.
    pub(crate) fn blame(&mut self, finding: Finding) {
        self.violation.get_or_insert(finding);
    }

    pub(super) fn judge(&mut self, result: Result<(), Finding>) {
        if let Err(what) = result {
            self.blame(what);
        }
    }

    pub(super) fn after(&self, duration: Duration) -> Time {
        self.now + duration
    }

    pub(super) fn new_gateway(&mut self) -> CommandIdAllocator {
        self.counts.senders += 1;
        CommandIdAllocator::new(self.counts.senders)
    }

    /// A new executor takes the shard, unless the cluster is stopped.
    pub(super) fn begin(&mut self, shard: usize) {
        if self.now < self.stopped_until {
            return self.agenda.plan(self.stopped_until, WorldEvent::Restart { shard });
        }
        let micros = self.faults.clock_micros;
        let is_wrong = self.faults.clock.is_some();
        let drift = self.fault_chance.below(2 * micros + 1).cast_signed() - micros.cast_signed();
        let knobs = match self.phase {
            ExecutorWorldPhase::Setup => ExecutorLimits::default(),
            ExecutorWorldPhase::Faults | ExecutorWorldPhase::Recovery => self.plan.knobs.clone(),
        };
        self.counts.lives += 1;
        let (registry, release) = self.program_of(shard);
        let setup = ExecutorSetup {
            shard: shard_id(shard),
            incarnation: 1,
            registry,
            directory: self.directory.clone(),
            release,
            chance: self.plan.seed ^ self.counts.lives,
            knobs,
        };
        let seat = self.shards[shard].begin(setup, if is_wrong { drift } else { 0 });
        self.draw(|it, now| {
            let (lane, text) = (format!("shard {shard}"), format!("executor {seat}"));
            it.begin(&lane, now, TimelineCategory::Alive, text.clone());
            it.mark(&lane, now, TimelineCategory::Activation, text);
        });
        self.step_at(shard, seat, self.now);
    }

    fn is_due(&mut self, shard: usize, seat: u32) -> bool {
        let now = self.now;
        let life = self.shards[shard].life(seat).filter(|life| life.step_at == Some(now));
        life.is_some_and(|life| life.step_at.take().is_some())
    }

    fn step(&mut self, shard: usize, seat: u32) {
        let sabotage = match self.phase {
            ExecutorWorldPhase::Faults => self.plan.sabotage,
            ExecutorWorldPhase::Setup | ExecutorWorldPhase::Recovery => Sabotage::None,
        };
        let (outputs, ends) = self.shards[shard].step(seat, self.now, &self.faults, sabotage);
        self.log_runs(shard, seat);
        self.counts.faults += ends.faults;
        for (delay, completion) in ends.late {
            let at = self.after(delay);
            self.agenda.plan(at, WorldEvent::Completed { shard, seat, completion });
        }
        for (delay, ticket) in ends.barriers {
            let at = self.after(delay);
            self.agenda.plan(at, WorldEvent::Barrier { shard, seat, ticket });
        }
        if ends.is_delayed {
            self.plan_advance(shard);
        }
        self.look(shard);
        for output in outputs {
            self.say(shard, seat, output);
        }
        if ends.is_busy {
            self.step_soon(shard);
        }
        let now = self.now;
        if let Some(at) = self.shards[shard].life(seat).and_then(|life| life.wants_step(now)) {
            self.step_at(shard, seat, at);
        }
    }

    /// Handles an output of an executor.
    fn say(&mut self, shard: usize, seat: u32, output: ExecutorOutput) {
        if let ExecutorOutput::Answer { ticket, answer } = output {
            let judged = self.shards[shard].answers(seat, ticket, &answer);
            self.judge(judged);
            self.send(&InFlightMessage::Answer { from: shard, ticket, answer });
        } else if let ExecutorOutput::Envelope { to, envelope } = output {
            self.send(&InFlightMessage::Envelope { from: shard, to: to.0 as usize, envelope });
        } else if let ExecutorOutput::Acknowledge { to, number } = output {
            self.send(&InFlightMessage::Acknowledged { from: shard, to: to.0 as usize, number });
        } else if let ExecutorOutput::Ended = output {
            self.log_fault(format_args!("a leader of shard {shard} steps down"));
            self.shards[shard].crash(seat);
            let at = self.now + self.fault_chance.duration(100..=200_000);
            self.agenda.plan(at, WorldEvent::Restart { shard });
        }
    }

    /// Checks the records that a shard has committed since the last call.
    pub(super) fn look(&mut self, shard: usize) {
        let to = shard_id(shard);
        for record in self.shards[shard].memory.take_history() {
            let judged = self.shards[shard].watch.record(&record, self.allows_dead_letters);
            self.judge(judged);
            self.log(|it| it.commit(to, &record));
            self.links.add(to, record);
        }
        for arrival in self.shards[shard].watch.take_arrivals() {
            let sender = &self.shards[arrival.from.0 as usize].watch;
            let sent_at = sender.sent_at(to, arrival.number);
            if sent_at.is_none_or(|sent_at| sent_at >= arrival.at) {
                let what = format!("{arrival:?} is not later than {sent_at:?}");
                self.blame(Oracle::Links.finds(what));
            }
        }
    }

    /// Schedules a step for each executor of a shard.
    pub(super) fn step_soon(&mut self, shard: usize) {
        let at = self.after(Duration::from_micros(30));
        let seats: Vec<_> = self.shards[shard].lives.iter().map(|life| life.seat).collect();
        for seat in seats {
            self.step_at(shard, seat, at);
        }
    }

    pub(super) fn step_at(&mut self, shard: usize, seat: u32, at: Time) {
        let Some(life) = self.shards[shard].life(seat) else { return };
        if life.step_at.is_none_or(|planned| planned > at) {
            life.step_at = Some(at);
            self.agenda.plan(at, WorldEvent::Step { shard, seat });
        }
    }

    fn plan_advance(&mut self, shard: usize) {
        let at = self.now + self.net.duration(200..=3_000);
        self.agenda.plan(at, WorldEvent::Advance { shard });
    }

    fn advance(&mut self, shard: usize) {
        if self.shards[shard].memory.advance() {
            self.plan_advance(shard);
        }
        self.look(shard);
        self.step_soon(shard);
    }

    /// Starts the fault phase.
    pub(super) fn begin_faults(&mut self) {
        (self.phase, self.faults) = (ExecutorWorldPhase::Faults, self.plan.faults.clone());
        (self.set_fault_injection)(true);
        self.replace_all();
        let end = self.after(self.plan.duration);
        self.agenda.plan(end, WorldEvent::Recovery);
        for fault in ExecutorFault::ALL {
            self.plan_fault(fault);
        }
        for crew in 0..self.crews.len() {
            for client in 0..self.crews[crew].clients {
                self.plan_think(crew, client);
            }
        }
    }

    /// Stops the faults, and starts the recovery phase.
    fn recover(&mut self) {
        (self.phase, self.faults) = (ExecutorWorldPhase::Recovery, ExecutorFaultRates::none());
        (self.set_fault_injection)(false);
        let is_fault = |event: &WorldEvent| {
            matches!(
                event,
                WorldEvent::Fault(_) | WorldEvent::Stop { .. } | WorldEvent::Think { .. }
            )
        };
        self.agenda.forget(is_fault);
        for shard in &mut self.shards {
            shard.cut_until = self.now;
            shard.memory.reads = ReadBehavior::Warm;
        }
        // A new executor reloads its state, which hides bugs in the old one's memory: half of the
        // seeds keep theirs.
        if self.fault_chance.flips() {
            self.replace_all();
        } else {
            self.keep_newest();
        }
        self.begin_repeats();
    }

    /// Stops deposed executors, and starts one for each shard that has none.
    fn keep_newest(&mut self) {
        for shard in 0..self.shards.len() {
            let is_led = self.shards[shard].is_led(self.now);
            let mut seats = self.shards[shard].lives.iter().map(|it| it.seat).collect::<Vec<_>>();
            if is_led {
                seats.pop();
            }
            for seat in seats {
                self.shards[shard].crash(seat);
            }
            self.look(shard);
            if is_led { self.step_soon(shard) } else { self.begin(shard) }
        }
    }

    /// Replaces all executors.
    pub(super) fn replace_all(&mut self) {
        (0..self.shards.len()).for_each(|shard| self.replace(shard));
    }

    /// Replaces the executors of a shard.
    pub(super) fn replace(&mut self, shard: usize) {
        while let Some(seat) = self.shards[shard].newest() {
            self.shards[shard].crash(seat);
        }
        self.shards[shard].memory.completion_order = self.faults.completion_order;
        self.look(shard);
        self.begin(shard);
    }

    /// Describes what has not settled yet; empty when everything has.
    pub(super) fn unsettled(&self) -> String {
        let mut found: Vec<String> = Vec::new();
        for (number, shard) in self.shards.iter().enumerate() {
            let status = shard.lives.last().map(|life| Executor::status(&life.executor));
            let is_quiet = status.as_ref().is_some_and(|it| {
                it.serving && it.in_flight == 0 && it.queued == 0 && it.outbox_bytes == 0
            });
            let is_waiting = status.as_ref().is_some_and(|it| it.wake_ups > 0);
            if !is_quiet || is_waiting {
                found.push(format!("shard {number}: {status:?}"));
            }
        }
        found.extend(self.calls.iter().map(|(id, call)| format!("call {id}: {call:?}")));
        found.truncate(3);
        found.join("; ")
    }
}

/// The id of the shard with this index.
pub(super) fn shard_id(number: usize) -> ShardId {
    ShardId(u32::try_from(number).expect("a few"))
}
