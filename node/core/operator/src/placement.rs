//! Placement status: where shards are and should be, what moves wait for, and which moves are unsafe.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use client::status::{NodePlacement, ShardCandidate, ShardPlacement, ShardRole};
use cluster::meta::ClusterMetadata;
use cluster::meta::groups::GroupCount;
use cluster::placement::{PlacementCandidate, rank};
use cluster::recovery::ADVICE;
use cluster::sharing::GroupId;
use cluster::slots::{META, ShardId};
use cluster::transport::NodeId;
use entity::{Data, Problem, ProblemClass, Release};
use futures::future::{join_all, join3, ready};
use runtime::client::Client;
use runtime::report::{BlobReport, NodeReport};
use runtime::wire::GroupMembers;

/// A shard would be left without a majority of nodes that are up.
pub(crate) const QUORUM_LOST: ProblemClass =
    ProblemClass { status: 409, code: "move_loses_quorum" };

/// A replica would go to a node whose disk is nearly full.
pub(crate) const DISK_FULL: ProblemClass = ProblemClass { status: 409, code: "move_to_full_disk" };

/// The reports of all nodes and groups at one moment.
pub(crate) struct PlacementSnapshot {
    pub(crate) metadata: Arc<ClusterMetadata>,
    gone: BTreeSet<NodeId>,
    wanted: BTreeMap<ShardId, Vec<NodeId>>,
    reports: BTreeMap<NodeId, Option<NodeReport>>,
    blobs: BTreeMap<NodeId, Option<BlobReport>>,
    /// `None` for a group without a leader and a quorum.
    members: BTreeMap<GroupId, Option<GroupMembers>>,
    /// The shard that is to migrate next.
    next: Option<ShardId>,
}

impl PlacementSnapshot {
    pub(crate) async fn take(client: &Client) -> Self {
        let (node, metadata) = (client.node(), client.router().metadata());
        let members =
            metadata.assignments.keys().map(async |it| (*it, client.router().members(*it).await));
        let (reports, blobs, members) =
            join3(node.reports(), node.rpc().gather(BlobReport::SERVICE), join_all(members)).await;
        let (gone, members) = (node.gone(), members.into_iter().collect());
        let next = metadata
            .next_migration(node.registry().settings.get::<GroupCount>(), &gone)
            .map(|it| it.0);
        Self { wanted: metadata.placement(&gone), metadata, gone, reports, blobs, members, next }
    }

    fn name(&self, node: NodeId) -> String {
        self.metadata
            .nodes
            .get(&node)
            .map_or_else(|| format!("node {}", node.0), |it| it.name.clone())
    }

    pub(crate) fn report(&self, node: NodeId) -> Option<&NodeReport> {
        self.reports.get(&node)?.as_ref()
    }

    fn is_full(&self, node: NodeId) -> bool {
        self.report(node).is_some_and(|it| it.is_storage_full)
    }

    fn assigned(&self, shard: ShardId) -> Vec<NodeId> {
        self.metadata.members(shard).iter().map(|it| NodeId(it.node)).collect()
    }

    /// Refuses a metadata change that would leave some shard unable to work.
    pub(crate) fn check(&self, change: impl FnOnce(&mut ClusterMetadata)) -> Result<(), Problem> {
        let mut metadata = ClusterMetadata::clone(&self.metadata);
        change(&mut metadata);
        for (shard, nodes) in metadata.placement(&self.gone) {
            // The meta group itself refuses a change that leaves no node.
            if metadata.copies() == 0 || nodes == self.wanted[&shard] {
                continue;
            }
            let up = nodes.iter().filter(|it| self.report(**it).is_some()).count();
            if 2 * up <= nodes.len().max(metadata.copies()) {
                let down = metadata
                    .nodes
                    .keys()
                    .filter(|it| self.report(**it).is_none() && metadata.weight(**it) > 0);
                let down = down.map(|it| self.name(*it)).collect::<Vec<_>>().join(", ");
                return Err(QUORUM_LOST.because(format!(
                    "{} would have no quorum without {down}. Start that first, or add a node. {ADVICE}",
                    title(shard)
                )));
            }
            let is_new = |it| matches!(self.role(shard, it), ShardRole::Learner | ShardRole::None);
            let is_full = |it: &&NodeId| is_new(**it) && self.is_full(**it);
            if let Some(full) = nodes.iter().find(is_full) {
                return Err(DISK_FULL.because(format!(
                    "{} would move to {}, whose disk is nearly full.",
                    title(shard),
                    self.name(*full)
                )));
            }
        }
        Ok(())
    }

