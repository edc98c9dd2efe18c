//! Cluster metadata as every node reads it from its own replica of the meta group.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use entity::application::ApplicationCatalog;
use entity::transaction::EntityRowType;
use entity::{Data, DataError, EntityAddress, Key, Kind, Problem, ProblemClass, Release, Table};

use super::api::{
    BlobStores, ClusterRecord, MetaKey, NODES_MAX, NodeDrain, NodeRecord, NodeStart, RaftMember,
    ReplicaAssignment, SHARDS_MAX,
};
use super::application::Catalogs;
use super::backups::{BackupState, Backups, RestoreStage, Restores, SetRestore};
use super::entity::{FIRST_LIFE, Followers, LastStarts, Pauses, Pins, SetPause, Stores};
use super::groups::{
    GroupsNeeded, Homes, Leaders, NeedGroups, PreferRegion, Regions, ShardGroupPlacement,
    groups_for,
};
use super::splits::{ShardSplit, Splits};
use super::state::{Assignments, Drains, MetaEntity, Nodes};
use crate::placement::{PlacementCandidate, pin, region, spread};
use crate::request::ShardFailure;
use crate::sharing::{GroupId, SHARED_ABOVE, is_shared};
use crate::slots::{HashSlot, META, ShardId, Shards, SlotDirectory};
use crate::storage;
use crate::transport::NodeId;

const PAUSED: ProblemClass = ProblemClass { status: 503, code: "cluster_paused" };

/// A node's view of the cluster's nodes and assignments, which may be stale.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct ClusterMetadata {
    /// The cluster-wide state; its incarnation is 0 before the cluster is founded.
    pub cluster: ClusterRecord,
    pub nodes: BTreeMap<NodeId, NodeRecord>,
    /// The assignment of each Raft group.
    pub assignments: BTreeMap<GroupId, ReplicaAssignment>,
    /// The placements of the shards that are in a shared group, or migrating to one.
    pub homes: BTreeMap<ShardId, ShardGroupPlacement>,
    /// The number of groups that the load has required.
    pub groups_needed: u32,
    /// The newest replica generation that was allocated. A higher one is newer than this metadata.
    pub last_life: u32,
    /// The last known start of each node.
    pub starts: BTreeMap<NodeId, NodeStart>,
    /// The nodes that are drained.
    pub drains: BTreeMap<NodeId, NodeDrain>,
    /// The nodes that operators have chosen for shards. Some may have left since.
    pub pins: BTreeMap<ShardId, NodeId>,
    /// The blob stores, if blobs were ever moved.
    pub blob_stores: Option<BlobStores>,
    /// The state of backups, if one was ever begun.
    pub backups: Option<BackupState>,
    /// The stage of the restore that founded the cluster; done if there was none.
    pub restore: RestoreStage,
    /// The splits by their new shard, also one that is under way.
    pub splits: BTreeMap<ShardId, ShardSplit>,
    /// The region in which shards are to be led.
    pub region: Option<String>,
    /// The leaders that the load balancer prefers.
    pub leaders: BTreeMap<GroupId, NodeId>,
    pub is_paused: bool,
    /// The catalog of the [application](super::application), unless that is roost's own program.
    pub catalog: Option<ApplicationCatalog>,
    followers: BTreeMap<NodeId, RaftMember>,
    directory: Option<Arc<SlotDirectory>>,
}

impl ClusterMetadata {
    /// Most rows that it is read from: seven for each node and each shard, and a few others.
    pub const ROWS_MAX: usize = 8 * (NODES_MAX + SHARDS_MAX as usize);

    /// First key and end of the rows.
    pub fn rows() -> (Vec<u8>, Vec<u8>) {
        let prefix = prefix();
        let mut end = prefix.clone();
        // The head and the tables, but not the stored replies after them.
        end.extend([EntityRowType::Row as u8, GroupsNeeded::TAG + 1]);
        (prefix, end)
    }

