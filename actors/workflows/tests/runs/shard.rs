//! A shard for what a `TestCluster` forbids or hides: panics, limits, wake-ups, rows and earlier releases.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use cluster::executor::{
    Executor, ExecutorInput, ExecutorLimits, ExecutorOutput, ExecutorSetup, ExecutorStatus,
};
use cluster::memory::MemoryShard;
use cluster::request::{EntityRequest, RequestId, RequestKind, ShardFailure, ShardResponse, Trace};
use cluster::slots::{ShardId, SlotDirectory};
use cluster::storage;
use roost::registry::EncodedOutcome;
use roost::workflows::Workflow;
use roost::{Caller, Command, Data, EntityAddress, Key, Kind, Query, Release, Time};

use crate::app::{Log, Script, result_or_code, service};

/// One shard, whose entities have numbers as keys.
pub struct BareShard {
    executor: Executor,
    memory: MemoryShard,
    seat: u32,
    now: Time,
    requests: u64,
    rows: BTreeMap<Vec<u8>, Vec<u8>>,
}

impl Default for BareShard {
    fn default() -> Self {
        let (executor, mut memory, now) =
            (executor(Release::NEWEST), MemoryShard::new(), Time(1 << 50));
        memory.keep_history();
        let mut shard = Self { executor, memory, seat: 0, now, requests: 0, rows: BTreeMap::new() };
        shard.settle();
        shard
    }
}

impl BareShard {
    pub fn try_call<C: Command<Kind: Kind<Key = u64>>>(
        &mut self,
        key: u64,
        command: &C,
    ) -> Result<Result<C::Reply, C::Error>, ShardFailure> {
        let outcome = self.send(address::<C::Kind>(key), C::TAG, command, true);
        self.pass(Duration::from_millis(10));
        outcome
    }

    #[track_caller]
    pub fn call<C: Command<Kind: Kind<Key = u64>>>(&mut self, key: u64, command: &C) -> C::Reply {
        self.try_call(key, command).expect("it runs").expect("it is accepted")
    }

    #[track_caller]
    pub fn ask<Q: Query<Kind: Kind<Key = u64>>>(
        &mut self,
        key: u64,
        query: &Q,
    ) -> Result<Q::Reply, Q::Error> {
        self.send(address::<Q::Kind>(key), Q::TAG, query, false).expect("it runs")
    }

    pub fn log(&mut self, diary: u64) -> Vec<String> {
        let Ok(log) = self.ask(diary, &Log {});
        log
    }

    pub fn result(&mut self, run: u64) -> String {
        result_or_code(self.ask(run, &Script::result()))
    }

    pub fn status(&self) -> ExecutorStatus {
        self.executor.status()
    }

    pub fn wake_ups(&self) -> usize {
        self.status().wake_ups
    }

    /// Restarts it under a finalized release.
    pub fn restart(&mut self, release: Release) {
        (self.executor, self.seat) = (executor(release), self.seat + 1);
        self.settle();
    }

    pub fn pass(&mut self, duration: Duration) {
        let end = self.now + duration;
        while self.now < end {
            let next = self.executor.next_step().map_or(end, |it| it.min(end));
            self.now = next.max(Time(self.now.0 + 1));
            self.settle();
        }
    }

    /// The stored rows of an entity, each with its key within the entity.
    pub fn rows<K: Kind<Key = u64>>(&mut self, key: u64) -> Vec<(&[u8], &[u8])> {
        for write in self.memory.take_history().into_iter().flat_map(|it| it.writes) {
            match write.value {
                Some(value) => self.rows.insert(write.key.into(), value.into()),
                None => self.rows.remove(&write.key[..]),
            };
        }
        let prefix = storage::entity_prefix(&address::<K>(key));
        self.rows
            .iter()
            .filter_map(|it| Some((it.0.strip_prefix(&prefix[..])?, &it.1[..])))
            .collect()
    }

    fn send<R: Data, E: Data>(
        &mut self,
        to: EntityAddress,
        tag: u16,
        request: &impl Data,
        is_command: bool,
    ) -> Result<Result<R, E>, ShardFailure> {
        self.requests += 1;
        let (number, body) = (self.requests, request.encoded(Release::NEWEST));
        let id = RequestId::Inside { sender: 1, number, birth: self.now, acknowledged: number - 1 };
        let verb = if is_command { RequestKind::Command(id) } else { RequestKind::Query };
        let request = EntityRequest {
            to,
            caller: Caller::Operator,
            verb,
            tag,
            body,
            trace: Trace::default(),
        };
        self.executor.input(ExecutorInput::Request { ticket: number, request });
        match self.settle().expect("a shard that has settled has answered") {
            ShardResponse::Outcome(EncodedOutcome::Reply(it)) => {
                Ok(Ok(R::decode(&it).expect("its type")))
            }
            ShardResponse::Outcome(EncodedOutcome::Refusal(it)) => {
                Ok(Err(E::decode(&it).expect("its type")))
            }
            ShardResponse::Failure(failure) => Err(failure),
        }
    }

    /// Steps until the shard has been idle twice in a row, and returns its answer, if it has given one.
    fn settle(&mut self) -> Option<ShardResponse> {
        let (mut response, mut was_idle) = (None, false);
        for _ in 0..100_000 {
            self.executor.step(&mut self.memory.seat(self.seat), self.now);
            while let Some(output) = self.executor.output() {
                if let ExecutorOutput::Answer { answer, .. } = output {
                    response = Some(answer);
                }
            }
            let it = self.status();
            let is_idle =
                it.serving && it.queued == 0 && it.in_flight == 0 && !self.executor.has_work();
            if is_idle && was_idle {
                return response;
            }
            was_idle = is_idle;
        }
        panic!("the shard does not settle")
    }
}

fn address<K: Kind<Key = u64>>(key: u64) -> EntityAddress {
    EntityAddress { kind: K::TAG, key: key.to_bytes() }
}

fn executor(release: Release) -> Executor {
    Executor::new(ExecutorSetup {
        shard: ShardId(0),
        incarnation: 1,
        registry: Arc::new(roost::service::registry(&[base::jobs::service(), service()])),
        directory: Arc::new(SlotDirectory::even(1)),
        release,
        chance: 1,
        knobs: ExecutorLimits::default(),
    })
}
