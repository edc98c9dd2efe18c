//! Meta entity: nodes, shard assignments, the cluster's release, and the operator commands that change them.

use std::collections::{BTreeMap, BTreeSet};

use entity::Kind;
use entity::builtin::prelude::*;

use super::api::{
    ADDRESS_BYTES_MAX, Assign, AssignError, BeginLife, BlobStores, COPIES_MAX, ClusterDescription,
    ClusterRecord, CountLives, Describe, FOUNDERS_MAX, Finalize, FinalizeError, Found, FoundError,
    INCARNATIONS_MAX, Join, JoinError, LifeError, MetaError, MetaKey, MoveError, NAME_BYTES_MAX,
    NODES_MAX, NodeRecord, NodeStart, PinShard, RaftMember, RemoveNode, ReplicaAssignment, Resume,
    ResumeError, Retire, RetireError, SHARDS_MAX, STARTS_KEPT, SetBlobStores, SetDrain, SetWeight,
    TakeIncarnations, WEIGHT_MAX,
};
use super::application::{Catalogs, DescribeApplication, FinalizeApplication, Programs};
use super::backups::{Backups, Restores};
use super::groups::{
    GroupCount, GroupsNeeded, Homes, Leaders, Regions, ShardGroupPlacement, groups_for, home,
};
use super::splits::Splits;
use super::state::{Assignments, Drains, MetaEntity, Nodes, all, check_move, is_node};
use crate::placement::{PlacementCandidate, spread};
use crate::sharing::{GroupId, is_shared};
use crate::slots::{META, META_KIND, ShardId};
use crate::transport::NodeId;

tables! {
    /// The generation of each node's replica of the meta group, voter or learner, unless it is [`FIRST_LIFE`]. A replica
    /// that gains or loses its vote keeps its member id.
    3: pub Followers "followers": u32 => RaftMember;
    /// The last start of each node, by its number.
    4: pub LastStarts "starts": u32 => NodeStart;
    /// The node of each pinned shard.
    6: pub Pins "pins": u32 => NodeId;
    /// The blob stores, in the row 0.
    7: pub Stores "stores": u32 => BlobStores;
    /// Whether the cluster is paused, in the row 0.
    13: pub Pauses "pauses": u32 => SetPause;
}

/// The generation of the replicas that a cluster is founded with.
pub const FIRST_LIFE: u32 = 1;

/// The operator's routes for this entity.
pub fn routes() -> Vec<Route> {
    let (path, meta) = ("/v2/operator/application", Of::Only("meta"));
    let finalize = Permission::of("cluster").essential().naming(&["release"]);
    vec![
        Route::command::<Finalize>(Method::Put, "/v2/operator/release", meta).scope(finalize),
        Route::command::<FinalizeApplication>(Method::Put, path, meta).scope(finalize),
        Route::query::<DescribeApplication>(path, meta)
            .scope(Permission::of("cluster").read_only()),
    ]
}

fn is_sound(node: &NodeRecord) -> bool {
    let is_name = |it: char| it.is_ascii_alphanumeric() || ".-_".contains(it);
    let is_named =
        (1..=NAME_BYTES_MAX).contains(&node.name.len()) && node.name.chars().all(is_name);
    let is_placed = node.zone.len() <= NAME_BYTES_MAX && node.address.len() <= ADDRESS_BYTES_MAX;
    is_named && is_placed && node.weight <= WEIGHT_MAX
}

