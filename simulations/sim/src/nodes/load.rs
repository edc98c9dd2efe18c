//! Simulated clients of whole nodes: their calls, retries and outcomes.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use cluster::request::{RequestId, ShardFailure, ShardResponse};
use cluster::slots::HashSlot;
use cluster::storage;
use cluster::transport::NodeId;
use entity::digest::sha256;
use entity::operation::StepRequest;
use entity::registry::EncodedOutcome;
use entity::{Id, Kind};
use runtime::client::Client;
use workload::{Call, CallOutcome};

use super::cluster::{NodeWorld, NodeWorldPhase};
use super::fault_injection::true_time;
use crate::chance::{Probability, Rng};
use crate::finding::{Oracle, Violation};
use crate::workloads::counter::CounterEntity;

/// Most repeats of a call under a key through other nodes.
const REPEATS_MAX: u32 = 5;

/// Most retries of a call that certainly had no effect.
const ATTEMPTS_MAX: u32 = 50;

/// A command under a key, and how it was answered.
pub(super) struct KeyedCall {
    call: Call,
    key: RequestId,
    done: CallOutcome,
}

impl NodeWorld {
    /// Makes the setup calls, which must succeed, before the faults begin.
    pub(super) async fn run_setup(self: &Rc<Self>) {
        let crews = self.crews.borrow().len();
        for crew in 0..crews {
            let calls = self.crews.borrow_mut()[crew].ground();
            for call in calls {
                let mut chance = Rng::of(self.parts.plan.seed, "ground");
                let done = self.call(&call, None, &mut chance).await;
                if !matches!(done, CallOutcome::Reply(_)) {
                    let what = format!("{done:?} to {call:?} before anything went wrong");
                    self.blame(Oracle::Answers.finds(what));
                }
            }
        }
    }

    /// Runs one client of a workload during the fault phase.
    pub(super) async fn work(self: Rc<Self>, crew: usize, client: usize) {
        let (name, clients) = {
            let crews = self.crews.borrow();
            (crews[crew].name, crews[crew].clients)
        };
        let mut chance = Rng::of(self.parts.plan.seed, &format!("{name} client {client}"));
        let calls = self.parts.plan.calls_max / clients as u64 + 1;
        let duration = u64::try_from(self.parts.plan.duration.as_micros()).expect("seconds");
        for _ in 0..calls {
            let mean = if chance.hits(Probability(400_000)) { 500 } else { duration / calls };
            tokio::time::sleep(chance.duration(10..=10 + 2 * mean)).await;
            if self.phase.get() != NodeWorldPhase::Faults {
                return;
            }
            let Some(call) = self.crews.borrow_mut()[crew].next(client) else { return };
            let context = self.parts.plan.are_loyal.then_some(client);
            let began = self.parts.began.elapsed();
            let done = self.call(&call, context, &mut chance).await;
            let took = self.parts.began.elapsed().saturating_sub(began);
            self.counts.slowest.set(self.counts.slowest.get().max(took));
            self.draw_call(name, client, began, &call, &done);
            if matches!(done, CallOutcome::Reply(_))
                && call.is_command
                && call.to.kind == CounterEntity::TAG
            {
                let now = true_time(self.parts.began);
                self.readers.with(|it| it.added(&call.to, &call.body, now));
            }
            if done == CallOutcome::Unknown {
                self.counts.unknown.set(self.counts.unknown.get() + 1);
            }
            let learned = self.crews.borrow_mut()[crew].workload.learn(client, &done);
            if let Err(what) = learned {
                self.blame(Oracle::Workload(name).finds(Violation::with(&call.to, what)));
            }
        }
    }

    /// Sends answered calls again, through any node. The checker of applied entries detects a second execution.
    pub(super) async fn repeat_calls(&self) {
        let mut chance = Rng::of(self.parts.plan.seed, "repeats");
        for KeyedCall { call, key, done } in self.keyed_calls.take() {
            // The cluster may still be recovering.
            let mut repeat = CallOutcome::Unknown;
            for _ in 0..REPEATS_MAX {
                repeat = self.call_under(&call, Some(&key), None, &mut chance).await;
                if repeat != CallOutcome::Unknown {
                    break;
                }
            }
            if repeat != done {
                let what = format!("{call} is {done}, and its repeat is {repeat}");
                return self.blame(Oracle::Answers.finds(Violation::with(&call.to, what)));
            }
        }
    }

    /// Repeats a call until its outcome is known, or can never be: first through the client's own node,
    /// if it has one.
    pub(super) async fn call(
        &self,
        call: &Call,
        context: Option<usize>,
        chance: &mut Rng,
    ) -> CallOutcome {
        let number = self.counts.calls.get() + 1;
        self.counts.calls.set(number);
        let (account, key) = (Id(u128::from(number % 3)), number.to_string());
        let is_keyed = call.is_command && chance.hits(self.parts.plan.keyed);
        let key = is_keyed.then(|| RequestId::outside(account, key, sha256(&call.body)));
        let done = self.call_under(call, key.as_ref(), context, chance).await;
        if let Some(key) = key.filter(|_| done != CallOutcome::Unknown) {
            let (call, done) = (call.clone(), done.clone());
            self.keyed_calls.borrow_mut().push(KeyedCall { call, key, done });
        }
        done
    }

