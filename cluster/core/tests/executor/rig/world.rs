//! Shards in one thread, with one clock.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cluster::executor::{Executor, ExecutorInput, ExecutorLimits, ExecutorOutput, ExecutorSetup};
use cluster::ledger::{Ledger, LedgerCompletion};
use cluster::memory::MemoryShard;
use cluster::record::{Fence, Record, RowWrite};
use cluster::request::{EntityRequest, RequestId, RequestKind, ShardFailure, ShardResponse, Trace};
use cluster::slots::{ShardId, SlotDirectory};
use cluster::stream::{ChangeMark, CommittedStreamItem};
use entity::event::Subscription;
use entity::registry::{EncodedOutcome, Registry};
use entity::transaction::{Range, RowReadResult, RowRequest};
use entity::{Caller, Command, Data, EntityAddress, Id, Key, Kind, Query, Release, Time};

use super::kinds::{Name, Sheet, Tally, listener};

/// Some shards, and their recorded outputs.
pub(crate) struct World {
    pub(crate) shards: Vec<ShardFixture>,
    /// The clock of all nodes.
    pub(crate) now: Time,
    /// Answers that the test has not consumed yet.
    pub(crate) answers: BTreeMap<u64, ShardResponse>,
    /// Stream items that followers got.
    pub(crate) published: Vec<CommittedStreamItem>,
    /// Entities that were reported as changed.
    pub(crate) changed: Vec<ChangeMark>,
    /// Inputs in transit between shards, each with its receiver.
    pub(crate) wire: VecDeque<(ShardId, ExecutorInput)>,
    /// Envelopes are kept on the wire until this is false.
    pub(crate) is_cut: bool,
    /// The sender and the receiver whose envelopes are lost.
    pub(crate) broken_link: Option<(ShardId, ShardId)>,
    /// The shards as the meta group has them.
    pub(crate) directory: Arc<SlotDirectory>,
    /// The registry of the next executors.
    pub(crate) registry: Arc<Registry>,
    /// The release that they write.
    pub(crate) release: Release,
    knobs: ExecutorLimits,
    keeps_history: bool,
    tickets: u64,
    numbers: u64,
}

/// One shard: its history and its executor.
pub(crate) struct ShardFixture {
    pub(crate) memory: MemoryShard,
    pub(crate) executor: Executor,
    /// The number of its ledger on `memory`.
    pub(crate) seat: u32,
    /// Number of activations that have ended.
    pub(crate) ended: u32,
}

/// The sender of the rig's commands.
pub(crate) const SENDER: u64 = 77;

impl World {
    /// `count` shards that serve.
    pub(crate) fn new(count: u32) -> Self {
        Self::with(count, ExecutorLimits::default())
    }

    /// Like [`World::new`], with other limits.
    pub(crate) fn with(count: u32, knobs: ExecutorLimits) -> Self {
        let mut registry = Registry::default();
        registry.add::<Tally>();
        registry.add::<Sheet>();
        registry.add::<super::shelf::Shelf>();
        registry.events.subscribe(Subscription::of(listener));
        let mut world = Self {
            shards: Vec::new(),
            now: Time(1_000_000_000),
            answers: BTreeMap::new(),
            published: Vec::new(),
            changed: Vec::new(),
            wire: VecDeque::new(),
            is_cut: false,
            broken_link: None,
            directory: Arc::new(SlotDirectory::even(count)),
            registry: Arc::new(registry),
            release: Release::NEWEST,
            knobs,
            keeps_history: false,
            tickets: 0,
            numbers: 0,
        };
        for _ in 0..count {
            world.add_shard(MemoryShard::new());
        }
        world.settle();
        world
    }

    /// Shards that begin with rows at a time, and keep their records from then on.
    pub(crate) fn restored(directory: SlotDirectory, time: Time, rows: Vec<Vec<RowWrite>>) -> Self {
        let directory = Arc::new(directory);
        let mut world =
            Self { shards: Vec::new(), now: time, directory, keeps_history: true, ..Self::new(1) };
        for writes in rows {
            let mut memory = MemoryShard::new();
            let mut importer = memory.seat(u32::MAX);
            importer.claim();
            importer.commit(Record { fence: Fence { activation: 1, sequence: 1 }, time, writes });
            world.add_shard(memory);
        }
        world.settle();
        world.announce_splits(None);
        world
    }

    fn add_shard(&mut self, mut memory: MemoryShard) {
        if self.keeps_history {
            memory.keep_history();
        }
        let executor = self.executor(ShardId(self.shards.len().try_into().unwrap()));
        self.shards.push(ShardFixture { memory, executor, seat: 0, ended: 0 });
    }

    fn executor(&self, shard: ShardId) -> Executor {
        Executor::new(ExecutorSetup {
            shard,
            incarnation: 1,
            registry: self.registry.clone(),
            directory: self.directory.clone(),
            release: self.release,
            chance: 42,
            knobs: self.knobs.clone(),
        })
    }

