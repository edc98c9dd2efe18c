//! One shard in memory, without faults and on virtual time.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use cluster::executor::{
    Executor, ExecutorInput, ExecutorLimits, ExecutorOutput, ExecutorSetup, ExecutorStatus,
};
use cluster::memory::MemoryShard;
use cluster::record::Record;
use cluster::request::{EntityRequest, RequestId, RequestKind, ShardResponse, Trace};
use cluster::slots::{ShardId, SlotDirectory};
use entity::registry::Registry;
use entity::{Release, Time};
use workload::Call;

use crate::world::cluster::BEGINNING;

/// The gateway that sends all commands.
const SENDER: u64 = 1;

/// Most steps until everything in flight has settled. More is a loop.
const STEPS_MAX: usize = 100_000;

/// One shard with its executor. Each method returns when all messages have been handled.
pub struct SingleShard {
    /// The kinds that it runs.
    pub registry: Arc<Registry>,
    pub now: Time,
    memory: MemoryShard,
    executor: Executor,
    seat: u32,
    requests: u64,
    acknowledged: u64,
    answers: BTreeMap<u64, ShardResponse>,
}

impl SingleShard {
    pub fn new(registry: Arc<Registry>) -> Self {
        let mut memory = MemoryShard::new();
        memory.keep_history();
        let (executor, now) = (executor(&registry), BEGINNING);
        let (seat, requests, acknowledged, answers) = Default::default();
        let mut shard =
            Self { registry, now, memory, executor, seat, requests, acknowledged, answers };
        shard.settle();
        shard
    }

    /// Sends a command or a query.
    pub fn send(&mut self, call: Call) -> ShardResponse {
        self.requests += 1;
        let Self { requests: number, now: birth, acknowledged, .. } = *self;
        let Call { to, caller, tag, body, is_command } = call;
        let id = RequestId::Inside { sender: SENDER, number, birth, acknowledged };
        let verb = if is_command { RequestKind::Command(id) } else { RequestKind::Query };
        let request = EntityRequest { to, caller, verb, tag, body, trace: Trace::default() };
        self.executor.input(ExecutorInput::Request { ticket: number, request });
        self.settle();
        self.answers.remove(&number).expect("a shard that has settled has answered")
    }

    /// Lets the shard forget its replies so far. It keeps only a limited number.
    pub fn acknowledge(&mut self) {
        self.acknowledged = self.requests;
    }

    /// Replaces the executor, which loses all that it had in memory.
    pub fn restart(&mut self) {
        self.executor = executor(&self.registry);
        self.seat += 1;
        self.settle();
    }

    pub fn status(&self) -> ExecutorStatus {
        self.executor.status()
    }

    /// The records that have committed since the last call.
    pub fn take_records(&mut self) -> Vec<Record> {
        self.memory.take_history()
    }

    /// Advances virtual time. Each timer fires at its due time.
    pub fn pass(&mut self, duration: Duration) {
        let end = self.now + duration;
        let mut steps = 0;
        while let Some(next) = self.executor.next_step().filter(|it| *it <= end) {
            steps += 1;
            assert!(steps <= STEPS_MAX, "over {STEPS_MAX} timers fire; let less time pass");
            self.now = self.now.max(next);
            self.settle();
        }
        self.now = end;
        self.settle();
    }

    /// Steps until the shard is idle.
    fn settle(&mut self) {
        for _ in 0..STEPS_MAX {
            self.step();
            let status = self.executor.status();
            if status.serving && status.queued == 0 && status.in_flight == 0 {
                self.step();
                if !self.executor.has_work() && self.executor.status().in_flight == 0 {
                    return;
                }
            }
        }
        panic!("the shard does not settle: entities may be sending messages in a loop");
    }

    fn step(&mut self) {
        self.executor.step(&mut self.memory.seat(self.seat), self.now);
        while let Some(output) = self.executor.output() {
            if let ExecutorOutput::Answer { ticket, answer } = output {
                assert!(self.answers.insert(ticket, answer).is_none(), "answered twice");
            } else {
                assert!(
                    !matches!(output, ExecutorOutput::Ended),
                    "no other executor has the shard"
                );
            }
        }
    }
}

fn executor(registry: &Arc<Registry>) -> Executor {
    let knobs = ExecutorLimits::default();
    Executor::new(ExecutorSetup {
        shard: ShardId(0),
        incarnation: 1,
        registry: registry.clone(),
        directory: Arc::new(SlotDirectory::even(1)),
        release: Release::NEWEST,
        chance: 1,
        knobs,
    })
}