    /// Decodes the rows of the meta entity. Foreign rows, and those of a later release, are skipped.
    pub fn read(rows: impl IntoIterator<Item = (Bytes, Bytes)>) -> Self {
        let (prefix, mut metadata) = (prefix(), Self::default());
        for (key, row) in rows {
            if let Some(part) = key.strip_prefix(&prefix[..]) {
                metadata.take(part, &row);
            }
        }
        let complete = metadata.splits.range(..ShardId(metadata.cluster.shards));
        let founded = complete.clone().next().map_or(metadata.cluster.shards, |(first, _)| first.0);
        if founded > 0 {
            let parents: Vec<_> = complete.map(|(_, it)| it.parent).collect();
            metadata.directory = SlotDirectory::after(founded, &parents).map(Arc::new);
        }
        metadata
    }

    fn take(&mut self, part: &[u8], row: &[u8]) {
        match part {
            [part] if *part == EntityRowType::Head as u8 => {
                self.cluster = match MetaEntity::decode(row) {
                    Ok(meta) if meta.cluster.shards <= SHARDS_MAX => {
                        self.last_life = meta.last_life;
                        meta.cluster
                    }
                    Ok(_) | Err(DataError::Invalid) => ClusterRecord::default(),
                    // The cluster is of a later release; nothing else can be decoded.
                    Err(DataError::TooNew { .. }) => {
                        ClusterRecord { release: u16::MAX, ..ClusterRecord::default() }
                    }
                };
            }
            [part, table, key @ ..] if *part == EntityRowType::Row as u8 => {
                let Some(number) = u32::from_bytes(key) else { return };
                if *table == Nodes::TAG {
                    let node = NodeRecord::decode(row).ok();
                    self.nodes.extend(node.map(|it| (NodeId(number), it)));
                } else if *table == Assignments::TAG {
                    let assignment = ReplicaAssignment::decode(row).ok();
                    self.assignments.extend(assignment.map(|it| (number, it)));
                } else if *table == Followers::TAG {
                    let follower = RaftMember::decode(row).ok().filter(|it| it.node == number);
                    self.followers.extend(follower.map(|it| (NodeId(number), it)));
                } else if *table == LastStarts::TAG {
                    let start = NodeStart::decode(row).ok();
                    self.starts.extend(start.map(|it| (NodeId(number), it)));
                } else if *table == Drains::TAG {
                    self.drains.extend(NodeDrain::decode(row).map(|it| (NodeId(number), it)));
                } else if *table == Pins::TAG {
                    self.pins.extend(NodeId::decode(row).map(|it| (ShardId(number), it)));
                } else if *table == Stores::TAG {
                    self.blob_stores = BlobStores::decode(row).ok();
                } else if *table == Backups::TAG {
                    self.backups = BackupState::decode(row).ok();
                } else if *table == Restores::TAG {
                    self.restore = SetRestore::decode(row).map_or_default(|it| it.stage);
                } else if *table == Splits::TAG {
                    self.splits.extend(ShardSplit::decode(row).map(|it| (ShardId(number), it)));
                } else if *table == Leaders::TAG {
                    self.leaders.extend(NodeId::decode(row).map(|it| (number, it)));
                } else if *table == Homes::TAG {
                    self.homes
                        .extend(ShardGroupPlacement::decode(row).map(|it| (ShardId(number), it)));
                } else if *table == GroupsNeeded::TAG {
                    self.groups_needed = NeedGroups::decode(row).map_or(0, |it| it.count);
                } else if *table == Regions::TAG {
                    self.region = PreferRegion::decode(row).ok().and_then(|it| it.region);
                } else if *table == Pauses::TAG {
                    self.is_paused = SetPause::decode(row).is_ok_and(|it| it.is_paused);
                } else if *table == Catalogs::TAG {
                    self.catalog = ApplicationCatalog::decode(row).ok();
                }
            }
            _ => {}
        }
    }

