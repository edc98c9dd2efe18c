//! Nodes in one thread: a log and rows in memory, and a network without faults.

use std::collections::{BTreeMap, BTreeSet};
use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cluster::transport::{NodeId, Transport, TransportLane};
use engine::MemoryDisk;
use entity::Release;
use raft::group::{GroupSetup, RaftGroup};
use raft::peers::{PeerTopic, Peers};
use raft::storage::GroupLogStorage;
use raft::timing::RaftTiming;
use raft::type_config::RaftMember;
use tasks::{BlockingPool, ClockDrift, NodeContext, Shared};
use tokio::runtime::{Builder, Runtime};
use tokio::sync::Notify;
use wal::folder::Folder;
use wal::memory::MemoryFolder;
use wal::{Appender, WalOptions};

pub(crate) const GROUP: u32 = 7;

/// A runtime on virtual time.
pub(crate) fn runtime() -> Runtime {
    Builder::new_current_thread().enable_time().start_paused(true).build().unwrap()
}

/// Opens the log of a folder, with a task of the node that writes it.
pub(crate) fn open_log(context: &NodeContext, folder: &MemoryFolder) -> Appender {
    let folder: Arc<dyn Folder> = Arc::new(folder.clone());
    let submitted = Arc::new(Notify::new());
    let notify = Arc::clone(&submitted);
    let options = WalOptions { segment_bytes: 100_000, tail_bytes: 20_000, salt: 0 };
    let (appender, mut writer, recovered) =
        wal::open(&folder, &options, move || notify.notify_one()).unwrap();
    assert_eq!(recovered.damage, []);
    context.spawn(async move {
        loop {
            submitted.notified().await;
            while writer.write().unwrap() {
                tokio::time::sleep(Duration::from_micros(300)).await;
                writer.sync().unwrap();
            }
        }
    });
    appender
}

/// The network of all nodes. Clones share state.
#[derive(Clone, Default)]
pub(crate) struct TestNetwork(Arc<Shared<TestNetworkState>>);

#[derive(Default)]
struct TestNetworkState {
    nodes: BTreeMap<NodeId, (Peers, BTreeMap<RaftMember, RaftGroup>)>,
    cut: BTreeSet<NodeId>,
    /// Extra latency of every message.
    delay: Duration,
    /// Bytes that were sent to each node, also during a cut.
    sent: BTreeMap<NodeId, usize>,
    /// Whether the cluster still has release 4.
    is_upgrading: bool,
}

struct TestTransport {
    from: NodeId,
    network: TestNetwork,
    context: NodeContext,
}

impl Transport for TestTransport {
    fn send(&self, to: NodeId, _: TransportLane, message: Bytes) {
        let (network, from) = (self.network.clone(), self.from);
        let delay = network.0.with(|inner| {
            *inner.sent.entry(to).or_default() += message.len();
            inner.delay
        });
        self.context.spawn(async move {
            tokio::time::sleep(delay + Duration::from_micros(500)).await;
            network.arrive(from, to, message);
        });
    }
}

impl TestNetwork {
    fn arrive(&self, from: NodeId, to: NodeId, message: Bytes) {
        let found = self.0.with(|inner| {
            let is_cut = inner.cut.contains(&from) || inner.cut.contains(&to);
            inner.nodes.get(&to).filter(|_| !is_cut).cloned()
        });
        let Some((peers, groups)) = found else { return };
        let Some(mut incoming) = peers.receive(from, message) else { return };
        if incoming.topic != PeerTopic::Raft {
            return peers.answer(incoming.question.unwrap(), &[]);
        }
        let (id, member) = raft::address(&mut incoming.body).unwrap();
        let Some(group) = groups.get(&member).cloned() else { return };
        assert_eq!(id, group.id());
        let context = peers.context().clone();
        context.spawn(async move {
            let answer = group.answer(incoming.body).await;
            peers.answer(incoming.question.unwrap(), &answer);
        });
    }

    pub(crate) fn cut(&self, node: u32, is_cut: bool) {
        self.0.with(|inner| {
            if is_cut { inner.cut.insert(NodeId(node)) } else { inner.cut.remove(&NodeId(node)) }
        });
    }

    pub(crate) fn delay(&self, delay: Duration) {
        self.0.with(|inner| inner.delay = delay);
    }

    pub(crate) fn set_upgrading(&self, is_upgrading: bool) {
        self.0.with(|inner| inner.is_upgrading = is_upgrading);
    }

    /// Bytes that were sent to a node.
    pub(crate) fn sent_to(&self, node: u32) -> usize {
        self.0.with(|inner| inner.sent[&NodeId(node)])
    }

    /// Starts a member on a node of its own.
    pub(crate) async fn start(
        &self,
        member: RaftMember,
        folder: &MemoryFolder,
        disk: &MemoryDisk,
    ) -> TestRaftNode {
        self.start_in(GROUP, member, folder, disk).await
    }

    pub(crate) async fn start_in(
        &self,
        group: u32,
        member: RaftMember,
        folder: &MemoryFolder,
        disk: &MemoryDisk,
    ) -> TestRaftNode {
        let context = NodeContext::new(u64::from(member.node), ClockDrift::default());
        let setup = self.setup(group, member, &context, open_log(&context, folder), disk);
        let peers = setup.peers.clone();
        let group = context.scope(RaftGroup::start(setup)).await.unwrap();
        let groups = BTreeMap::from([(member, group.clone())]);
        self.0.with(|inner| inner.nodes.insert(NodeId(member.node), (peers, groups)));
        TestRaftNode { group, context }
    }

    /// The setup of a node's member.
    pub(crate) fn setup(
        &self,
        group: u32,
        member: RaftMember,
        context: &NodeContext,
        appender: Appender,
        disk: &MemoryDisk,
    ) -> GroupSetup {
        let node = NodeId(member.node);
        let wire = TestTransport { from: node, network: self.clone(), context: context.clone() };
        let network = self.clone();
        let release = move || Release(if network.0.with(|it| it.is_upgrading) { 4 } else { 5 });
        GroupSetup {
            group,
            member,
            peers: Peers::new(node, context.clone(), Arc::new(wire)),
            storage: GroupLogStorage::new(group, appender.group(group), appender),
            engine: Arc::new(disk.open()),
            offload: BlockingPool::inline(),
            timing: RaftTiming { snapshot_entries: 50, kept_entries: 5, ..RaftTiming::default() },
            watch: Arc::new(|_| {}),
            release: Arc::new(release),
        }
    }

    pub(crate) fn remove(&self, node: u32) {
        self.0.with(|inner| inner.nodes.remove(&NodeId(node)));
    }
}

pub(crate) struct TestRaftNode {
    pub group: RaftGroup,
    pub context: NodeContext,
}

pub(crate) fn members(nodes: impl IntoIterator<Item = u32>) -> BTreeSet<RaftMember> {
    nodes.into_iter().map(|node| RaftMember { node, life: 1 }).collect()
}

/// Waits until a condition holds.
pub(crate) async fn until<F: Future<Output = bool>>(what: &str, mut holds: impl FnMut() -> F) {
    for _ in 0..2_000 {
        if holds().await {
            return;
        }
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    panic!("{what} does not come true");
}
