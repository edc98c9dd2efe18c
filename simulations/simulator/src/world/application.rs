//! A seed of an application. Its timers may be due in weeks or never end, and its handlers are recorded.

use std::fmt;
use std::rc::Rc;
use std::time::Duration;

use base::jobs::api::{Counts, QueuePartitionId, ReadPartition};
use cluster::executor::ExecutorLimits;
use entity::Time;
use workload::SettledWorld;
use workload::chance::{Probability, Rng};

use super::cluster::{BEGINNING, ExecutorWorld, ExecutorWorldPhase, shard_id};
use super::event::WorldEvent;
use super::plan::WorldPlan;
use super::shard::ExecutorIncarnation;
use crate::finding::Oracle;
use crate::scenario::Scenario;
use crate::sim::Call;
use crate::sim::journal::HandlerJournal;
use crate::sim::outside::{ATTEMPT_FAULTS, OutsideWorld};

/// Most calls of one workload in one seed.
const CALLS_MAX: u64 = 100;

/// Longest time of faults, in milliseconds. Clients retry for longer, so they learn every outcome.
const FAULTS_MILLIS_MAX: u64 = 30_000;

/// Most events and runs of handlers in one seed. More is a loop.
const WORK_MAX: u64 = 300_000;

/// Timers that may fire after the faults: this many, and [`TIMERS_CHAINED`] for each that was pending.
const TIMERS_MIN: usize = 200;
const TIMERS_CHAINED: usize = 4;

/// Most leaps to the last timer at the end of a seed. Each lets the jobs that wait behind periodic timers try again.
const LEAPS_MAX: usize = 12;

/// A task whose pause ends within this time counts as busy. Attempts without faults take less.
const PAUSE_BUSY: Duration = Duration::from_millis(100);

/// The class of faults that stops the whole cluster until a timer is due.
const OUTAGE: &str = "outage";

/// Probability of an outage after a call.
const OUTAGE_ODDS: Probability = Probability(80_000);

/// Earlier timers are reached without an outage.
const OUTAGE_MIN: Duration = Duration::from_secs(10);
const OUTAGE_MAX: Duration = Duration::from_hours(24 * 400);

/// Later timers count as "never".
const HORIZON: Duration = Duration::from_hours(24 * 365 * 100);

/// The faults and the load of a seed, spelled out so that they can be shrunk.
pub(crate) fn scenario(seed: u64, has_outages: bool, has_activities: bool) -> Scenario {
    let mut chance = Rng::of(seed, "application");
    let mut faults = plan(seed, &Scenario::default()).faults.on;
    // Its clients would not learn their outcomes.
    faults.remove("gateway-crash");
    faults.extend((chance.flips() && has_outages).then_some(OUTAGE));
    let mut swarm = Rng::of(seed, "attempts");
    faults.extend(ATTEMPT_FAULTS.into_iter().filter(|_| swarm.flips() && has_activities));
    Scenario {
        faults: Some(faults.into_iter().map(str::to_owned).collect()),
        lasting: Some(chance.magnitude(2_000..=FAULTS_MILLIS_MAX)),
        operations: Some(CALLS_MAX),
        ..Scenario::default()
    }
}

/// The plan of a seed. All commands have an `Idempotency-Key`.
pub(crate) fn plan(seed: u64, scenario: &Scenario) -> WorldPlan {
    let plan = WorldPlan::draw(seed, scenario, &mut Rng::of(seed, "plan"));
    // Other small limits test the executor alone.
    let knobs = ExecutorLimits { live_max: plan.knobs.live_max, ..ExecutorLimits::default() };
    WorldPlan {
        knobs,
        keyed: Probability(1_000_000),
        calls_max: plan.calls_max.min(CALLS_MAX),
        ..plan
    }
}

