//! Node: assembles router, host, failure detector and supervisor, and handles the messages of other
//! nodes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use cluster::executor::{ExecutorInput, ExecutorLimits, HandlerMonitor};
use cluster::meta::{ClusterMetadata, RaftMember};
use cluster::sharing::{GroupId, is_shared};
use cluster::slots::{META, ShardId};
use cluster::transport::{NodeId, Transport, TransportLane};
use engine::Engine;
use entity::registry::Registry;
use entity::transaction::{Range, ScanOrder};
use entity::{Release, Time};
use fdb::Fdb;
use futures::future::join_all;
use raft::group::RaftGroup;
use raft::machine::{AppliedChange, ApplyCallback};
use raft::peers::{IncomingPeerMessage, PeerRequest, PeerTopic, Peers};
use raft::quorum_reads::{self, QuorumReads};
use raft::timing::RaftTiming;
use tasks::{BlockingPool, Moment, NodeContext, Shared};
use tokio::sync::watch;
use tokio::time::timeout;
use wal::Appender;

use crate::backup::holds::LogHolds;
use crate::clock::{ClusterClock, WallClock};
use crate::costs::CostProfile;
use crate::detector::{self, NodeHealth};
use crate::disk::DiskMonitor;
use crate::follow::follower::ShardFollower;
use crate::host::{HostParts, ShardHost};
use crate::leave::ShutdownSignal;
use crate::mailboxes::{MailboxSendOutcome, Mailboxes};
use crate::reads::{self, ReplicaReader};
use crate::report::NodeReport;
use crate::router::{ATTEMPT_TIMEOUT, Router};
use crate::rpc::Rpc;
use crate::shard::ShardInput;
use crate::supervisor::{SupervisedTaskSpec, Supervisor};
use crate::traffic::TrafficCounters;
use crate::wire::{NodeMessage, NodeReply};
use crate::{balancer, compactor, floor, member_id, migration, progress, quiescence, readiness};

pub struct NodeSetup {
    pub node: NodeId,
    /// Its member of the meta group.
    pub meta: RaftMember,
    /// The members that found the meta group, when the cluster is founded. Empty for a node that
    /// joins.
    pub founders: Vec<RaftMember>,
    pub context: NodeContext,
    pub transport: Arc<dyn Transport>,
    /// The system clock.
    pub clock: Arc<dyn WallClock>,
    pub appender: Appender,
    /// Whether the log has ever been damaged: a group that is missing from it may have been lost.
    pub is_log_broken: bool,
    pub engine: Arc<dyn Engine>,
    /// `FoundationDB`, if the rows of all shards but the meta group are there.
    pub fdb: Option<Fdb>,
    /// Runs blocking disk work.
    pub offload: BlockingPool,
    /// Runs slow handlers.
    pub handlers: BlockingPool,
    /// Detects handlers that crash or hang.
    pub monitor: Option<Arc<dyn HandlerMonitor>>,
    pub registry: Arc<Registry>,
    pub knobs: ExecutorLimits,
    /// Timeouts and log retention of the groups.
    pub timing: RaftTiming,
    /// Silence after which a node's replicas are reassigned to other nodes.
    pub replace_after: Duration,
    /// Usage of the disk, as the server measures it. While it is nearly full, only commands that free space are
    /// accepted.
    pub disk: Arc<DiskMonitor>,
    /// Log size above which the node flushes its rows and purges the entries that they cover.
    pub log_bytes_max: u64,
    /// Called on every change of rows.
    pub watch: ApplyCallback,
}

/// A running node. Clones share state.
#[derive(Clone)]
pub struct Node {
    host: ShardHost,
    context: NodeContext,
    top: Supervisor,
    mailboxes: Mailboxes,
}

