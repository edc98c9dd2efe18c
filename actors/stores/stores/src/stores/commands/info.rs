//! `INFO` and `ROLE`. A script gets the fields that its partition knows; a connection adds those of its node.

use std::fmt::{Display, Write};

use resp::RespReply;

use crate::stores::commands::dispatch::{Args, RespResult};
use crate::stores::partition::tx::Tx;
use crate::stores::slot::StorePartitionId;
use crate::stores::store::{Eviction, PartitionUsage, StoreMemoryBudget, StoreUsage};
use crate::stores::types::DATABASES;

/// The release of Redis whose commands a store has. Clients choose their commands by it.
pub const VERSION: &str = "7.4.0";

/// The sections, in the order of the reply.
const SECTIONS: [&str; 10] = [
    "Server",
    "Clients",
    "Memory",
    "Persistence",
    "Stats",
    "Replication",
    "Commandstats",
    "Errorstats",
    "Cluster",
    "Keyspace",
];

/// The reply of `INFO`: the requested sections, each with its lines so far.
#[derive(Debug)]
pub struct InfoReply(Vec<(&'static str, String)>);

impl InfoReply {
    /// Begins a reply with the fields that never change for a store.
    pub fn new(partition: StorePartitionId, wanted: &[&[u8]]) -> Self {
        let is_named =
            |name: &str| wanted.iter().any(|it| it.eq_ignore_ascii_case(name.as_bytes()));
        let is_all = is_named("all") || is_named("everything");
        let is_default = wanted.is_empty() || is_named("default");
        let is_wanted =
            |name: &&str| is_all || is_named(name) || is_default && *name != "Commandstats";
        let sections = SECTIONS.into_iter().filter(is_wanted);
        let mut info = Self(sections.map(|it| (it, format!("# {it}\r\n"))).collect());
        let mode = mode(partition);
        info.add(
            "Server",
            [("redis_version", VERSION), ("server_name", "roost"), ("redis_mode", mode)],
        );
        info.add(
            "Persistence",
            [("loading", 0), ("aof_enabled", u8::from(!partition.is_volatile))],
        );
        info.add("Replication", [("role", "master"), ("connected_slaves", "0")]);
        info.add("Cluster", [("cluster_enabled", u8::from(partition.count > 1))]);
        info
    }

    /// Adds fields to a section, if it was requested.
    pub fn add(
        &mut self,
        section: &str,
        fields: impl IntoIterator<Item = (impl Display, impl Display)>,
    ) {
        let Some((_, lines)) = self.0.iter_mut().find(|it| it.0 == section) else { return };
        for (name, value) in fields {
            write!(lines, "{name}:{value}\r\n").expect("a text has room");
        }
    }

    /// Adds the keys and the memory of some partitions, which share `budget`.
    pub fn add_usage(&mut self, partitions: &[PartitionUsage], budget: Option<StoreMemoryBudget>) {
        let usage = partitions.iter().fold(StoreUsage::default(), |sum, it| sum.plus(it.usage));
        let memory = [
            ("used_memory", usage.memory_bytes.to_string()),
            ("used_memory_human", format!("{}M", usage.memory_bytes >> 20)),
            ("maxmemory", budget.map_or(0, |it| it.bytes).to_string()),
            ("maxmemory_policy", eviction_policy(budget).to_owned()),
        ];
        self.add("Memory", memory);
        self.add("Stats", [("keyspace_hits", usage.hits), ("keyspace_misses", usage.misses)]);
        self.add(
            "Stats",
            [("expired_keys", usage.expired_keys), ("evicted_keys", usage.evicted_keys)],
        );
        let databases = (0..usize::from(DATABASES)).filter_map(|number| {
            let counts = partitions.iter().filter_map(|it| it.databases.get(number));
            let (keys, expires) = counts.fold((0, 0), |sum, it| (sum.0 + it.0, sum.1 + it.1));
            (keys > 0).then(|| (format!("db{number}"), format!("keys={keys},expires={expires}")))
        });
        self.add("Keyspace", databases);
    }
}

impl From<InfoReply> for RespReply {
    fn from(InfoReply(sections): InfoReply) -> Self {
        let texts: Vec<_> = sections.into_iter().map(|it| it.1).collect();
        Self::Verbatim(*b"txt", texts.join("\r\n").into_bytes())
    }
}

/// The layout of a store, as Redis names it.
pub fn mode(partition: StorePartitionId) -> &'static str {
    if partition.count > 1 { "cluster" } else { "standalone" }
}

/// The eviction of a store, as Redis names it.
pub fn eviction_policy(budget: Option<StoreMemoryBudget>) -> &'static str {
    budget.map_or("noeviction", |it| match it.eviction {
        Eviction::Lru => "allkeys-lru",
        Eviction::Lfu => "allkeys-lfu",
        Eviction::Expiry => "volatile-ttl",
    })
}

pub(super) fn info(tx: &mut Tx<'_>, args: &mut Args<'_>) -> RespResult {
    let mut info = InfoReply::new(tx.id, args.rest());
    info.add_usage(&[tx.head.read_usage()], tx.head.budget);
    Ok(info.into())
}

/// Every node takes writes, and clients see no replicas.
pub(super) fn role(_: &mut Tx<'_>, _: &mut Args<'_>) -> RespResult {
    Ok(RespReply::Array(vec!["master".into(), RespReply::Integer(0), RespReply::Array(Vec::new())]))
}
