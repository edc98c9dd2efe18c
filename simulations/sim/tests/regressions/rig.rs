//! A simulated cluster with one shard, in which only the script injects faults and moves replicas.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cluster::executor::ExecutorLimits;
use cluster::meta::api::{Assign, BeginLife, Found, Join};
use cluster::meta::{NodeRecord, RaftMember};
use cluster::request::ShardResponse;
use cluster::slots::{META, ShardId};
use cluster::transport::NodeId;
use entity::operation::StepRequest;
use entity::registry::EncodedOutcome;
use entity::{Caller, Release};
use futures::FutureExt;
use futures::future::LocalBoxFuture;
use probe::{Mutant, Point, ProbeConfig};
use raft::group::RaftGroup;
use raft::peers::{PeerTopic, Peers};
use raft::timing::RaftTiming;
use runtime::meta;
use runtime::node::Node;
use runtime::router::Router;
use simulations::case::ObservationOptions;
use simulations::nodes::cluster::NodeWorld;
use simulations::nodes::machine::{SimulatedMachine, SimulatedNode};
use simulations::nodes::network::SimulatedSocket;
use simulations::nodes::plan::NodeSeedPlan;
use simulations::scenario::Scenario;
use simulations::workloads::counter::{Add, Total};
use tasks::{ClockDrift, NodeContext, Shared};
use tokio::runtime::{Builder, RngSeed};
use tokio::task::{LocalSet, spawn_local};
use tokio::time::{Instant, sleep};
use workload::Call;

pub(super) const SHARD: ShardId = ShardId(0);

pub(super) const SECOND: Duration = Duration::from_secs(1);

/// Decides the jitter of timers, messages and disks. No script may depend on its value.
const SEED: u64 = 0;

/// Poll interval for conditions, in virtual time.
const POLL: Duration = Duration::from_millis(5);

/// Longest wait for a condition, in virtual time.
const TIMEOUT: Duration = Duration::from_secs(20);

pub(super) struct ScriptedCluster {
    /// The replicas that [`SHARD`] begins with, its leader first.
    pub(super) replicas: [NodeId; 3],
    /// The other nodes.
    pub(super) spares: Vec<NodeId>,
    world: Rc<NodeWorld>,
    machines: BTreeMap<NodeId, SimulatedMachine>,
    links: Rc<RefCell<Links>>,
    failures: Arc<Shared<Vec<String>>>,
}

#[derive(Default)]
struct Links {
    up: BTreeMap<NodeId, Node>,
    /// Sender, receiver and group of the Raft requests that are dropped.
    blocked: BTreeSet<(NodeId, NodeId, ShardId)>,
}

/// Runs `script` on two new clusters of `nodes`: it must pass without `mutant`, and panic with it.
pub(super) fn assert_kills(mutant: Mutant, nodes: u32, script: impl AsyncFn(ScriptedCluster)) {
    probe::assert_kills(mutant, || run(Release::NEWEST, nodes, &|it| script(it).boxed_local()));
}

/// Runs `script` on a new cluster of `nodes`.
pub(super) fn assert_passes(nodes: u32, script: impl AsyncFn(ScriptedCluster)) {
    assert_passes_at(Release::NEWEST, nodes, script);
}

/// Runs `script` on a cluster whose nodes have announced `release`. Below the floor it begins right after the founding.
pub(super) fn assert_passes_at(
    release: Release,
    nodes: u32,
    script: impl AsyncFn(ScriptedCluster),
) {
    run(release, nodes, &|cluster| script(cluster).boxed_local());
}

/// Makes these injection points always fire, until the guard is dropped.
pub(super) fn inject<const N: usize>(points: [Point; N]) -> impl Sized {
    let points = points.map(|it| (it, 1)).into();
    let guard = ProbeConfig { points, ..ProbeConfig::default() }.enforce();
    probe::setting::set_fault_injection(true);
    guard
}