impl Node {
    /// Starts a node. Call it inside the runtime that runs its shards. `on_failure` is called when the root supervisor
    /// gives up: a task keeps failing, as all do after a failure of the engine.
    ///
    /// # Errors
    ///
    /// When the runtime is going down.
    pub async fn start(
        setup: NodeSetup,
        on_failure: impl FnOnce() + Send + 'static,
    ) -> Result<Self, String> {
        let context = setup.context.clone();
        let peers = Peers::new(setup.node, context.clone(), Arc::clone(&setup.transport));
        let first = first_metadata(&*setup.engine)?;
        first.check_program(setup.registry.catalog())?;
        let (publish, metadata) = watch::channel(Arc::new(first));
        let engine = Arc::clone(&setup.engine);
        let (notify, known) = (setup.watch, AtomicU64::new(0));
        let watch = move |changed: &AppliedChange<'_>| {
            notify(changed);
            // A replica of the meta group that rejoins under a new id replays metadata_updates older than the known one.
            if changed.group == META.0
                && (known.fetch_max(changed.applied, Ordering::Relaxed) < changed.applied
                    || probe::mutant!(RosterRewinds))
                && let Some(metadata) = read_metadata(&*engine)
            {
                publish.send_replace(Arc::new(metadata));
            }
        };
        let seeds = setup.founders.iter().map(|it| NodeId(it.node)).collect();
        let health = Arc::new(NodeHealth::default());
        let known = Arc::clone(&health);
        let distance =
            move |it| (!known.detector.is_down(it)).then(|| known.progress.round_trip(it));
        let quorum_reads = QuorumReads::new(peers.clone(), Box::new(distance));
        let shards = Router::new(peers, metadata, seeds, Arc::clone(&health));
        let host = ShardHost::new(HostParts {
            rpc: Rpc::new(shards.clone(), Arc::clone(&health)),
            replica_reader: ReplicaReader::default(),
            quorum_reads,
            life: context.seed(),
            new_groups: Shared::default(),
            health,
            leave: ShutdownSignal::default(),
            follower: ShardFollower::new(shards.clone()),
            router: shards,
            appender: setup.appender,
            engine: setup.engine,
            fdb: setup.fdb,
            offload: setup.offload,
            handlers: setup.handlers,
            monitor: setup.monitor,
            costs: Arc::default(),
            clock: Arc::new(ClusterClock::new(setup.clock, context.clone())),
            registry: setup.registry,
            knobs: setup.knobs,
            timing: setup.timing,
            replace_after: setup.replace_after,
            disk: setup.disk,
            log_bytes_max: setup.log_bytes_max,
            log_holds: LogHolds::default(),
            watch: Arc::new(watch),
            founders: setup.founders,
            meta: Shared::new(setup.meta),
            is_log_broken: setup.is_log_broken,
            begun: context.now(),
            counters: Arc::default(),
        });
        let top = Supervisor::start(&context, on_failure).await?;
        start(&top, &host);
        Ok(Self { host, context, top, mailboxes: Mailboxes::default() })
    }

    pub fn router(&self) -> &Router {
        self.host.router()
    }

    /// The streams and entities that this node follows.
    pub fn follower(&self) -> &ShardFollower {
        self.host.follower()
    }

    /// The top of its supervision tree.
    pub fn supervisor(&self) -> &Supervisor {
        &self.top
    }

    pub fn mailboxes(&self) -> &Mailboxes {
        &self.mailboxes
    }

    /// Calls between the parts of nodes.
    pub fn rpc(&self) -> &Rpc {
        &self.host.0.rpc
    }

    pub fn registry(&self) -> &Arc<Registry> {
        &self.host.0.registry
    }

    /// `FoundationDB`, if it is the ledger.
    pub fn fdb(&self) -> Option<&Fdb> {
        self.host.0.fdb.as_ref()
    }

    pub(crate) fn now(&self) -> Time {
        self.host.0.clock.now()
    }

    /// The cluster time, which all parts of the node use.
    pub fn clock(&self) -> Arc<dyn WallClock> {
        self.host.0.clock.clone()
    }

    /// The random id of this run of the node, and when it started.
    pub(crate) fn life(&self) -> (u64, Moment) {
        (self.host.0.life, self.host.0.begun)
    }

    pub(crate) fn parts(&self) -> &HostParts {
        &self.host.0
    }

    pub(crate) fn log_holds(&self) -> &LogHolds {
        &self.host.0.log_holds
    }

    /// The time that its handlers and operations take.
    pub fn costs(&self) -> &Arc<CostProfile> {
        &self.host.0.costs
    }

    /// Bytes in each of its caches and buffers, by name.
    pub fn memory_bytes(&self) -> Vec<(&'static str, u64)> {
        let mut holders = self.host.0.engine.memory_bytes();
        holders.push(("log_cache", self.host.0.appender.cache_bytes() as u64));
        holders.push(("read_cache", self.follower().cache_bytes() as u64));
        holders
    }

    pub fn disk(&self) -> &Arc<DiskMonitor> {
        &self.host.0.disk
    }

    /// The nodes that have been silent for longer than `replace_after`, so that their replicas are rebuilt on others.
    pub fn gone(&self) -> BTreeSet<NodeId> {
        self.host.health().detector.silent(self.host.0.replace_after, self.context.now())
    }

    /// Puts a message into a mailbox of any node, within a second.
    pub async fn send_mail(&self, node: NodeId, to: &str, message: Bytes) -> MailboxSendOutcome {
        if node != self.router().peers().me() {
            let reply =
                self.router().ask_node(node, NodeMessage::Mail(to.to_owned(), message)).await;
            return if let Some(NodeReply::Delivery(it)) = reply {
                it
            } else {
                MailboxSendOutcome::Unknown
            };
        }
        self.put(to, message).await
    }

    async fn put(&self, to: &str, message: Bytes) -> MailboxSendOutcome {
        let time_limit = self.context.true_time(ATTEMPT_TIMEOUT);
        timeout(time_limit, self.mailboxes.put(to, message))
            .await
            .unwrap_or(MailboxSendOutcome::Unknown)
    }

    /// Status reports of all known nodes; none for a node that is down, or does not answer within a second.
    pub async fn reports(&self) -> BTreeMap<NodeId, Option<NodeReport>> {
        let (router, me) = (self.router(), self.router().peers().me());
        let nodes: Vec<_> = router.metadata().nodes.keys().copied().collect();
        let asked = nodes.into_iter().map(|node| async move {
            if node == me {
                let time_limit = self.context.true_time(ATTEMPT_TIMEOUT);
                return (node, timeout(time_limit, self.host.report()).await.ok());
            }
            let reply = router.ask_node(node, NodeMessage::Report).await;
            (node, if let Some(NodeReply::Report(report)) = reply { Some(report) } else { None })
        });
        join_all(asked).await.into_iter().collect()
    }

    /// Whether this node needs others, and none has answered it for more than three seconds. Clients are then
    /// better off with another node, if there is any.
    pub fn is_alone(&self) -> bool {
        let (metadata, me) = (self.router().metadata(), self.router().peers().me());
        let mut others = metadata.nodes.keys().filter(|it| **it != me).peekable();
        // While a group moves, its assignment is ahead of its voters.
        let has_other_voters =
            |group: &RaftGroup| group.status().voters.iter().any(|it| it.node != me.0);
        !probe::mutant!(IsolationUnnoticed)
            && others.peek().is_some()
            && others.all(|it| self.host.health().progress.is_unresponsive(*it))
            && (!metadata.is_sole_member(me) || self.router().groups().iter().any(has_other_voters))
    }

    /// How long a node that counts as down has been silent.
    pub fn silence(&self, node: NodeId) -> Option<Duration> {
        self.host.health().detector.silence(node, self.context.now())
    }

    /// Traffic of clients, counted by the gateway that serves them.
    pub fn counters(&self) -> &Arc<TrafficCounters> {
        self.host.counters()
    }

    pub async fn report(&self) -> NodeReport {
        self.host.report().await
    }

    /// Handles a message from another node.
    pub fn receive(&self, from: NodeId, message: Bytes) {
        let peers = self.router().peers();
        // A stalled node would accept work that it never does. If it is silent, the others count it as down.
        if self.host.health().detector.is_stalled(peers.context().now()) {
            return;
        }
        if peers.hear(&message) {
            peers.notify(
                from,
                TransportLane::CONTROL,
                PeerTopic::Node,
                &NodeMessage::Probe.encode(),
            );
            return;
        }
        detector::heard(self.router(), self.host.health(), from);
        let Some(incoming) = peers.receive(from, message) else { return };
        match incoming.topic {
            PeerTopic::Raft => self.replicate(incoming),
            PeerTopic::Node => self.take(incoming),
            PeerTopic::Rpc => self.rpc().receive(incoming),
            PeerTopic::LogEnds => {
                let ends = quorum_reads::answer(from, incoming.body, self.now(), |it| {
                    self.router().group(it)
                });
                incoming.question.inspect(|it| peers.answer(*it, &ends));
            }
        }
    }

    /// Dispatches a Raft request to its member. If that member is not here, the node sends an error response.
    fn replicate(&self, incoming: IncomingPeerMessage) {
        let IncomingPeerMessage { mut body, question: Some(question), .. } = incoming else {
            return;
        };
        let Some((group, member)) = raft::address(&mut body) else { return };
        if probe::buggify!(QuestionDropped) {
            return;
        }
        let questions = self
            .router()
            .with_group(group, |it| (it.group.member() == member).then(|| it.questions.clone()));
        match questions.flatten() {
            Some(questions) if questions.try_send((question, body)).is_err() => {
                tracing::debug!(group, "Raft request queue full; request dropped");
            }
            Some(_) => {}
            None => self.router().peers().answer(question, &raft::not_here()),
        }
    }

    fn take(&self, incoming: IncomingPeerMessage) {
        let IncomingPeerMessage { from, body, question, .. } = incoming;
        let router = self.router().clone();
        match (NodeMessage::decode(&body), question) {
            (Ok(NodeMessage::Requests(shard, requests, time_left)), Some(question)) => {
                if probe::buggify!(AnswerLate) {
                    self.context.spawn(async move {
                        router.peers().context().sleep(LATE).await;
                        router.answer(shard, requests, time_left, question);
                    });
                } else {
                    router.answer(shard, requests, time_left, question);
                }
            }
            (Ok(NodeMessage::Members(ShardId(group))), Some(question)) => {
                self.answer(question, async move { router.members_here(group).await });
            }
            (Ok(NodeMessage::Report), Some(question)) => {
                let host = self.host.clone();
                self.answer(question, async move { NodeReply::Report(host.report().await) });
            }
            (Ok(NodeMessage::Mail(to, message)), Some(question)) => {
                let node = self.clone();
                self.answer(
                    question,
                    async move { NodeReply::Delivery(node.put(&to, message).await) },
                );
            }
            (Ok(NodeMessage::Probe), Some(question)) => {
                router.peers().answer(question, &self.host.sign().encode());
            }
            (Ok(NodeMessage::Envelope(shard, envelope)), _) => {
                router.take(from, shard, ExecutorInput::Envelope(envelope));
            }
            (Ok(NodeMessage::Acknowledged { to, by, incarnation, number }), _) => {
                router.learn(by, Some(from));
                router.take(from, to, ExecutorInput::Acknowledged { incarnation, by, number });
            }
            (Ok(NodeMessage::Watch(shard, watch)), Some(question)) => {
                self.answer(question, async move { router.watch_here(shard, from, watch).await });
            }
            (Ok(NodeMessage::Part(part)), _) => router.send_part(part, question),
            (Ok(NodeMessage::Frame(shard, frame)), _) => self.follower().take(shard, frame),
            (Ok(NodeMessage::Ending(heirs)), _) => {
                detector::ends(&router, self.host.health(), from, &heirs);
            }
            (Ok(NodeMessage::Elsewhere(shard, leader)), _) => {
                self.redirect(shard, leader.filter(|it| *it != from));
            }
            (
                Ok(
                    NodeMessage::Requests(..)
                    | NodeMessage::Members(_)
                    | NodeMessage::Watch(..)
                    | NodeMessage::Mail(..)
                    | NodeMessage::Probe
                    | NodeMessage::Report,
                ),
                None,
            ) => {}
            (Err(error), _) => tracing::warn!(%error, "malformed message from another node"),
        }
    }

    /// Sends the response to a request once it is ready.
    fn answer(
        &self,
        question: PeerRequest,
        reply: impl Future<Output = NodeReply> + Send + 'static,
    ) {
        let peers = self.router().peers().clone();
        self.context.spawn(async move { peers.answer(question, &reply.await.encode()) });
    }

    /// Handles a redirect: if it names a new leader, the shards resend what they sent to the wrong node.
    fn redirect(&self, shard: ShardId, leader: Option<NodeId>) {
        if !self.router().learn(shard, leader) {
            return;
        }
        let metadata = self.router().metadata();
        let shards: Vec<_> = metadata.shards_of(metadata.group_of(shard)).collect();
        for inbox in self.router().all_hosted().into_values().filter_map(|it| it.inbox) {
            if shards
                .iter()
                .any(|it| inbox.send(ShardInput::Input(ExecutorInput::Redirected(*it))).is_err())
            {
                tracing::debug!(
                    shard = shard.0,
                    "shard queue full; outbox resends when its timeout expires"
                );
            }
        }
    }

    /// Transfers leadership of every shard that it leads, for at most [`LEAVE_MAX`](crate::leave::LEAVE_MAX) after
    /// saving volatile entities, so that no request waits for an election when it ends. It also gives up any leadership
    /// that it wins later.
    pub async fn leave(&self) {
        self.host.leave().await;
    }

    /// Stops at once, as a power cut would: without notice or clean-up.
    pub fn kill(&self) {
        self.context.end();
        self.top.kill();
    }

    /// How many of its tasks are left.
    pub fn tasks(&self) -> usize {
        self.context.tasks()
    }
}