impl ExecutorWorld {
    /// Makes the calls of the setup, runs the workloads under faults, and comes to rest.
    pub(crate) fn run_application(&mut self, outside: &Rc<OutsideWorld>, setup: &[Call]) {
        self.outside = Some(outside.clone());
        self.run_task(outside.clone().open_queues());
        for call in setup {
            let (gateway, port, call) =
                (outside.gateway.clone(), self.tasks.port.clone(), call.clone());
            self.run_task(async move {
                if !gateway.send(call).await {
                    port.fail(Oracle::Load.finds("a call of the setup was refused"));
                }
            });
        }
        self.log(HandlerJournal::end_setup);
        outside.has_faults.set(true);
        self.run_faults();
        if self.violation.is_some() {
            return;
        }
        self.log_fault(format_args!("all shards restart, and the faults of the cluster end"));
        self.replace_all();
        self.fire_timers();
        outside.has_faults.set(false);
        // Periodic timers may have used up the budget before a distant one was reached.
        for _ in 0..LEAPS_MAX {
            let timers = self.timers_beyond(Duration::ZERO).into_iter();
            let Some(last) = timers.chain(self.agenda.pauses()).max() else { break };
            self.outage(last);
            self.fire_timers();
            if self.unfinished_work().is_none() && self.agenda.pauses().next().is_none() {
                break;
            }
        }
        if let Some(what) = self.unfinished_work() {
            self.blame(Oracle::Settling.finds(what));
        }
    }

    /// Runs a task to its end, and until all that it has caused is done.
    fn run_task(&mut self, task: impl Future<Output = ()> + 'static) {
        let task = self.start_task(Box::pin(task));
        self.run_until(|it| !it.tasks.is_waiting(task) && it.is_idle());
    }

    /// Describes a message, a parked run or the job of an activity that is left, unless the seed has failed already.
    fn unfinished_work(&mut self) -> Option<String> {
        let journal = self.journal.as_ref().filter(|_| self.violation.is_none())?;
        if !self.is_idle() {
            return Some(format!("the cluster is stuck: {}", self.unsettled()));
        }
        if let Some(parked) = journal.parked.values().next() {
            return Some(parked.clone());
        }
        journal.activity_partitions.clone().iter().find_map(|it| self.jobs_left(it))
    }

    fn jobs_left(&mut self, partition: &QueuePartitionId) -> Option<String> {
        let view = SettledWorld::of(self).ask(partition, &ReadPartition {});
        let Counts { ready, blocked, delayed, running, .. } = match view {
            Ok(view) => view.counts,
            Err(failure) => return Some(failure),
        };
        let count = ready + blocked + delayed + running;
        (count > 0).then(|| format!("{count} jobs of {} do not end", partition.queue()))
    }

    /// Lets workers take the jobs that have become ready, and starts all other new tasks.
    fn start_tasks(&mut self) {
        if let Some((journal, outside)) = self.journal.as_mut().zip(self.outside.as_ref()) {
            for partition in journal.announced.drain(..) {
                self.tasks.port.spawn(outside.clone().take_jobs(partition));
            }
        }
        self.start_spawned_tasks();
    }

    fn run_faults(&mut self) {
        self.begin_faults();
        self.plan_upgrade();
        let has_outages = self.plan.scenario.has(OUTAGE, false);
        let mut chance = Rng::of(self.plan.seed, OUTAGE);
        while self.phase == ExecutorWorldPhase::Faults && self.violation.is_none() {
            // Right after a reply its messages are in flight, and no idempotency key is needed any more.
            let before = self.counts.calls;
            self.run_until(|it| {
                it.phase != ExecutorWorldPhase::Faults
                    || (it.counts.calls > before && it.calls.is_empty())
            });
            if has_outages && self.phase == ExecutorWorldPhase::Faults && chance.hits(OUTAGE_ODDS) {
                let timers = self.timers_beyond(OUTAGE_MIN);
                if !timers.is_empty() {
                    self.outage(*chance.pick(&timers) + chance.duration(0..=5_000_000));
                }
            }
        }
    }

