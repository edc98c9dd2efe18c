//! Simulated clients: command ids, retries and outcomes.

use std::time::Duration;

use bytes::Bytes;
use cluster::limits::{COMMAND_AGE_MAX, IDEMPOTENCY_KEY_TTL};
use cluster::request::{EntityRequest, RequestId, RequestKind, ShardFailure, ShardResponse, Trace};
use cluster::sender::PendingCommandId;
use cluster::slots::ShardId;
use entity::digest::sha256;
use entity::registry::EncodedOutcome;
use entity::{Durability, Id, Time};
use workload::chance::Probability;
use workload::{Call, CallOutcome};

use super::cluster::{BEGINNING, ExecutorWorld, ExecutorWorldPhase};
use super::event::{InFlightMessage, WorldEvent};
use super::sabotage::Sabotage;
use super::tasks::CallingTask;
use crate::finding::{Oracle, Violation};
use crate::timeline::TimelineOperation;

/// An unanswered call.
#[derive(Clone, Debug)]
pub struct PendingCall {
    /// Index of the workload.
    crew: usize,
    /// The client; `None` during the setup, and for a task.
    client: Option<usize>,
    task: Option<CallingTask>,
    call: Call,
    gateway: usize,
    verb: RequestKind,
    /// The id under which its gateway tracks it; `None` for a query.
    sent: Option<PendingCommandId>,
    birth: Time,
    attempt: u32,
    /// The original answer, if this repeats an answered call.
    first: Option<CallOutcome>,
}

/// Time between two repeats.
const REPEAT_PAUSE: Duration = Duration::from_millis(1);

/// Range of attempt numbers that is reserved for each call.
const ATTEMPTS: u64 = 1 << 20;

impl ExecutorWorld {
    /// Makes a client's next call.
    pub(super) fn think(&mut self, crew: usize, client: usize) {
        if self.phase != ExecutorWorldPhase::Faults {
            return;
        }
        if let Some(call) = self.crews[crew].next(client) {
            self.call(crew, Some(client), call);
        }
    }

    /// Schedules a client's next call, so that the calls of all clients spread over the fault
    /// phase.
    pub(super) fn plan_think(&mut self, crew: usize, client: usize) {
        let crew_of = &mut self.crews[crew];
        let calls = self.plan.calls_max / crew_of.clients as u64 + 1;
        let mean = u64::try_from(self.plan.duration.as_micros()).expect("minutes") / calls;
        // Sometimes almost without a pause, to cause bursts.
        let mean = if crew_of.chance.hits(Probability(400_000)) { 500 } else { mean };
        let at = self.now + crew_of.chance.duration(10..=10 + 2 * mean);
        self.agenda.plan(at, WorldEvent::Think { crew, client });
    }

    /// Makes a call.
    pub(super) fn call(&mut self, crew: usize, client: Option<usize>, call: Call) {
        self.counts.calls += 1;
        let id = self.counts.calls;
        let gateway = client.unwrap_or(0) % self.gateways.len();
        let (sent, verb) = self.name(gateway, &call);
        let (birth, attempt, task, first) = (self.now, 0, None, None);
        let pending =
            PendingCall { crew, client, task, call, gateway, verb, sent, birth, attempt, first };
        self.calls.insert(id, pending);
        self.attempt(id);
    }

    /// Makes a call whose outcome resumes a task.
    pub(super) fn call_for_task(&mut self, task: CallingTask, call: Call) {
        self.call(0, None, call);
        self.calls.get_mut(&self.counts.calls).expect("just made").task = Some(task);
    }

    fn name(&mut self, gateway: usize, call: &Call) -> (Option<PendingCommandId>, RequestKind) {
        if !call.is_command {
            return (None, RequestKind::Query);
        }
        let shard = self.directory.shard_of(&call.to.key);
        if !self.net.hits(self.plan.keyed)
            && let Some((sent, id)) = self.gateways[gateway].name(shard, self.now)
        {
            return (Some(sent), RequestKind::Command(id));
        }
        let (account, key) = (Id(u128::from(self.counts.calls % 3)), self.counts.calls.to_string());
        let fingerprint = sha256(&call.body);
        (None, RequestKind::Command(RequestId::outside(account, key, fingerprint)))
    }

