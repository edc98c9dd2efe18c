//! Leadership of a Raft group: while this node leads it, it runs its [shards](crate::tenant) and keeps its members as
//! assigned. It hands over when another node should lead.

use std::collections::{BTreeMap, BTreeSet};
use std::panic::resume_unwind;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use cluster::meta::Member;
use cluster::sharing::is_shared;
use cluster::slots::{META, ShardId};
use entity::Release;
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use raft::group::Group;
use raft::ledger::RaftLedger;
use raft::shared_log::SharedLog;
use tokio::task::JoinHandle;

use crate::host::HostParts;
use crate::hosted::LedGroup;
use crate::ledgers::Ledgers;
use crate::replica::LIFE_PAUSE;
use crate::router::Router;
use crate::tenant::Tenant;
use crate::{balancer, driver, leave, membership, splitter, suspension};

/// A term in which this node leads a group.
pub(crate) struct Leadership<'a> {
    pub(crate) parts: &'a Arc<HostParts>,
    pub(crate) group: &'a Group,
    pub(crate) term: u64,
    /// Tells the shards that their activations are about to end.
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

impl Leadership<'_> {
    /// Runs the shards of the group until this node loses it. `quorum_lost` is [`Group::quorum_lost`], which has to
    /// outlast this call: that future needs two seconds, and while proposals fail each call ends sooner.
    pub(crate) async fn run(
        &self,
        quorum_lost: impl Future<Output = ()>,
    ) -> Result<(), QuorumLost> {
        let Self { parts, group, .. } = *self;
        let (release, mut tasks) = (parts.router.roster().releases(), SharedGroupTasks::default());
        let reads = parts.quorum_reads.clone();
        let ledgers = if is_shared(group.id()) {
            let (log, writing) = SharedLog::open(RaftLedger::new(group.clone(), Some(reads)));
            tasks.0.push(group.context().spawn(writing));
            Ledgers::Shared(log)
        } else if let Some(fdb) = parts.fdb.clone().filter(|_| group.id() != META.0) {
            Ledgers::FoundationDb(fdb, group.context().clone(), parts.handlers.clone())
        } else {
            Ledgers::Dedicated(group.clone(), reads)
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
    async fn run_shards(&self, ledgers: Ledgers, tasks: &mut SharedGroupTasks) {
        let Self { parts, group, term, .. } = *self;
        let tenant = |shard| Tenant {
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
        let (mut rosters, mut running) = (parts.router.rosters(), BTreeSet::new());
        loop {
            let roster = rosters.borrow_and_update().clone();
            for shard in roster.homes.keys().filter(|it| running.insert(**it)) {
                tasks.0.push(group.context().spawn(keep_running(tenant(*shard))));
            }
            tokio::select! {
                biased;
                ended = tasks.0.select_next_some() => match ended {
                    Err(error) if error.is_panic() => resume_unwind(error.into_panic()),
                    Ok(()) | Err(_) => return,
                },
                Ok(()) = rosters.changed() => {}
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
    ) -> Result<Option<Vec<Member>>, QuorumLost> {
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
    async fn wind_down(&self, heirs: &[Member]) {
        let Self { parts, group, .. } = *self;
        let prolong = || parts.leave.prolong(group.context().now());
        tokio::select! {
            biased;
            () = suspension::suspend(&parts.router, group, prolong) => {}
            () = leave::hurry(&parts.leave, group) => suspension::warn_of_loss(group),
        }
        self.is_winding_down.store(true, Ordering::Relaxed);
        tokio::select! {
            biased;
            () = membership::catch_up(group, heirs) => {}
            () = leave::hurry(&parts.leave, group) => {}
        }
    }
}

/// Starts a shard of a shared group again whenever it ends. The others go on meanwhile.
async fn keep_running(tenant: Tenant) {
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
async fn outdated(router: &Router, group: &Group, release: Release) {
    let is_later = |it: Release| it > release && release != Release::NEWEST;
    router.wait_for(|it| is_later(it.releases()) || it.is_dissolved(group.id())).await;
}