fn run<'a>(
    release: Release,
    nodes: u32,
    script: &dyn Fn(ScriptedCluster) -> LocalBoxFuture<'a, ()>,
) {
    let _in_force = inject([Point::PlacementSkipped]);
    let mut builder = Builder::new_current_thread();
    builder.enable_time().start_paused(true).rng_seed(RngSeed::from_bytes(&SEED.to_le_bytes()));
    let runtime = builder.build().unwrap();
    LocalSet::new().block_on(&runtime, async {
        let mut cluster = ScriptedCluster::new(nodes);
        cluster.found(release).await;
        if release >= Release::OLDEST {
            cluster.settle().await;
        }
        let failures = Arc::clone(&cluster.failures);
        script(cluster).await;
        failures.with(|it| assert!(it.is_empty(), "{it:?}"));
    });
}

impl ScriptedCluster {
    fn new(nodes: u32) -> Self {
        let none = Some(BTreeSet::new());
        let scenario = Scenario { workloads: none.clone(), faults: none, ..Scenario::default() };
        let plan = NodeSeedPlan {
            nodes,
            copies: 3,
            knobs: ExecutorLimits::default(),
            // A replica that catches up passes through every state.
            timing: RaftTiming { append_entries: 1, ..RaftTiming::default() },
            segment_bytes: 100_000,
            log_bytes_max: u64::MAX,
            ..NodeSeedPlan::of(SEED, &scenario)
        };
        let (mut world, links) =
            (NodeWorld::new(plan, ObservationOptions::default()), Rc::default());
        let registry = &mut Rc::get_mut(&mut world).unwrap().parts.registry;
        Arc::get_mut(registry).unwrap().add::<super::journals::Book>();
        spawn_local(deliver(Rc::clone(&world), Rc::clone(&links)));
        let machines = (1..=nodes)
            .map(NodeId)
            .map(|it| (it, SimulatedMachine::new(&world.parts, it)))
            .collect();
        let (replicas, spares) = ([NodeId(0); 3], Vec::new());
        Self { replicas, spares, world, machines, links, failures: Arc::default() }
    }

    /// Starts all nodes, and founds the cluster.
    async fn found(&mut self, release: Release) {
        for node in self.nodes() {
            self.start(node).await;
        }
        let record = |node: NodeId| NodeRecord {
            name: format!("n{}", node.0),
            disk: node.0.into(),
            zone: String::new(),
            weight: 100,
            address: String::new(),
            release: release.0,
        };
        let nodes = self.nodes().into_iter().map(record).collect();
        let found = Found { name: "scripted".to_owned(), shards: 1, copies: 3, nodes };
        meta::once(self.router(NodeId(1)), "found", &found).await.unwrap();
    }

    /// Waits until both groups have their preferred leaders, and writes once.
    async fn settle(&mut self) {
        let is_led = |shard| self.assigned(shard).first().is_some_and(|it| self.leads(*it, shard));
        until("the preferred members lead", &|| is_led(SHARD) && is_led(META)).await;
        sleep(2 * SECOND).await;
        self.replicas = self.assigned(SHARD).try_into().unwrap();
        self.spares = self.nodes().into_iter().filter(|it| !self.replicas.contains(it)).collect();
        self.write(self.replicas[0]).await;
        sleep(SECOND / 10).await;
    }

    pub(super) fn nodes(&self) -> Vec<NodeId> {
        self.machines.keys().copied().collect()
    }

    /// The nodes of a shard, according to the cluster metadata of the first node.
    pub(super) fn assigned(&self, shard: ShardId) -> Vec<NodeId> {
        self.router(NodeId(1)).metadata().members(shard).iter().map(|it| NodeId(it.node)).collect()
    }

    pub(super) fn machine(&mut self, node: NodeId) -> &mut SimulatedMachine {
        self.machines.get_mut(&node).unwrap()
    }

    pub(super) fn node(&self, node: NodeId) -> &SimulatedNode {
        self.machines[&node].running.as_ref().unwrap()
    }