    /// All shards in order, with the new one of a split under way, and the meta group last.
    pub fn shards(&self) -> impl Iterator<Item = ShardId> {
        let dedicated = self.assignments.range(..SHARED_ABOVE).next_back().map(|it| *it.0);
        let last = dedicated.max(self.homes.last_key_value().map(|it| it.0.0));
        let all = (0..=last.unwrap_or(0).min(SHARDS_MAX)).map(ShardId).chain([META]);
        all.filter(|it| self.assignment(*it).is_some())
    }

    /// The assignment of the group of a shard.
    pub fn assignment(&self, shard: ShardId) -> Option<&ReplicaAssignment> {
        self.assignments.get(&self.group_of(shard)).filter(|_| !is_shared(shard.0))
    }

    /// The replicas of a shard, the preferred leader first.
    pub fn members(&self, shard: ShardId) -> Vec<RaftMember> {
        self.group_members(self.group_of(shard))
    }

    /// The members of a group, the preferred leader first.
    pub fn group_members(&self, group: GroupId) -> Vec<RaftMember> {
        self.assignments.get(&group).map_or_else(Vec::new, |it| it.members.clone())
    }

    /// The groups that a node is in, and as which member.
    pub fn hosted(&self, node: NodeId) -> BTreeMap<GroupId, RaftMember> {
        let member =
            |it: &ReplicaAssignment| it.members.iter().find(|it| it.node == node.0).copied();
        let hosted = self.assignments.iter();
        hosted.filter_map(|(group, it)| member(it).map(|member| (*group, member))).collect()
    }

    /// Whether no group is assigned to any node but this one.
    pub fn is_sole_member(&self, node: NodeId) -> bool {
        self.assignments.values().flat_map(|it| &it.members).all(|it| it.node == node.0)
    }

    /// Whether a node was seen to complete its drain, so that no quorum needs it.
    pub fn is_evacuated(&self, node: NodeId) -> bool {
        self.drains.get(&node).is_some_and(|it| it.is_complete)
    }

    /// The weight that counts for a node: none while it is drained.
    pub fn weight(&self, node: NodeId) -> u32 {
        let record = self.nodes.get(&node).filter(|_| !self.drains.contains_key(&node));
        record.map_or(0, |it| it.weight)
    }

