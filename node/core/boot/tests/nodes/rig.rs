//! Test cluster: its nodes, their files, and the expected state.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File, OpenOptions};
use std::net::UdpSocket;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use boot::assembly::{
    AssembledNode, AssemblyConfig, ConnectTransport, DiskLimits, NodeStartError, TransportConfig,
    over_quic, say_nothing,
};
use bytes::Bytes;
use cluster::executor::ExecutorLimits;
use cluster::meta::api::Found;
use cluster::meta::{MetaEntity, NodeRecord, RaftMember};
use cluster::request::{RequestId, ShardFailure, ShardResponse};
use cluster::slots::{META, ShardId};
use cluster::transport::NodeId;
use engine::EngineError;
use entity::digest::sha256;
use entity::operation::StepRequest;
use entity::registry::{EncodedOutcome, Registry};
use entity::transaction::{Range, ScanOrder};
use entity::{Caller, Command, Data, EntityAddress, Id, Key, Kind, Query, Release};
use futures::future::join_all;
use quic::identity::ClusterAuthority;
use raft::group::RaftGroup;
use raft::timing::RaftTiming;
use runtime::client::Client;
use runtime::clock::WallClock;
use runtime::meta;
use runtime::reads::{Consistency, ReadSession};
use tasks::Shared;
use testkit::{TIMEOUT, wait_until};
use wal::disk::DiskFolder;

use super::tally::{Add, Look, Tally};

pub(crate) const NODES: u32 = 3;

const SHARDS: u32 = 3;

/// Tallies that commands go to.
const TALLIES: u64 = 40;

/// Small, so that a test fills it.
pub(crate) const ROOM: DiskLimits =
    DiskLimits { log_bytes_max: 200_000, free_bytes_min: 1 << 20, cache_bytes_max: 64 << 20 };

pub(crate) struct Nodes {
    folder: PathBuf,
    room: DiskLimits,
    places: Places,
    running: BTreeMap<u32, AssembledNode>,
    clients: BTreeMap<u32, Client>,
    /// Nodes that have reported a fatal error.
    failed: Arc<Shared<BTreeSet<u32>>>,
    added: BTreeMap<u64, u64>,
    commands: u64,
}

type Places = Arc<Shared<BTreeMap<NodeId, String>>>;

impl Nodes {
    /// Starts a new cluster in a folder of this name, and waits until it serves.
    pub(crate) fn new(name: &str) -> Self {
        let folder = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(name);
        // Removes leftovers of an earlier run.
        fs::remove_dir_all(&folder).ok();
        let mut nodes = Self::at(folder, ROOM);
        (1..=NODES).for_each(|node| nodes.start(node).unwrap());
        nodes.found();
        nodes
    }

    /// Nodes that are off, in a folder that may have their data.
    pub(crate) fn at(folder: PathBuf, room: DiskLimits) -> Self {
        let (places, failed, running) = (Places::default(), Arc::default(), BTreeMap::new());
        let (clients, added) = (BTreeMap::new(), BTreeMap::new());
        Self { folder, room, places, running, clients, failed, added, commands: 0 }
    }

    pub(crate) fn folder(&self, node: u32) -> PathBuf {
        self.folder.join(format!("node-{node}"))
    }

    pub(crate) fn start(&mut self, node: u32) -> Result<(), NodeStartError> {
        let mut registry = Registry::default();
        registry.add::<MetaEntity>();
        registry.add::<Tally>();
        let failed = Arc::clone(&self.failed);
        let free_bytes_min = self.room.free_bytes_min / 2;
        let plan = AssemblyConfig {
            node: NodeId(node),
            name: format!("n{node}"),
            founders: (1..=NODES).map(|node| RaftMember { node, life: 1 }).collect(),
            cluster: "test".to_owned(),
            folder: self.folder(node),
            log: Box::new(|path| Ok(Arc::new(DiskFolder::open(path, 0)?))),
            engine: engine_fjall::FjallOptions {
                memory_bytes: 32 << 20,
                free_bytes_min,
                ..engine_fjall::FjallOptions::default()
            },
            fdb: None,
            threads: 1,
            connect: self.connect(NodeId(node)),
            registry: Arc::new(registry),
            knobs: ExecutorLimits::default(),
            timing: RaftTiming { snapshot_entries: 200, kept_entries: 20, ..RaftTiming::default() },
            replace_after: Duration::from_hours(1),
            room: self.room,
            watch: Arc::new(|_| {}),
            on_failure: Arc::new(move |why| {
                eprintln!("node {node} cannot go on: {why}");
                failed.with(|failed| failed.insert(node));
            }),
        };
        let running = AssembledNode::start(plan)?;
        self.clients.insert(node, running.client());
        self.running.insert(node, running);
        Ok(())
    }