    /// A name whose tally lives in a shard.
    pub(crate) fn name_in(&self, shard: u32, nth: usize) -> String {
        let names = (0..).map(|n| format!("n{n}"));
        let here = |name: &String| {
            self.directory.shard_of(&Name(name.clone()).to_bytes()) == ShardId(shard)
        };
        names.filter(here).nth(nth).unwrap()
    }

    /// Drops an executor without notice, and lets a new one take over.
    pub(crate) fn crash(&mut self, shard: u32) {
        let executor = self.executor(ShardId(shard));
        let shard = &mut self.shards[shard as usize];
        shard.executor = executor;
        shard.seat += 1;
    }

    /// Crashes an executor, and waits until its successor serves.
    pub(crate) fn fail_over(&mut self, shard: u32) {
        self.crash(shard);
        self.settle();
    }

    /// Like [`World::crash`], but the new executor receives the old one's completions from the
    /// ledger.
    pub(crate) fn crash_on_its_seat(&mut self, shard: u32) {
        let executor = self.executor(ShardId(shard));
        self.shards[shard as usize].executor = executor;
    }

    /// Adds a shard, to which `parent` copies half of its slots.
    pub(crate) fn begin_split(&mut self, parent: ShardId) {
        self.announce_split(parent);
        self.await_splits();
    }

    /// Begins a split without any step.
    pub(crate) fn announce_split(&mut self, parent: ShardId) {
        self.add_shard(MemoryShard::new());
        self.announce_splits(Some(parent));
    }

    /// Waits for the handover, and then routes to the new shard.
    pub(crate) fn end_split(&mut self, parent: ShardId) {
        self.announce_splits(Some(parent));
        self.await_splits();
        Arc::make_mut(&mut self.directory).split(parent).unwrap();
        self.announce_splits(None);
        self.await_splits();
    }

    /// Sends the meta group's splits to all executors.
    pub(crate) fn announce_splits(&mut self, splitting: Option<ShardId>) {
        for shard in &mut self.shards {
            shard
                .executor
                .input(ExecutorInput::Splits { directory: self.directory.clone(), splitting });
        }
    }

    fn await_splits(&mut self) {
        for _ in 0..30 {
            self.pass(Duration::from_millis(100));
        }
    }

    pub(crate) fn pass(&mut self, duration: Duration) {
        self.now = self.now + duration;
        self.settle();
    }

    /// Steps every shard once.
    pub(crate) fn step(&mut self) {
        for number in 0..self.shards.len() {
            let shard = &mut self.shards[number];
            let mut seat = shard.memory.seat(shard.seat);
            shard.executor.step(&mut seat, self.now);
            self.collect(number);
        }
    }

    /// Steps a shard while the completions of its ledger are still in flight.
    pub(crate) fn step_without_completions(&mut self, number: usize) {
        let shard = &mut self.shards[number];
        shard.executor.step(&mut UnpolledLedger(shard.memory.seat(shard.seat)), self.now);
        self.collect(number);
    }

    fn collect(&mut self, number: usize) {
        let own = ShardId(u32::try_from(number).unwrap());
        while let Some(output) = self.shards[number].executor.output() {
            match output {
                ExecutorOutput::Answer { ticket, answer } => {
                    assert!(self.answers.insert(ticket, answer).is_none(), "answered twice");
                }
                ExecutorOutput::Envelope { to, .. } if self.broken_link == Some((own, to)) => {}
                ExecutorOutput::Envelope { to, envelope } => {
                    self.wire.push_back((to, ExecutorInput::Envelope(envelope)));
                }
                ExecutorOutput::Acknowledge { to, number } => {
                    let acknowledged =
                        ExecutorInput::Acknowledged { incarnation: 1, by: own, number };
                    self.wire.push_back((to, acknowledged));
                }
                ExecutorOutput::Published(publication) => self.published.push(publication),
                ExecutorOutput::Changed(mark) => self.changed.push(mark),
                ExecutorOutput::Ended => {
                    self.shards[number].ended += 1;
                    self.crash(own.0);
                }
            }
        }
    }

    /// Steps every shard once, and delivers what they have sent to each other.
    pub(crate) fn step_and_deliver(&mut self) {
        self.step();
        if !self.is_cut {
            for (to, input) in std::mem::take(&mut self.wire) {
                self.shards[to.0 as usize].executor.input(input);
            }
        }
    }

    /// Steps until nothing happens any more.
    pub(crate) fn settle(&mut self) {
        for _ in 0..10_000 {
            self.step_and_deliver();
            let quiet = |shard: &mut ShardFixture| {
                let delayed = shard.memory.advance();
                !delayed && shard.executor.status().queued == 0 && shard.executor.is_serving()
            };
            let are_quiet: Vec<_> = self.shards.iter_mut().map(quiet).collect();
            let is_quiet = are_quiet.iter().all(|it| *it);
            let in_flight = self.shards.iter().any(|it| it.executor.status().in_flight > 0);
            let is_wire_quiet = self.is_cut || self.wire.is_empty();
            if is_quiet && is_wire_quiet && !in_flight {
                self.step();
                if self.is_cut || self.wire.is_empty() {
                    return;
                }
            }
        }
        panic!("it does not settle");
    }

