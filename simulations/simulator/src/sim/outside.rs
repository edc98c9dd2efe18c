//! The outside world of a simulation: stand-ins for activities, their models, and the faults of attempts.

use std::any::{Any, TypeId};
use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

use base::jobs::api::{
    CompleteActivities, CompletedActivity, Finish, FinishedJob, JobId, JobLease, OpenQueue,
    QueueId, QueueOwnerId, QueuePartitionId, Take, TakenJob, TakenJobs, activity_input,
    activity_settings,
};
use bytes::Bytes;
use entity::activity::{ActivityType, Failure, encoded_output};
use entity::registry::{EncodedOutcome, ToJsonFn, show};
use entity::{Activity, Time};
use workload::Probability;

use super::call::SimulatedGateway;
use super::history::value;
use super::steps::{activity_of, json, printable};
use super::{Call, Rng};
use crate::finding::Oracle;
use crate::scenario::Scenario;

/// The classes of the faults of attempts.
pub(crate) const ATTEMPT_FAULTS: [&str; 3] = [LOST_RESULT, LATE_ATTEMPT, SERVICE_DOWN];
const LOST_RESULT: &str = "lost-result";
const LATE_ATTEMPT: &str = "late-attempt";
const SERVICE_DOWN: &str = "service-down";

/// Probability of each of those faults in one attempt.
const FAULT_ODDS: Probability = Probability(150_000);

/// Longest time of a request to an outside service without faults, in microseconds.
const LATENCY_MICROS_MAX: u64 = 50_000;

/// Longest time by which a late attempt exceeds its timeout, in milliseconds: an hour.
const LATE_MILLIS_MAX: u64 = 3_600_000;

/// An attempt at an activity, as its stand-in sees it.
#[derive(Debug)]
pub struct SimulatedAttempt {
    /// Its number, from 1. A late attempt may come after one with a higher number.
    pub number: u32,
    /// Whether no other attempt follows a failure.
    pub is_last: bool,
    /// The virtual time.
    pub now: Time,
    job: JobId,
    calls: Vec<(Duration, Call)>,
}

impl SimulatedAttempt {
    /// The idempotency key for outside effects. It is the same for every attempt.
    pub fn key(&self) -> String {
        format!("job-{}", self.job)
    }

    /// Lets the outside service make a call later, as a webhook does. It may arrive before the result of this attempt.
    pub fn call_after(&mut self, delay: Duration, call: Call) {
        self.calls.push((delay, call));
    }
}

/// The models of the outside world, one of each type.
pub(super) type OutsideModels = BTreeMap<TypeId, Box<dyn Any>>;

type StandInFn =
    dyn Fn(&mut OutsideModels, &[u8], &mut SimulatedAttempt, &mut Rng) -> Result<Bytes, Failure>;

/// Takes the place of an activity's function.
pub(super) struct StandIn {
    pub(super) activity: ActivityType,
    output_json: ToJsonFn,
    new_model: fn() -> (TypeId, Box<dyn Any>),
    run: Box<StandInFn>,
}

impl StandIn {
    pub(super) fn new<A: Activity, M: Default + 'static>(
        run: impl Fn(&mut M, A, &mut SimulatedAttempt, &mut Rng) -> Result<A::Output, Failure> + 'static,
    ) -> Self {
        Self {
            activity: ActivityType::of::<A>(),
            output_json: show::<A::Output>,
            new_model: || (TypeId::of::<M>(), Box::new(M::default())),
            run: Box::new(move |models, input, attempt, rng| {
                let model = models.get_mut(&TypeId::of::<M>()).and_then(|it| it.downcast_mut());
                let output = run(model.expect("made for each seed"), value(input), attempt, rng)?;
                Ok(encoded_output(&output))
            }),
        }
    }
}

/// The workers of all nodes, and the services that they call.
pub(crate) struct OutsideWorld {
    pub(crate) gateway: Rc<SimulatedGateway>,
    pub(super) models: RefCell<OutsideModels>,
    /// Whether attempts have faults. They outlast those of the cluster, because most steps of a run come later.
    pub(crate) has_faults: Cell<bool>,
    stand_ins: Vec<Rc<StandIn>>,
    scenario: Scenario,
    rng: RefCell<Rng>,
    /// The jobs whose service is down for all further attempts.
    down: RefCell<BTreeSet<JobId>>,
}

/// An attempt that has begun.
struct RunningAttempt {
    stand_in: Rc<StandIn>,
    partition: QueuePartitionId,
    job: TakenJob,
}

impl OutsideWorld {
    pub(super) fn new(
        stand_ins: &[Rc<StandIn>],
        gateway: Rc<SimulatedGateway>,
        seed: u64,
        scenario: &Scenario,
    ) -> Self {
        Self {
            gateway,
            models: RefCell::new(stand_ins.iter().map(|it| (it.new_model)()).collect()),
            has_faults: Cell::new(false),
            stand_ins: stand_ins.to_vec(),
            scenario: scenario.clone(),
            rng: RefCell::new(Rng::of(seed, "outside")),
            down: RefCell::default(),
        }
    }

    /// Gives the queues their settings, as a node does at its start.
    pub(crate) async fn open_queues(self: Rc<Self>) {
        for StandIn { activity, .. } in self.stand_ins.iter().map(Rc::as_ref) {
            let queue = QueueId::of_activity(activity.name);
            let settings = activity_settings(&activity.options);
            let open = OpenQueue { queue, settings, labels: Vec::new() };
            self.send(workload::Call::command(&QueueOwnerId::SYSTEM, &open)).await;
        }
    }

