//! A simulated cluster of whole nodes: machines, network and clients.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use centrifugo::Centrifugo;
use cluster::meta::api::Found;
use cluster::meta::groups::GroupCount;
use cluster::meta::{NodeRecord, RaftMember};
use cluster::placement::{PlacementCandidate, place};
use cluster::record::Record;
use cluster::sharing::GroupId;
use cluster::slots::{META, ShardId};
use cluster::transport::NodeId;
use engine::EngineGroupState;
use fdb::Fdb;
use fdb::model::{FdbFaults, FdbModel};
use fdb::port::FdbErrorCode;
use raft::group::RaftGroup;
use raft::machine::{AppliedChange, AppliedRaftEntry};
use raft::type_config::ApplyVerdict;
use runtime::meta;
use runtime::node::Node;
use tasks::Shared;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep};
use workload::{Call, CallOutcome};

use super::fault_injection::true_time;
use super::invariants::AppliedEntryChecker;
use super::laws::{AppliedPosition, RaftInvariants};
use super::load::{KeyedCall, NodeWorldCounts, WorkloadDrivers};
use super::machine::{SharedNodeSetup, SimulatedMachine, SimulatedNode};
use super::moves::{SPLITS_MAX, SimulatedOperator};
use super::network::SimulatedNetwork;
use super::plan::NodeSeedPlan;
use super::privacy::PrivacySite;
use super::readers::{self, ReaderObservations};
use super::sockets::workload_state::{SimulatedGateway, SocketWorkload};
use crate::case::ObservationOptions;
use crate::chance::Rng;
use crate::finding::{Finding, Oracle};
use crate::timeline::{Timeline, TimelineCategory, TimelineOperation};
use crate::workloads::catalogue;
use crate::world::trace::TraceHash;

pub struct NodeWorld {
    /// Parts that all nodes share.
    pub parts: SharedNodeSetup,
    /// Hash of all events.
    pub trace: Shared<TraceHash>,
    /// Records events for the timeline.
    pub recorder: TimelineRecorder,
    pub counts: NodeWorldCounts,
    /// Checks the invariants.
    pub entry_checker: Arc<Shared<AppliedEntryChecker>>,
    pub readers: Arc<Shared<ReaderObservations>>,
    /// The connected clients, if the seed has any.
    pub sockets: Option<Rc<SocketWorkload>>,
    /// The clients of the privacy workload, if the seed has it.
    pub privacy: Option<Rc<PrivacySite>>,
    pub(super) phase: Cell<NodeWorldPhase>,
    pub(super) machines: RefCell<BTreeMap<NodeId, SimulatedMachine>>,
    /// The running nodes, to which the network delivers.
    pub(super) up: RefCell<BTreeMap<NodeId, Node>>,
    /// Nodes whose power was cut a moment ago.
    killed: RefCell<BTreeMap<NodeId, SimulatedNode>>,
    /// Nodes that stay broken for ever.
    pub(super) lost: RefCell<BTreeSet<NodeId>>,
    /// Number of machines that are joining with empty disks, or leaving.
    pub(super) coming: Cell<u32>,
    /// Number of faults in progress.
    pub(super) under_way: Cell<u32>,
    /// Whether another fault could destroy the only copy of some data.
    pub(super) is_delicate: Cell<bool>,
    /// The highest number of a node.
    pub(super) newest: Cell<u32>,
    pub(super) crews: WorkloadDrivers,
    /// The answered calls under a key, which are repeated when the faults have ended.
    pub(super) keyed_calls: RefCell<Vec<KeyedCall>>,
    pub(super) moves: SimulatedOperator,
    /// Nodes whose disk was damaged or lost.
    pub(super) hurt: RefCell<BTreeSet<NodeId>>,
    /// Applied entries that the nodes' watchers saw and that are not checked yet.
    seen: Arc<Shared<Vec<AppliedPosition>>>,
    pub(super) laws: Arc<Shared<RaftInvariants>>,
}

/// Most nodes that a cluster begins with; more of them join.
const FOUNDERS: u32 = 5;

/// The phase of a run.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum NodeWorldPhase {
    /// Workloads make their setup calls, without faults.
    Setup,
    /// Clients make calls while faults are injected.
    Faults,
    /// No more faults or new calls: the cluster recovers.
    Recovery,
}