    fn attempt(&mut self, id: u64) {
        let pending = self.calls.get_mut(&id).expect("it is not answered");
        pending.attempt += 1;
        let PendingCall { call, verb, attempt, .. } = pending.clone();
        let ShardId(shard) = self.directory.shard_of(&call.to.key);
        let is_held_back = self.is_held_back(&call);
        let Call { to, caller, tag, body, .. } = call;
        // Every fourth call is sampled: its context must change nothing else, whatever fails.
        let depth = if id.is_multiple_of(4) { cluster::trace::DEPTH_MAX } else { 0 };
        let trace = Trace { id: id.into(), span: 1, depth };
        let request = EntityRequest { to, caller, verb, tag, body, trace };
        let ticket = id * ATTEMPTS + u64::from(attempt);
        if !is_held_back {
            self.send(&InFlightMessage::Request { to: shard as usize, ticket, request });
        }
        let timeout = self.net.duration(100_000..=2_000_000);
        self.retry_after(id, attempt, timeout);
    }

    fn retry_after(&mut self, call: u64, attempt: u32, delay: Duration) {
        let at = self.after(delay);
        self.agenda.plan(at, WorldEvent::Retry { call, attempt });
    }

    /// Retries a call that timed out, or was answered with a transient failure.
    pub(super) fn retry(&mut self, id: u64, attempt: u32) {
        let Some(pending) = self.calls.get(&id).filter(|it| it.attempt == attempt) else {
            return;
        };
        if self.now.since(pending.birth) > COMMAND_AGE_MAX {
            return self.finish(id, &CallOutcome::Unknown);
        }
        if self.plan.sabotage == Sabotage::NameChanged {
            let (gateway, call) = (pending.gateway, pending.call.clone());
            let (sent, verb) = self.name(gateway, &call);
            let pending = self.calls.get_mut(&id).expect("just found");
            (pending.sent, pending.verb) = (sent, verb);
        }
        self.attempt(id);
    }

    /// An answer arrives.
    pub(super) fn learn(&mut self, ticket: u64, answer: ShardResponse) {
        let id = ticket / ATTEMPTS;
        if let ShardResponse::Outcome(outcome) = &answer {
            self.compare(id, outcome.bytes());
        }
        let Some(pending) = self.calls.get(&id) else { return };
        let attempt = pending.attempt;
        match answer {
            ShardResponse::Outcome(EncodedOutcome::Reply(bytes)) => {
                self.finish(id, &CallOutcome::Reply(bytes));
            }
            ShardResponse::Outcome(EncodedOutcome::Refusal(bytes)) => {
                self.finish(id, &CallOutcome::Refusal(bytes));
            }
            ShardResponse::Failure(
                ShardFailure::Moved | ShardFailure::Overloaded | ShardFailure::Unknown,
            ) => {
                let delay = self.net.duration(1_000..=100_000);
                self.retry_after(id, attempt, delay);
            }
            ShardResponse::Failure(ShardFailure::Expired) => self.finish(id, &CallOutcome::Unknown),
            ShardResponse::Failure(failure) => {
                let what = match &self.journal {
                    Some(journal) => journal.explain(&pending.call, &failure),
                    None => format!("{failure:?} in answer to {pending:?}"),
                };
                let wrong = Violation::with(&pending.call.to, what);
                self.blame(Oracle::Answers.finds(wrong));
            }
        }
    }

    /// A repeat of a command gets the answer of the first one. An ephemeral entity may have forgotten both.
    fn compare(&mut self, id: u64, bytes: &Bytes) {
        let is_kept = |it: &PendingCall| {
            let descriptor = self.registry.kind(it.call.to.kind);
            let durability = descriptor.map(|descriptor| descriptor.durability(&it.call.to.key));
            it.call.is_command && durability == Some(Durability::Durable)
        };
        let is_kept = self.calls.get(&id).is_some_and(is_kept);
        let is_other = self.answered.get(&id).is_some_and(|first| first != bytes);
        if is_other && self.plan.sabotage != Sabotage::NameChanged {
            let what = format!("call {id} was answered in two ways");
            self.blame(Oracle::Answers.finds(what));
        }
        if is_kept {
            self.answered.insert(id, bytes.clone());
        }
    }