    /// A restarted node keeps its address.
    fn connect(&self, node: NodeId) -> ConnectTransport {
        let authority = ClusterAuthority::of("test", b"a secret that is long enough").unwrap();
        let authority = Arc::new(authority);
        let before = self.places.with(|places| places.get(&node).cloned());
        let socket = UdpSocket::bind(before.unwrap_or("127.0.0.1:0".to_owned())).unwrap();
        let place = socket.local_addr().unwrap().to_string();
        self.places.with(|places| places.insert(node, place));
        let places = Arc::clone(&self.places);
        let addresses = Arc::new(move |node: NodeId| places.with(|it| it.get(&node).cloned()));
        let (disk, is_member, answer) = (node.0.into(), Arc::new(|_, _| true), say_nothing());
        over_quic(TransportConfig { authority, node, disk, is_member, socket, addresses, answer })
    }

    pub(crate) fn stop(&mut self, node: u32) {
        self.clients.remove(&node);
        self.running.remove(&node).unwrap().stop();
    }

    /// Whether a node has reported a fatal error.
    pub(crate) fn has_failed(&self, node: u32) -> bool {
        self.failed.with(|it| it.contains(&node))
    }

    pub(crate) fn stop_all(&mut self) {
        let nodes: Vec<_> = self.running.keys().copied().collect();
        for node in nodes {
            self.stop(node);
        }
    }

    /// Runs `work` on a node.
    fn on<F: Future>(&self, node: u32, work: F) -> F::Output {
        let running = &self.running[&node];
        running.handle().block_on(running.context().scope(work))
    }

    fn any(&self) -> u32 {
        *self.running.keys().next().unwrap()
    }

    /// Makes a cluster of the nodes.
    pub(crate) fn found(&self) {
        let node = |node: u32| NodeRecord {
            name: format!("n{node}"),
            disk: u128::from(node),
            zone: String::new(),
            weight: 100,
            address: String::new(),
            release: Release::NEWEST.0,
        };
        let nodes = (1..=NODES).map(node).collect();
        let found = Found { name: "test".to_owned(), shards: SHARDS, copies: 3, nodes };
        let router = self.running[&1].node().router().clone();
        self.until("it is founded", || {
            let founded = self.on(1, meta::command(&router, "found".to_owned(), &found));
            founded.map_err(|error| error.to_string())
        });
    }

    fn until(&self, what: &str, holds: impl FnMut() -> Result<(), String>) {
        wait_until(&format!("{what} in {}", self.folder.display()), holds);
    }

    /// Adds to tallies `times` times, through any node. Every command is eventually acknowledged.
    pub(crate) fn add(&mut self, times: u64) {
        let node = self.any();
        let client = self.clients[&node].clone();
        let adds = (0..times).map(|_| {
            self.commands += 1;
            let (tally, n, number) = (self.commands % TALLIES, self.commands, self.commands);
            *self.added.entry(tally).or_default() += n;
            let client = client.clone();
            async move {
                let add = Add { n, filler: Vec::new() };
                let (request, key) = (request(tally, &add), number.to_string());
                let fingerprint = sha256(&request.body);
                let key = RequestId::outside(Id(1), key, fingerprint);
                for _ in 0..10 {
                    let (key, request) = (key.clone(), request.clone());
                    match client.command(Caller::Anyone, Some(key), request).await {
                        ShardResponse::Outcome(_) => return,
                        ShardResponse::Failure(failure) => eprintln!("{failure:?}, again"),
                    }
                }
                panic!("a command of tally {tally} is not acknowledged");
            }
        });
        let adds: Vec<_> = adds.collect();
        self.on(node, join_all(adds));
    }

