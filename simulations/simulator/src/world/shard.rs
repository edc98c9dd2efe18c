//! A simulated shard and its executors, deposed ones included.

use std::cell::RefCell;
use std::collections::{BTreeMap, VecDeque};

use cluster::executor::{Executor, ExecutorInput, ExecutorOutput, ExecutorSetup};
use cluster::ledger::LedgerCompletion;
use cluster::memory::MemoryShard;
use cluster::request::{EntityRequest, RequestId, RequestKind, ShardResponse};
use entity::Time;
use workload::chance::Rng;

use super::desk::{FaultyLedger, StepEffects};
use super::plan::ExecutorFaultRates;
use super::sabotage::Sabotage;
use super::watch::{CommandName, RecordChecker};
use crate::finding::Finding;

/// A shard: its history and its executors.
pub struct SimulatedShard {
    pub memory: MemoryShard,
    /// Executors, the newest last. The others are deposed and do not know it.
    pub lives: Vec<ExecutorIncarnation>,
    /// Checks its records.
    pub watch: RecordChecker,
    /// It is partitioned until this time.
    pub cut_until: Time,
    chance: Rng,
    seats: u32,
}

/// One executor of a shard, from its start to its stop.
pub struct ExecutorIncarnation {
    /// Its seat at the ledger.
    pub seat: u32,
    pub executor: Executor,
    /// Its clock error, in microseconds.
    pub clock_micros: i64,
    /// When it steps next.
    pub step_at: Option<Time>,
    /// Delayed completions of its ledger.
    pub completions: VecDeque<LedgerCompletion>,
    /// Its completions are held until this time.
    pub still_until: Time,
    /// How often it received each command.
    received: BTreeMap<CommandName, u32>,
    /// The command of each attempt.
    attempts: BTreeMap<u64, CommandName>,
}

impl SimulatedShard {
    /// An empty shard.
    pub fn new(seed: u64, number: usize) -> Self {
        let mut memory = MemoryShard::new();
        memory.keep_history();
        Self {
            memory,
            lives: Vec::new(),
            watch: RecordChecker::default(),
            cut_until: Time::default(),
            chance: Rng::of(seed, &format!("shard {number}")),
            seats: 0,
        }
    }

    /// Starts an executor, and returns its seat.
    pub fn begin(&mut self, setup: ExecutorSetup, clock_micros: i64) -> u32 {
        self.seats += 1;
        self.lives.push(ExecutorIncarnation {
            seat: self.seats,
            executor: Executor::new(setup),
            clock_micros,
            step_at: None,
            completions: VecDeque::new(),
            still_until: Time::default(),
            received: BTreeMap::new(),
            attempts: BTreeMap::new(),
        });
        self.seats
    }

    /// Crashes an executor. Records that it submitted may be lost.
    pub fn crash(&mut self, seat: u32) {
        self.lives.retain(|life| life.seat != seat);
        if self.chance.flips() {
            self.memory.drop_pending(seat);
        }
    }

    /// Finds an executor by its seat.
    pub fn life(&mut self, seat: u32) -> Option<&mut ExecutorIncarnation> {
        self.lives.iter_mut().find(|life| life.seat == seat)
    }

    /// The seat of the newest executor, if there is one.
    pub fn newest(&self) -> Option<u32> {
        self.lives.last().map(|life| life.seat)
    }

    /// Whether the newest executor has the shard and is not suspended: older ones may keep running until they learn
    /// that they lost it.
    pub fn is_led(&self, now: Time) -> bool {
        let newest = self.lives.last();
        newest.is_some_and(|it| it.seat == self.seats && it.still_until <= now)
    }

    /// Steps an executor, and returns its outputs.
    pub fn step(
        &mut self,
        seat: u32,
        now: Time,
        faults: &ExecutorFaultRates,
        sabotage: Sabotage,
    ) -> (Vec<ExecutorOutput>, StepEffects) {
        let mut ends = StepEffects::default();
        let Self { memory, lives, watch, chance, .. } = self;
        let Some(life) = lives.iter_mut().find(|life| life.seat == seat) else {
            return (Vec::new(), ends);
        };
        let mut desk = FaultyLedger {
            memory: RefCell::new(memory),
            watch,
            seat,
            completions: &mut life.completions,
            still_until: &mut life.still_until,
            now,
            chance,
            faults,
            sabotage,
            ends: &mut ends,
        };
        let now = Time(now.0.saturating_add_signed(life.clock_micros));
        life.executor.step(&mut desk, now);
        (std::iter::from_fn(|| life.executor.output()).collect(), ends)
    }

    /// Gives an executor a request of a client.
    pub fn request(&mut self, seat: u32, ticket: u64, request: EntityRequest) {
        let Self { lives, watch, .. } = self;
        let Some(life) = lives.iter_mut().find(|life| life.seat == seat) else { return };
        if let RequestKind::Command(RequestId::Inside { sender, number, .. }) = request.verb {
            *life.received.entry((sender, number)).or_default() += 1;
            life.attempts.insert(ticket, (sender, number));
            watch.retract((sender, number), life.executor.status().activation);
        }
        life.executor.input(ExecutorInput::Request { ticket, request });
    }

    /// Checks an executor's answer to a client.
    ///
    /// # Errors
    ///
    /// If the answer says that a command had no effect, but it had.
    pub fn answers(
        &mut self,
        seat: u32,
        ticket: u64,
        answer: &ShardResponse,
    ) -> Result<(), Finding> {
        let ShardResponse::Failure(failure) = answer else { return Ok(()) };
        let Some(life) = self.lives.iter().find(|life| life.seat == seat) else { return Ok(()) };
        let Some(name) = life.attempts.get(&ticket) else { return Ok(()) };
        if failure.is_without_effect() && life.received[name] == 1 {
            return self.watch.disclaim(*name, life.executor.status().activation);
        }
        Ok(())
    }
}

impl ExecutorIncarnation {
    /// The time of its next step, on the world's clock.
    pub fn wants_step(&self, now: Time) -> Option<Time> {
        /// Virtual time that a step takes.
        const STEP_MICROS: u64 = 20;
        /// Shortest wait for a node's next timer.
        const TICK_MICROS: u64 = 1_000;
        let has_work = self.executor.is_serving() && self.executor.has_work();
        if has_work || !self.completions.is_empty() {
            return Some(Time(now.0 + STEP_MICROS));
        }
        let next = self.executor.next_step()?;
        let next = Time(next.0.saturating_add_signed(-self.clock_micros));
        Some(next.max(Time(now.0 + TICK_MICROS)))
    }
}