#[actor(
    "cluster.meta", key = MetaKey, id = 65_535, tables(Nodes, Assignments, Followers, LastStarts,
    Drains, Pins, Stores, Backups, Restores, Splits, Leaders, Regions, Pauses, Catalogs, Homes,
    GroupsNeeded, Programs), handlers(application, backups, groups, splits)
)]
impl MetaEntity {
    #[command(1)]
    fn found(&mut self, found: Found, cx: &mut Context) -> Result<(), FoundError> {
        if !is_node(cx) {
            return Err(FoundError::Forbidden);
        }
        let Found { name, shards, copies, nodes } = found;
        let release = nodes.iter().map(|it| it.release).min().unwrap_or(0);
        let incarnation = cx.get::<Restores>(&0).map_or(1, |it| it.incarnation);
        let cluster = ClusterRecord { name, incarnation, shards, copies, release };
        if self.cluster.incarnation > 0 {
            let release = self.cluster.release;
            let is_same = self.cluster == ClusterRecord { release, ..cluster } && {
                let known = cx.scan_all::<Nodes>(nodes.len());
                let is_it = |one: &NodeRecord, it: &NodeRecord| {
                    (&one.name, one.disk) == (&it.name, it.disk)
                };
                nodes.iter().all(|it| known.iter().any(|(_, known)| is_it(known, it)))
            };
            return if is_same { Ok(()) } else { Err(FoundError::Founded) };
        }
        let is_sized = (1..=SHARDS_MAX).contains(&shards) && [1, 3, 5].contains(&copies);
        let is_named = (1..=NAME_BYTES_MAX).contains(&cluster.name.len());
        if !is_sized || !is_named || !(1..=FOUNDERS_MAX).contains(&nodes.len()) {
            return Err(FoundError::Size);
        }
        let names: BTreeSet<_> = nodes.iter().map(|it| &it.name).collect();
        if names.len() < nodes.len() || !nodes.iter().all(is_sound) {
            return Err(FoundError::Node);
        }
        self.cluster = cluster;
        for node in &nodes {
            self.last_node += 1;
            cx.put::<Nodes>(&self.last_node, node);
        }
        self.last_life = FIRST_LIFE;
        self.place_all(&nodes, cx);
        Ok(())
    }

    #[command(2, frees_space)]
    fn join(&mut self, join: Join, cx: &mut Context) -> Result<NodeId, JoinError> {
        if !is_node(cx) {
            return Err(JoinError::Forbidden);
        }
        if self.cluster.incarnation == 0 {
            return Err(JoinError::NotFounded);
        }
        if !is_sound(&join.node) {
            return Err(JoinError::Node);
        }
        if join.node.release < self.cluster.release {
            return Err(JoinError::TooOld);
        }
        let nodes = cx.scan_all::<Nodes>(NODES_MAX);
        let of_name = nodes.into_iter().filter(|(_, it)| it.name == join.node.name);
        let of_name: BTreeMap<_, _> = of_name.collect();
        if let Some((number, _)) = of_name.iter().find(|(_, it)| it.disk == join.node.disk) {
            cx.put::<Nodes>(number, &join.node);
            return Ok(NodeId(*number));
        }
        if cx.scan_all::<Nodes>(NODES_MAX).len() == NODES_MAX {
            return Err(JoinError::Full);
        }
        for (number, before) in of_name {
            cx.put::<Nodes>(&number, &NodeRecord { weight: 0, ..before });
        }
        self.last_node += 1;
        cx.put::<Nodes>(&self.last_node, &join.node);
        Ok(NodeId(self.last_node))
    }

    #[command(3, frees_space)]
    fn begin_life(&mut self, begin: BeginLife, cx: &mut Context) -> Result<RaftMember, LifeError> {
        if !is_node(cx) {
            return Err(LifeError::Forbidden);
        }
        let BeginLife { group, node: NodeId(node) } = begin;
        let mut assignment = cx.get::<Assignments>(&group).ok_or(LifeError::Unknown)?;
        let place = assignment.members.iter().position(|it| it.node == node);
        let place = place.filter(|at| {
            !probe::mutant!(ReassignedReplicaRefused) || assignment.members[*at].life == FIRST_LIFE
        });
        let follows = group == META.0 && cx.get::<Nodes>(&node).is_some();
        if place.is_none() && !follows {
            return Err(LifeError::Unknown);
        }
        let member = RaftMember { node, life: self.life() };
        if let Some(place) = place {
            assignment.members[place] = member;
            assignment.version += 1;
            cx.put::<Assignments>(&group, &assignment);
        }
        if follows {
            cx.put::<Followers>(&node, &member);
        }
        Ok(member)
    }

