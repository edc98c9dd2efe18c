//! Leadership of a Raft group: while this node leads it, it runs its shards and keeps its members as
//! assigned. It hands over when another node should lead.

use std::collections::{BTreeMap, BTreeSet};
use std::future::pending;
use std::panic::resume_unwind;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use cluster::executor::{ExecutorInput, ExecutorOutput, ExecutorSetup};
use cluster::meta::backups::RestoreStage;
use cluster::meta::groups::ShardGroupPlacement;
use cluster::meta::{ClusterMetadata, RaftMember};
use cluster::sharing::{GroupId, is_shared};
use cluster::slots::{META, ShardId, SlotDirectory};
use entity::Release;
use futures::StreamExt;
use futures::future::join_all;
use futures::stream::FuturesUnordered;
use raft::export::ShardReplica;
use raft::group::RaftGroup;
use raft::ledger::RaftLedger;
use raft::shared_log::SharedLog;
use tokio::sync::mpsc;
use tokio::task::JoinHandle;
use tokio::time::timeout;

use crate::host::HostParts;
use crate::hosted::LedGroup;
use crate::ledgers::GroupLedgers;
use crate::migration::pull;
use crate::replica::LIFE_PAUSE;
use crate::router::Router;
use crate::shard::{
    ActivationEnd, ShardActivation, ShardInbox, ShardInput, ShardOutput, reject_all,
};
use crate::wire::NodeMessage;
use crate::{balancer, driver, leave, membership, splitter};

/// A term in which this node leads a group.
pub(crate) struct LeaderTerm<'a> {
    pub(crate) parts: &'a Arc<HostParts>,
    pub(crate) group: &'a RaftGroup,
    pub(crate) term: u64,
    /// Signals to the shards that their activations are about to end.
    pub(crate) is_winding_down: Arc<AtomicBool>,
}

/// The leader has lost contact with its quorum, and has to step down.
pub(crate) struct QuorumLost;

/// The shard tasks of a shared group, aborted on drop.
#[derive(Default)]
struct SharedGroupTasks(FuturesUnordered<JoinHandle<()>>);

impl Drop for SharedGroupTasks {
    fn drop(&mut self) {
        self.0.iter().for_each(JoinHandle::abort);
    }
}

