//! One executor alone: how many small commands one core handles, and what an idle entity costs.

use std::collections::VecDeque;
use std::sync::Arc;

use boot::world::{self, TimeUsage};
use cluster::executor::{Executor, ExecutorInput, ExecutorLimits, ExecutorOutput, ExecutorSetup};
use cluster::memory::MemoryShard;
use cluster::request::{EntityRequest, RequestKind, ShardResponse, Trace};
use cluster::sender::{CommandIdAllocator, PendingCommandId};
use cluster::slots::{ShardId, SlotDirectory};
use entity::builtin::prelude::*;
use entity::kind::Kind;
use entity::registry::Registry;
use entity::{Command, Data, EntityAddress, Key, Query, Release};

use super::figure::{BenchFigure, as_float};

#[derive(Clone, Copy, Debug)]
pub struct ExecutorBenchConfig {
    /// Commands handled before the clock starts.
    pub warm_up: u64,
    pub commands: u64,
    pub entities: u64,
    /// Commands that wait at any time, at most [`cluster::limits::SENDER_WINDOW`].
    pub in_flight: u16,
}

impl Default for ExecutorBenchConfig {
    fn default() -> Self {
        Self { warm_up: 200_000, commands: 4_000_000, entities: 10_000, in_flight: 256 }
    }
}

/// Runs the load on one executor in this thread.
///
/// Each command takes the whole path: it is looked up by its id, decoded and run as a transaction, the state is
/// encoded, and the reply is stored for retries, later acknowledged and removed, all in fenced records.
pub fn run(load: ExecutorBenchConfig) -> Vec<BenchFigure> {
    let mut bench = ExecutorDriver::new(ExecutorLimits::default());
    bench.drive(load.warm_up, load, ExecutorRequestKind::Add);
    let before = TimeUsage::now();
    bench.drive(load.commands, load, ExecutorRequestKind::Add);
    let used = TimeUsage::now().since(before);
    let count = as_float(load.commands);
    vec![
        figure("rate", count / used.wall.as_secs_f64(), "1/s"),
        figure("cpu_us_per_op", used.cpu.as_secs_f64() * 1e6 / count, "us"),
        figure("errors", as_float(bench.errors), "1"),
    ]
}

/// Fills a shard with `count` entities, evicts them, and measures the cost of loading them again: the memory of each
/// besides its row in the ledger.
pub fn idle(count: u64) -> Vec<BenchFigure> {
    let load = ExecutorBenchConfig { entities: count, ..ExecutorBenchConfig::default() };
    let mut bench =
        ExecutorDriver::new(ExecutorLimits { live_max: 1, ..ExecutorLimits::default() });
    bench.drive(count, load, ExecutorRequestKind::Add);
    let live_max = usize::try_from(count).expect("entities fit in memory");
    bench.restart(ExecutorLimits { live_max, ..ExecutorLimits::default() });
    let before = world::resident_bytes();
    bench.drive(count, load, ExecutorRequestKind::Look);
    let grown = world::resident_bytes().saturating_sub(before);
    let head = as_float(size_of::<BenchCounterEntity>() as u64);
    vec![figure("bytes_per_idle_entity", as_float(grown) / as_float(count) - head, "B")]
}

fn figure(metric: &'static str, value: f64, unit: &'static str) -> BenchFigure {
    BenchFigure::new("executor", metric, value, unit)
}

#[derive(Clone, Copy, Debug)]
enum ExecutorRequestKind {
    Add,
    Look,
}

struct ExecutorDriver {
    executor: Executor,
    seat: u32,
    memory: MemoryShard,
    sender: CommandIdAllocator,
    /// Ids of the commands in flight, oldest first.
    sent: VecDeque<Option<PendingCommandId>>,
    asked: u64,
    answered: u64,
    errors: u64,
}

impl ExecutorDriver {
    fn new(knobs: ExecutorLimits) -> Self {
        Self {
            executor: Executor::new(setup(knobs)),
            seat: 0,
            memory: MemoryShard::new(),
            sender: CommandIdAllocator::new(1),
            sent: VecDeque::new(),
            asked: 0,
            answered: 0,
            errors: 0,
        }
    }

    /// Another executor takes over, with nothing in memory.
    fn restart(&mut self, knobs: ExecutorLimits) {
        self.executor = Executor::new(setup(knobs));
        self.seat += 1;
    }

    fn drive(&mut self, count: u64, load: ExecutorBenchConfig, what: ExecutorRequestKind) {
        let until = self.answered + count;
        while self.answered < until {
            let now = world::now();
            let has_room = |it: &Self| it.sent.len() < usize::from(load.in_flight);
            while self.executor.is_serving() && self.asked < until && has_room(self) {
                self.send(now, load.entities, what);
            }
            self.executor.step(&mut self.memory.seat(self.seat), now);
            self.listen();
        }
    }

    fn send(&mut self, now: Time, entities: u64, what: ExecutorRequestKind) {
        self.asked += 1;
        let mut body = Vec::new();
        let (verb, tag) = match what {
            ExecutorRequestKind::Add => {
                Add { n: 1 }.encode(Release::NEWEST, &mut body);
                let named = self.sender.name(ShardId(0), now);
                let (sent, id) = named.expect("fewer wait than a sender may have");
                self.sent.push_back(Some(sent));
                (RequestKind::Command(id), Add::TAG)
            }
            ExecutorRequestKind::Look => {
                Look {}.encode(Release::NEWEST, &mut body);
                self.sent.push_back(None);
                (RequestKind::Query, Look::TAG)
            }
        };
        let to = EntityAddress {
            kind: BenchCounterEntity::TAG,
            key: (self.asked % entities).to_bytes(),
        };
        let (caller, body, trace) = (Caller::Anyone, body.into(), Trace::default());
        let request = EntityRequest { to, caller, verb, tag, body, trace };
        self.executor.input(ExecutorInput::Request { ticket: self.asked, request });
    }

    fn listen(&mut self) {
        while let Some(output) = self.executor.output() {
            let ExecutorOutput::Answer { answer, .. } = output else { continue };
            self.answered += 1;
            self.errors += u64::from(!matches!(answer, ShardResponse::Outcome(_)));
            // Answers leave in the order of the records that they wait for, and so of the commands.
            if let Some(sent) = self.sent.pop_front().expect("it was sent") {
                self.sender.answered(sent);
            }
        }
    }
}

fn setup(knobs: ExecutorLimits) -> ExecutorSetup {
    let mut registry = Registry::default();
    registry.add::<BenchCounterEntity>();
    ExecutorSetup {
        shard: ShardId(0),
        incarnation: 1,
        registry: Arc::new(registry),
        directory: Arc::new(SlotDirectory::even(1)),
        release: Release::NEWEST,
        chance: 1,
        knobs,
    }
}

/// The smallest entity with state, as load for benchmarks.
#[data]
#[derive(Default)]
pub struct BenchCounterEntity {
    sum: u64,
}

#[actor("bench.counter", key = u64, id = 60_000)]
impl BenchCounterEntity {
    #[command(1)]
    fn add(&mut self, _: &mut Context, n: u64) -> u64 {
        self.sum += n;
        self.sum
    }

    #[query(1)]
    fn look(&self) -> u64 {
        self.sum
    }
}
