//! Raft groups in the meta entity: which group replicates each shard, migrations between groups, and preferred leaders.

use std::collections::BTreeSet;

use entity::setting::SettingValues;
use entity::{Context, Setting, Time, data, handlers, refusals, tables};

use super::api::{COPIES_MAX, MoveError, NODES_MAX, RaftMember, ReplicaAssignment, SHARDS_MAX};
use super::state::{Assignments, Drains, MetaEntity, Nodes, all, check_move, is_node};
use crate::placement::region;
use crate::sharing::{GroupId, SHARED_ABOVE, is_shared};
use crate::slots::ShardId;
use crate::transport::NodeId;

type Cx<'a> = Context<'a, MetaEntity>;

/// How many Raft groups replicate the shards. With 0 it follows the size of the cluster.
#[derive(Debug)]
pub enum GroupCount {}

impl Setting for GroupCount {
    const NAME: &'static str = "shards.groups";
    const DEFAULT: u64 = 0;
    const MIN: u64 = 0;
    const MAX: u64 = SHARDS_MAX as u64;
}

impl GroupCount {
    /// Gives each shard of a new cluster a dedicated group. With `FoundationDB` groups have no rows, and only elect leaders.
    pub fn dedicate(settings: &mut SettingValues) {
        settings.set::<Self>(Self::MAX).expect("it is in its range");
    }
}

tables! {
    /// The group placement of each shard, by its number. A shard without a row is in its dedicated group.
    15: pub Homes "homes": u32 => ShardGroupPlacement;
    /// The number of groups that the load has required, in the row 0.
    16: pub GroupsNeeded "groups_needed": u32 => NeedGroups;
    /// The leader that the load balancer prefers for each group, by the number of the group.
    11: pub Leaders "leaders": u32 => NodeId;
    /// The preferred region, in the row 0.
    12: pub Regions "regions": u32 => PreferRegion;
}

/// The Raft group that replicates a shard, and its migrations.
#[data]
pub struct ShardGroupPlacement {
    pub group: GroupId,
    /// How often the shard has migrated.
    pub epoch: u32,
    /// The group that the shard has left, and when. That group keeps its log for readers that lag.
    pub former: Option<(GroupId, Time)>,
    /// The migration under way.
    pub migration: Option<ShardMigration>,
}

/// A migration of a shard to another group.
#[data]
pub struct ShardMigration {
    /// The target, a shared group.
    pub to: GroupId,
    /// Its founding members, if it is new. Its assignment may change before they have formed the group.
    pub founders: Vec<RaftMember>,
    /// Whether the target has caught up, so that the source is to stop the shard.
    pub is_sealing: bool,
}

impl ShardGroupPlacement {
    /// The placement of a shard that has never migrated.
    pub fn first(group: GroupId) -> Self {
        Self { group, epoch: 0, former: None, migration: None }
    }

    /// The groups that have rows of the shard.
    pub fn groups(&self) -> impl Iterator<Item = GroupId> + use<> {
        let target = self.migration.as_ref().map(|it| it.to);
        [Some(self.group), self.former.map(|it| it.0), target].into_iter().flatten()
    }
}

/// Takes a step of a migration.
#[data]
pub struct Migrate {
    pub shard: ShardId,
    /// The [`ShardGroupPlacement::epoch`] that the sender knows.
    pub epoch: u32,
    pub step: MigrationStep,
}

/// The steps of a migration, in their order.
#[data]
pub enum MigrationStep {
    /// Starts copying the shard to a shared group, or to the [next one](super::ClusterMetadata::next_group), which is founded on
    /// these nodes.
    Begin(GroupId, Vec<NodeId>),
    /// Abandons the copy, unless the shard is being sealed.
    Abort,
    /// Stops the shard in the source, because this group has caught up.
    Seal(GroupId),
    /// Makes the target the shard's group.
    Arrive,
    /// Lets the source remove its rows.
    Release,
}

/// Sets the minimum number of groups from now on, unless [`GroupCount`] is set.
#[data]
pub struct NeedGroups {
    pub count: u32,
}

refusals! {
    /// Why a step of a migration is not taken.
    pub MigrateError {
        Forbidden => 403 "forbidden" "Only nodes of the cluster may do this.",
        #[retired]
        NotFinalized => 409 "cluster_not_finalized" "The cluster is being upgraded; run `roost finalize` first.",
        Changed => 409 "migration_changed" "The shard, the group or its nodes have changed meanwhile. Look again.",
    }
}

fn check_migration(cx: &Cx<'_>) -> Result<(), MigrateError> {
    if is_node(cx) { Ok(()) } else { Err(MigrateError::Forbidden) }
}

impl MetaEntity {
    /// Allocates the number of a shared group. It comes from the counter of replica generations, so cluster metadata
    /// shows whether it is older than a group.
    pub(super) fn new_group(&mut self) -> GroupId {
        SHARED_ABOVE + self.life()
    }