    fn role(&self, shard: ShardId, node: NodeId) -> ShardRole {
        let mut copies = self.report(node).into_iter().flat_map(|it| &it.copies);
        let is_assigned = self.assigned(shard).contains(&node);
        let votes = self.members[&self.metadata.group_of(shard)]
            .as_ref()
            .map_or(is_assigned, |it| it.voters.iter().any(|it| it.node == node.0));
        match (copies.any(|it| it.shard == shard.0 && it.led.is_some()), votes, is_assigned) {
            (true, _, _) => ShardRole::Leader,
            (false, true, _) => ShardRole::Voter,
            (false, false, true) => ShardRole::Learner,
            (false, false, false) => ShardRole::None,
        }
    }

    /// The condition that blocks a shard's replicas from reaching their target placement.
    fn move_waits_for(&self, shard: ShardId) -> Option<String> {
        let Some(members) = &self.members[&self.metadata.group_of(shard)] else {
            return Some("a leader with a quorum".to_owned());
        };
        let (assigned, wanted) = (self.assigned(shard), &self.wanted[&shard]);
        let votes = |node: &&NodeId| members.voters.iter().any(|it| it.node == node.0);
        if let Some(down) =
            assigned.iter().chain(wanted).find(|it| !votes(it) && self.report(**it).is_none())
        {
            return Some(format!("{}, which does not answer", self.name(*down)));
        }
        if let Some(full) = assigned.iter().find(|it| !votes(it) && self.is_full(**it)) {
            return Some(format!(
                "{}, whose disk is nearly full: make room, or drain it",
                self.name(*full)
            ));
        }
        if !members.are(&self.metadata.members(shard).into_iter().collect()) {
            let learner = assigned.iter().find(|it| !votes(it));
            return Some(learner.map_or_else(
                || "the change of its members".to_owned(),
                |it| format!("the new replica on {}", self.name(*it)),
            ));
        }
        if wanted.len() < assigned.len().min(self.metadata.copies()) {
            return Some("the nodes that are gone, or new ones".to_owned());
        }
        if self.metadata.home(shard).migration.is_some() {
            return Some("its migration to another Raft group".to_owned());
        }
        if self.next == Some(shard) {
            let turn = "its turn to migrate to another Raft group, which needs room there, and up to two minutes since its last migration";
            return Some(turn.to_owned());
        }
        (*wanted != assigned).then(|| "its turn: one group moves at a time".to_owned())
    }

    pub(crate) fn explain(&self, shard: ShardId) -> ShardPlacement {
        let wanted = &self.wanted[&shard];
        let ranked =
            rank(ShardId(self.metadata.group_of(shard)), &self.metadata.candidates(&self.gone))
                .iter()
                .map(PlacementCandidate::node)
                .collect::<Vec<_>>();
        let others = self.metadata.nodes.keys().filter(|it| !ranked.contains(it));
        let candidate = |node: &NodeId| {
            let (at, rank) =
                (wanted.iter().position(|it| it == node), ranked.iter().position(|it| it == node));
            ShardCandidate {
                name: self.name(*node),
                zone: self.metadata.nodes[node].zone.clone(),
                role: self.role(shard, *node),
                wanted: at.map_or(ShardRole::None, |it| {
                    if it == 0 { ShardRole::Leader } else { ShardRole::Voter }
                }),
                reason: self.reason(shard, *node, at, rank),
            }
        };
        let leader = wanted.first().filter(|it| self.role(shard, **it) != ShardRole::Leader);
        let transfer = leader.map(|node| match self.report(*node) {
            None => format!("{}, which does not answer", self.name(*node)),
            Some(it) if it.is_storage_full || it.is_clock_wrong => {
                format!("{}, whose disk is full or whose clock is wrong", self.name(*node))
            }
            Some(_) => format!("the transfer of leadership to {}", self.name(*node)),
        });
        let nodes = ranked.iter().chain(others).map(candidate).collect();
        ShardPlacement { shard: shard.0, waits_for: self.move_waits_for(shard).or(transfer), nodes }
    }

    /// Why a node has position `at` among the replicas of a shard, or has none.
    fn reason(
        &self,
        shard: ShardId,
        node: NodeId,
        at: Option<usize>,
        rank: Option<usize>,
    ) -> String {
        let Some(rank) = rank else {
            let why = match (self.metadata.drains.contains_key(&node), self.gone.contains(&node)) {
                (true, _) => "drained",
                (false, true) => "silent for too long",
                (false, false) => "weight 0",
            };
            return why.to_owned();
        };
        let (pinned, is_high) = (self.metadata.pins.get(&shard), rank < self.metadata.copies());
        let remark = match at {
            _ if pinned == Some(&node) => ", chosen by `roost shards move`",
            Some(0) if self.metadata.leaders.get(&self.metadata.group_of(shard)) == Some(&node) => {
                ", leads for the sake of load"
            }
            Some(0) if self.metadata.region.is_some() && self.metadata.is_in_region(node) => {
                ", leads for its region"
            }
            Some(0) if rank > 0 => ", leads so that all nodes lead their share",
            Some(_) if !is_high => ", taken for its zone",
            None if is_high => ", passed over for another zone, or for a chosen node",
            Some(_) | None => "",
        };
        format!("rank {} by weight and hash{remark}", rank + 1)
    }