    #[command(4, frees_space)]
    fn assign(&mut self, assign: Assign, cx: &mut Context) -> Result<(), AssignError> {
        if !is_node(cx) {
            return Err(AssignError::Forbidden);
        }
        let Assign { shard, after, nodes, voters } = assign;
        let assignment = cx.get::<Assignments>(&shard).ok_or(AssignError::Unknown)?;
        if assignment.version != after {
            return Err(AssignError::Changed);
        }
        let different: BTreeSet<_> = nodes.iter().collect();
        let is_known = |it: &NodeId| cx.get::<Nodes>(&it.0).is_some();
        let is_counted = (1..=COPIES_MAX).contains(&nodes.len()) && different.len() == nodes.len();
        if !is_counted || !nodes.iter().all(is_known) {
            return Err(AssignError::Nodes);
        }
        let known = || assignment.members.iter().chain(&voters);
        let kept = |node: &NodeId| known().find(|it| it.node == node.0).copied();
        let member = |node: &NodeId| {
            let follower = if shard == META.0 { follower(cx, node.0) } else { None };
            let known = kept(node).or(follower);
            known.unwrap_or_else(|| RaftMember { node: node.0, life: self.life() })
        };
        let members = nodes.iter().map(member).collect();
        cx.put::<Assignments>(&shard, &ReplicaAssignment { version: after + 1, members });
        Ok(())
    }

    #[command(8, frees_space)]
    fn resume(&mut self, resume: Resume, cx: &mut Context) -> Result<(), ResumeError> {
        if !is_node(cx) {
            return Err(ResumeError::Forbidden);
        }
        let Resume { node: NodeId(node), starts } = resume;
        // This cluster never allocated that node number, so the folder was registered with another cluster.
        if self.cluster.incarnation > 0 && node > self.last_node && starts.heard > 0 {
            return Err(ResumeError::Ahead);
        }
        if cx.get::<Nodes>(&node).is_none() {
            let is_removed = node <= self.last_node;
            return Err(if is_removed { ResumeError::Removed } else { ResumeError::Unknown });
        }
        let newest = starts.newest().filter(|_| starts.marks.len() <= STARTS_KEPT);
        let newest = newest.ok_or(ResumeError::Starts)?;
        let known = cx.get::<LastStarts>(&node);
        if known.is_some_and(|known| !starts.include(known)) {
            return Err(ResumeError::Outlived);
        }
        if known.map_or(0, |known| known.number) < starts.heard {
            return Err(ResumeError::Ahead);
        }
        cx.put::<LastStarts>(&node, &newest);
        Ok(())
    }

    #[command(6, frees_space)]
    fn retire(&mut self, retire: Retire, cx: &mut Context) -> Result<(), RetireError> {
        if !is_node(cx) {
            return Err(RetireError::Forbidden);
        }
        let NodeId(node) = retire.node;
        let Some(record) = cx.get::<Nodes>(&node) else { return Ok(()) };
        let nodes = cx.scan_all::<Nodes>(NODES_MAX);
        let is_replaced = nodes.iter().any(|(it, other)| *it > node && other.name == record.name);
        if !is_replaced || holds_shards(node, cx) {
            return Err(RetireError::Needed);
        }
        forget(node, cx);
        Ok(())
    }

    #[command(7)]
    fn finalize(&mut self, to: Finalize, cx: &mut Context) -> Result<(), FinalizeError> {
        if !is_node(cx) {
            return Err(FinalizeError::Forbidden);
        }
        if self.cluster.incarnation == 0 {
            return Err(FinalizeError::NotFounded);
        }
        if to.release < self.cluster.release {
            return Err(FinalizeError::Lower);
        }
        if cx.scan_all::<Nodes>(NODES_MAX).iter().any(|(_, node)| node.release < to.release) {
            return Err(FinalizeError::Behind);
        }
        self.cluster.release = to.release;
        Ok(())
    }

    #[command(5, frees_space)]
    fn take_incarnations(
        &mut self,
        take: TakeIncarnations,
        cx: &mut Context,
    ) -> Result<u64, MetaError> {
        if !is_node(cx) {
            return Err(MetaError::Forbidden);
        }
        if !(1..=INCARNATIONS_MAX).contains(&take.count) {
            return Err(MetaError::Count);
        }
        let first = self.last_incarnation + 1;
        self.last_incarnation += take.count;
        Ok(first)
    }