    /// Sends one command as a new client, and returns the answer.
    pub(crate) fn once<C: Command<Kind = Tally>>(&self, tally: u64, command: &C) -> ShardResponse {
        self.once_by(self.running[&self.any()].node().clock(), tally, command)
    }

    /// Like [`Self::once`], sent by a node with this clock.
    pub(crate) fn once_by<C: Command<Kind = Tally>>(
        &self,
        clock: Arc<dyn WallClock>,
        tally: u64,
        command: &C,
    ) -> ShardResponse {
        let client = Client::new(self.running[&self.any()].node(), clock);
        let command = client.command(Caller::Anyone, None, request(tally, command));
        self.on(self.any(), command)
    }

    /// Adds once, with this many filler bytes, and returns whether it was accepted.
    pub(crate) fn fill(&mut self, tally: u64, bytes: u64) -> Result<(), ShardFailure> {
        // Incompressible bytes.
        let byte = |n: u64| ((n + (tally << 20)).wrapping_mul(0x9e37_79b9) >> 7).to_le_bytes()[0];
        let filler = (0..bytes).map(byte).collect();
        let node = self.any();
        let client = self.clients[&node].clone();
        let add = request(tally, &Add { n: 1, filler });
        match self.on(node, client.command(Caller::Anyone, None, add)) {
            ShardResponse::Outcome(_) => {
                *self.added.entry(tally).or_default() += 1;
                Ok(())
            }
            ShardResponse::Failure(failure) => Err(failure),
        }
    }

    /// Checks every tally's sum through every node.
    pub(crate) fn check_sums(&self) {
        for node in self.running.keys() {
            for (tally, sum) in &self.added {
                assert_eq!(self.sum(*node, *tally), Ok(*sum), "tally {tally} by node {node}");
            }
        }
    }

    pub(crate) fn sum(&self, node: u32, tally: u64) -> Result<u64, ShardFailure> {
        let client = self.clients[&node].clone();
        let body = Look {}.encoded(Release::NEWEST);
        let request = StepRequest { to: at(tally), tag: Look::TAG, body };
        match self.on(node, client.ask(Caller::Anyone, vec![request])).remove(0) {
            ShardResponse::Outcome(EncodedOutcome::Reply(bytes)) => {
                Ok(<u64 as Data>::decode(&bytes).unwrap())
            }
            ShardResponse::Outcome(EncodedOutcome::Refusal(_)) => unreachable!("it never refuses"),
            ShardResponse::Failure(failure) => Err(failure),
        }
    }

    /// Reads a tally in a session, with no pause between reads, until `in_a_row` consecutive reads have not advanced
    /// the session.
    pub(crate) fn read_until_replicas_answer(&self, node: u32, tally: u64, in_a_row: u32) {
        let (client, body) = (&self.clients[&node], Look {}.encoded(Release::NEWEST));
        let request = StepRequest { to: at(tally), tag: Look::TAG, body };
        let reading = async {
            let (mut stamp, mut count) = (None, 0);
            while count < in_a_row {
                let reads = ReadSession::new(client.node(), Consistency::Session(stamp));
                let asking = async {
                    ReadSession::allow_replicas();
                    client.ask(Caller::Anyone, vec![request.clone()]).await
                };
                assert!(matches!(reads.scope(asking).await[0], ShardResponse::Outcome(_)));
                let before = stamp.replace(reads.stamp());
                count = if before == stamp { count + 1 } else { 0 };
            }
        };
        self.on(node, async { tokio::time::timeout(TIMEOUT, reading).await }).unwrap();
    }

    /// Waits until all nodes have a caught-up replica of every shard, and compares them.
    pub(crate) fn agree(&mut self) {
        for shard in (0..SHARDS).map(ShardId).chain([META]) {
            wait_until("the copies are equal", || {
                self.restart_failed();
                self.compare(shard)
            });
        }
    }

    /// Restarts failed nodes, as a process supervisor would.
    fn restart_failed(&mut self) {
        for node in self.failed.with(std::mem::take) {
            self.stop(node);
            self.start(node).unwrap();
        }
    }

