//! Grouping of shards: how many Raft groups a cluster should have, where they should be, and which shard migrates next.

use std::collections::{BTreeMap, BTreeSet};

use super::homes::ShardGroupPlacement;
use super::roster::ClusterMetadata;
use crate::placement::{pin, spread};
use crate::sharing::{GroupId, SHARED_ABOVE, is_shared};
use crate::slots::{META, ShardId};
use crate::transport::NodeId;

/// Groups for each node beyond the first `copies` nodes. With fewer, hashing leaves some nodes without a replica.
const GROUPS_PER_NODE: usize = 4;

/// One group is added for this many splits. That bounds the size of a snapshot, because shards are split when they are
/// large.
const SPLITS_PER_GROUP: usize = 8;

/// The number of groups for a cluster of this size. While every node replicates everything, one log is cheapest.
pub(super) fn groups_for(nodes: usize, copies: u8) -> usize {
    (GROUPS_PER_NODE * nodes.saturating_sub(copies.into())).max(1)
}

impl ClusterMetadata {
    /// The group placement of a shard.
    pub fn home(&self, shard: ShardId) -> ShardGroupPlacement {
        self.homes.get(&shard).cloned().unwrap_or_else(|| ShardGroupPlacement::first(shard.0))
    }

    /// The group that replicates a shard.
    pub fn group_of(&self, shard: ShardId) -> GroupId {
        self.homes.get(&shard).map_or(shard.0, |it| it.group)
    }

    /// The shards that a group replicates.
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
        // A group that is being emptied moves only if it must.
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
    /// [`GroupCount`](super::homes::GroupCount).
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
        // Dedicated groups come first: they can take no shard.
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
