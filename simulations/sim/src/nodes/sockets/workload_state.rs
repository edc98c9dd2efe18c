//! The socket workload of a seed: its plan, its devices and its gateways.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, VecDeque};
use std::fmt;
use std::ops::RangeInclusive;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use actors::accounts::api::UserId;
use boot::secret::{ClusterSecret, OperatorToken};
use centrifugo::{Centrifugo, SessionLimits};
use cluster::storage;
use cluster::transport::NodeId;
use config::Config;
use entity::Offset;
use entity::transaction::EntityRowType;
use gateway::part::ConfiguredPart;
use gateway::{ConnectionTracker, Gateway, GatewaySetup, Ports, RemoteAddress};
use raft::machine::AppliedChange;
use runtime::client::Client;
use runtime::clock::WallClock;
use tasks::{BlockingPool, NodeContext, Shared};
use tokio::sync::mpsc;
use tokio::task::{JoinHandle, spawn_local};
use tokio::time::{Instant, sleep};

use super::actions::{ActionLog, ClientAction, FollowedChannel};
use super::checker::ChannelObservations;
use super::checker::{self, FinalStreams};
use super::device::{SimulatedSocketDevice, handle};
use super::pipe::{PipeBehavior, PipeFailure, SimulatedPipe};
use crate::chance::{Probability, Rng};
use crate::finding::Oracle;
use crate::nodes::cluster::{NodeWorld, NodeWorldPhase};
use crate::nodes::plan::SOCKETS;
use crate::scenario::Scenario;

/// All devices, and the gateways that they connect to.
pub struct SocketWorkload {
    pub plan: SocketPlan,
    pub counts: Cell<SocketCounts>,
    pub(super) gateways: RefCell<BTreeMap<NodeId, SimulatedGateway>>,
    pub(super) action_log: RefCell<ActionLog>,
    pub(super) seen: RefCell<BTreeMap<(usize, FollowedChannel), ChannelObservations>>,
    /// Each device's queue of actions.
    pub(super) todo: RefCell<Vec<VecDeque<ClientAction>>>,
    /// For each device, whether its queue is done and it follows all its channels.
    pub(super) idle: RefCell<Vec<bool>>,
    /// The epoch of all positions, once a device has received it.
    pub(super) epoch: RefCell<Option<String>>,
    pub(super) living: RefCell<Vec<JoinHandle<()>>>,
    /// The committed offsets of the streams.
    pub(super) committed: Arc<Shared<CommittedOffsets>>,
}

/// The last item of each stream that devices may follow, as any replica has applied it.
#[derive(Debug, Default)]
pub(super) struct CommittedOffsets(BTreeMap<Vec<u8>, u64>);

/// Counts of what happened to connected clients.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub struct SocketCounts {
    /// Connections that were begun.
    pub connections: u64,
    /// Items that were pushed.
    pub pushed: u64,
    /// Devices that reconnected and had missed nothing, or recovered it.
    pub recovered: u64,
    /// Devices that reconnected and were notified of a gap.
    pub gaps: u64,
    /// Devices that reconnected with an invented position.
    pub lies: u64,
    /// Full reads.
    pub looks: u64,
    /// Connections that were closed after a silence.
    pub silent: u64,
    /// Connections that a node closed because the client did not read.
    pub slow: u64,
    /// Connections that a node ended because it stopped.
    pub stopped: u64,
}

impl SocketCounts {
    /// Adds those of another seed.
    pub fn add(&mut self, other: &Self) {
        self.connections += other.connections;
        self.pushed += other.pushed;
        self.recovered += other.recovered;
        self.gaps += other.gaps;
        self.lies += other.lies;
        self.looks += other.looks;
        self.silent += other.silent;
        self.slow += other.slow;
        self.stopped += other.stopped;
    }
}

impl SocketWorkload {
    pub fn new(plan: SocketPlan) -> Self {
        let (users, devices) = (plan.users, plan.devices.len());
        let action_log = ActionLog { users: vec![None; users], ..ActionLog::default() };
        Self {
            plan,
            counts: Cell::default(),
            gateways: RefCell::default(),
            action_log: RefCell::new(action_log),
            seen: RefCell::default(),
            todo: RefCell::new(vec![VecDeque::new(); devices]),
            idle: RefCell::new(vec![false; devices]),
            epoch: RefCell::default(),
            living: RefCell::default(),
            committed: Arc::default(),
        }
    }

