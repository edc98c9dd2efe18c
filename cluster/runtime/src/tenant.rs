//! Tenant: a shard in a group that this node leads. It is served, or takes a step of a [migration](crate::migration), as the
//! roster says.

use std::future::pending;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use cluster::executor::{ExecutorInput, ExecutorOutput, ExecutorSetup};
use cluster::meta::ClusterMetadata;
use cluster::meta::backups::RestoreStage;
use cluster::meta::homes::ShardGroupPlacement;
use cluster::sharing::{GroupId, is_shared};
use cluster::slots::{Directory, META, ShardId};
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use raft::group::Group;
use tokio::sync::mpsc;

use crate::host::HostParts;
use crate::ledgers::Ledgers;
use crate::router::Router;
use crate::shard::{
    ActivationEnd, ShardActivation, ShardInbox, ShardInput, ShardOutput, reject_all,
};
use crate::suspension::suspend_for_migration;
use crate::wire::Message;

/// A shard, and a group that may have rows of it.
pub(crate) struct Tenant {
    pub(crate) parts: Arc<HostParts>,
    pub(crate) group: Group,
    pub(crate) term: u64,
    pub(crate) shard: ShardId,
    pub(crate) ledgers: Ledgers,
    pub(crate) is_winding_down: Arc<AtomicBool>,
}

/// What the leader of a group does about a shard.
#[derive(Clone, Copy, Eq, PartialEq)]
enum TenantRole {
    Serve,
    Seal,
    Fill { source: GroupId },
    Clear,
    Wait,
}

impl Tenant {
    /// Follows the roster. Returns when the node may have lost the shard.
    pub(crate) async fn run(&self) {
        let router = &self.parts.router;
        loop {
            let (role, epoch) = self.role(&router.roster());
            let playing = async {
                match role {
                    TenantRole::Serve => self.serve().await?,
                    TenantRole::Seal => Box::pin(self.seal(epoch)).await?,
                    TenantRole::Fill { source } => Box::pin(self.fill(source, epoch + 1)).await?,
                    TenantRole::Clear => Box::pin(self.clear(epoch)).await?,
                    TenantRole::Wait => {}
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
    fn role(&self, roster: &ClusterMetadata) -> (TenantRole, u32) {
        let (ShardGroupPlacement { group, epoch, former, migration }, own) =
            (roster.home(self.shard), self.group.id());
        let role = match migration {
            _ if self.shard != META && roster.restore == RestoreStage::Rows => TenantRole::Wait,
            Some(it) if it.to == own => TenantRole::Fill { source: group },
            Some(it) if it.is_sealing && group == own => TenantRole::Seal,
            _ if group == own => TenantRole::Serve,
            // A dedicated group is removed as a whole.
            _ if !is_shared(own) || former.is_some_and(|it| it.0 == own) => TenantRole::Wait,
            _ => TenantRole::Clear,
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
        let (parts, shard, roster) = (&self.parts, self.shard, self.parts.router.roster());
        let setup = ExecutorSetup {
            shard,
            incarnation: roster.incarnation(),
            registry: Arc::clone(&parts.registry),
            // Before the cluster is founded there is only the meta group, which asks no other shard.
            directory: roster.directory().unwrap_or_else(|| Arc::new(Directory::even(1))),
            release: roster.releases(),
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
            rosters: parts.router.rosters(),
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
    tenant: &'a Tenant,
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
            router.hand(to, ExecutorInput::Envelope(envelope), || Message::Envelope(to, message));
        }
        ExecutorOutput::Acknowledge { to, number } => {
            let incarnation = router.roster().incarnation();
            let input = ExecutorInput::Acknowledged { incarnation, by: from, number };
            router.hand(to, input, || Message::Acknowledged { to, by: from, incarnation, number });
        }
        ExecutorOutput::Published(_)
        | ExecutorOutput::Changed(_)
        | ExecutorOutput::Answer { .. }
        | ExecutorOutput::Ended => {}
    }
}