    /// Drops everything in transit between shards, and returns the number of inputs dropped.
    pub(crate) fn lost(&mut self) -> usize {
        self.wire.drain(..).count()
    }

    /// Sends a request, and returns its ticket.
    pub(crate) fn send(&mut self, request: EntityRequest) -> u64 {
        self.tickets += 1;
        let ticket = self.tickets;
        let shard = self.directory.shard_for(&request.to).expect("there is such a shard");
        let input = ExecutorInput::Request { ticket, request };
        self.shards[shard.0 as usize].executor.input(input);
        self.collect(shard.0 as usize);
        ticket
    }

    /// Sends a request, and waits for its answer.
    pub(crate) fn exchange(&mut self, request: EntityRequest) -> ShardResponse {
        let ticket = self.send(request);
        self.settle();
        self.answers.remove(&ticket).expect("answered")
    }

    /// Sends a command under the next number.
    pub(crate) fn start<C: Command>(&mut self, key: &<C::Kind as Kind>::Key, command: &C) -> u64 {
        let id = self.next_id();
        self.send(request::<C::Kind, _>(key, C::TAG, command, RequestKind::Command(id)))
    }

    /// The id of the next internal command.
    pub(crate) fn next_id(&mut self) -> RequestId {
        self.numbers += 1;
        let times = self.shards.iter().map(|shard| shard.executor.time());
        inside(self.numbers, times.fold(self.now, Time::max))
    }

    /// Sends a command to a tally with an id, and waits for its answer.
    pub(crate) fn call_as(
        &mut self,
        name: &str,
        command: &super::kinds::Add,
        id: RequestId,
    ) -> ShardResponse {
        let key = Name(name.into());
        let tag = super::kinds::Add::TAG;
        self.exchange(request::<Tally, _>(&key, tag, command, RequestKind::Command(id)))
    }

    /// Sends a command, and waits for its answer.
    pub(crate) fn call<C: Command>(
        &mut self,
        key: &<C::Kind as Kind>::Key,
        command: &C,
    ) -> Result<Result<C::Reply, C::Error>, ShardFailure> {
        let ticket = self.start(key, command);
        self.settle();
        decode(self.answers.remove(&ticket).expect("answered"))
    }

    /// Sends a query, and waits for the answer.
    pub(crate) fn ask<Q: Query>(
        &mut self,
        key: &<Q::Kind as Kind>::Key,
        query: &Q,
    ) -> Result<Result<Q::Reply, Q::Error>, ShardFailure> {
        decode(self.exchange(request::<Q::Kind, _>(key, Q::TAG, query, RequestKind::Query)))
    }
}

/// A ledger that keeps its completions for later.
struct UnpolledLedger<L>(L);

impl<L: Ledger> Ledger for UnpolledLedger<L> {
    fn claim(&mut self) {
        self.0.claim();
    }

    fn commit(&mut self, record: Record) {
        self.0.commit(record);
    }

    fn barrier(&mut self, ticket: u64) {
        self.0.barrier(ticket);
    }

    fn get(&self, key: &[u8]) -> RowReadResult<Option<Bytes>> {
        self.0.get(key)
    }

    fn scan(&self, range: &Range) -> RowReadResult<Vec<(Bytes, Bytes)>> {
        self.0.scan(range)
    }

    fn fetch(&mut self, ticket: u64, want: RowRequest) {
        self.0.fetch(ticket, want);
    }

    fn poll(&mut self) -> Option<LedgerCompletion> {
        None
    }
}

/// The id of an internal command.
pub(crate) fn inside(number: u64, birth: Time) -> RequestId {
    RequestId::Inside { sender: SENDER, number, birth, acknowledged: 0 }
}

/// The id of a command with an idempotency key.
pub(crate) fn outside(account: u128, key: &str, fingerprint: u8) -> RequestId {
    RequestId::outside(Id(account), key.into(), [fingerprint; 32])
}

pub(crate) fn request<K: Kind, D: Data>(
    key: &K::Key,
    tag: u16,
    body: &D,
    verb: RequestKind,
) -> EntityRequest {
    let bytes = body.encoded(Release::NEWEST);
    let to = EntityAddress { kind: K::TAG, key: key.to_bytes() };
    let (body, trace) = (bytes, Trace::default());
    EntityRequest { to, caller: Caller::Operator, verb, tag, body, trace }
}

pub(crate) fn decode<R: Data, E: Data>(
    answer: ShardResponse,
) -> Result<Result<R, E>, ShardFailure> {
    match answer {
        ShardResponse::Outcome(EncodedOutcome::Reply(bytes)) => Ok(Ok(R::decode(&bytes).unwrap())),
        ShardResponse::Outcome(EncodedOutcome::Refusal(bytes)) => {
            Ok(Err(E::decode(&bytes).unwrap()))
        }
        ShardResponse::Failure(failure) => Err(failure),
    }
}
