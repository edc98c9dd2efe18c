//! A cluster for unit tests: typed calls, virtual time and no faults.

use std::time::Duration;

use base::jobs::api::{
    ChangeQueue, Ending, Finish, FinishedJob, OpenQueue, QueueId, QueueOwnerId, QueueSettings,
    ReadQueue, Take, TakenJob,
};
use cluster::request::ShardResponse;
use cluster::slots::ShardId;
use entity::operation::{OperationStep, StepResponse};
use entity::registry::EncodedOutcome;
use entity::system::SystemCommand;
use entity::{Caller, Command, Event, Id, Kind, Operation, Problem, Query, Service, Setting, Time};
use workload::{Call, QueryBackend};

use super::Rng;
use super::history::{key, result, value};
use super::journal::{HandlerJournal, STEPS_SHOWN};
use super::services::SimulatedServices;
use super::steps::system_command;
use crate::single_shard::SingleShard;

/// Virtual time that a command takes.
const COMMAND_DURATION: Duration = Duration::from_millis(1);

/// Most attempts in one [`TestCluster::run_jobs`]. More is a loop.
const ATTEMPTS_MAX: usize = 10_000;

/// A cluster in memory for unit tests. See the [module](super) for an example.
///
/// Each method returns when all messages that it caused have been handled, the steps of sagas included. The clock
/// starts on 1 January 2026, and each command takes a millisecond. A handler that panics, exceeds a limit or is not
/// deterministic fails the test.
pub struct TestCluster {
    services: SimulatedServices,
    shard: SingleShard,
    pub(super) journal: HandlerJournal,
    pub(super) caller: Caller,
    pub(super) rng: Rng,
}

impl TestCluster {
    /// Starts a cluster with a service, job queues and sagas.
    pub fn new(service: impl FnOnce() -> Service) -> Self {
        Self::of(SimulatedServices::new(service()))
    }

    /// Adds another service. Panics after the first call.
    #[must_use]
    #[track_caller]
    pub fn service(mut self, service: impl FnOnce() -> Service) -> Self {
        self.services.add(service());
        self.rebuilt()
    }

    /// Changes a setting. Panics after the first call, or if the value is out of its range.
    #[must_use]
    #[track_caller]
    pub fn setting<S: Setting>(mut self, value: u64) -> Self {
        self.services.set::<S>(value);
        self.rebuilt()
    }

    /// Makes the following calls as `caller`. The default is [`Caller::Operator`].
    pub fn act_as(&mut self, caller: Caller) {
        self.caller = caller;
    }

    /// Sends a command to an entity.
    ///
    /// # Errors
    ///
    /// The entity's refusal.
    #[track_caller]
    pub fn call<C: Command>(
        &mut self,
        key: &<C::Kind as Kind>::Key,
        command: &C,
    ) -> Result<C::Reply, C::Error> {
        result(&self.send(&Call::command(key, command).by(self.caller.clone())))
    }

    /// Sends a query to an entity.
    ///
    /// # Errors
    ///
    /// The entity's refusal.
    #[track_caller]
    pub fn ask<Q: Query>(
        &mut self,
        key: &<Q::Kind as Kind>::Key,
        query: &Q,
    ) -> Result<Q::Reply, Q::Error> {
        result(&self.send(&Call::query(key, query).by(self.caller.clone())))
    }

    /// Runs an operation. Panics if it needs a real node: for passwords, signatures or the search index.
    ///
    /// # Errors
    ///
    /// The problem that a client would get.
    #[track_caller]
    pub fn perform<O: Operation>(&mut self, operation: &O) -> Result<O::Reply, Problem> {
        let caller = self.caller.clone();
        let ran = workload::SettledWorld::of(&mut TestGateway(self))
            .run_or_refusal(&caller, async |cx| operation.run(&cx).await);
        let (outcome, gathered) = ran.expect("the operation cannot run in a test cluster");
        for command in gathered {
            self.send(&Call::of(command.request(), &Caller::Anyone, true));
        }
        outcome
    }

    /// Lets virtual time pass. Each timer fires at its time.
    #[track_caller]
    pub fn advance(&mut self, duration: Duration) {
        self.shard.pass(duration);
        self.check();
    }

    /// The virtual time.
    pub fn now(&self) -> Time {
        self.shard.now
    }

    /// Crashes and restarts the cluster: entities are loaded from their stored form, and ephemeral ones start empty.
    #[track_caller]
    pub fn restart(&mut self) {
        self.journal.note(self.shard.now, format_args!("fault: the cluster restarts"));
        self.shard.restart();
        self.check();
    }

    /// Lists all messages and calls of one type that entities, workflows and sagas have sent so far, each with the key of
    /// its receiver.
    pub fn messages<C: Command>(&self) -> Vec<(<C::Kind as Kind>::Key, C)> {
        let calls = self.journal.steps().map(|it| &it.call);
        let messages = calls.filter(|it| matches!(it.caller, Caller::Entity(_)));
        let wanted = messages.filter(|it| it.to.kind == C::Kind::TAG).filter_map(|it| {
            let command =
                match system_command(it.tag, &it.body).and_then(SystemCommand::into_request) {
                    Some((request, is_query)) => {
                        (request.tag == C::TAG && !is_query).then(|| value(&request.body))
                    }
                    None => (it.tag == C::TAG).then(|| value(&it.body)),
                };
            Some((key::<C::Kind>(&it.to.key), command?))
        });
        wanted.collect()
    }