impl LeaderTerm<'_> {
    /// Runs the shards of the group until this node loses it. `quorum_lost` is [`RaftGroup::quorum_lost`], which has to
    /// outlast this call: that future needs two seconds, and while proposals fail each call ends sooner.
    pub(crate) async fn run(
        &self,
        quorum_lost: impl Future<Output = ()>,
    ) -> Result<(), QuorumLost> {
        let Self { parts, group, .. } = *self;
        let (release, mut tasks) =
            (parts.router.metadata().releases(), SharedGroupTasks::default());
        let reads = parts.quorum_reads.clone();
        let ledgers = if is_shared(group.id()) {
            let (log, writing) = SharedLog::open(RaftLedger::new(group.clone(), Some(reads)));
            tasks.0.push(group.context().spawn(writing));
            GroupLedgers::Shared(log)
        } else if let Some(fdb) = parts.fdb.clone().filter(|_| group.id() != META.0) {
            GroupLedgers::FoundationDb(fdb, group.context().clone(), parts.handlers.clone())
        } else {
            GroupLedgers::Dedicated(group.clone(), reads)
        };
        self.set_led(Some(LedGroup {
            ledgers: ledgers.clone(),
            release,
            inboxes: BTreeMap::new(),
        }));
        group.activate().await;
        let ended =
            self.hold(release, quorum_lost, pin!(self.run_shards(ledgers, &mut tasks))).await;
        self.set_led(None);
        // No task may outlive the term.
        tasks.0.iter().for_each(JoinHandle::abort);
        while tasks.0.next().await.is_some() {}
        ended
    }

    fn set_led(&self, led: Option<LedGroup>) {
        self.parts.router.with_group(self.group.id(), |it| std::mem::replace(&mut it.led, led));
    }

    /// Runs the shard of a dedicated group, or a task for each shard that a shared one may have rows of.
    async fn run_shards(&self, ledgers: GroupLedgers, tasks: &mut SharedGroupTasks) {
        let Self { parts, group, term, .. } = *self;
        let tenant = |shard| ShardInGroup {
            parts: Arc::clone(parts),
            group: group.clone(),
            term,
            shard,
            ledgers: ledgers.clone(),
            is_winding_down: Arc::clone(&self.is_winding_down),
        };
        if !is_shared(group.id()) {
            return tenant(ShardId(group.id())).run().await;
        }
        let (mut metadata_updates, mut running) =
            (parts.router.metadata_updates(), BTreeSet::new());
        loop {
            let metadata = metadata_updates.borrow_and_update().clone();
            for shard in metadata.homes.keys().filter(|it| running.insert(**it)) {
                tasks.0.push(group.context().spawn(keep_running(tenant(*shard))));
            }
            tokio::select! {
                biased;
                ended = tasks.0.select_next_some() => match ended {
                    Err(error) if error.is_panic() => resume_unwind(error.into_panic()),
                    Ok(()) | Err(_) => return,
                },
                Ok(()) = metadata_updates.changed() => {}
            }
        }
    }

    /// Runs the shards until this node loses the group, and meanwhile reconciles its members with the assignment. No
    /// activation outlasts the term: one that proposes nothing would not notice that another leader ran the shard
    /// between two terms of this member.
    async fn hold(
        &self,
        release: Release,
        quorum_lost: impl Future<Output = ()>,
        mut living: Pin<&mut impl Future<Output = ()>>,
    ) -> Result<(), QuorumLost> {
        let heirs = {
            // With a waker of its own: it is not polled with every turn of the shard.
            let mut supervision =
                FuturesUnordered::from_iter([self.supervise(release, quorum_lost)]);
            tokio::select! {
                biased;
                () = &mut living => None,
                heirs = supervision.select_next_some() => heirs?,
            }
        };
        let Some(heirs) = heirs else { return Ok(()) };
        // No new requests are admitted. Pending ones are answered before another node leads, or are retried there under
        // the same command id.
        self.set_led(None);
        tokio::select! {
            biased;
            () = living => {}
            () = membership::hand_over(&self.parts.router, self.group, self.term, &heirs) => {}
        }
        Ok(())
    }

    /// Waits until the activations have to end. Returns the successors, if this member still leads.
    async fn supervise(
        &self,
        release: Release,
        quorum_lost: impl Future<Output = ()>,
    ) -> Result<Option<Vec<RaftMember>>, QuorumLost> {
        let Self { parts, group, term, .. } = *self;
        let HostParts { router, health, disk, .. } = &**parts;
        let planned = async {
            let heirs = tokio::select! {
                biased;
                heir = membership::keep(router, health, group, disk) => Some(vec![heir]),
                heirs = leave::successors(router, &parts.leave, group) => Some(heirs),
                heirs = leave::superseded(router, group) => Some(heirs),
                () = lead_cluster(parts), if group.id() == META.0 => None,
                () = outdated(router, group, release), if group.id() != META.0 => None,
            };
            self.wind_down(heirs.as_deref().unwrap_or_default()).await;
            heirs
        };
        Ok(tokio::select! {
            biased;
            () = group.leadership_ended(term), if !probe::mutant!(ActivationOutlastsTerm) => None,
            () = parts.rows_damaged(group) => None,
            () = quorum_lost => return Err(QuorumLost),
            heirs = planned => heirs,
        })
    }

    /// Saves the volatile entities, stops the journals, and lets a successor catch up with what they have written.
    /// Requests are still admitted meanwhile.
    async fn wind_down(&self, heirs: &[RaftMember]) {
        let Self { parts, group, .. } = *self;
        let prolong = || parts.leave.prolong(group.context().now());
        tokio::select! {
            biased;
            () = suspend(&parts.router, group, prolong) => {}
            () = leave::hurry(&parts.leave, group) => warn_of_loss(group),
        }
        self.is_winding_down.store(true, Ordering::Relaxed);
        tokio::select! {
            biased;
            () = membership::catch_up(group, heirs) => {}
            () = leave::hurry(&parts.leave, group) => {}
        }
    }
}

/// Restarts a shard of a shared group whenever it ends. The others keep running meanwhile.
async fn keep_running(tenant: ShardInGroup) {
    loop {
        tenant.run().await;
        tenant.group.context().sleep(probe::knob!(LifePause, LIFE_PAUSE)).await;
    }
}

/// Runs the cluster-wide tasks of the meta group's leader.
async fn lead_cluster(parts: &HostParts) {
    // Below the floor no shard runs, so none could be moved.
    parts.router.wait_for(|it| it.cluster.release >= Release::OLDEST.0).await;
    tokio::join!(
        driver::drive(parts),
        splitter::end_splits(&parts.router),
        splitter::split_large(parts),
        balancer::balance(parts),
    );
}

/// Waits until the group is dissolved, or the cluster is finalized for a later release: an activation writes only one.
async fn outdated(router: &Router, group: &RaftGroup, release: Release) {
    let is_later = |it: Release| it > release && release != Release::NEWEST;
    router.wait_for(|it| is_later(it.releases()) || it.is_dissolved(group.id())).await;
}

// Tenant: a shard in a group that this node leads. It is served, or takes a step of a [migration](crate::migration), as the
// metadata says.