/// Delay that simulations inject.
pub(crate) const LATE: Duration = Duration::from_millis(300);

/// The metadata that the node starts with. Fails if the cluster's release is newer than this program.
fn first_metadata(engine: &dyn Engine) -> Result<ClusterMetadata, String> {
    // An unreadable metadata counts as empty: this replica of the meta group is discarded, and the node hosts nothing
    // else until it has the rows again from other nodes.
    let metadata = read_metadata(engine).unwrap_or_default();
    if metadata.release() <= Release::NEWEST {
        return Ok(metadata);
    }
    Err(format!(
        "release_too_old: the cluster writes layouts of release {}, and this program reads them up to \
         {}. Start a newer one.",
        metadata.release().0,
        Release::NEWEST.0
    ))
}

/// The metadata, as far as it has been applied here; none if it cannot be read.
fn read_metadata(engine: &dyn Engine) -> Option<ClusterMetadata> {
    let (from, to) = ClusterMetadata::rows();
    let range = Range { from, to, order: ScanOrder::Up, limit: ClusterMetadata::ROWS_MAX };
    let rows = engine.scan(META.0, &range);
    rows.map(ClusterMetadata::read)
        .inspect_err(|error| tracing::error!(%error, "reading the metadata failed"))
        .ok()
}

// Supervised tasks that run for as long as a node does.