    /// A node serves clients from now on, as long as it lives.
    pub fn open(
        &self,
        node: NodeId,
        context: &NodeContext,
        client: &Client,
        clock: &Arc<dyn WallClock>,
    ) {
        let door =
            SimulatedGateway::open(context, client, clock, Centrifugo::with_knobs(self.plan.knobs));
        self.gateways.borrow_mut().insert(node, door);
    }

    /// A callback for each applied change.
    pub fn watch(&self) -> impl Fn(&AppliedChange<'_>) + Send + Sync + 'static {
        let committed = Arc::clone(&self.committed);
        move |changed| committed.with(|it| it.changed(changed))
    }

    /// The owner of the channel that a user's devices follow, once the account exists.
    pub(super) fn owner(&self, user: usize, topic: FollowedChannel) -> Option<UserId> {
        self.action_log.borrow().users[topic.owner(user, self.plan.users)]
    }

    /// The last item of the channel that has committed.
    pub(super) fn last(&self, user: usize, topic: FollowedChannel) -> u64 {
        let owner = self.owner(user, topic);
        owner.map_or(0, |owner| self.committed.with(|it| it.last(&prefix(topic, owner))))
    }

    pub(super) fn count(&self, count: impl FnOnce(&mut SocketCounts)) {
        let mut counts = self.counts.get();
        count(&mut counts);
        self.counts.set(counts);
    }
}

impl CommittedOffsets {
    fn changed(&mut self, changed: &AppliedChange<'_>) {
        let records = changed.steps.into_iter().flatten().filter_map(|it| it.record.as_ref());
        let records = records.flat_map(|it| cluster::sharing::split(changed.group, it.clone()));
        let writes = records.flat_map(|it| it.1.writes);
        for write in writes.filter(|it| it.value.is_some() && is_item(&it.key)) {
            if let Some(offset) = storage::stream_offset(&write.key) {
                let of = &write.key[..write.key.len() - size_of::<u64>()];
                let last = self.0.entry(of.to_vec()).or_default();
                *last = offset.0.max(*last);
            }
        }
    }

    fn last(&self, of: &[u8]) -> u64 {
        self.0.get(of).copied().unwrap_or_default()
    }
}

/// Whether a row is an item of a stream, by the byte after slot, kind and entity key.
fn is_item(key: &[u8]) -> bool {
    let is_of_entity = key.get(2..4).is_some_and(|kind| kind != [0, 0]);
    let part = key.get(4).and_then(|length| key.get(5 + usize::from(*length)));
    is_of_entity && part == Some(&(EntityRowType::Item as u8))
}

/// The key prefix of a stream's items.
fn prefix(topic: FollowedChannel, owner: UserId) -> Vec<u8> {
    let mut first = storage::stream_items(&topic.stream(owner), Offset(0), 1).from;
    first.truncate(first.len() - size_of::<u64>());
    first
}

impl fmt::Display for SocketCounts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { connections, pushed, recovered, gaps, .. } = self;
        write!(f, "sockets {connections} pushed {pushed} recovered {recovered} gaps {gaps} ")
    }
}

/// Timeout for devices to finish their actions and receive everything, without faults: some detect only by its silence
/// that their node is gone.
const TIMEOUT: Duration = Duration::from_secs(90);

/// Poll interval for whether the devices are done.
const PERIOD: Duration = Duration::from_millis(100);

impl SocketWorkload {
    /// Every user gets an account and connects, and some follow others, before any fault.
    pub(in crate::nodes) async fn connect(self: &Rc<Self>, world: &Rc<NodeWorld>) {
        for number in 0..self.plan.devices.len() {
            let device = SimulatedSocketDevice::new(world, self, number);
            self.living.borrow_mut().push(spawn_local(device.live()));
        }
        let (firsts, others) = self.plan.devices.split_at(self.plan.users);
        for user in firsts {
            self.assign(*user, ClientAction::Register { handle: handle(*user) });
        }
        self.wait_for(world, firsts.len()).await;
        for (place, user) in others.iter().enumerate() {
            self.assign(firsts.len() + place, ClientAction::LogIn { handle: handle(*user) });
        }
        let mut chance = Rng::of(world.parts.plan.seed, "sockets: ground");
        for user in firsts {
            for whom in firsts.iter().filter(|it| *it != user) {
                let id = self.action_log.borrow().users[*whom];
                if let Some(id) = id.filter(|_| chance.flips()) {
                    self.action_log.borrow_mut().steady.insert((*user, *whom));
                    self.assign(*user, ClientAction::Follow { whom: *whom, user: id });
                }
            }
        }
        self.wait_for(world, self.plan.devices.len()).await;
    }