    #[query(1)]
    fn describe(&self, _: Describe, cx: &Context) -> ClusterDescription {
        let mut groups = BTreeMap::from_iter(all::<Assignments>(cx));
        let of_shard =
            |(shard, home): (u32, ShardGroupPlacement)| (shard, groups[&home.group].clone());
        let shards: Vec<_> = all::<Homes>(cx).into_iter().map(of_shard).collect();
        groups.extend(shards);
        ClusterDescription {
            cluster: self.cluster.clone(),
            nodes: cx.scan_all::<Nodes>(NODES_MAX),
            assignments: groups.into_iter().filter(|it| !is_shared(it.0)).collect(),
        }
    }

    #[query(3)]
    fn count_lives(&self, _: CountLives) -> u32 {
        self.last_life
    }

    #[command(9, frees_space)]
    fn set_weight(&mut self, set: SetWeight, cx: &mut Context) -> Result<(), MoveError> {
        check_move(cx)?;
        let SetWeight { node: NodeId(node), weight } = set;
        let record = cx.get::<Nodes>(&node).ok_or(MoveError::Node)?;
        if weight > WEIGHT_MAX {
            return Err(MoveError::Weight);
        }
        if weight == 0
            && takes_shards(node, &record, cx)
            && others(node, cx) < self.cluster.copies.into()
        {
            return Err(MoveError::Copies);
        }

        cx.put::<Nodes>(&node, &NodeRecord { weight, ..record });
        Ok(())
    }

    #[command(10, frees_space)]
    fn set_drain(&mut self, set: SetDrain, cx: &mut Context) -> Result<(), MoveError> {
        check_move(cx)?;
        let NodeId(node) = set.node;
        cx.get::<Nodes>(&node).ok_or(MoveError::Node)?;
        let Some(drain) = set.drain else {
            cx.remove::<Drains>(&node);
            return Ok(());
        };
        if cx.get::<Drains>(&node).is_none() {
            if drain.is_complete {
                return Err(MoveError::NotEmpty);
            }
            let is_busy = cx.scan_all::<Drains>(NODES_MAX).iter().any(|it| holds_shards(it.0, cx));
            if is_busy && !probe::mutant!(DrainsOverlap) {
                return Err(MoveError::Draining);
            }
            if others(node, cx) == 0 {
                return Err(MoveError::Last);
            }
        }

        cx.put::<Drains>(&node, &drain);
        Ok(())
    }

    #[command(11, frees_space)]
    fn remove_node(&mut self, remove: RemoveNode, cx: &mut Context) -> Result<(), MoveError> {
        check_move(cx)?;
        let NodeId(node) = remove.node;
        if cx.get::<Nodes>(&node).is_none() {
            return Ok(());
        }
        let is_drained = cx.get::<Drains>(&node).is_some_and(|it| it.is_complete);
        if (!is_drained || holds_shards(node, cx)) && !probe::mutant!(RemovalUnchecked) {
            return Err(MoveError::NotEmpty);
        }

        forget(node, cx);
        Ok(())
    }

    #[command(12, frees_space)]
    fn pin_shard(&mut self, pin: PinShard, cx: &mut Context) -> Result<(), MoveError> {
        check_move(cx)?;
        home(ShardId(pin.shard), cx).ok_or(MoveError::Shard)?;
        let Some(node) = pin.node else {
            cx.remove::<Pins>(&pin.shard);
            return Ok(());
        };
        let record = cx.get::<Nodes>(&node.0).ok_or(MoveError::Node)?;
        if !takes_shards(node.0, &record, cx) {
            return Err(MoveError::Unavailable);
        }

        cx.put::<Pins>(&pin.shard, &node);
        Ok(())
    }

    #[command(13, frees_space)]
    fn set_blob_stores(&mut self, set: SetBlobStores, cx: &mut Context) -> Result<(), MoveError> {
        check_move(cx)?;
        if cx.get::<Stores>(&0) != set.before {
            return Err(MoveError::Changed);
        }

        cx.put::<Stores>(&0, &set.after);
        Ok(())
    }