impl NodeWorld {
    /// A world whose machines are off. Call it inside its runtime.
    pub fn new(plan: NodeSeedPlan, look: ObservationOptions) -> Rc<Self> {
        let shape = plan.shape();
        let mut registry = catalogue::registry(&shape);
        gateway::register(&mut registry);
        registry
            .settings
            .set::<GroupCount>(plan.groups)
            .expect("a scenario has 1,024 groups at most");
        if plan.scenario.foundationdb {
            GroupCount::dedicate(&mut registry.settings);
        }
        let registry = Arc::new(registry);
        let nodes: Vec<_> = (1..=plan.nodes.min(FOUNDERS)).map(NodeId).collect();
        let zones: Vec<_> = nodes.iter().map(|it| (*it, plan.zone(*it))).collect();
        let candidates: Vec<_> =
            zones.iter().map(|(it, zone)| PlacementCandidate::new(*it, zone, 100)).collect();
        let placed = place(META, &candidates, usize::from(plan.copies));
        let founders = placed.into_iter().map(|it| RaftMember { node: it.0, life: 1 }).collect();
        let crews = catalogue::crews(plan.seed, &plan.workloads, &shape, &plan.scenario);
        let sockets = plan.sockets.clone().map(|it| Rc::new(SocketWorkload::new(it)));
        let privacy = plan.has_privacy().then(Rc::default);
        let (net, livelock) = (
            SimulatedNetwork::new(plan.seed, plan.scenario.regions),
            Arc::new(LivelockDetector::begin()),
        );
        let database = plan.scenario.foundationdb.then(|| FdbModel::new(plan.seed, CALM));
        let parts = SharedNodeSetup {
            began: Instant::now(),
            plan,
            net,
            database,
            livelock,
            registry,
            founders,
        };
        let machines = nodes.iter().map(|it| (*it, SimulatedMachine::new(&parts, *it))).collect();
        Rc::new(Self {
            parts,
            trace: Shared::new(TraceHash::new(look.is_printed)),
            recorder: TimelineRecorder::new(look.is_drawn),
            counts: NodeWorldCounts::default(),
            entry_checker: Arc::default(),
            readers: Arc::default(),
            sockets,
            privacy,
            phase: Cell::new(NodeWorldPhase::Setup),
            machines: RefCell::new(machines),
            up: RefCell::default(),
            killed: RefCell::default(),
            lost: RefCell::default(),
            newest: Cell::new(nodes.len().try_into().expect("a few")),
            crews: RefCell::new(crews),
            moves: SimulatedOperator::default(),
            coming: Cell::new(0),
            under_way: Cell::new(0),
            is_delicate: Cell::new(false),
            keyed_calls: RefCell::default(),
            hurt: RefCell::default(),
            seen: Arc::default(),
            laws: Arc::default(),
        })
    }

    /// Switches all machines on and founds the cluster.
    pub(super) async fn begin(self: &Rc<Self>) {
        let net = Rc::clone(self);
        tokio::task::spawn_local(async move {
            let carried =
                |from: NodeId, to: NodeId, message: &Bytes| net.carried(from, to, message);
            net.parts.net.carry(&net.up, carried).await;
        });
        self.open_database().await;
        for node in self.nodes() {
            self.switch_on(node).await;
        }
        let plan = &self.parts.plan;
        let node = |node: NodeId| NodeRecord {
            name: format!("n{}", node.0),
            disk: u128::from(node.0),
            zone: plan.zone(node),
            weight: 100,
            address: String::new(),
            release: super::upgrade::first_release(plan, node).0,
        };
        let found = Found {
            name: "world".to_owned(),
            shards: plan.shards,
            copies: plan.copies,
            nodes: self.nodes().map(node).collect(),
        };
        let mut chance = Rng::of(plan.seed, "founding");
        for _ in 0..100 {
            let client = self.any_client(&mut chance).expect("all machines are on");
            let founded = meta::command(client.router(), "found".to_owned(), &found);
            if founded.await.is_ok() {
                for number in FOUNDERS + 1..=plan.nodes {
                    self.join(node(NodeId(number)), &mut chance).await;
                }
                return;
            }
        }
        self.blame(Oracle::Settling.finds("the cluster is not founded"));
    }

    /// Every node that there ever was.
    pub(super) fn nodes(&self) -> impl Iterator<Item = NodeId> + use<> {
        (1..=self.newest.get()).map(NodeId)
    }

    /// The running nodes that are not about to stop.
    pub(super) fn going(&self) -> BTreeMap<NodeId, Node> {
        let (up, lost) = (self.up.borrow(), self.lost.borrow());
        let going = up.iter().filter(|(node, _)| !lost.contains(node));
        going.map(|(node, it)| (*node, it.clone())).collect()
    }