/// Starts the background tasks of a node.
pub(crate) fn start(top: &Supervisor, host: &ShardHost) {
    if host.0.appender.groups().is_empty() {
        host.health().readiness.start_empty();
    }
    let shards = host.clone();
    top.branch("shards", move |branch| {
        let shards = shards.clone();
        async move { host_all(&shards, &branch) }
    });
    keep(top, "compactor", host, |it| async move {
        compactor::compact_logs(&it).await;
        Ok(())
    });
    keep(top, "readiness", host, |it| async move {
        tokio::join!(readiness::watch(&it.0), progress::watch_storage(&it.0));
        Ok(())
    });
    keep(top, "rows", host, |it| async move { Err(it.rows_failed().await) });
    keep(top, "detector", host, |it| async move {
        tokio::join!(
            detector::watch(it.router(), it.health()),
            detector::probe_ports(it.router(), it.health())
        );
        Ok(())
    });
    keep(top, "quiescence", host, |it| async move {
        quiescence::keep(&it.0).await;
        Ok(())
    });
    keep(top, "replica-reads", host, |it| async move {
        reads::serve(&it.0).await;
        Ok(())
    });
    keep(top, "migration", host, |it| async move {
        migration::pull::serve(&it.0).await;
        Ok(())
    });
    keep(top, "load", host, |it| async move {
        tokio::join!(balancer::serve(&it.0), crate::costs::serve(&it.0));
        Ok(())
    });
    if host.0.is_log_broken {
        let host = host.clone();
        host.router()
            .peers()
            .context()
            .clone()
            .spawn(async move { member_id::find_new_groups(&host.0).await });
    }
    keep(top, "progress", host, |it| async move {
        tokio::join!(progress::watch(&it.0), crate::skew::share_time(&it.0));
        Ok(())
    });
    if let Some(fdb) = host.0.fdb.clone() {
        keep(top, "ledger", host, move |_| {
            let fdb = fdb.clone();
            async move { match fdb.probe().await {} }
        });
    }
}