    #[command(30, frees_space)]
    fn set_pause(&mut self, set: SetPause, cx: &mut Context) -> Result<(), MoveError> {
        check_move(cx)?;
        cx.put::<Pauses>(&0, &set);
        Ok(())
    }
}

const _: () = assert!(MetaEntity::TAG == META_KIND);

impl MetaEntity {
    fn place_all(&mut self, nodes: &[NodeRecord], cx: &mut Context<'_, Self>) {
        let number = |index: usize| u32::try_from(index + 1).expect("a few nodes");
        let candidates: Vec<_> = nodes
            .iter()
            .enumerate()
            .map(|(index, it)| PlacementCandidate::new(NodeId(number(index)), &it.zone, it.weight))
            .collect();
        let groups = self.first_groups(nodes, cx).into_iter().chain([META.0]);
        for (group, placed) in spread(groups, &candidates, self.cluster.copies.into()) {
            let member = |it: &NodeId| RaftMember { node: it.0, life: FIRST_LIFE };
            let members = placed.iter().map(member).collect();
            cx.put::<Assignments>(&group, &ReplicaAssignment { version: 1, members });
        }
    }

    /// Gives each shard its first group. They are dedicated if there are to be as many groups as shards.
    fn first_groups(&mut self, nodes: &[NodeRecord], cx: &mut Context<'_, Self>) -> Vec<GroupId> {
        let ClusterRecord { shards, copies, .. } = self.cluster;
        let count = match cx.setting::<GroupCount>() {
            0 => groups_for(nodes.iter().filter(|it| it.weight > 0).count(), copies) as u64,
            count => count,
        };
        if count >= shards.into() {
            return (0..shards).collect();
        }
        let groups: Vec<_> = (0..count).map(|_| self.new_group()).collect();
        for (shard, group) in (0..shards).zip(groups.iter().cycle()) {
            cx.put::<Homes>(&shard, &ShardGroupPlacement::first(*group));
        }
        groups
    }
}

/// The member id under which a node follows the meta group.
fn follower(cx: &Context<'_, MetaEntity>, node: u32) -> Option<RaftMember> {
    cx.get::<Nodes>(&node)?;
    Some(cx.get::<Followers>(&node).unwrap_or(RaftMember { node, life: FIRST_LIFE }))
}

type Cx<'a> = Context<'a, MetaEntity>;

fn takes_shards(node: u32, record: &NodeRecord, cx: &Cx<'_>) -> bool {
    record.weight > 0 && cx.get::<Drains>(&node).is_none()
}

/// The number of other nodes that accept shards.
fn others(node: u32, cx: &Cx<'_>) -> usize {
    let nodes = cx.scan_all::<Nodes>(NODES_MAX);
    let is_other =
        |(other, it): &&(u32, NodeRecord)| *other != node && takes_shards(*other, it, cx);
    nodes.iter().filter(is_other).count()
}

fn holds_shards(node: u32, cx: &Cx<'_>) -> bool {
    all::<Assignments>(cx).iter().flat_map(|it| &it.1.members).any(|it| it.node == node)
}

/// Removes all rows of a node. Pins to it no longer apply, because its number is never reused.
pub(super) fn forget(node: u32, cx: &mut Cx<'_>) {
    cx.remove::<Nodes>(&node);
    cx.remove::<Followers>(&node);
    cx.remove::<LastStarts>(&node);
    if cx.get::<Programs>(&node).is_some() {
        cx.remove::<Programs>(&node);
    }
    if cx.get::<Drains>(&node).is_some() {
        cx.remove::<Drains>(&node);
    }
}

// A pause is for drills: the cluster answers requests, but runs no wake-up, job or function, and sends no alert.

/// Pauses or resumes the cluster.
#[data(json)]
#[derive(Copy)]
pub struct SetPause {
    /// Whether schedules and other timers, queues, functions, crawls and the notifications of alerts wait.
    pub is_paused: bool,
}