    /// Switches a machine on, unless another task has done so, or is about to.
    pub(super) async fn switch_on(self: &Rc<Self>, node: NodeId) {
        let is_off = self.machines.borrow().get(&node).is_some_and(|it| it.running.is_none());
        if !is_off {
            return;
        }
        self.note("on", &[u64::from(node.0)], &[]);
        self.draw(|it, now| it.begin(&lane(node), now, TimelineCategory::Alive, lane(node)));
        let (entry_checker, seen) = (Arc::clone(&self.entry_checker), Arc::clone(&self.seen));
        let (laws, time_bounds) = (Arc::clone(&self.laws), self.time_bounds());
        let committed = self.sockets.as_ref().map(|it| it.watch());
        let watch = move |changed: &AppliedChange<'_>| {
            if let Some(committed) = &committed {
                committed(changed);
            }
            let steps = changed.steps.unwrap_or_default();
            let judged = laws.with(|laws| laws.changed(changed.group, changed.applied, steps));
            entry_checker.with(|entry_checker| {
                judged.and(time_bounds.check(steps)).unwrap_or_else(|it| entry_checker.blame(it));
                entry_checker.changed(node, changed);
            });
            let (group, index) = (changed.group, changed.applied);
            let leadership = steps.last().map(|it| it.reign);
            seen.with(|seen| seen.push(AppliedPosition { node, group, index, leadership }));
        };
        let entry_checker = Arc::clone(&self.entry_checker);
        let on_failure = move |what: &str| {
            let finding = Oracle::Survival.finds(format!("node {}: {what}", node.0));
            entry_checker.with(|it| it.blame(finding));
        };
        let Some(mut machine) = self.machines.borrow_mut().remove(&node) else { return };
        machine.start(&self.parts, Arc::new(watch), on_failure).await;
        let forgets = machine.forgets();
        if let Some(running) = &machine.running {
            self.up.borrow_mut().insert(node, running.node.clone());
            self.parts.net.open_port(node);
            let (log, rows) = (running.log.clone(), Arc::clone(&running.rows));
            let applied = move |group| match rows.state(group) {
                Some(EngineGroupState::Sound(mark)) => mark.applied,
                // A damaged replica is discarded, and its member id with it.
                Some(EngineGroupState::Damaged(_)) => u64::MAX,
                None => 0,
            };
            let judged = self.laws.with(|it| {
                if forgets {
                    it.forgets(node);
                }
                it.began(node, log, applied)
            });
            let judged = judged.and_then(|()| self.check_for_damage(node, running));
            if let Err(finding) = judged {
                self.blame(finding);
            }
            if self.parts.plan.workloads.contains(&"counter") {
                readers::begin(&self.readers, &running.context, &running.client, self.parts.began);
            }
        }
        self.machines.borrow_mut().insert(node, machine);
        self.open_gateway(node);
    }

    /// Starts serving clients on a node, if it runs.
    pub(super) fn open_gateway(&self, node: NodeId) {
        let machines = self.machines.borrow();
        let running = machines.get(&node).and_then(|it| it.running.as_ref());
        if let (Some(sockets), Some(running)) = (&self.sockets, running) {
            sockets.open(node, &running.context, &running.client, &running.clock);
        }
        if let (Some(site), Some(running)) = (&self.privacy, running) {
            let door = SimulatedGateway::open(
                &running.context,
                &running.client,
                &running.clock,
                Centrifugo::default(),
            );
            site.gateways.borrow_mut().insert(node, door);
            site.start_search(node, &running.client);
        }
    }

    /// Cuts the power of a machine, and checks that no task of its node survives.
    pub(super) async fn switch_off(&self, node: NodeId) {
        self.cut_power(node);
        self.check_tasks_ended(node).await;
    }

    /// Cuts the power of a machine in this moment.
    pub(super) fn cut_power(&self, node: NodeId) {
        self.note("off", &[u64::from(node.0)], &[]);
        self.draw(|it, now| it.end(&lane(node), now, TimelineCategory::Alive, ""));
        self.up.borrow_mut().remove(&node);
        self.parts.net.close_port(node);
        let killed = self.machines.borrow_mut().get_mut(&node).and_then(SimulatedMachine::kill);
        self.killed.borrow_mut().extend(killed.map(|it| (node, it)));
    }

    /// Checks that no task survives of a node whose power was cut.
    pub(super) async fn check_tasks_ended(&self, node: NodeId) {
        let Some(killed) = self.killed.borrow_mut().remove(&node) else { return };
        sleep(Duration::from_micros(1)).await;
        let left = killed.context.tasks();
        if left > 0 {
            let what = format!("{left} tasks of node {} have survived it", node.0);
            self.blame(Oracle::Tasks.finds(what));
        }
    }

    /// The members of a group that run.
    pub(super) fn groups(&self, group: GroupId) -> Vec<RaftGroup> {
        self.going().values().filter_map(|it| it.router().group(group)).collect()
    }

    fn carried(&self, from: NodeId, to: NodeId, message: &Bytes) {
        self.counts.messages.set(self.counts.messages.get() + 1);
        self.parts.livelock.count();
        let applied = self.seen.with(std::mem::take);
        for it in &applied {
            let numbers = [u64::from(it.node.0), u64::from(it.group), it.index];
            self.note("applied", &numbers, &[]);
        }
        self.check_raft_invariants(&applied);
        self.draw_leaders();
        self.note("message", &[u64::from(from.0), u64::from(to.0)], message);
    }

    pub(super) fn note(&self, what: &str, numbers: &[u64], bytes: &[u8]) {
        let now = true_time(self.parts.began);
        self.trace.with(|trace| trace.note(now, what, numbers, bytes));
    }

    pub(super) fn blame(&self, finding: Finding) {
        self.entry_checker.with(|entry_checker| entry_checker.blame(finding));
    }

    /// Whether a violation was found.
    pub(super) fn is_wrong(&self) -> bool {
        if let Some(what) = self.readers.with(|it| it.violation.take()) {
            self.blame(Oracle::Readers.finds(what));
        }
        self.entry_checker.with(|entry_checker| entry_checker.violation.is_some())
    }
}