    /// Assigns a new group to nodes, and returns its founders.
    fn found_group(
        &mut self,
        group: GroupId,
        nodes: &[NodeId],
        cx: &mut Cx<'_>,
    ) -> Option<Vec<RaftMember>> {
        let takes =
            |it: &&NodeId| cx.get::<Nodes>(&it.0).is_some() && cx.get::<Drains>(&it.0).is_none();
        let count = nodes.iter().filter(takes).collect::<BTreeSet<_>>().len();
        let is_next = group == SHARED_ABOVE + self.last_life + 1;
        if !is_next || count != nodes.len() || !(1..=COPIES_MAX).contains(&count) {
            return None;
        }
        let life = self.life();
        let members: Vec<_> = nodes.iter().map(|it| RaftMember { node: it.0, life }).collect();
        cx.put::<Assignments>(&group, &ReplicaAssignment { version: 1, members: members.clone() });
        Some(members)
    }
}

/// The group placement of a shard, if the shard exists.
pub(super) fn home(shard: ShardId, cx: &Cx<'_>) -> Option<ShardGroupPlacement> {
    let is_dedicated = || !is_shared(shard.0) && cx.get::<Assignments>(&shard.0).is_some();
    cx.get::<Homes>(&shard.0)
        .or_else(|| is_dedicated().then(|| ShardGroupPlacement::first(shard.0)))
}

#[handlers(groups)]
impl MetaEntity {
    #[command(34, frees_space)]
    fn migrate(&mut self, migrate: Migrate, cx: &mut Context) -> Result<(), MigrateError> {
        check_migration(cx)?;
        let Migrate { shard, epoch, step } = migrate;
        let known = home(shard, cx).filter(|it| it.epoch == epoch && shard.0 < self.cluster.shards);
        let mut home = known.ok_or(MigrateError::Changed)?;
        let mut left = home.former.take().map(|it| it.0);
        match (step, &mut home.migration) {
            (MigrationStep::Begin(to, nodes), None) if is_shared(to) && to != home.group => {
                let founders = match cx.get::<Assignments>(&to) {
                    Some(_) => Vec::new(),
                    None => self.found_group(to, &nodes, cx).ok_or(MigrateError::Changed)?,
                };
                home.migration = Some(ShardMigration { to, founders, is_sealing: false });
            }
            (MigrationStep::Abort, Some(it)) if !it.is_sealing => {
                left = home.migration.take().map(|it| it.to);
            }
            (MigrationStep::Seal(to), Some(it)) if it.to == to => it.is_sealing = true,
            (MigrationStep::Arrive, &mut Some(ShardMigration { to, is_sealing: true, .. })) => {
                let former = Some((home.group, cx.now()));
                home = ShardGroupPlacement { group: to, epoch: epoch + 1, former, migration: None };
            }
            (MigrationStep::Release, None) => {}
            _ => return Err(MigrateError::Changed),
        }

        cx.put::<Homes>(&shard.0, &home);
        if let Some(group) = left
            && !all::<Homes>(cx).iter().flat_map(|it| it.1.groups()).any(|it| it == group)
        {
            cx.remove::<Assignments>(&group);
            cx.remove::<Leaders>(&group);
        }
        Ok(())
    }

    #[command(35)]
    fn need_groups(&mut self, need: NeedGroups, cx: &mut Context) -> Result<(), MigrateError> {
        check_migration(cx)?;
        cx.put::<GroupsNeeded>(&0, &need);
        Ok(())
    }

    /// Makes a node the preferred leader of a shard's group, for as long as placement gives it a replica.
    #[command(19)]
    fn prefer_leader(
        &mut self,
        cx: &mut Context,
        shard: ShardId,
        node: NodeId,
    ) -> Result<(), MoveError> {
        check_move(cx)?;
        let group = home(shard, cx).ok_or(MoveError::Shard)?.group;
        cx.get::<Nodes>(&node.0).ok_or(MoveError::Node)?;

        cx.put::<Leaders>(&group, &node);
        Ok(())
    }

    #[command(20, frees_space)]
    fn prefer_region(&mut self, prefer: PreferRegion, cx: &mut Context) -> Result<(), MoveError> {
        check_move(cx)?;
        let nodes = cx.scan_all::<Nodes>(NODES_MAX);
        let is_known = |name: &str| nodes.iter().any(|(_, it)| region(&it.zone) == Some(name));
        if !prefer.region.as_deref().is_none_or(is_known) {
            return Err(MoveError::Region);
        }

        cx.put::<Regions>(&0, &prefer);
        Ok(())
    }
}

/// Groups for each node beyond the first `copies` nodes. With fewer, hashing leaves some nodes without a replica.
const GROUPS_PER_NODE: usize = 4;

/// The number of groups for a cluster of this size. While every node replicates everything, one log is cheapest.
pub(super) fn groups_for(nodes: usize, copies: u8) -> usize {
    (GROUPS_PER_NODE * nodes.saturating_sub(copies.into())).max(1)
}

/// Prefers leaders in one region, for the shards that have a replica there.
#[data]
pub struct PreferRegion {
    /// The part of its nodes' zones before the slash. None prefers no region.
    pub region: Option<String>,
}