    fn compare(&self, shard: ShardId) -> Result<(), String> {
        let hosted = self.running.values().filter_map(|it| it.node().router().hosted(shard));
        let groups: Vec<RaftGroup> = hosted.filter_map(|it| it.group).collect();
        let statuses: Vec<_> = groups.iter().map(RaftGroup::status).collect();
        let first = statuses.first().ok_or("nobody hosts it")?;
        let are_equal =
            statuses.iter().all(|it| it.applied == first.applied && it.failure.is_none());
        let members: Vec<_> = groups.iter().map(RaftGroup::member).collect();
        let are_members = members.iter().all(|it| first.voters.contains(it));
        if !are_equal || !are_members || groups.len() != self.running.len() {
            return Err(format!("shard {}: {statuses:?}", shard.0));
        }
        // A replica that finds damage while it is read starts a new incarnation.
        let rows = groups.iter().map(rows).collect::<Result<Vec<_>, _>>();
        let rows = rows.map_err(|error| error.to_string())?;
        // An entry may have been applied between two reads.
        let is_still = groups.iter().all(|it| it.status().applied == first.applied);
        match rows.iter().position(|it| *it != rows[0]) {
            Some(at) if is_still => Err(format!("rows of shard {} differ at {at}", shard.0)),
            Some(_) => Err("it goes on".to_owned()),
            None => Ok(()),
        }
    }

    /// Adds `times` times, and waits until no log has the first of these entries: a node that is off needs a snapshot.
    pub(crate) fn add_and_purge(&mut self, times: u64) {
        let statuses = |nodes: &Self| -> Vec<_> {
            let routers = nodes.running.values().map(|it| it.node().router());
            routers.map(|it| it.hosted(ShardId(0)).unwrap().group.unwrap().status()).collect()
        };
        let last = statuses(self).iter().map(|it| it.last).max().unwrap();
        self.add(times);
        wait_until("the logs are purged", || statuses(self).iter().all(|it| it.purged > last));
    }

    /// The expected sums by tally.
    pub(crate) fn added(&self) -> &BTreeMap<u64, u64> {
        &self.added
    }

    /// The incarnation of each replica on a node.
    pub(crate) fn lives(&self, node: u32) -> Vec<u32> {
        let hosted = self.running[&node].node().router().all_hosted();
        hosted.into_values().filter_map(|it| Some(it.group?.member().life)).collect()
    }
}

/// All rows of a group, as one node has them.
fn rows(group: &RaftGroup) -> Result<Vec<(Bytes, Bytes)>, EngineError> {
    let (mut rows, mut from) = (Vec::new(), Vec::new());
    loop {
        let range = Range { from, to: vec![u8::MAX; 8], order: ScanOrder::Up, limit: 1_000 };
        let page = group.engine().scan(group.id(), &range)?;
        let Some((last, _)) = page.last() else { return Ok(rows) };
        from = [last, &[0][..]].concat();
        rows.extend(page);
    }
}

fn at(tally: u64) -> EntityAddress {
    EntityAddress { kind: Tally::TAG, key: tally.to_bytes() }
}

fn request<C: Command>(tally: u64, command: &C) -> StepRequest {
    let body = command.encoded(Release::NEWEST);
    StepRequest { to: at(tally), tag: C::TAG, body }
}

/// The files in a folder and below, by name.
pub(crate) fn files(folder: &Path) -> Vec<PathBuf> {
    let mut files = Vec::new();
    for entry in fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() { files.extend(self::files(&path)) } else { files.push(path) }
    }
    files.sort();
    files
}

/// The written length of a file, without the preallocated zeros at the end of a log.
pub(crate) fn length(file: &Path) -> u64 {
    let last = fs::read(file).unwrap().iter().rposition(|it| *it != 0);
    last.map_or(0, |it| it as u64 + 1)
}

/// Corrupts a byte of a file. Doing it twice restores it.
pub(crate) fn flip(file: &Path, at: u64) {
    let file = OpenOptions::new().read(true).write(true).open(file).unwrap();
    let mut byte = [0];
    file.read_exact_at(&mut byte, at).unwrap();
    file.write_all_at(&[byte[0] ^ 0x40], at).unwrap();
}

pub(crate) fn cut(file: &Path, length: u64) {
    File::options().write(true).open(file).unwrap().set_len(length).unwrap();
}
