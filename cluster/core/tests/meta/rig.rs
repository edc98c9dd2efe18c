//! The meta entity on an executor of its own.

use std::sync::Arc;

use cluster::executor::{Executor, ExecutorInput, ExecutorLimits, ExecutorOutput, ExecutorSetup};
use cluster::memory::MemoryShard;
use cluster::meta::api::{ClusterDescription, Describe, Found};
use cluster::meta::groups::GroupCount;
use cluster::meta::{ClusterMetadata, MetaEntity, MetaKey, NodeRecord};
use cluster::request::{EntityRequest, RequestId, RequestKind, ShardResponse, Trace};
use cluster::slots::{META, SlotDirectory};
use entity::registry::{EncodedOutcome, Registry};
use entity::{Caller, Command, Data, EntityAddress, Id, Key, Kind, Query, Release, Time};

/// The shard of the meta group, alone.
pub(crate) struct MetaFixture {
    memory: MemoryShard,
    executor: Executor,
    pub(crate) caller: Caller,
    number: u64,
}

impl MetaFixture {
    pub(crate) fn new() -> Self {
        Self::with(Registry::default())
    }

    /// A cluster that gives each shard a dedicated group.
    pub(crate) fn dedicated() -> Self {
        let mut registry = Registry::default();
        GroupCount::dedicate(&mut registry.settings);
        Self::with(registry)
    }

    fn with(mut registry: Registry) -> Self {
        registry.add::<MetaEntity>();
        let executor = Executor::new(ExecutorSetup {
            shard: META,
            incarnation: 1,
            registry: Arc::new(registry),
            directory: Arc::new(SlotDirectory::even(1)),
            release: Release::NEWEST,
            chance: 42,
            knobs: ExecutorLimits::default(),
        });
        Self { memory: MemoryShard::new(), executor, caller: Caller::Operator, number: 0 }
    }

    /// A cluster that is founded by three nodes.
    pub(crate) fn founded() -> Self {
        let mut meta = Self::dedicated();
        assert_eq!(meta.call(&found(&["a", "b", "c"])), Ok(()));
        meta
    }

    pub(crate) fn ask(&mut self, verb: RequestKind, tag: u16, body: &impl Data) -> EncodedOutcome {
        let bytes = body.encoded(Release::NEWEST);
        let to = EntityAddress { kind: MetaEntity::TAG, key: MetaKey.to_bytes() };
        let (caller, trace) = (self.caller.clone(), Trace::default());
        let request = EntityRequest { to, caller, verb, tag, body: bytes, trace };
        self.step();
        self.executor.input(ExecutorInput::Request { ticket: 1, request });
        self.step().unwrap()
    }

    pub(crate) fn step(&mut self) -> Option<EncodedOutcome> {
        let mut outcome = None;
        for _ in 0..20 {
            self.executor.step(&mut self.memory.seat(0), Time(1_000_000));
            self.memory.advance();
            while let Some(output) = self.executor.output() {
                if let ExecutorOutput::Answer { answer: ShardResponse::Outcome(answered), .. } =
                    output
                {
                    outcome = Some(answered);
                }
            }
        }
        outcome
    }

    pub(crate) fn call<C: Command<Kind = MetaEntity>>(
        &mut self,
        command: &C,
    ) -> Result<C::Reply, C::Error> {
        self.number += 1;
        let (account, key, fingerprint) = (Id(0), self.number.to_string(), [0; 32]);
        let name = RequestId::outside(account, key, fingerprint);
        match self.ask(RequestKind::Command(name), C::TAG, command) {
            EncodedOutcome::Reply(bytes) => Ok(C::Reply::decode(&bytes).unwrap()),
            EncodedOutcome::Refusal(bytes) => Err(C::Error::decode(&bytes).unwrap()),
        }
    }

    pub(crate) fn describe(&mut self) -> ClusterDescription {
        match self.ask(RequestKind::Query, Describe::TAG, &Describe {}) {
            EncodedOutcome::Reply(bytes) => ClusterDescription::decode(&bytes).unwrap(),
            EncodedOutcome::Refusal(_) => unreachable!("it never refuses"),
        }
    }

    pub(crate) fn rows(&mut self) -> Vec<(bytes::Bytes, bytes::Bytes)> {
        self.memory.rows().map(|(key, row)| (key.clone(), row.clone())).collect()
    }

    pub(crate) fn metadata(&mut self) -> ClusterMetadata {
        let (from, to) = ClusterMetadata::rows();
        let rows = self.rows().into_iter();
        ClusterMetadata::read(rows.filter(|(key, _)| from[..] <= key[..] && key[..] < to[..]))
    }
}

pub(crate) fn node(name: &str) -> NodeRecord {
    let disk = name.bytes().fold(7_u128, |disk, byte| disk.wrapping_mul(256) + u128::from(byte));
    let (zone, address) = ("z".to_owned(), format!("{name}:4433"));
    NodeRecord { name: name.to_owned(), disk, zone, weight: 100, address, release: 1 }
}

pub(crate) fn found(names: &[&str]) -> Found {
    let nodes = names.iter().map(|it| node(it)).collect();
    Found { name: "test".to_owned(), shards: 4, copies: 3, nodes }
}