    /// Runs until no timer is left, or the cluster is idle after many of them.
    fn fire_timers(&mut self) {
        self.run_until(Self::is_idle);
        let fired = |world: &Self| world.journal.as_ref().map_or(0, |it| it.timers_fired);
        let lives = self.shards.iter().flat_map(|it| &it.lives);
        let pending: usize = lives.map(|it| it.executor.status().wake_ups).sum();
        let budget = fired(self) + TIMERS_MIN + TIMERS_CHAINED * pending;
        self.run_until(|it| fired(it) >= budget && it.is_idle());
    }

    fn run_until(&mut self, is_done: impl Fn(&Self) -> bool) {
        let horizon = BEGINNING + HORIZON;
        self.start_tasks();
        while self.violation.is_none()
            && !is_done(self)
            && let Some((at, event)) = self.agenda.take_next()
        {
            if at > horizon && self.phase != ExecutorWorldPhase::Faults {
                return;
            }
            self.now = at;
            self.counts.events += 1;
            self.happen(event);
            self.start_tasks();
            let runs = self.journal.as_ref().map_or(0, |it| it.runs.len());
            if self.counts.events + runs as u64 > WORK_MAX {
                let what =
                    "the cluster does not come to rest: entities may be sending messages in a loop";
                self.blame(Oracle::Settling.finds(what));
            }
        }
    }

    /// Whether no call, message, attempt or due timer is left, so that queries see one consistent state.
    fn is_idle(&self) -> bool {
        let is_idle = |ExecutorIncarnation { executor, .. }: &ExecutorIncarnation| {
            !executor.has_work() && executor.next_step().is_none_or(|it| it > self.now) && {
                let it = executor.status();
                it.serving && it.in_flight == 0 && it.queued == 0 && it.outbox_bytes == 0
            }
        };
        self.calls.is_empty()
            && self.shards.iter().all(|it| it.lives.last().is_some_and(is_idle))
            && self.agenda.pauses().next().is_none_or(|it| it > self.now + PAUSE_BUSY)
    }

    /// The times of the timers that are due in more than `delay`, within the reach of an outage.
    fn timers_beyond(&self, delay: Duration) -> Vec<Time> {
        let timers =
            self.journal.iter().flat_map(HandlerJournal::steps).flat_map(|it| &it.output.wake_ups);
        timers
            .map(|it| it.at)
            .filter(|it| self.now + delay < *it && *it < self.now + OUTAGE_MAX)
            .collect()
    }

    /// Stops all shards, loses what is on the network, and starts them at a later time.
    fn outage(&mut self, until: Time) {
        if self.violation.is_some() {
            return;
        }
        self.stop_all();
        self.log_fault(format_args!("the whole cluster is down until {until}"));
        self.agenda.forget(|it| matches!(it, WorldEvent::Arrive(_) | WorldEvent::Step { .. }));
        self.agenda.postpone(self.now, until);
        self.now = until;
        self.replace_all();
    }

    /// Writes to the journal, if there is one.
    pub(super) fn log(&mut self, write: impl FnOnce(&mut HandlerJournal)) {
        let Some(journal) = &mut self.journal else { return };
        write(journal);
        if let Some(finding) = journal.violation.take() {
            self.blame(finding);
        }
    }

    pub(super) fn log_fault(&mut self, what: fmt::Arguments<'_>) {
        let now = self.now;
        self.log(|it| it.note(now, format_args!("fault: {what}")));
    }

    /// Records the handlers that an executor has just run.
    pub(super) fn log_runs(&mut self, shard: usize, seat: u32) {
        if let Some(journal) = &mut self.journal
            && let Some(life) = self.shards[shard].life(seat)
        {
            journal.collect(shard_id(shard), || life.executor.status().activation);
            self.violation = self.violation.take().or(journal.violation.take());
        }
    }
}