    /// Begins an attempt at each job that a partition has ready.
    pub(crate) async fn take_jobs(self: Rc<Self>, partition: QueuePartitionId) {
        let name = activity_of(&partition).expect("other queues have no workers");
        let Some(stand_in) = self.stand_ins.iter().find(|it| it.activity.name == name) else {
            let what = format!("the activity {name} has no stand-in; add one with `.activity(..)`");
            return self.gateway.port.fail(Oracle::Load.finds(what));
        };
        let lease_seconds = u32::try_from(stand_in.activity.options.timeout.as_secs().max(1)).ok();
        let take = Take { limit: u32::MAX, lease_seconds, worker: None, is_group_whole: false };
        loop {
            let taken = self.send(workload::Call::command(&partition, &take)).await;
            let TakenJobs { jobs, left } = value(&taken);
            for job in jobs {
                let (stand_in, partition) = (stand_in.clone(), partition.clone());
                let attempt = RunningAttempt { stand_in, partition, job };
                self.gateway.port.spawn(self.clone().attempt(attempt));
            }
            if left == 0 {
                return;
            }
        }
    }

    async fn attempt(self: Rc<Self>, attempt: RunningAttempt) {
        let (port, lease) = (&self.gateway.port, attempt.job.lease);
        let was_down = self.down.borrow().contains(&lease.job);
        let [is_lost, is_late, goes_down] = ATTEMPT_FAULTS.map(|it| self.hits(it));
        if goes_down {
            self.down.borrow_mut().insert(lease.job);
        }
        // A service that goes down during a lost or late attempt leaves an effect that no run learns of.
        if was_down || goes_down && !is_lost && !is_late {
            port.note(format!("fault: {} finds its service down", attempt.describe()));
            return self.report(&attempt.partition, lease, Err(Failure::retry("it is down"))).await;
        }

        let mut delay = self.rng.borrow_mut().duration(100..=LATENCY_MICROS_MAX);
        if is_late {
            let excess = self.rng.borrow_mut().magnitude(1_000..=LATE_MILLIS_MAX);
            delay = attempt.stand_in.activity.options.timeout + Duration::from_millis(excess);
            port.note(format!("fault: {} is held up for {delay:?}", attempt.describe()));
        }
        port.pause(delay).await;
        let mut result = self.act(&attempt);
        if is_lost {
            port.note("fault: the result of that attempt is lost".to_owned());
            // Either the worker has crashed, and its lease expires, or the connection has broken.
            if self.rng.borrow_mut().flips() {
                return;
            }
            result = Err(Failure::retry("the connection was reset"));
        }
        let delay = self.rng.borrow_mut().duration(100..=LATENCY_MICROS_MAX);
        port.pause(delay).await;
        self.report(&attempt.partition, lease, result).await;
    }

    fn hits(&self, class: &str) -> bool {
        let is_hit = self.rng.borrow_mut().hits(FAULT_ODDS);
        is_hit && self.has_faults.get() && self.scenario.has(class, false)
    }

    /// Runs the stand-in, and plans the calls that it asks for.
    fn act(&self, running: &RunningAttempt) -> Result<Bytes, Failure> {
        let (RunningAttempt { stand_in, job, .. }, port) = (running, &self.gateway.port);
        let mut attempt = SimulatedAttempt {
            number: job.attempt,
            is_last: job.is_last,
            now: port.now(),
            job: job.lease.job,
            calls: Vec::new(),
        };
        let (models, rng) = (&mut *self.models.borrow_mut(), &mut *self.rng.borrow_mut());
        let result = (stand_in.run)(models, &running.input(), &mut attempt, rng);
        let shown = match &result {
            Ok(output) => format!("ok {}", json(Some(stand_in.output_json), output)),
            Err(Failure::Retry { error, .. }) => format!("failed: {error}"),
            Err(Failure::Permanent(error)) => format!("failed for good: {error}"),
        };
        port.note(format!("{} => {}", running.describe(), printable(&shown)));
        for (delay, call) in attempt.calls {
            let gateway = self.gateway.clone();
            port.spawn(async move {
                gateway.port.pause(delay).await;
                gateway.send(call).await;
            });
        }
        result
    }

    async fn report(&self, to: &QueuePartitionId, lease: JobLease, result: Result<Bytes, Failure>) {
        let report = match result {
            Ok(output) => {
                let jobs = vec![CompletedActivity::new(lease, &output)];
                workload::Call::command(to, &CompleteActivities { jobs })
            }
            Err(failure) => {
                let jobs = vec![FinishedJob { lease, ending: failure.into(), checkpoint: None }];
                workload::Call::command(to, &Finish { jobs })
            }
        };
        self.send(report).await;
    }

    async fn send(&self, call: workload::Call) -> Bytes {
        match self.gateway.port.call_as_node(call).await {
            EncodedOutcome::Reply(reply) => reply,
            EncodedOutcome::Refusal(_) => unreachable!("a queue of the system refuses no worker"),
        }
    }
}

impl RunningAttempt {
    fn input(&self) -> Vec<u8> {
        activity_input(&self.job.payload).expect("a handler has enqueued it")
    }

    fn describe(&self) -> String {
        let ActivityType { name, input_json, .. } = &self.stand_in.activity;
        let input = json(Some(*input_json), &self.input());
        printable(&format!("attempt {} at {name} {input}", self.job.attempt))
    }
}
