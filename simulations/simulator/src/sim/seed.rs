//! One seed of a simulation, from its setup to its invariants.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

use entity::Caller;
use workload::{Call, Done, Workload, Wrong};

use super::journal::HandlerJournal;
use super::panics::catch;
use super::services::RecordedRegistry;
use super::simulation::NextCall;
use super::{History, Rng, Simulation, View};
use crate::crew::WorkloadDriver;
use crate::finding::{Finding, Oracle};
use crate::scenario::Scenario;
use crate::world::application;
use crate::world::cluster::ExecutorWorld;
use crate::world::setup::{ObservationOptions, SystemUnderTest};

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
    pub(super) fn run_seed(
        &self,
        program: &RecordedRegistry,
        seed: u64,
        scenario: &Scenario,
    ) -> SeedReport {
        let journal = HandlerJournal::new(program, Some(self.may_refuse.clone()));
        let history = journal.history.clone();
        let clients = self.workloads.iter().map(|next| -> Box<dyn Workload> {
            Box::new(CallWorkload { next: next.clone(), history: history.clone() })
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
            stir: |_| {},
        };
        let mut world = ExecutorWorld::new(
            application::plan(seed, scenario),
            ObservationOptions::default(),
            subject,
        );
        world.journal = Some(journal);
        let ran = catch(|| {
            world.run_application(&self.setup);
            if world.violation.is_none() {
                self.check(&mut world, &history.borrow());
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

    fn check(&self, world: &mut ExecutorWorld, history: &History) {
        world.check_workloads();
        if let Some(it) = world.violation.as_mut().filter(|it| it.oracle.workload().is_some()) {
            it.wrong = it.wrong.clone().of("the history is not linearizable to the model");
        }
        for (name, invariant) in &self.invariants {
            let mut view = View { world, caller: Caller::Operator };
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
    next: Rc<NextCall>,
    history: Rc<RefCell<History>>,
}

impl Workload for CallWorkload {
    fn clients(&self) -> usize {
        CLIENTS
    }

    fn next(&mut self, _: usize, rng: &mut Rng) -> Option<Call> {
        Some((self.next)(rng, &self.history.borrow()))
    }

    fn learn(&mut self, _: usize, _: &Done) -> Result<(), String> {
        Ok(())
    }

    fn check(&mut self, _: &mut workload::View<'_>) -> Result<(), Wrong> {
        Ok(())
    }
}
