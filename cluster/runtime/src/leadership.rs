//! Leadership of a shard: while this node leads the Raft group, it runs the executor and keeps the members of the
//! group as assigned. It hands over when another node should lead.

use std::pin::{Pin, pin};
use std::sync::Arc;

use cluster::executor::{Input, Output, Setup};
use cluster::meta::Member;
use cluster::meta::backups::RestoreStage;
use cluster::slots::{Directory, META, ShardId};
use entity::Release;
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use raft::group::Group;

use crate::host::Parts;
use crate::router::Router;
use crate::shard::{End, Inbox, Life, Said, reject_all};
use crate::wire::Message;
use crate::{balancer, driver, leave, membership, splitter};

/// A term in which this node leads the group of a shard.
pub(crate) struct Leadership<'a> {
    pub(crate) parts: &'a Parts,
    pub(crate) shard: ShardId,
    pub(crate) group: &'a Group,
    pub(crate) term: u64,
}

/// The leader has lost contact with its quorum, and has to step down.
pub(crate) struct QuorumLost;

impl Leadership<'_> {
    /// Runs the shard until this node loses it; one that is being restored, once its rows are there.
    ///
    /// # Errors
    ///
    /// [`QuorumLost`]
    pub(crate) async fn run(&self) -> Result<(), QuorumLost> {
        let (router, shard) = (&self.parts.router, self.shard);
        if shard != META && router.roster().restore == RestoreStage::Rows {
            let mut rosters = router.rosters();
            tokio::select! {
                biased;
                () = self.group.leadership_ended(self.term) => return Ok(()),
                _ = rosters.wait_for(|it| it.restore != RestoreStage::Rows) => {}
            }
        }
        let (inbox, mut items) = Inbox::new();
        let release = router.roster().releases();
        router.host(shard, |it| (it.inbox, it.release) = (Some(inbox.clone()), Some(release)));
        let open = OpenInbox { router: router.clone(), shard };
        tracing::info!(shard = shard.0, term = self.term, "became leader of shard");
        let ended = {
            self.group.activate().await;
            let living = pin!(async { while self.life().live(&mut items).await == End::Split {} });
            self.hold(&open, release, living).await
        };
        drop((open, inbox));
        reject_all(items);
        ended
    }

    /// Lets the shard live until this node loses it, and meanwhile brings the group's members in line with
    /// the assignment. A life that proposes nothing would not notice that another one has come between
    /// when this member leads again: no life outlasts the term.
    async fn hold(
        &self,
        open: &OpenInbox,
        release: Release,
        mut living: Pin<&mut impl Future<Output = ()>>,
    ) -> Result<(), QuorumLost> {
        let heirs = {
            // With a waker of its own: it is not polled with every turn of the shard.
            let mut supervision = FuturesUnordered::from_iter([self.supervise(release)]);
            tokio::select! {
                biased;
                () = &mut living => None,
                heirs = supervision.select_next_some() => heirs?,
            }
        };
        let Some(heirs) = heirs else { return Ok(()) };
        // No request comes in any more. Those that are here have an answer before another node leads, or are
        // sent there under the same name.
        open.close();
        tokio::select! {
            biased;
            () = living => {}
            () = membership::hand_over(&self.parts.router, self.group, self.term, &heirs) => {}
        }
        Ok(())
    }

    /// Waits until the life of the shard has to end. Returns who is to lead, if this member still does.
    async fn supervise(&self, release: Release) -> Result<Option<Vec<Member>>, QuorumLost> {
        let Self { parts, shard, group, term } = *self;
        let Parts { router, health, disk, .. } = parts;
        Ok(tokio::select! {
            biased;
            () = group.leadership_ended(term), if !probe::mutant!(ActivationOutlastsTerm) => None,
            () = parts.rows_damaged(group) => None,
            () = group.quorum_lost() => return Err(QuorumLost),
            heir = membership::keep(router, health, shard, group, disk) => Some(vec![heir]),
            heirs = leave::successors(router, &parts.leave, shard, group) => Some(heirs),
            heirs = leave::superseded(router, shard, group) => Some(heirs),
            () = lead_cluster(parts), if shard == META => None,
            () = finalized(router, release), if shard != META && release != Release::NEWEST => None,
        })
    }

    /// The parts for one activation of the shard.
    fn life(&self) -> Life {
        let Self { parts, shard, group, .. } = *self;
        let directory = parts.router.roster().directory();
        let setup = Setup {
            shard,
            incarnation: parts.router.roster().incarnation(),
            registry: Arc::clone(&parts.registry),
            // Before the cluster is founded there is only the meta group, which asks no other shard.
            directory: directory.unwrap_or_else(|| Arc::new(Directory::even(1))),
            release: parts.router.roster().releases(),
            chance: parts.router.peers().context().seed(),
            knobs: parts.knobs.clone(),
        };
        let (router, follower) = (parts.router.clone(), parts.follower.clone());
        let outlet = Arc::new(move |said| match said {
            Said::Output(output) => pass_on(&router, shard, output),
            Said::Frame(node, frame) if node == router.peers().me() => follower.take(shard, frame),
            Said::Frame(node, frame) => router.send_frame(node, shard, frame),
        });
        let (clock, disk) = (Arc::clone(&parts.clock), Arc::clone(&parts.disk));
        let fdb = parts.fdb.clone().filter(|_| shard != META);
        Life {
            setup,
            rosters: parts.router.rosters(),
            group: group.clone(),
            fdb,
            clock,
            outlet,
            disk,
            tracer: Arc::clone(parts.router.tracer()),
        }
    }
}

/// The inbox of a shard that this node leads, as the router has it. It is taken away with the life that it belongs to.
struct OpenInbox {
    router: Router,
    shard: ShardId,
}

impl OpenInbox {
    fn close(&self) {
        self.router.host(self.shard, |it| (it.inbox, it.release) = (None, None));
    }
}

impl Drop for OpenInbox {
    fn drop(&mut self) {
        self.close();
    }
}

/// What the leader of the meta group does for all shards.
async fn lead_cluster(parts: &Parts) {
    tokio::join!(
        driver::drive(&parts.router, &parts.health, parts.replace_after),
        splitter::end_splits(&parts.router),
        splitter::split_large(parts),
        balancer::balance(parts),
    );
}

/// Waits until the cluster is finalized for a later release. An activation writes one release, so the next has to begin.
async fn finalized(router: &Router, release: Release) {
    // Its sender is there as long as the node is.
    router.rosters().wait_for(|it| it.releases() > release).await.map(drop).ok();
}

/// Forwards a shard's output to other shards.
fn pass_on(router: &Router, from: ShardId, output: Output) {
    match output {
        Output::Envelope { to, envelope } => {
            let message = envelope.clone();
            router.hand(to, Input::Envelope(envelope), || Message::Envelope(to, message));
        }
        Output::Acknowledge { to, number } => {
            let incarnation = router.roster().incarnation();
            let input = Input::Acknowledged { incarnation, by: from, number };
            router.hand(to, input, || Message::Acknowledged { to, by: from, incarnation, number });
        }
        Output::Published(_) | Output::Changed(_) | Output::Answer { .. } | Output::Ended => {}
    }
}