    /// Restarts gateways gracefully now and then.
    pub(in crate::nodes) fn begin_closing(self: &Rc<Self>, world: &Rc<NodeWorld>) {
        let Some(mean) = self.plan.faults.close else { return };
        let mean = u64::try_from(mean.as_micros()).expect("seconds");
        let mut chance = Rng::of(world.parts.plan.seed, "sockets: close");
        let (sockets, world) = (Rc::clone(self), Rc::clone(world));
        spawn_local(async move {
            loop {
                sleep(chance.duration(mean / 4..=mean * 7 / 4)).await;
                if world.phase.get() != NodeWorldPhase::Faults {
                    return;
                }
                let running = world.running();
                if running.is_empty() {
                    continue;
                }
                let node = *chance.pick(&running);
                world.note("close", &[u64::from(node.0)], &[]);
                let door = sockets.gateways.borrow_mut().remove(&node);
                if let Some(door) = door {
                    door.close().await;
                    world.open_gateway(node);
                }
            }
        });
    }

    /// Lets devices finish their actions, has every user publish once more, and checks that nothing is missing when
    /// that has arrived.
    pub(in crate::nodes) async fn judge(&self, world: &Rc<NodeWorld>) {
        let devices = self.plan.devices.len();
        self.wait_for(world, devices).await;
        if !world.is_wrong() {
            world.settle().await;
        }
        for user in 0..self.plan.users {
            self.assign(user, ClientAction::Publish { body: checker::final_post(user) });
        }
        self.wait_for(world, devices).await;
        if !world.is_wrong() {
            world.settle().await;
        }
        if !world.is_wrong()
            && let Err(what) = self.compare(world).await
        {
            world.blame(Oracle::Sockets.finds(what));
        }
        for device in self.living.take() {
            if device.is_finished() {
                world.blame(Oracle::Panic.finds("a device panicked"));
            }
            device.abort();
        }
    }

    /// Compares the stored state with what devices have seen, once they have had time to see all of it.
    async fn compare(&self, world: &Rc<NodeWorld>) -> Result<(), String> {
        let truth = FinalStreams::read(self, world).await?;
        let all_is_seen = || checker::behind(self, &truth).is_none();
        self.wait_until(world, "devices do not get all that there is", all_is_seen).await;
        for ((_, topic), seen) in &mut *self.seen.borrow_mut() {
            seen.needs_full_read |= *topic == FollowedChannel::Feed;
        }
        self.wait_for(world, self.plan.devices.len()).await;
        checker::judge(self, &truth)
    }

    /// Queues an action for a device.
    fn assign(&self, device: usize, action: ClientAction) {
        self.todo.borrow_mut()[device].push_back(action);
    }

    /// Waits until the first `devices` devices have done their tasks, and follow all their
    /// channels.
    async fn wait_for(&self, world: &NodeWorld, devices: usize) {
        self.idle.borrow_mut().fill(false);
        let are_idle = || self.idle.borrow()[..devices].iter().all(|it| *it);
        self.wait_until(world, "devices are not done", are_idle).await;
    }

    async fn wait_until(&self, world: &NodeWorld, otherwise: &str, is_so: impl Fn() -> bool) {
        let deadline = Instant::now() + TIMEOUT;
        while !is_so() && !world.is_wrong() {
            if Instant::now() > deadline {
                return world.blame(Oracle::Sockets.finds(otherwise));
            }
            sleep(PERIOD).await;
        }
    }
}

/// The secret that the nodes of a world share.
const SECRET: &[u8] = b"not known to anybody outside";

/// The production gateway on a simulated machine. It stops with its node.
pub struct SimulatedGateway {
    arrivals: mpsc::UnboundedSender<SimulatedPipe>,
    connections: ConnectionTracker,
}