/// Most events within a virtual second: deliveries of messages, and clock readings, of which every turn of a shard
/// takes one. The maximum in 700 seeds was 8,000.
pub const EVENTS_PER_SECOND_MAX: u64 = 200_000;

/// Counts the events of each virtual second. Nodes that keep each other busy forever would never let a run end.
pub struct LivelockDetector {
    began: Instant,
    /// The current second, and its number of events.
    second: Shared<(u64, u64)>,
    overrun: Notify,
}

impl LivelockDetector {
    /// Call it inside the runtime.
    pub fn begin() -> Self {
        Self { began: Instant::now(), second: Shared::default(), overrun: Notify::new() }
    }

    /// Counts an event.
    pub fn count(&self) {
        let now = self.began.elapsed().as_secs();
        let count = self.second.with(|(second, count)| {
            *count = if *second == now { *count + 1 } else { 1 };
            *second = now;
            *count
        });
        if count > EVENTS_PER_SECOND_MAX {
            self.overrun.notify_one();
        }
    }

    /// Waits until the limit is exceeded.
    pub async fn overrun(&self) {
        self.overrun.notified().await;
    }
}

/// Poll interval for the leaders.
const PERIOD: Duration = Duration::from_millis(5);

/// The timeline so far, if recording is on. Recording never changes a run.
#[derive(Debug, Default)]
pub struct TimelineRecorder(Option<RefCell<RecordedTimeline>>);

#[derive(Debug, Default)]
struct RecordedTimeline {
    timeline: Timeline,
    looked: Duration,
    /// The leader of each shard, with term and activation.
    leaders: BTreeMap<ShardId, (NodeId, u64, u64)>,
}

impl TimelineRecorder {
    pub fn new(is_wanted: bool) -> Self {
        Self(is_wanted.then(RefCell::default))
    }

    /// Takes the recorded timeline.
    pub fn take(&self) -> Timeline {
        self.0.as_ref().map_or_default(|it| it.borrow().timeline.clone())
    }
}

impl NodeWorld {
    /// Updates the timeline, if one is recorded.
    pub(super) fn draw(&self, work: impl FnOnce(&mut Timeline, Duration)) {
        if let Some(kept) = &self.recorder.0 {
            work(&mut kept.borrow_mut().timeline, self.parts.began.elapsed());
        }
    }

    /// Records a fault of a node.
    pub(super) fn draw_fault(&self, node: NodeId, text: String) {
        self.draw(|it, now| it.mark(&lane(node), now, TimelineCategory::Fault, text));
    }

    /// Records the outcome of a call.
    pub(super) fn draw_call(
        &self,
        workload: &'static str,
        client: usize,
        from: Duration,
        call: &Call,
        done: &CallOutcome,
    ) {
        self.draw(|it, now| {
            let (entity, text) = (call.to.clone(), format!("{call} {done}"));
            let to = Some(now);
            it.operations.push(TimelineOperation { workload, client, entity, from, to, text });
        });
    }