/// Runs `work` under supervision for as long as the node lives.
fn keep<W, F>(top: &Supervisor, name: &str, host: &ShardHost, work: W)
where
    W: Fn(ShardHost) -> F + Send + Sync + 'static,
    F: Future<Output = Result<(), String>> + Send + 'static,
{
    let host = host.clone();
    top.run(SupervisedTaskSpec::permanent(name, move || work(host.clone())));
}

/// Poll interval for the replicas that this node holds, even if the metadata has not changed.
const PERIOD: Duration = Duration::from_secs(5);

/// Hosts the meta group, and every group that is assigned to this node, from now on.
fn host_all(host: &ShardHost, branch: &Supervisor) {
    run(branch, host, META.0);
    let (all, host) = (branch.clone(), host.clone());
    branch.run(SupervisedTaskSpec::permanent("hosting", move || {
        let (host, all) = (host.clone(), all.clone());
        async move {
            let (mut metadata, context) =
                (host.router().metadata_updates(), host.router().peers().context());
            loop {
                if probe::buggify!(RosterLate) {
                    context.sleep(LATE).await;
                }
                let now = metadata.borrow_and_update().clone();
                host.health().readiness.observe(&now);
                if now.is_below_floor() {
                    floor::raise(host.router()).await;
                    continue;
                }
                for group in host.groups(&now) {
                    run(&all, &host, group);
                }
                tokio::select! {
                    biased;
                    changed = metadata.changed() => if changed.is_err() {
                        return Err("the metadata task stopped".to_owned());
                    },
                    // The timer covers a shard that was assigned again while this node was still leaving it.
                    () = context.sleep(PERIOD) => {}
                }
            }
        }
    }));
}

/// Hosts a group, unless a child of this name does already.
fn run(branch: &Supervisor, host: &ShardHost, group: GroupId) {
    let host = host.clone();
    let kind = if is_shared(group) { "group" } else { "shard" };
    branch.run(SupervisedTaskSpec::transient(format!("{kind} {group}"), move || {
        let host = host.clone();
        async move { host.host(group).await }
    }));
}