    /// Lists all events of one type that were published so far.
    pub fn events<E: Event>(&self) -> Vec<E> {
        let events = self.journal.steps().flat_map(|it| &it.output.events);
        events.filter(|it| it.0 == E::TAG).map(|it| value(&it.1)).collect()
    }

    /// Describes the messages and timers that were refused so far.
    pub fn dead_letters(&self) -> Vec<String> {
        self.journal.dead_letters.clone()
    }

    /// Runs the jobs of a queue until none is ready, and returns the number of attempts.
    ///
    /// `worker` stands in for the real one. A job that failed is ready again once [`advance`](Self::advance) has let
    /// its back-off pass.
    #[track_caller]
    pub fn run_jobs(
        &mut self,
        queue: &str,
        mut worker: impl FnMut(&mut Self, &TakenJob) -> Ending,
    ) -> usize {
        let queue: QueueId = queue.parse().expect("the name of a queue is `service.queue`");
        let take = Take { limit: 1, lease_seconds: None, worker: None, is_group_whole: false };
        let mut attempts = 0;
        loop {
            let before = attempts;
            for partition in queue.partitions() {
                for job in self.call(&partition, &take).expect("the queue must exist").jobs {
                    attempts += 1;
                    assert!(attempts <= ATTEMPTS_MAX, "the queue does not become empty");
                    let ending = worker(self, &job);
                    let jobs = vec![FinishedJob { lease: job.lease, ending, checkpoint: None }];
                    self.call(&partition, &Finish { jobs })
                        .expect("one lease is within the limits");
                }
            }
            if attempts == before {
                return attempts;
            }
        }
    }

    /// Gives a queue its settings, as its worker does at its start.
    #[track_caller]
    pub(super) fn open_queue(&mut self, queue: &QueueId, settings: QueueSettings) {
        if self
            .ask(&QueueOwnerId::SYSTEM, &ReadQueue { queue: queue.clone() })
            .is_ok_and(|it| it.settings == settings)
        {
            return;
        }
        let (queue, labels) = (queue.clone(), Vec::new());
        let open =
            OpenQueue { queue: queue.clone(), settings: settings.clone(), labels: labels.clone() };
        if self.call(&QueueOwnerId::SYSTEM, &open).is_err() {
            let change = ChangeQueue { queue, settings, labels };
            self.call(&QueueOwnerId::SYSTEM, &change).expect("the settings are valid");
        }
    }

    fn of(services: SimulatedServices) -> Self {
        let program = services.program();
        let (journal, shard) =
            (HandlerJournal::new(&program, None), SingleShard::new(program.registry));
        Self { services, shard, journal, caller: Caller::Operator, rng: Rng::of(0, "operations") }
    }

    #[track_caller]
    fn rebuilt(self) -> Self {
        assert!(self.journal.runs.is_empty(), "add services and settings before the first call");
        let mut cluster = Self { caller: self.caller, ..Self::of(self.services) };
        cluster.shard.now = self.shard.now;
        cluster
    }

    #[track_caller]
    pub(super) fn send(&mut self, call: &Call) -> EncodedOutcome {
        let answer = self.shard.send(call.clone());
        self.shard.acknowledge();
        self.advance(if call.is_command { COMMAND_DURATION } else { Duration::ZERO });
        match answer {
            ShardResponse::Outcome(outcome) => outcome,
            ShardResponse::Failure(failure) => {
                panic!(
                    "{}\n\n{}",
                    self.journal.explain(call, &failure),
                    self.journal.show(STEPS_SHOWN)
                )
            }
        }
    }

    #[track_caller]
    fn check(&mut self) {
        self.journal.collect(ShardId(0), || self.shard.status().activation);
        for record in self.shard.take_records() {
            self.journal.commit(ShardId(0), &record);
        }
        if let Some(violation) = self.journal.violation.take() {
            panic!("{}\n\n{}", violation.wrong, self.journal.show(STEPS_SHOWN));
        }
    }
}

/// Performs the steps of an operation.
struct TestGateway<'a>(&'a mut TestCluster);

impl QueryBackend for TestGateway<'_> {
    fn answer(&mut self, call: Call) -> Result<EncodedOutcome, String> {
        Ok(self.0.send(&call))
    }

    fn is_at_rest(&self) -> bool {
        self.0.shard.status().wake_ups == 0
    }

    fn now(&self) -> Time {
        self.0.now()
    }

    #[expect(clippy::wildcard_enum_match_arm, reason = "all other steps need a real node")]
    fn step(&mut self, step: OperationStep) -> Result<StepResponse, String> {
        let cluster = &mut *self.0;
        Ok(match step {
            OperationStep::Call(request) => {
                StepResponse::Outcome(cluster.send(&Call::of(request, &cluster.caller, true)))
            }
            OperationStep::Request => {
                StepResponse::Request(Id::random(cluster.now(), cluster.rng.draw()))
            }
            OperationStep::Secret => {
                StepResponse::Secret(std::array::from_fn(|_| cluster.rng.range(0..=u8::MAX)))
            }
            OperationStep::Pause(duration) => {
                cluster.advance(duration);
                StepResponse::Paused
            }
            other => return Err(format!("{other:?} needs a real node")),
        })
    }
}