impl SimulatedGateway {
    /// Serves clients on a node.
    pub fn open(
        context: &NodeContext,
        client: &Client,
        clock: &Arc<dyn WallClock>,
        realtime: Centrifugo,
    ) -> Self {
        let (ports, config) = (ports(context.seed(), Arc::clone(clock)), config());
        let setup = GatewaySetup {
            services: actors::services(),
            parts: vec![ConfiguredPart::of(realtime)],
            limits: gateway::limits(&config).expect("the defaults are sound"),
            client: client.clone(),
            ports,
        };
        let opened = Gateway::open(setup, &config, &ClusterSecret::of(SECRET));
        let router = opened.expect("it needs nothing of the machine").router;
        let (connections, (arrivals, mut arriving)) =
            (ConnectionTracker::new(&config), mpsc::unbounded_channel());
        let (tracker, node) = (connections.clone(), context.clone());
        context.spawn(async move {
            loop {
                let held = tracker.enter().await;
                let Some(pipe) = arriving.recv().await else { return };
                node.spawn(tracker.clone().serve(pipe, RemoteAddress::LOCAL, router.clone(), held));
            }
        });
        Self { arrivals, connections }
    }

    /// The token that opens the routes for operators.
    pub fn operator_token() -> OperatorToken {
        OperatorToken::of(&ClusterSecret::of(SECRET))
    }

    /// Connects, and returns the client's end; `None` if nothing listens.
    pub fn connect(&self, behavior: &PipeBehavior, chance: &mut Rng) -> Option<SimulatedPipe> {
        let (here, there) = SimulatedPipe::pair(behavior, chance);
        self.arrivals.send(there).ok().map(|()| here)
    }

    /// Shuts down gracefully: clients are notified, and have a moment to finish their requests.
    pub async fn close(self) {
        let Self { arrivals, connections } = self;
        drop(arrivals);
        connections.close().await;
    }
}

/// The ports of a simulated gateway.
pub(in crate::nodes) fn ports(seed: u64, clock: Arc<dyn WallClock>) -> Ports {
    let chance = Shared::new(Rng::of(seed, "entropy"));
    let fill = move |bytes: &mut [u8]| {
        chance.with(|it| bytes.fill_with(|| it.draw().to_le_bytes()[0]));
    };
    Ports {
        clock,
        entropy: Arc::new(fill),
        offload: BlockingPool::inline(),
        interactive: BlockingPool::inline(),
        hashes_max: 2,
    }
}

/// Its settings: passwords cost next to nothing.
pub(in crate::nodes) fn config() -> Config {
    Config { argon2_memory_kib: 8, argon2_iterations: 1, ..Config::default() }
}

/// Probability that a seed has sockets.
const HOW_OFTEN: Probability = Probability(200_000);

/// The classes of faults of connections, by the names that scenarios have for them.
pub const CLASSES: [&str; 7] = [CUT, SILENCE, LEAVE, HOP, STALL, LIES, CLOSE];

const CUT: &str = "socket-cut";
const SILENCE: &str = "socket-silence";
const LEAVE: &str = "socket-leave";
const HOP: &str = "socket-hop";
const STALL: &str = "socket-stall";
const LIES: &str = "socket-lies";
const CLOSE: &str = "socket-close";

/// All parameters of sockets that are drawn before the run.
#[derive(Clone, Debug)]
pub struct SocketPlan {
    pub users: usize,
    /// The user of each device. The list starts with each user's first device.
    pub devices: Vec<usize>,
    /// Most actions of one device during the fault phase.
    pub actions_max: u64,
    /// Probability that an action is an HTTP request on a connection of its own.
    pub http: Probability,
    /// Limits of the gateways.
    pub knobs: SessionLimits,
    pub faults: SocketFaultRates,
}

/// Rates of connection faults. Each class is off in half of all seeds that have sockets.
#[derive(Clone, Debug, Default)]
pub struct SocketFaultRates {
    /// Bytes until a connection breaks, on average, if it does.
    pub cut_bytes: Option<u64>,
    /// Probability that a side goes away without notice.
    pub silent: Probability,
    /// Longest delay of some bytes, in microseconds.
    pub delay_micros: u64,
    /// Most bytes that are in flight or unread.
    pub window: usize,
    /// Mean time until a device leaves by itself.
    pub leave: Option<Duration>,
    /// Mean time until a device leaves a channel, and comes back at once.
    pub hop: Option<Duration>,
    /// Mean time until a device reads nothing for a while.
    pub stall: Option<Duration>,
    /// Probability that a device reconnects with an invented position.
    pub lies: Probability,
    /// Mean time between two graceful restarts of gateways.
    pub close: Option<Duration>,
}