    /// The nodes that take shards and blobs, without those that are `gone`.
    pub fn candidates(&self, gone: &BTreeSet<NodeId>) -> Vec<PlacementCandidate<'_>> {
        let nodes = self.nodes.iter().filter(|it| self.weight(*it.0) > 0 && !gone.contains(it.0));
        nodes.map(|(node, it)| PlacementCandidate::new(*node, &it.zone, it.weight)).collect()
    }

    /// The effective replication factor: `copies`, or fewer if fewer nodes accept replicas.
    pub fn copies(&self) -> usize {
        self.candidates(&BTreeSet::new()).len().min(self.cluster.copies.into())
    }

    /// Whether a node is in the preferred region. Without one, all are.
    pub fn is_in_region(&self, node: NodeId) -> bool {
        let own = self.nodes.get(&node).and_then(|it| region(&it.zone));
        self.region.is_none() || own == self.region.as_deref()
    }

    /// Parent and child of the split under way.
    pub fn splitting(&self) -> Option<(ShardId, ShardId)> {
        let child = ShardId(self.cluster.shards);
        self.splits.get(&child).map(|it| (it.parent, child))
    }

    /// The shard that takes an entity over with the split under way, and may have done so already.
    pub fn next_shard_for(&self, address: &EntityAddress) -> Option<ShardId> {
        let (parent, child) = self.splitting()?;
        let moving = self.directory.as_ref()?.upper_half(parent)?;
        let is_entity = ![Shards::TAG, MetaEntity::TAG].contains(&address.kind);
        (is_entity && moving.contains(&HashSlot::of(&address.key).0)).then_some(child)
    }

    /// The member id under which a node follows the meta group, as voter or learner.
    pub fn follower(&self, node: NodeId) -> RaftMember {
        let first = RaftMember { node: node.0, life: FIRST_LIFE };
        self.followers.get(&node).copied().unwrap_or(first)
    }

    /// The mapping of slots to shards; none until this node knows that the cluster is founded.
    pub fn directory(&self) -> Option<Arc<SlotDirectory>> {
        self.directory.clone()
    }

    /// The shard that a request to `address` belongs to. Fails with `Moved` until this node knows that the cluster is
    /// founded, or with `NoSuchShard`.
    pub fn shard_for(&self, address: &EntityAddress) -> Result<ShardId, ShardFailure> {
        if address.kind == MetaEntity::TAG {
            return Ok(META);
        }
        let directory = self.directory.as_ref().ok_or(ShardFailure::Moved)?;
        let being_filled = || ShardId::from_bytes(&address.key).filter(|it| self.has(*it));
        directory.shard_for(address).or_else(being_filled).ok_or(ShardFailure::NoSuchShard)
    }

    /// The cluster incarnation; 1 while the cluster is being founded.
    pub fn incarnation(&self) -> u64 {
        self.cluster.incarnation.max(1)
    }

    /// The release whose layouts are written.
    pub fn release(&self) -> Release {
        Release(self.cluster.release).max(Release::OLDEST)
    }

    /// Whether the stored release is one that this program cannot write. No shard may run until it is raised.
    pub fn is_below_floor(&self) -> bool {
        self.cluster.incarnation > 0 && self.cluster.release < Release::OLDEST.0
    }

    /// Whether a shard is one of the cluster's.
    pub fn has(&self, shard: ShardId) -> bool {
        shard == META || self.assignment(shard).is_some()
    }

    /// The releases of roost and of the application whose layouts are written.
    pub fn releases(&self) -> Release {
        self.catalog
            .as_ref()
            .map_or(self.release(), |it| self.release().with_application(it.release))
    }

    /// Checks that a program can serve the data of the cluster, as far as this node knows. The error has the code and
    /// the reason.
    pub fn check_program(&self, program: Option<&ApplicationCatalog>) -> Result<(), String> {
        if self.cluster.incarnation == 0 && self.catalog.is_none() {
            return Ok(());
        }
        ApplicationCatalog::check(program, self.catalog.as_ref()).map_err(|it| it.to_string())
    }

    /// Fails if the cluster is paused. Call it before work that acts on external systems.
    pub fn check_not_paused(&self) -> Result<(), Problem> {
        let why = "The cluster is paused. An operator ends that with `roost resume`.";
        if self.is_paused { Err(PAUSED.because(why)) } else { Ok(()) }
    }
}

fn prefix() -> Vec<u8> {
    storage::entity_prefix(&EntityAddress { kind: MetaEntity::TAG, key: MetaKey.to_bytes() })
}

// Grouping of shards: how many Raft groups a cluster should have, where they should be, and which shard migrates next.

/// One group is added for this many splits. That bounds the size of a snapshot, because shards are split when they are
/// large.
const SPLITS_PER_GROUP: usize = 8;

impl ClusterMetadata {
    pub fn home(&self, shard: ShardId) -> ShardGroupPlacement {
        self.homes.get(&shard).cloned().unwrap_or_else(|| ShardGroupPlacement::first(shard.0))
    }

    pub fn group_of(&self, shard: ShardId) -> GroupId {
        self.homes.get(&shard).map_or(shard.0, |it| it.group)
    }

    pub fn shards_of(&self, group: GroupId) -> impl Iterator<Item = ShardId> {
        self.shards().filter(move |it| self.group_of(*it) == group)
    }

    /// The number that the next shared group gets.
    pub fn next_group(&self) -> GroupId {
        SHARED_ABOVE + self.last_life + 1
    }

    /// Whether all shards have left a group, which is then never used again.
    pub fn is_dissolved(&self, group: GroupId) -> bool {
        let has_existed = if is_shared(group) {
            group < self.next_group() && !self.homes.is_empty()
        } else {
            self.homes.contains_key(&ShardId(group))
        };
        has_existed
            && !self.assignments.contains_key(&group)
            && !self.homes.values().flat_map(ShardGroupPlacement::groups).any(|it| it == group)
    }

