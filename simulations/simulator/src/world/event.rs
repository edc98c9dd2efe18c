//! Events of the simulation, and their queue.

use std::collections::BTreeMap;

use bytes::Bytes;
use cluster::ledger::LedgerCompletion;
use cluster::request::{EntityRequest, ShardResponse};
use entity::Time;

use super::trace::TraceHash;

/// A scheduled event.
#[derive(Clone, Debug)]
pub enum WorldEvent {
    /// An executor takes a step.
    Step {
        shard: usize,
        /// The executor's seat.
        seat: u32,
    },
    /// A ledger delivers a completion.
    Completed {
        shard: usize,
        /// The executor's seat.
        seat: u32,
        completion: LedgerCompletion,
    },
    /// A barrier reaches a ledger.
    Barrier {
        shard: usize,
        /// The executor's seat.
        seat: u32,
        ticket: u64,
    },
    /// The delayed records of a ledger advance by one step.
    Advance { shard: usize },
    /// A message is delivered.
    Arrive(InFlightMessage),
    /// A client makes its next call.
    Think { crew: usize, client: usize },
    /// An unanswered call is retried.
    Retry {
        call: u64,
        /// Number of the last attempt.
        attempt: u32,
    },
    /// A fault is injected.
    Fault(ExecutorFault),
    /// A new executor takes a shard that has none.
    Restart { shard: usize },
    /// A deposed executor is stopped.
    Stop {
        shard: usize,
        /// The executor's seat.
        seat: u32,
    },
    /// The fault phase ends.
    Recovery,
    /// The pause of a task ends.
    Resume { task: u64 },
    /// A shard gets the new program of an upgrade, or the previous one.
    Deploy { shard: usize, is_new: bool },
    /// The new release is finalized.
    Finalize,
}

/// A message in the network.
#[derive(Clone, Debug)]
pub enum InFlightMessage {
    /// From a client to a shard.
    Request {
        to: usize,
        /// Identifies the attempt.
        ticket: u64,
        request: EntityRequest,
    },
    /// From a shard to a client.
    Answer {
        from: usize,
        /// Identifies the attempt.
        ticket: u64,
        answer: ShardResponse,
    },
    /// From a shard to a shard.
    Envelope { from: usize, to: usize, envelope: Bytes },
    /// From the receiver of envelopes to their sender.
    Acknowledged {
        /// The receiver of the envelopes.
        from: usize,
        /// Their sender.
        to: usize,
        /// Number of the last one.
        number: u64,
    },
}

/// A fault that is injected at random intervals.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum ExecutorFault {
    /// An executor crashes.
    Crash,
    /// An executor is deposed without noticing.
    Takeover,
    /// A shard is partitioned from the network.
    Cut,
    /// A gateway crashes and loses its state.
    GatewayCrash,
    /// A clock jumps.
    Clock,
    /// A shard's cache turns cold or warm.
    Cold,
    /// The cluster stops, and is copied or restored.
    Restore,
}

/// Future events, ordered by time, then by insertion.
#[derive(Debug, Default)]
pub struct EventQueue {
    events: BTreeMap<(Time, u64), WorldEvent>,
    planned: u64,
}

impl EventQueue {
    /// Schedules an event.
    pub fn plan(&mut self, at: Time, event: WorldEvent) {
        self.planned += 1;
        self.events.insert((at, self.planned), event);
    }

    /// Pops the next event.
    pub fn take_next(&mut self) -> Option<(Time, WorldEvent)> {
        self.events.pop_first().map(|((at, _), event)| (at, event))
    }

    /// Moves all events into the future, for an outage of the cluster. The pauses of tasks go on, and end after it.
    pub fn postpone(&mut self, from: Time, until: Time) {
        let postponed = |((at, number), event): ((Time, u64), WorldEvent)| {
            let is_pause = matches!(event, WorldEvent::Resume { .. });
            ((if is_pause { at.max(until) } else { at + until.since(from) }, number), event)
        };
        self.events = std::mem::take(&mut self.events).into_iter().map(postponed).collect();
    }

    /// The times at which the pauses of tasks end, earliest first.
    pub fn pauses(&self) -> impl Iterator<Item = Time> {
        let pauses = self.events.iter().filter(|it| matches!(it.1, WorldEvent::Resume { .. }));
        pauses.map(|((at, _), _)| *at)
    }

    /// Removes the matching events.
    pub fn forget(&mut self, is_forgotten: impl Fn(&WorldEvent) -> bool) {
        self.events.retain(|_, event| !is_forgotten(event));
    }
}

impl WorldEvent {
    /// Adds the event to the trace hash.
    pub fn note(&self, now: Time, trace: &mut TraceHash) {
        match self {
            Self::Step { shard, seat } => {
                trace.note(now, "step", &[*shard as u64, u64::from(*seat)], &[]);
            }
            Self::Completed { shard, seat, completion } => {
                let numbers = [*shard as u64, u64::from(*seat)];
                trace.note(now, "told", &numbers, format!("{completion:?}").as_bytes());
            }
            Self::Barrier { shard, seat, ticket } => {
                let numbers = [*shard as u64, u64::from(*seat), *ticket];
                trace.note(now, "barrier", &numbers, &[]);
            }
            Self::Advance { shard } => trace.note(now, "advance", &[*shard as u64], &[]),
            Self::Arrive(message) => message.note(now, trace),
            Self::Think { crew, client } => {
                trace.note(now, "think", &[*crew as u64, *client as u64], &[]);
            }
            Self::Retry { call, attempt } => {
                trace.note(now, "retry", &[*call, u64::from(*attempt)], &[]);
            }
            Self::Fault(fault) => trace.note(now, "fault", &[*fault as u64], &[]),
            Self::Restart { shard } => trace.note(now, "restart", &[*shard as u64], &[]),
            Self::Stop { shard, seat } => {
                trace.note(now, "stop", &[*shard as u64, u64::from(*seat)], &[]);
            }
            Self::Recovery => trace.note(now, "recovery", &[], &[]),
            Self::Resume { task } => trace.note(now, "resume", &[*task], &[]),
            Self::Deploy { shard, is_new } => {
                trace.note(now, "deploy", &[*shard as u64, u64::from(*is_new)], &[]);
            }
            Self::Finalize => trace.note(now, "finalize", &[], &[]),
        }
    }
}

impl InFlightMessage {
    /// The shards that send and receive it; `None` for a client.
    pub fn ends(&self) -> [Option<usize>; 2] {
        match self {
            Self::Request { to, .. } => [None, Some(*to)],
            Self::Answer { from, .. } => [Some(*from), None],
            Self::Envelope { from, to, .. } | Self::Acknowledged { from, to, .. } => {
                [Some(*from), Some(*to)]
            }
        }
    }

    fn note(&self, now: Time, trace: &mut TraceHash) {
        match self {
            Self::Request { to, ticket, request } => {
                trace.note(now, "request", &[*to as u64, *ticket], &request.body);
            }
            Self::Answer { from, ticket, answer } => {
                let numbers = [*from as u64, *ticket];
                match answer {
                    ShardResponse::Outcome(outcome) => {
                        trace.note(now, "outcome", &numbers, outcome.bytes());
                    }
                    ShardResponse::Failure(failure) => {
                        trace.note(now, "failure", &numbers, failure.class().code.as_bytes());
                    }
                }
            }
            Self::Envelope { from, to, envelope } => {
                trace.note(now, "envelope", &[*from as u64, *to as u64], envelope);
            }
            Self::Acknowledged { from, to, number } => {
                trace.note(now, "acknowledged", &[*from as u64, *to as u64, *number], &[]);
            }
        }
    }
}