impl SocketPlan {
    /// The plan of a seed, narrowed to a scenario; most seeds have no sockets.
    pub fn new(seed: u64, scenario: &Scenario) -> Option<Self> {
        let mut chance = Rng::of(seed, "sockets: plan");
        let usual = chance.hits(HOW_OFTEN);
        if !scenario.workloads.as_ref().map_or(usual, |it| it.contains(SOCKETS)) {
            return None;
        }
        let users = scenario.fixed.socket_users.unwrap_or(size(&mut chance, 2..=5));
        let others = (0..users).filter(|_| chance.flips() || scenario.fixed.socket_users.is_some());
        let devices = (0..users).chain(others.collect::<Vec<_>>()).collect();
        let mut small = |usual: usize, max: u64| {
            let drawn = size(&mut chance, 1..=max);
            if chance.flips() { drawn } else { usual }
        };
        let usual = SessionLimits::default();
        let knobs = SessionLimits {
            recovered_max: small(usual.recovered_max, 30),
            // An item has a few hundred bytes, and up to two thousand more.
            outbox_bytes_max: scenario
                .fixed
                .socket_outbox_bytes
                .unwrap_or(300 + small(usual.outbox_bytes_max, 10_000)),
        };
        Some(Self {
            users,
            devices,
            actions_max: scenario.fixed.calls(chance.magnitude(5..=60)),
            http: if chance.flips() { Probability(300_000) } else { Probability::NEVER },
            knobs,
            faults: SocketFaultRates::new(&mut Rng::of(seed, "sockets: swarm"), scenario),
        })
    }
}

/// A number of things, of any magnitude.
fn size(chance: &mut Rng, range: RangeInclusive<u64>) -> usize {
    usize::try_from(chance.magnitude(range)).expect("small")
}

impl SocketFaultRates {
    fn new(chance: &mut Rng, scenario: &Scenario) -> Self {
        let is_on = |chance: &mut Rng, class| scenario.has(class, chance.flips());
        let odds = |chance: &mut Rng, odds, class| {
            if is_on(chance, class) {
                scenario.fixed.odds(class, Probability(odds))
            } else {
                Probability::NEVER
            }
        };
        let mean = |chance: &mut Rng, class| {
            let mean = Duration::from_millis(chance.magnitude(300..=10_000));
            is_on(chance, class).then_some(scenario.fixed.interval(class, mean))
        };
        let cut_bytes = chance.magnitude(50..=50_000);
        let window = size(chance, 100..=100_000);
        Self {
            cut_bytes: is_on(chance, CUT).then_some(cut_bytes),
            silent: odds(chance, 500_000, SILENCE),
            delay_micros: chance.magnitude(100..=100_000),
            window,
            leave: mean(chance, LEAVE),
            hop: mean(chance, HOP),
            stall: mean(chance, STALL),
            lies: odds(chance, 100_000, LIES),
            close: mean(chance, CLOSE),
        }
    }

    /// The classes that happen.
    pub fn classes(&self) -> impl Iterator<Item = &'static str> {
        let Self { cut_bytes, silent, leave, hop, stall, lies, close, .. } = self;
        let is_on = [
            cut_bytes.is_some(),
            *silent != Probability::NEVER,
            leave.is_some(),
            hop.is_some(),
            stall.is_some(),
            *lies != Probability::NEVER,
            close.is_some(),
        ];
        CLASSES.into_iter().zip(is_on).filter_map(|(class, is_on)| is_on.then_some(class))
    }

    /// How the next connection behaves.
    pub fn behavior(&self, chance: &mut Rng) -> PipeBehavior {
        let mut bytes = || self.cut_bytes.map_or(u64::MAX, |mean| 1 + chance.below(2 * mean));
        let bytes_max = (bytes(), bytes());
        let fates = [PipeFailure::Deaf, PipeFailure::Dead, PipeFailure::Closed, PipeFailure::Reset];
        let fate = if chance.hits(self.silent) {
            *chance.pick(&fates[..2])
        } else {
            *chance.pick(&fates[2..])
        };
        let is_silent = (chance.hits(self.silent), chance.hits(self.silent));
        let Self { delay_micros, window, .. } = *self;
        PipeBehavior { bytes_max, fate, delay_micros, window, is_silent }
    }
}

impl PipeBehavior {
    /// A connection without faults.
    pub fn calm() -> Self {
        Self {
            bytes_max: (u64::MAX, u64::MAX),
            fate: PipeFailure::Closed,
            delay_micros: 1_000,
            window: 65_536,
            is_silent: (false, false),
        }
    }
}