    /// Polls the leaders for the timeline.
    fn draw_leaders(&self) {
        let Some(kept) = &self.recorder.0 else { return };
        let (kept, now) = (&mut *kept.borrow_mut(), self.parts.began.elapsed());
        if now < kept.looked + PERIOD {
            return;
        }
        kept.looked = now;
        for shard in self.group_ids().map(ShardId) {
            let leader = self.groups(shard.0).into_iter().find(RaftGroup::is_presumed_leader);
            let found = leader.map(|it| {
                (
                    NodeId(it.member().node),
                    it.leading_term().unwrap_or(0),
                    it.head().fence.activation,
                )
            });
            let before = kept.leaders.get(&shard).copied();
            if before == found {
                continue;
            }
            let name = if shard == META { "meta".to_owned() } else { format!("group {}", shard.0) };
            if let Some((node, ..)) = before {
                kept.timeline.end(&lane(node), now, TimelineCategory::Leads, &name);
            }
            kept.leaders.remove(&shard);
            if let Some(leading @ (node, term, activation)) = found {
                kept.leaders.insert(shard, leading);
                let text = format!("{name} term {term} activation {activation}");
                kept.timeline.begin(&lane(node), now, TimelineCategory::Leads, text.clone());
                if before.is_none_or(|it| it.2 != activation) {
                    kept.timeline.mark(&lane(node), now, TimelineCategory::Activation, text);
                }
            }
        }
    }
}

/// The lane of a node.
pub(super) fn lane(node: NodeId) -> String {
    format!("n{}", node.0)
}

// `FoundationDB` as the ledger: a model that all nodes reach, even across a partition, and its
// faults.

const PREFIX: &str = "world";

/// No faults of the database.
pub(super) const CALM: FdbFaults = FdbFaults {
    read: Duration::from_millis(1),
    commit: Duration::from_millis(2),
    failures: 0,
    page_rows: None,
    outage: None,
};

impl SharedNodeSetup {
    /// A node's handle of the database. Its cache is too small for most seeds.
    pub(super) fn fdb(&self) -> Option<Fdb> {
        let cache_bytes = Rng::of(self.plan.seed, "database: cache").magnitude(2_000..=2_000_000);
        let database = Arc::new(self.database.clone()?);
        Some(Fdb::new(database, PREFIX, ("1", PREFIX), cache_bytes.try_into().expect("small")))
    }
}

impl NodeWorld {
    /// Registers the cluster, and passes committed records to their oracles.
    async fn open_database(&self) {
        let (Some(model), Some(fdb)) = (&self.parts.database, self.parts.fdb()) else { return };
        fdb.register(true).await.expect("it is empty and sound");
        let (entry_checker, sockets) =
            (Arc::clone(&self.entry_checker), self.sockets.as_ref().map(|it| it.watch()));
        let landed = move |ShardId(group), index, records: Vec<Record>| {
            let step = |verdict, record| AppliedRaftEntry {
                index,
                reign: (0, 0),
                verdict,
                record,
                voters: Vec::new(),
            };
            let mut steps: Vec<_> =
                records.into_iter().map(|it| step(ApplyVerdict::Accepted, Some(it))).collect();
            steps.extend(steps.is_empty().then(|| step(ApplyVerdict::Claimed, None)));
            sockets
                .as_ref()
                .inspect(|it| it(&AppliedChange { group, applied: index, steps: Some(&steps) }));
            entry_checker.with(|entry_checker| {
                let judged = steps.iter().try_for_each(|it| entry_checker.took_effect(group, it));
                judged.unwrap_or_else(|finding| entry_checker.blame(finding));
            });
        };
        model.watch(PREFIX, self.parts.plan.shards + SPLITS_MAX, Box::new(landed));
    }

    /// Changes the faults of the database repeatedly during the fault phase.
    pub(super) fn inject_database_faults(self: &Rc<Self>) {
        let Some(model) = self.parts.database.clone() else { return };
        let (world, mut chance) =
            (Rc::clone(self), Rng::of(self.parts.plan.seed, "database: weather"));
        tokio::task::spawn_local(async move {
            while world.phase.get() == NodeWorldPhase::Faults {
                let outage = *chance.pick(&[
                    FdbErrorCode::TIMED_OUT,
                    FdbErrorCode::LOCKED,
                    FdbErrorCode::THROTTLED[0],
                ]);
                model.set(FdbFaults {
                    read: Duration::from_micros(chance.magnitude(200..=20_000)),
                    commit: Duration::from_micros(chance.magnitude(1_000..=50_000)),
                    failures: *chance.pick(&[0, 10, 50, 200]),
                    page_rows: *chance.pick(&[None, Some(1), Some(3), Some(20)]),
                    outage: (chance.below(8) == 0).then_some(outage),
                });
                world.note("weather", &[], &[]);
                sleep(Duration::from_millis(chance.magnitude(200..=15_000))).await;
            }
        });
    }
}