    /// Why the blobs of a drained node are not handed over yet.
    fn blobs_wait_for(&self, node: NodeId) -> Option<String> {
        let copies = |node: &NodeId| Some(&self.blobs.get(node)?.as_ref()?.copies);
        if let Some(own) = copies(&node) {
            let is_empty = !own.takes_copies && own.is_checked && own.count == 0;
            let why = own.failure.as_ref().map_or_default(|it| format!(" ({it})"));
            return (!is_empty).then(|| format!("its blobs to be handed over{why}"));
        }
        if self.metadata.drains.get(&node).is_some_and(|it| it.is_complete) {
            return None;
        }
        if self.metadata.cluster.copies == 1 || self.report(node).is_some() {
            return Some("the node to answer: it may have the only copies of blobs".to_owned());
        }
        let is_short = |it: &&NodeId| {
            self.metadata.weight(**it) > 0
                && !copies(it).is_some_and(|it| it.is_checked && it.under_replicated == 0)
        };
        self.metadata
            .nodes
            .keys()
            .find(is_short)
            .map(|it| format!("the repair of blobs on {}", self.name(*it)))
    }

    fn replicas(&self, node: NodeId) -> usize {
        self.metadata.shards().filter(|it| self.role(*it, node) != ShardRole::None).count()
    }

    /// Whether a node is drained, and neither a group nor a blob needs it.
    pub(crate) fn is_vacated(&self, node: NodeId) -> bool {
        // Also the groups that shards migrate from and to.
        let does_without =
            |it: &GroupMembers| !it.is_changing && it.voters.iter().all(|it| it.node != node.0);
        // A group that a migration is founding has no leader yet, and nothing to lose.
        let is_new = |group: GroupId| {
            let mut migrations =
                self.metadata.homes.values().filter_map(|it| it.migration.as_ref());
            migrations.any(|it| {
                it.to == group
                    && !it.is_sealing
                    && it.founders == self.metadata.group_members(group)
            })
        };
        let is_confirmed = self.metadata.hosted(node).is_empty()
            && self
                .members
                .iter()
                .all(|(group, it)| it.as_ref().map_or_else(|| is_new(*group), does_without));
        self.metadata.drains.contains_key(&node)
            && self.replicas(node) == 0
            && is_confirmed
            && self.blobs_wait_for(node).is_none()
    }

    pub(crate) fn of_node(&self, node: NodeId) -> NodePlacement {
        let moves = self.metadata.shards().filter_map(|it| Some((it, self.move_waits_for(it)?)));
        let mut moves: Vec<_> = moves.collect();
        // Moves that only wait for their turn come last.
        moves.sort_by_key(|(_, what)| what.starts_with("its turn"));
        let is_draining = self.metadata.drains.contains_key(&node);
        let blobs_wait_for = self.blobs_wait_for(node).filter(|_| is_draining);
        NodePlacement {
            name: self.name(node),
            weight: self.metadata.nodes.get(&node).map_or(0, |it| it.weight),
            is_draining,
            replicas: self.replicas(node),
            blobs: self.blobs.get(&node).and_then(|it| Some(it.as_ref()?.copies.count)),
            // Only the recorded completion survives a stop of the node: with one copy, no other node knows of its blobs.
            is_empty: self.metadata.is_evacuated(node) && self.is_vacated(node),
            shards_to_move: moves.len(),
            waits_for: moves
                .first()
                .map(|(shard, what)| format!("{}: {what}", title(*shard).to_lowercase()))
                .or(blobs_wait_for),
            copies: self.metadata.copies(),
        }
    }
}

/// Answers for a node without a blob store: a drain waits for the report of every node.
pub(crate) fn report_no_blobs(client: &Client) {
    let mut report = BlobReport::default();
    report.copies.is_checked = true;
    let (node, report) = (client.node().clone(), report.encoded(Release::NEWEST).to_vec());
    client.supervisor().keep("blobs.report", move || {
        let (node, report) = (node.clone(), report.clone());
        async move { node.rpc().serve(BlobReport::SERVICE, |_| ready(report.clone())).await }
    });
}

fn title(shard: ShardId) -> String {
    if shard == META { "The meta group".to_owned() } else { format!("Shard {}", shard.0) }
}