    fn finish(&mut self, id: u64, done: &CallOutcome) {
        let pending = self.calls.remove(&id).expect("it was not answered");
        if let Some(first) = &pending.first {
            if first != done {
                let what = format!("{} is {first}, and its repeat is {done}", pending.call);
                self.blame(Oracle::Answers.finds(Violation::with(&pending.call.to, what)));
            }
            return;
        }
        let is_in_history = pending.task.is_none_or(|it| it.is_in_history);
        if matches!(pending.verb, RequestKind::Command(RequestId::Outside { .. }))
            && is_in_history
            && *done != CallOutcome::Unknown
        {
            self.repeats.insert(id, PendingCall { first: Some(done.clone()), ..pending.clone() });
            if self.phase == ExecutorWorldPhase::Recovery {
                self.begin_repeats();
            }
        }
        let PendingCall { crew, client, task, call, gateway, sent, birth, .. } = pending;
        let (workload, from) = (self.crews[crew].name, birth.since(BEGINNING));
        self.draw(|it, now| {
            let (entity, text) = (call.to.clone(), format!("{call} {done}"));
            let client = client.unwrap_or(0);
            let to = Some(now);
            it.operations.push(TimelineOperation { workload, client, entity, from, to, text });
        });
        if is_in_history || *done == CallOutcome::Unknown {
            self.log(|it| it.answered(&call, done));
        }
        if let Some(sent) = sent {
            self.gateways[gateway].answered(sent);
        }
        self.counts.unknown += u64::from(*done == CallOutcome::Unknown);
        if let Some(task) = task {
            let outcome = match done {
                CallOutcome::Reply(bytes) => EncodedOutcome::Reply(bytes.clone()),
                CallOutcome::Refusal(bytes) => EncodedOutcome::Refusal(bytes.clone()),
                // The journal has failed the seed.
                CallOutcome::Unknown => return,
            };
            return self.resume_task(task.id, Some(outcome));
        }
        match client {
            Some(client) => {
                let judged = self.crews[crew].workload.learn(client, done);
                let name = self.crews[crew].name;
                let wrong = |what| Oracle::Workload(name).finds(Violation::with(&call.to, what));
                self.judge(judged.map_err(wrong));
                if self.phase == ExecutorWorldPhase::Faults {
                    self.plan_think(crew, client);
                }
            }
            None if matches!(done, CallOutcome::Reply(_)) => {}
            None => {
                let name = self.crews[crew].name;
                let what = format!("{done:?} to {call:?}");
                self.blame(Oracle::Workload(name).finds(Violation::with(&call.to, what)));
            }
        }
    }

    /// Resends the answered calls that have an `Idempotency-Key`. The shard's `RecordChecker`
    /// detects a second execution.
    pub(super) fn begin_repeats(&mut self) {
        let mut delay = Duration::ZERO;
        for (id, repeat) in std::mem::take(&mut self.repeats) {
            // A restore or a long outage may have dropped the stored reply, and under another id it
            // is a new call.
            let is_kept = self.backup.is_empty()
                && self.now.since(repeat.birth) < IDEMPOTENCY_KEY_TTL / 2
                && self.plan.sabotage != Sabotage::NameChanged;
            if is_kept {
                delay += REPEAT_PAUSE;
                self.retry_after(id, repeat.attempt, delay);
                self.calls.insert(id, PendingCall { birth: self.now, ..repeat });
            }
        }
    }

    /// Crashes a gateway: it loses its state, and the outcomes of its clients' calls are unknown.
    pub(super) fn crash_gateway(&mut self, crashed: usize) {
        let lost: Vec<_> =
            self.calls.iter().filter(|(_, it)| it.gateway == crashed).map(|(id, _)| *id).collect();
        self.gateways[crashed] = self.new_gateway();
        for id in lost {
            // Its command ids are lost with it.
            self.calls.get_mut(&id).expect("just found").sent = None;
            self.finish(id, &CallOutcome::Unknown);
        }
    }
}