/// A shard, and a group that may have rows of it.
pub(crate) struct ShardInGroup {
    pub(crate) parts: Arc<HostParts>,
    pub(crate) group: RaftGroup,
    pub(crate) term: u64,
    pub(crate) shard: ShardId,
    pub(crate) ledgers: GroupLedgers,
    pub(crate) is_winding_down: Arc<AtomicBool>,
}

/// The role of a group's leader for one shard.
#[derive(Clone, Copy, Eq, PartialEq)]
enum ShardInGroupRole {
    Serve,
    Seal,
    Fill { source: GroupId },
    Clear,
    Wait,
}

impl ShardInGroup {
    /// Follows the metadata. Returns when the node may have lost the shard.
    pub(crate) async fn run(&self) {
        let router = &self.parts.router;
        loop {
            let (role, epoch) = self.role(&router.metadata());
            let playing = async {
                match role {
                    ShardInGroupRole::Serve => self.serve().await?,
                    ShardInGroupRole::Seal => Box::pin(self.seal(epoch)).await?,
                    ShardInGroupRole::Fill { source } => {
                        Box::pin(self.fill(source, epoch + 1)).await?;
                    }
                    ShardInGroupRole::Clear => Box::pin(self.clear(epoch)).await?,
                    ShardInGroupRole::Wait => {}
                }
                pending::<Option<()>>().await
            };
            let change = async {
                router.wait_for(|it| self.role(it) != (role, epoch)).await;
                suspend_for_migration(self, epoch).await;
            };
            // With a waker of its own: it is not polled with every turn of the shard.
            let mut changed = FuturesUnordered::from_iter([change]);
            tokio::select! {
                biased;
                _ = changed.next() => {}
                _ = playing => return,
            }
        }
    }

    /// The role, and the epoch of the shard's home.
    fn role(&self, metadata: &ClusterMetadata) -> (ShardInGroupRole, u32) {
        let (ShardGroupPlacement { group, epoch, former, migration }, own) =
            (metadata.home(self.shard), self.group.id());
        let role = match migration {
            _ if self.shard != META && metadata.restore == RestoreStage::Rows => {
                ShardInGroupRole::Wait
            }
            Some(it) if it.to == own => ShardInGroupRole::Fill { source: group },
            Some(it) if it.is_sealing && group == own => ShardInGroupRole::Seal,
            _ if group == own => ShardInGroupRole::Serve,
            // A dedicated group is removed as a whole.
            _ if !is_shared(own) || former.is_some_and(|it| it.0 == own) => ShardInGroupRole::Wait,
            _ => ShardInGroupRole::Clear,
        };
        (role, epoch)
    }

    /// Runs the executor. It ends only by failing.
    async fn serve(&self) -> Option<()> {
        crate::skew::confirmation(&self.parts, Some(&self.group)).await;
        let (inbox, items) = ShardInbox::new();
        let mut open = OpenInbox { tenant: self, items };
        self.set_inbox(Some(inbox.clone()));
        tracing::info!(shard = self.shard.0, term = self.term, "became leader of shard");
        while self.life().live(self.ledgers.open(self.shard, 0), &mut open.items).await
            == ActivationEnd::Split
        {}
        None
    }

    fn set_inbox(&self, inbox: Option<ShardInbox>) {
        self.parts.router.with_group(self.group.id(), |hosted| {
            if let Some(led) = &mut hosted.led {
                led.inboxes.remove(&self.shard);
                led.inboxes.extend(inbox.map(|it| (self.shard, it)));
            }
        });
    }

    /// The parts for one activation of the shard.
    fn life(&self) -> ShardActivation {
        let (parts, shard, metadata) = (&self.parts, self.shard, self.parts.router.metadata());
        let setup = ExecutorSetup {
            shard,
            incarnation: metadata.incarnation(),
            registry: Arc::clone(&parts.registry),
            // Before the cluster is founded there is only the meta group, which sends to no other shard.
            directory: metadata.directory().unwrap_or_else(|| Arc::new(SlotDirectory::even(1))),
            release: metadata.releases(),
            chance: self.group.context().seed(),
            knobs: parts.knobs.clone(),
        };
        let (shards, follower) = (parts.router.clone(), parts.follower.clone());
        let outlet = Arc::new(move |said| match said {
            ShardOutput::Output(output) => pass_on(&shards, shard, output),
            ShardOutput::Frame(node, frame) if node == shards.peers().me() => {
                follower.take(shard, frame);
            }
            ShardOutput::Frame(node, frame) => shards.send_frame(node, shard, frame),
        });
        ShardActivation {
            setup,
            metadata_updates: parts.router.metadata_updates(),
            group: self.group.clone(),
            clock: parts.clock.clone(),
            outlet,
            disk: Arc::clone(&parts.disk),
            tracer: Arc::clone(parts.router.tracer()),
            handlers: parts.handlers.clone(),
            monitor: parts.monitor.clone(),
            costs: Arc::clone(&parts.costs),
            is_winding_down: Arc::clone(&self.is_winding_down),
        }
    }
}

