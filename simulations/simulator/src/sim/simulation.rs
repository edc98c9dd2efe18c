//! The builder of a simulation: runs its seeds, and reports the first failure.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::ops::Range;
use std::rc::Rc;
use std::time::{Duration, Instant};
use std::{env, thread};

use entity::activity::Failure;
use entity::registry::EncodedOutcome;
use entity::{Activity, Caller, Kind, Service, Setting};
use workload::model::{Model, workload_of};
use workload::{CallOutcome, Violation, Workload, holds};

use super::call::{CallTarget, SimulatedGateway};
use super::journal::{HandlerJournal, STEPS_SHOWN, catch};
use super::outside::{OutsideModels, OutsideWorld, StandIn};
use super::services::{RecordedRegistry, SimulatedServices};
use super::{Call, History, Rng, SettledCluster, SimulatedAttempt};
use crate::crew::WorkloadDriver;
use crate::finding::{Finding, Oracle};
use crate::scenario::Scenario;
use crate::shrink::Shrinker;
use crate::world::application;
use crate::world::cluster::ExecutorWorld;
use crate::world::setup::{ObservationOptions, SystemUnderTest};
use crate::world::tasks::Tasks;
use crate::world::upgrade::RollingUpgrade;

/// The environment variable that replaces the seeds of a test: `7`, or `0..10000`.
const SEED_VARIABLE: &str = "ROOST_SEED";

/// Most steps that are shown when one seed runs alone.
const STEPS_REPLAYED: usize = 2_000;

/// Most runs that shrinking takes. The time is never reached, so a replay shrinks in the same way.
const SHRINK_RUNS_MAX: u64 = 60;
const SHRINK_TIME_MAX: Duration = Duration::from_hours(24);

/// A simulation with more refusals and no accepted command tests nothing.
const REFUSALS_MAX: usize = 200;

/// Real time before a seed is repeated, so that a clock of whole seconds shows another value.
const REPEAT_AFTER: Duration = Duration::from_secs(1);