    pub(super) fn router(&self, node: NodeId) -> &Router {
        self.node(node).node.router()
    }

    pub(super) fn group(&self, node: NodeId, shard: ShardId) -> Option<RaftGroup> {
        self.router(node).hosted(shard)?.group
    }

    pub(super) fn member(&self, node: NodeId, shard: ShardId) -> Option<RaftMember> {
        self.group(node, shard).map(|it| it.member())
    }

    pub(super) fn leads(&self, node: NodeId, shard: ShardId) -> bool {
        self.group(node, shard).is_some_and(|it| it.is_presumed_leader())
    }

    pub(super) async fn start(&mut self, node: NodeId) {
        let (machine, failures) =
            (self.machines.get_mut(&node).unwrap(), Arc::clone(&self.failures));
        let on_failure = move |what: &str| failures.with(|it| it.push(what.to_owned()));
        machine.start(&self.world.parts, Arc::new(|_| {}), on_failure).boxed_local().await;
        self.links.borrow_mut().up.insert(node, self.node(node).node.clone());
    }

    /// Cuts the power of a node.
    pub(super) fn kill(&mut self, node: NodeId) {
        self.links.borrow_mut().up.remove(&node);
        self.machine(node).kill().unwrap();
    }

    /// Cuts the power of all nodes, and then starts them again.
    pub(super) async fn restart_all(&mut self) {
        for node in self.nodes() {
            self.kill(node);
        }
        for node in self.nodes() {
            self.start(node).await;
        }
    }

    /// Kills the process of a node. Its machine reports the closed port.
    pub(super) fn kill_process(&mut self, node: NodeId) {
        self.kill(node);
        self.world.parts.net.report_closed_ports();
        self.world.parts.net.close_port(node);
    }

    /// Kills a node, and starts one of the same name on an empty disk. Returns that one.
    pub(super) async fn replace(&mut self, old: NodeId, through: NodeId) -> NodeId {
        let node =
            NodeRecord { disk: u128::MAX, ..self.router(old).metadata().nodes[&old].clone() };
        self.kill(old);
        self.machines.remove(&old);
        let new =
            meta::once(self.router(through), "join", &Join { node }).boxed_local().await.unwrap();
        self.machines.insert(new, SimulatedMachine::new(&self.world.parts, new));
        self.start(new).await;
        new
    }

    /// Makes the next fsync of a node outlast the script.
    pub(super) fn stall_disk(&mut self, node: NodeId) {
        self.machine(node).delay_syncs(Duration::from_hours(1_000));
    }

    /// Drops all messages to and from a node.
    pub(super) fn isolate(&self, node: NodeId) {
        for other in self.nodes() {
            self.world.parts.net.cut(node, other);
            self.world.parts.net.cut(other, node);
        }
    }

    /// Gives the links of a node a rate.
    pub(super) fn limit_rate(&self, node: NodeId, bytes_per_second: u64) {
        self.world.parts.net.limit_rate(node, bytes_per_second);
    }

    /// Drops the Raft requests of one group between two nodes.
    pub(super) fn block(&self, one: NodeId, other: NodeId, shard: ShardId) {
        self.links.borrow_mut().blocked.extend([(one, other, shard), (other, one, shard)]);
    }

    pub(super) fn heal(&self) {
        self.world.parts.net.heal();
        self.links.borrow_mut().blocked.clear();
    }

    /// Assigns [`SHARD`] to `nodes`, and waits until the first of them knows it.
    pub(super) async fn assign(&self, nodes: [NodeId; 3]) {
        self.assign_shard(SHARD, &nodes).await;
    }