/// The input queue of a serving shard. On drop it is unregistered from the router, and its inputs are refused.
struct OpenInbox<'a> {
    tenant: &'a ShardInGroup,
    items: mpsc::Receiver<ShardInput>,
}

impl Drop for OpenInbox<'_> {
    fn drop(&mut self) {
        self.tenant.set_inbox(None);
        reject_all(&mut self.items);
    }
}

/// Forwards a shard's output to other shards.
fn pass_on(router: &Router, from: ShardId, output: ExecutorOutput) {
    match output {
        ExecutorOutput::Envelope { to, envelope } => {
            let message = envelope.clone();
            router
                .hand(to, ExecutorInput::Envelope(envelope), || NodeMessage::Envelope(to, message));
        }
        ExecutorOutput::Acknowledge { to, number } => {
            let incarnation = router.metadata().incarnation();
            let input = ExecutorInput::Acknowledged { incarnation, by: from, number };
            router.hand(to, input, || NodeMessage::Acknowledged {
                to,
                by: from,
                incarnation,
                number,
            });
        }
        ExecutorOutput::Published(_)
        | ExecutorOutput::Changed(_)
        | ExecutorOutput::Answer { .. }
        | ExecutorOutput::Ended => {}
    }
}

// Suspension of volatile entities: shards save them before a planned end of their activations.

/// Longest wait without progress. Entities that are not saved by then start empty.
const STALL_MAX: Duration = Duration::from_mins(1);

/// Poll interval. Each poll renews the suspension.
const PERIOD: Duration = Duration::from_millis(10);

/// Waits until the shards of a group have saved their volatile entities. Calls `on_unsaved` whenever one reports that it
/// has not.
pub(crate) async fn suspend(router: &Router, group: &RaftGroup, on_unsaved: impl Fn()) {
    let pending = move |has_saved_all: bool| {
        if has_saved_all {
            return None;
        }
        on_unsaved();
        Some(0)
    };
    keep_suspended(router, group, None, pending).await;
}

/// Waits until a shard has saved them, and the target of its migration has copied that. Behind the seal, all other entities
/// would wait for the copy too.
async fn suspend_for_migration(tenant: &ShardInGroup, epoch: u32) {
    let (ShardInGroup { parts, group, shard, .. }, mut last_index) = (tenant, 0);
    let replica = ShardReplica { group: group.clone(), shard: *shard, epoch };
    let pending = |has_saved_all: bool| {
        if has_saved_all {
            return parts.log_holds.read_by(*shard, pull::SERVICE).filter(|it| *it < last_index);
        }
        last_index = replica.position().map_or(last_index, |it| it.index);
        Some(0)
    };
    keep_suspended(&parts.router, group, Some(*shard), pending).await;
}

/// Renews a suspension until `pending` returns none, or progress stops. `pending` gets whether all entities are saved,
/// and returns the progress of whatever else it waits for.
async fn keep_suspended(
    router: &Router,
    group: &RaftGroup,
    only: Option<ShardId>,
    mut pending: impl FnMut(bool) -> Option<u64>,
) {
    let (context, mut has_saved_all) = (group.context(), false);
    let (mut before, mut deadline) = ((0, 0), context.now() + STALL_MAX);
    while context.now() < deadline {
        let time_left = context.true_time(deadline - context.now());
        let Ok(reports) = timeout(time_left, renew(router, group, only)).await else { break };
        has_saved_all = reports.iter().all(|it| it.0);
        let Some(other) = pending(has_saved_all) else { return };
        let progress = (reports.iter().map(|it| it.1).sum::<u64>(), other);
        if progress != before {
            (before, deadline) = (progress, context.now() + STALL_MAX);
        }
        context.sleep(PERIOD).await;
    }
    if !has_saved_all {
        warn_of_loss(group);
    }
}

/// Calls [`ShardInbox::suspend`] on the shards of a group, or only on one.
async fn renew(router: &Router, group: &RaftGroup, only: Option<ShardId>) -> Vec<(bool, u64)> {
    let led = router.with_group(group.id(), |it| Some(it.led.as_ref()?.inboxes.clone()));
    let mut inboxes = led.flatten().unwrap_or_default();
    inboxes.retain(|shard, _| *shard != META && only.is_none_or(|it| it == *shard));
    join_all(inboxes.values().map(ShardInbox::suspend)).await.into_iter().flatten().collect()
}

fn warn_of_loss(group: &RaftGroup) {
    tracing::warn!(group = group.id(), "saving volatile entities timed out; some will start empty");
}