    /// The shards of each group once the migrations under way have ended.
    fn grouping(&self) -> BTreeMap<GroupId, Vec<ShardId>> {
        let mut groups = BTreeMap::<_, Vec<_>>::new();
        for shard in self.shards() {
            let ShardGroupPlacement { group, migration, .. } = self.home(shard);
            groups.entry(migration.map_or(group, |it| it.to)).or_default().push(shard);
        }
        groups
    }

    /// The node to which all of these shards are pinned.
    fn common_pin(&self, shards: &[ShardId]) -> Option<NodeId> {
        let node = self.pins.get(shards.first()?)?;
        shards.iter().all(|it| self.pins.get(it) == Some(node)).then_some(*node)
    }

    /// The desired nodes of each group while some nodes are `gone`, the preferred leader first.
    pub fn group_placement(&self, gone: &BTreeSet<NodeId>) -> BTreeMap<GroupId, Vec<NodeId>> {
        let (candidates, copies) = (self.candidates(gone), self.cluster.copies.into());
        let grouping = self.grouping();
        let mut placement = spread(grouping.keys().copied(), &candidates, copies);
        for (group, nodes) in &mut placement {
            let is_chosen = |it: &NodeId| self.leaders.get(group) == Some(it);
            let leader = (0..nodes.len())
                .min_by_key(|at| (!self.is_in_region(nodes[*at]), !is_chosen(&nodes[*at])));
            if let Some(at) = leader {
                nodes[..=at].rotate_right(1);
            }
            if let Some(node) = self.common_pin(&grouping[group]) {
                pin(nodes, node, &candidates);
                if probe::mutant!(PinOutlastsDrain) && self.drains.contains_key(&node) {
                    nodes.splice(..nodes.len().min(1), [node]);
                }
            }
        }
        // A group that is being emptied stays on its nodes while they are all candidates.
        for group in self.assignments.keys().filter(|it| !grouping.contains_key(it)) {
            let held: Vec<_> =
                self.group_members(*group).iter().map(|it| NodeId(it.node)).collect();
            if held.iter().all(|node| candidates.iter().any(|it| it.node() == *node)) {
                placement.insert(*group, held);
            } else {
                placement.extend(spread([*group], &candidates, copies));
            }
        }
        placement
    }

    /// The desired nodes of each shard while some nodes are `gone`, the preferred leader first: those of its group,
    /// unless it is pinned.
    pub fn placement(&self, gone: &BTreeSet<NodeId>) -> BTreeMap<ShardId, Vec<NodeId>> {
        let (groups, candidates) = (self.group_placement(gone), self.candidates(gone));
        let mut placement = BTreeMap::new();
        for (group, shards) in self.grouping() {
            for shard in shards {
                let mut nodes = groups[&group].clone();
                self.pins.get(&shard).inspect(|it| pin(&mut nodes, **it, &candidates));
                placement.insert(shard, nodes);
            }
        }
        placement
    }

    /// How many groups there should be, beside those of pinned shards. `setting` is the value of
    /// [`GroupCount`](super::groups::GroupCount).
    pub fn groups_wanted(&self, setting: u64) -> usize {
        if setting > 0 {
            return usize::try_from(setting).unwrap_or(usize::MAX);
        }
        // A node that is down or drained still counts: it may come back.
        let nodes = self.nodes.values().filter(|it| it.weight > 0).count();
        let for_size = 1 + self.splits.len() / SPLITS_PER_GROUP;
        groups_for(nodes, self.cluster.copies).max(for_size).max(self.groups_needed as usize)
    }