    async fn call_under(
        &self,
        call: &Call,
        key: Option<&RequestId>,
        context: Option<usize>,
        chance: &mut Rng,
    ) -> CallOutcome {
        let mut in_doubt = 0;
        let mut first = context.and_then(|it| self.client_at(it));
        for _ in 0..ATTEMPTS_MAX {
            let Some(client) = first.take().or_else(|| self.any_client(chance)) else {
                tokio::time::sleep(Duration::from_millis(100)).await;
                continue;
            };
            let (registry, release) =
                (client.node().registry(), client.router().metadata().release());
            if registry.is_unsupported(release, call.to.kind, call.tag, !call.is_command) {
                tokio::time::sleep(Duration::from_millis(100)).await;
                continue;
            }
            let answer = attempt(&client, call, key.cloned()).await;
            if let (ShardResponse::Outcome(_), Some(key)) = (&answer, key) {
                self.answered(call, key);
            }
            match answer {
                ShardResponse::Outcome(EncodedOutcome::Reply(bytes)) => {
                    return CallOutcome::Reply(bytes);
                }
                ShardResponse::Outcome(EncodedOutcome::Refusal(bytes)) => {
                    return CallOutcome::Refusal(bytes);
                }
                ShardResponse::Failure(
                    ShardFailure::Moved | ShardFailure::Overloaded | ShardFailure::StorageFull,
                ) => {}
                ShardResponse::Failure(ShardFailure::Unknown)
                    if key.is_some() && in_doubt < REPEATS_MAX =>
                {
                    in_doubt += 1;
                }
                ShardResponse::Failure(ShardFailure::Unknown) if !call.is_command => {}
                ShardResponse::Failure(ShardFailure::Unknown | ShardFailure::Expired) => {
                    return CallOutcome::Unknown;
                }
                ShardResponse::Failure(failure) => {
                    let what = format!("{failure:?} in answer to {call:?}");
                    self.blame(Oracle::Answers.finds(Violation::with(&call.to, what)));
                    return CallOutcome::Unknown;
                }
            }
            tokio::time::sleep(chance.duration(1_000..=200_000)).await;
        }
        CallOutcome::Unknown
    }

    /// Checks that an acknowledged command is stored.
    fn answered(&self, call: &Call, key: &RequestId) {
        let RequestId::Outside { account, key, .. } = key else { return };
        let row = storage::reply_outside(HashSlot::of(&call.to.key), *account, key);
        self.entry_checker.with(|entry_checker| entry_checker.answered(&row));
    }

    /// The client of a random running node, if there is one.
    pub(super) fn any_client(&self, chance: &mut Rng) -> Option<Client> {
        let (machines, lost) = (self.machines.borrow(), self.lost.borrow());
        let going = machines.values().filter(|it| !lost.contains(&it.node));
        let running = going.filter_map(|it| it.running.as_ref());
        let open = running.filter(|it| !it.is_closed);
        let clients: Vec<_> = open.map(|it| it.client.clone()).collect();
        if clients.is_empty() { None } else { Some(chance.pick(&clients).clone()) }
    }

    /// The client of the node to which a simulated client sticks, if that runs.
    fn client_at(&self, client: usize) -> Option<Client> {
        let machines = self.machines.borrow();
        let machine = machines.values().nth(client % machines.len().max(1))?;
        machine.running.as_ref().filter(|it| !it.is_closed).map(|it| it.client.clone())
    }

    /// The nodes that run.
    pub(super) fn running(&self) -> Vec<NodeId> {
        let machines = self.machines.borrow();
        machines.values().filter(|it| it.running.is_some()).map(|it| it.node).collect()
    }
}

/// Makes a call once, through one node.
pub(super) async fn attempt(client: &Client, call: &Call, key: Option<RequestId>) -> ShardResponse {
    let Call { to, caller, tag, body, .. } = call.clone();
    let request = StepRequest { to, tag, body };
    if call.is_command {
        return client.command(caller, key, request).await;
    }
    let mut answers = client.ask(caller, vec![request]).await;
    answers.pop().unwrap_or(ShardResponse::Failure(ShardFailure::Unknown))
}

#[derive(Debug, Default)]
pub struct NodeWorldCounts {
    /// Messages that arrived.
    pub messages: Cell<u64>,
    /// Commands and queries of clients.
    pub calls: Cell<u64>,
    /// Calls whose outcome is unknown.
    pub unknown: Cell<u64>,
    /// The highest latency of a call during the fault phase.
    pub slowest: Cell<Duration>,
    pub faults: Cell<u64>,
    /// Nodes that were killed.
    pub kills: Cell<u64>,
    /// Faults drawn for each class, including those that the scenario skips.
    pub events: RefCell<BTreeMap<&'static str, u64>>,
}

/// The workloads, shared by their clients.
pub type WorkloadDrivers = RefCell<Vec<crate::workloads::WorkloadDriver>>;