    /// Assigns any shard to any number of nodes, and waits until the first of them knows it.
    pub(super) async fn assign_shard(&self, shard: ShardId, nodes: &[NodeId]) {
        let router = self.router(nodes[0]);
        let version = || router.metadata().assignments[&shard.0].version;
        let assign =
            Assign { shard: shard.0, after: version(), nodes: nodes.into(), voters: Vec::new() };
        meta::once(router, "assign", &assign).boxed_local().await.unwrap();
        until("the metadata has the assignment", &|| version() > assign.after).await;
    }

    /// Has the meta group give a replica a new member id, without telling the replica.
    pub(super) async fn renew_member_id(
        &self,
        through: NodeId,
        node: NodeId,
        shard: ShardId,
    ) -> RaftMember {
        let begin = BeginLife { group: shard.0, node };
        meta::once(self.router(through), "life", &begin).boxed_local().await.unwrap()
    }

    /// Waits until a node sees that the members of [`SHARD`] are exactly the assigned voters.
    pub(super) async fn converge(&self, node: NodeId) {
        until("the voters are as assigned", &|| {
            let assigned = BTreeSet::from_iter(self.router(node).metadata().members(SHARD));
            let status = self.group(node, SHARD).map(|it| it.status());
            status.is_some_and(|it| {
                it.voters == assigned && it.learners.is_empty() && !it.is_changing
            })
        })
        .await;
    }

    /// Adds 1 to the counter 0.
    pub(super) fn try_write(&self, through: NodeId) -> LocalBoxFuture<'_, ShardResponse> {
        self.node(through).client.command(Caller::Operator, None, add(1)).boxed_local()
    }

    /// Adds 1 to the counter 0, and returns its sum.
    pub(super) async fn write(&self, through: NodeId) -> u64 {
        reply(&self.try_write(through).await)
    }
}

/// Hands the messages of the network to their nodes, except those that are blocked.
async fn deliver(world: Rc<NodeWorld>, links: Rc<RefCell<Links>>) {
    let socket =
        SimulatedSocket { me: NodeId(0), net: world.parts.net.clone(), is_on: Arc::default() };
    let decoder =
        Peers::new(NodeId(0), NodeContext::new(0, ClockDrift::default()), Arc::new(socket));
    let arrive = |from, to, message: &Bytes| {
        let request =
            decoder.receive(from, message.clone()).filter(|it| it.topic == PeerTopic::Raft);
        let address = request.and_then(|mut it| raft::address(&mut it.body));
        let Links { up, blocked } = &*links.borrow();
        let is_blocked =
            address.is_some_and(|(group, _)| blocked.contains(&(from, to, ShardId(group))));
        if let Some(node) = up.get(&to).filter(|_| !is_blocked) {
            node.receive(from, message.clone());
        }
    };
    world.parts.net.carry(&RefCell::default(), arrive).await;
}

pub(super) fn request(Call { to, tag, body, .. }: Call) -> StepRequest {
    StepRequest { to, tag, body }
}

/// Adds 1 to the counter 0, which refuses every seventh operation.
pub(super) fn add(operation: u64) -> StepRequest {
    request(Call::command(&0, &Add { operation, amount: 1 }))
}

/// Queries the counter 0.
pub(super) fn total_query() -> Vec<StepRequest> {
    vec![request(Call::query(&0, &Total {}))]
}

pub(super) fn reply<R: entity::Data>(answer: &ShardResponse) -> R {
    let ShardResponse::Outcome(EncodedOutcome::Reply(bytes)) = answer else {
        panic!("no reply: {answer:?}")
    };
    R::decode(bytes).unwrap()
}

pub(super) async fn until(what: &str, holds: &dyn Fn() -> bool) {
    let deadline = Instant::now() + TIMEOUT;
    while !holds() {
        assert!(Instant::now() < deadline, "timed out waiting until {what}");
        sleep(POLL).await;
    }
}

pub(super) async fn throughout(duration: Duration, what: &str, holds: &dyn Fn() -> bool) {
    let end = Instant::now() + duration;
    while Instant::now() < end {
        assert!(holds(), "expected that {what}");
        sleep(POLL).await;
    }
}