pub(super) type NextCall = dyn Fn(&mut Rng, &History) -> Call;
type Invariant = dyn Fn(&mut SettledCluster<'_>, &History);

/// A test of services under crashes, partitions and lost messages. See the [module](super) for an example.
///
/// Each seed makes a cluster of one to six shards, runs the workloads under faults, lets messages arrive and timers
/// fire, and checks the invariants. A seed also fails if a handler panics, exceeds a limit or is not deterministic, if
/// a message becomes a dead letter, and if the run of a workflow is parked.
#[must_use = "a simulation does nothing until `run` is called"]
pub struct Simulation {
    services: SimulatedServices,
    seeds: Range<u64>,
    pub(super) setup: Vec<Call>,
    pub(super) workloads: Vec<Rc<NextCall>>,
    pub(super) models: Vec<fn() -> Box<dyn Workload>>,
    pub(super) invariants: Vec<(&'static str, Box<Invariant>)>,
    pub(super) may_refuse: Vec<u16>,
    stand_ins: Vec<Rc<StandIn>>,
}

impl Simulation {
    /// Simulates a service, together with job queues and sagas.
    pub fn new(service: impl FnOnce() -> Service) -> Self {
        let (setup, workloads, models, invariants, may_refuse, stand_ins) = Default::default();
        let mut services = SimulatedServices::new(service());
        services.has_expiry = false;
        Self {
            services,
            seeds: 0..100,
            setup,
            workloads,
            models,
            invariants,
            may_refuse,
            stand_ins,
        }
    }

    /// Adds another service.
    pub fn service(mut self, service: impl FnOnce() -> Service) -> Self {
        self.services.add(service());
        self
    }

    /// Changes a setting. Panics if the value is out of its range.
    #[track_caller]
    pub fn setting<S: Setting>(mut self, value: u64) -> Self {
        self.services.set::<S>(value);
        self
    }

    /// Adds a call that is made before the faults begin. These calls are made in order, and must not be refused.
    pub fn setup(mut self, call: Call) -> Self {
        self.setup.push(call);
        self
    }

    /// Adds three concurrent clients, which make up to 100 calls together.
    ///
    /// `next` draws a call. The history has the calls that are answered so far, with the ids that they returned.
    pub fn workload(mut self, next: impl Fn(&mut Rng, &History) -> Call + 'static) -> Self {
        self.workloads.push(Rc::new(next));
        self
    }

    /// Gives an activity a stand-in, which takes the place of its function. It replaces an earlier one.
    ///
    /// The stand-in gets a model of the outside world, the input, the attempt and random numbers. Each seed makes one
    /// model of each type, which all stand-ins share and [invariants read](SettledCluster::outside). Results get lost,
    /// attempts come late and overlap, and the service is down at times.
    pub fn activity<A: Activity, M: Default + 'static>(
        mut self,
        stand_in: impl Fn(&mut M, A, &mut SimulatedAttempt, &mut Rng) -> Result<A::Output, Failure>
        + 'static,
    ) -> Self {
        self.stand_ins.retain(|it| it.activity.name != A::NAME);
        self.stand_ins.push(Rc::new(StandIn::new(stand_in)));
        self
    }

    /// Makes each seed a rolling upgrade from `release` to the next one. `service` is the earlier version of the
    /// service with its name; call it once for each service that has changed.
    ///
    /// The setup runs on the previous program. During the faults the shards get the new one, some go back and forth,
    /// and the release is finalized. Clients hold back the calls that the previous program cannot read until then.
    #[track_caller]
    pub fn upgrade_from(mut self, service: impl FnOnce() -> Service, release: u16) -> Self {
        self.services.add_previous(service(), release);
        self
    }

    /// Lets `keep` and `expire_after` delete entities. Without it they stay, so that invariants can read them.
    pub fn with_expiry(mut self) -> Self {
        self.services.has_expiry = true;
        self
    }

    /// Adds an invariant, which is checked at the end of each seed. A panic, as of `assert!`, is a violation.
    pub fn invariant(
        mut self,
        name: &'static str,
        check: impl Fn(&mut SettledCluster<'_>, &History) + 'static,
    ) -> Self {
        self.invariants.push((name, Box::new(check)));
        self
    }

    /// Adds a workload whose history must be linearizable to a sequential model.
    ///
    /// No other call may change the entities of the model. A simulation with a model has no outages.
    pub fn model<M: Model>(mut self) -> Self {
        self.models.push(workload_of::<M>);
        self
    }

    /// Lets the entities of a kind refuse messages and timers, which then become dead letters.
    pub fn allow_dead_letters<K: Kind>(mut self) -> Self {
        self.may_refuse.push(K::TAG);
        self
    }

    /// Sets the seeds; the default is `0..100`. The environment variable `ROOST_SEED` overrides them.
    pub fn seeds(mut self, seeds: Range<u64>) -> Self {
        self.seeds = seeds;
        self
    }

    /// Runs all seeds, and the first one again to check that it is deterministic.
    ///
    /// # Panics
    ///
    /// At the first seed that fails, with the violation, the steps that led there, and the command that replays it.
    #[track_caller]
    pub fn run(self) {
        if let Err(failure) = self.try_run() {
            panic!("{failure}");
        }
    }

    #[expect(clippy::disallowed_methods, reason = "exposes handlers that read the real clock")]
    fn try_run(&self) -> Result<(), String> {
        if self.workloads.is_empty() && self.models.is_empty() {
            return Err("the simulation has no workload; add one with `.workload(..)`".to_owned());
        }
        let chosen = env::var_os(SEED_VARIABLE).map(|it| parse_seeds(&it.to_string_lossy()));
        let seeds = chosen.transpose()?.unwrap_or(self.seeds.clone());
        if seeds.is_empty() {
            return Err(format!("the range of seeds {seeds:?} is empty"));
        }
        let shown = if seeds.end - seeds.start == 1 { STEPS_REPLAYED } else { STEPS_SHOWN };
        let program = self.services.programs();
        let program = program.map_err(|it| format!("the upgrade would be refused: {it}"))?;
        let scenario =
            |seed| application::scenario(seed, self.models.is_empty(), !self.stand_ins.is_empty());
        let run = |seed| self.run_seed(&program, seed, &scenario(seed));

        let (mut commands, mut is_any_accepted) = (0, false);
        let mut reports = seeds.map(|seed| {
            let report = run(seed);
            let history = report.journal.history.borrow();
            for (call, outcome) in &history.calls[history.setup_calls..] {
                commands += usize::from(call.is_command);
                is_any_accepted |= call.is_command && matches!(outcome, EncodedOutcome::Reply(_));
            }
            drop(history);
            (seed, report, Instant::now())
        });
        let first = reports.next().expect("the range is not empty");
        let (seed, mut report, ended) = match first.1.violation {
            Some(_) => first,
            None => reports.find(|it| it.1.violation.is_some()).unwrap_or(first),
        };
        if oracle(&report) != Some(Oracle::Determinism) {
            thread::sleep(REPEAT_AFTER.saturating_sub(ended.elapsed()));
            let divergence = report.journal.divergence(&run(seed).journal);
            report.violation =
                divergence.map(|it| Oracle::Determinism.finds(it)).or(report.violation);
        }
        let report = self.shrunk(&program, seed, scenario(seed), &report).unwrap_or(report);
        let steps = report.journal.show(shown);
        let Some(violation) = report.violation else {
            return holds(is_any_accepted || commands <= REFUSALS_MAX, || {
                let advice = "It may need `.setup(..)`, or another caller with `.by(..)`.";
                format!("all {commands} commands of the workload were refused. {advice}\n\n{steps}")
            });
        };
        Err(format!(
            "seed {seed} failed: {}\n\n{steps}\n\nReplay: {}",
            violation.wrong,
            replay(seed)
        ))
    }

    /// Repeats a failure with fewer faults and calls. Those that do not repeat or do not end are not shrunk.
    fn shrunk(
        &self,
        program: &RecordedRegistry,
        seed: u64,
        scenario: Scenario,
        failure: &SeedReport,
    ) -> Option<SeedReport> {
        let wanted =
            oracle(failure).filter(|it| ![Oracle::Determinism, Oracle::Settling].contains(it))?;
        let trial = |scenario: &Scenario| {
            let report = self.run_seed(program, seed, scenario);
            (oracle(&report), report.faults)
        };
        let mut shrinking = Shrinker::of(scenario, &trial, SHRINK_TIME_MAX, SHRINK_RUNS_MAX)?;
        let report = self.run_seed(program, seed, shrinking.shrink());
        (oracle(&report) == Some(wanted)).then_some(report)
    }
}

fn oracle(report: &SeedReport) -> Option<Oracle> {
    report.violation.as_ref().map(|it| it.oracle)
}

fn parse_seeds(text: &str) -> Result<Range<u64>, String> {
    let number = |it: &str| it.parse::<u64>().ok();
    let bounds = match text.split_once("..") {
        Some((start, end)) => number(start).zip(number(end)),
        None => number(text).and_then(|it| Some((it, it.checked_add(1)?))),
    };
    bounds.map(|(start, end)| start..end).ok_or_else(|| {
        format!(
            "{SEED_VARIABLE} must be a number such as 7 or a range such as 0..1000, but is {text:?}"
        )
    })
}

/// The command that runs one seed of this test. The test harness names each thread after its test.
fn replay(seed: u64) -> String {
    let mut words = vec![format!("{SEED_VARIABLE}={seed} cargo test")];
    words.extend(thread::current().name().filter(|it| *it != "main").map(str::to_owned));
    words.extend(env::var_os("CARGO_PKG_NAME").map(|it| format!("-p {}", it.display())));
    words.join(" ")
}

/// Concurrent clients of each workload.
const CLIENTS: usize = 3;

/// The result of a seed.
pub(super) struct SeedReport {
    pub(super) violation: Option<Finding>,
    /// The number of faults of each class.
    pub(super) faults: BTreeMap<&'static str, u64>,
    pub(super) journal: HandlerJournal,
}

impl Simulation {
    fn run_seed(&self, program: &RecordedRegistry, seed: u64, scenario: &Scenario) -> SeedReport {
        let mut journal = HandlerJournal::new(program, Some(self.may_refuse.clone()));
        journal.forbids_parking = true;
        let (history, tasks) = (journal.history.clone(), Tasks::default());
        let gateway = Rc::new(SimulatedGateway {
            port: tasks.port.clone(),
            history: history.clone(),
            rng: RefCell::new(Rng::of(seed, "operations")),
        });
        let clients = self.workloads.iter().enumerate().map(|(crew, next)| -> Box<dyn Workload> {
            Box::new(CallWorkload { crew, next: next.clone(), gateway: gateway.clone() })
        });
        let workloads = clients.chain(self.models.iter().map(|make| make()));
        let crews = workloads.enumerate().map(|(number, workload)| {
            let mut crew = WorkloadDriver::new("workload", seed, workload).limited(scenario);
            crew.chance = Rng::of(seed, &format!("workload {number}"));
            crew
        });
        let subject = SystemUnderTest {
            registry: program.registry.clone(),
            crews: crews.collect(),
            // The journal checks them.
            allows_dead_letters: |_| true,
            set_fault_injection: |_| {},
        };
        let mut world = ExecutorWorld::new(
            application::plan(seed, scenario),
            ObservationOptions::default(),
            subject,
        );
        (world.journal, world.tasks) = (Some(journal), tasks);
        if let Some(previous) = &program.previous {
            world.begin_with(RollingUpgrade::new(previous.clone()));
        }
        let outside = Rc::new(OutsideWorld::new(&self.stand_ins, gateway, seed, scenario));
        let ran = catch(|| {
            world.run_application(&outside, &self.setup);
            if world.violation.is_none() {
                self.check(&mut world, &outside.models.borrow(), &history.borrow());
            }
        });
        if let Err(panic) = ran {
            world.blame(Oracle::Panic.finds(format!("a panic outside of handlers: {panic}")));
        }
        SeedReport {
            violation: world.violation,
            faults: world.events,
            journal: world.journal.expect("set above"),
        }
    }

    fn check(&self, world: &mut ExecutorWorld, models: &OutsideModels, history: &History) {
        world.check_workloads();
        if let Some(it) = world.violation.as_mut().filter(|it| it.oracle.workload().is_some()) {
            it.wrong = it.wrong.clone().of("the history is not linearizable to the model");
        }
        for (name, invariant) in &self.invariants {
            let mut view = SettledCluster { world, models, caller: Caller::Operator };
            if let Err(panic) = catch(|| invariant(&mut view, history)) {
                world.blame(
                    Oracle::Workload(name)
                        .finds(format!("invariant {name:?} is violated: {panic}")),
                );
            }
        }
    }
}

/// A workload that only makes calls. The journal keeps their outcomes, and invariants check them.
struct CallWorkload {
    /// Its index among the workloads.
    crew: usize,
    next: Rc<NextCall>,
    gateway: Rc<SimulatedGateway>,
}

impl Workload for CallWorkload {
    fn clients(&self) -> usize {
        CLIENTS
    }

    fn next(&mut self, client: usize, rng: &mut Rng) -> Option<workload::Call> {
        let call = (self.next)(rng, &self.gateway.history.borrow());
        if let CallTarget::Entity(call) = call.0 {
            return Some(call);
        }
        let (crew, gateway) = (self.crew, self.gateway.clone());
        self.gateway.port.spawn(async move {
            gateway.send(call).await;
            gateway.port.release_client(crew, client);
        });
        None
    }

    fn learn(&mut self, _: usize, _: &CallOutcome) -> Result<(), String> {
        Ok(())
    }

    fn check(&mut self, _: &mut workload::SettledWorld<'_>) -> Result<(), Violation> {
        Ok(())
    }
}