    /// The shard that should migrate next, and its target. One migrates at a time.
    pub fn next_migration(
        &self,
        setting: u64,
        gone: &BTreeSet<NodeId>,
    ) -> Option<(ShardId, GroupId)> {
        let is_busy =
            self.splitting().is_some() || self.homes.values().any(|it| it.migration.is_some());
        if is_busy {
            return None;
        }
        let new = self.next_group();
        if !self.pins.is_empty() {
            let (groups, mut shards) =
                (self.group_placement(gone), self.placement(gone).into_iter());
            if let Some((shard, _)) = shards.find(|it| it.1 != groups[&self.group_of(it.0)]) {
                return Some((shard, new));
            }
        }
        let mut pool = Vec::from_iter(self.grouping());
        pool.retain(|(group, shards)| *group != META.0 && self.common_pin(shards).is_none());
        // Dedicated groups sort first: they cannot take another shard.
        pool.sort_by_key(|(group, shards)| (is_shared(*group), shards.len()));
        let shards: usize = pool.iter().map(|it| it.1.len()).sum();
        let wanted = self.groups_wanted(setting).min(shards);
        let (smallest, largest) = (pool.first()?, pool.last()?);
        let (source, target) = if pool.len() < wanted {
            (largest, new)
        } else if pool.len() > wanted {
            let has_room =
                |it: &&(GroupId, Vec<_>)| is_shared(it.0) && it.1.len() < shards.div_ceil(wanted);
            (smallest, pool[1..].iter().find(has_room).map_or(new, |it| it.0))
        } else if largest.1.len() <= smallest.1.len() + 1 {
            return None;
        } else if is_shared(smallest.0) {
            (largest, smallest.0)
        } else {
            (smallest, new)
        };
        let shard = source.1.iter().min_by_key(|it| self.pins.contains_key(it))?;
        Some((*shard, target))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn encoded(value: &impl Data) -> Vec<u8> {
        value.encoded(Release::NEWEST).to_vec()
    }

    /// Rows as bytes: for each its table, its number, the length of the row, and the row.
    fn rows(mut bytes: &[u8]) -> Vec<(Bytes, Bytes)> {
        let mut rows = Vec::new();
        while let Some((&[table, number, length], rest)) = bytes.split_first_chunk::<3>() {
            let (row, rest) = rest.split_at(usize::from(length).min(rest.len()));
            let number = u32::from(number).to_be_bytes();
            let part = match table {
                0 => vec![EntityRowType::Head as u8],
                table => [&[EntityRowType::Row as u8, table][..], &number].concat(),
            };
            rows.push(([prefix(), part].concat().into(), Bytes::copy_from_slice(row)));
            bytes = rest;
        }
        rows
    }

    /// The rows arrive in snapshots from other nodes, so any bytes must be tolerated.
    #[test]
    fn arbitrary_rows_are_read() {
        let cluster = ClusterRecord { incarnation: 1, shards: 4, ..ClusterRecord::default() };
        let member = RaftMember { node: 1, life: 2 };
        let assignment = ReplicaAssignment { version: 1, members: vec![member] };
        let head = encoded(&MetaEntity { cluster, ..MetaEntity::default() });
        let row =
            |table: u8, row: &[u8]| [&[table, 1, u8::try_from(row.len()).unwrap()], row].concat();
        let seeds = [
            row(0, &head),
            row(Assignments::TAG, &encoded(&assignment)),
            row(Followers::TAG, &encoded(&member)),
            row(LastStarts::TAG, &encoded(&NodeStart { number: 2, mark: 7 })),
        ];
        let seeds = [seeds.concat()].into_iter().chain(seeds);
        fuzz::target("metadata").seeds(seeds).growth(1_024).run(|bytes| {
            let metadata = ClusterMetadata::read(rows(bytes));
            let address = EntityAddress { kind: 7, key: bytes.to_vec() };
            if let Ok(shard) = metadata.shard_for(&address) {
                assert!(shard.0 < metadata.cluster.shards);
                metadata.members(shard);
            }
            assert!(metadata.shards().all(|it| metadata.has(it)));
            assert_eq!(metadata.follower(NodeId(200)).node, 200);
        });
    }
}
