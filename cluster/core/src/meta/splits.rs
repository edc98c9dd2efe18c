//! Splits in the meta entity: which shards were split, and which one is being split.

use entity::{Context, Setting, data, handlers, refusals, tables};

use super::api::{MetaError, RaftMember, ReplicaAssignment, SHARDS_MAX};
use super::backups::Backups;
use super::groups::home;
use super::state::{Assignments, MetaEntity, all, is_node};
use crate::slots::{ShardId, SlotDirectory};

/// Size above which a shard is split, in MiB of rows. 0 splits none for its size.
#[derive(Debug)]
pub enum SplitAboveMib {}

impl Setting for SplitAboveMib {
    const NAME: &'static str = "shards.split_above_mib";
    const DEFAULT: u64 = 8 * 1_024;
    const MIN: u64 = 0;
    const MAX: u64 = 1 << 30;
}

/// Load above which a shard is split, in requests and messages per second. 0 splits none for its load.
#[derive(Debug)]
pub enum SplitAbovePerSecond {}

impl Setting for SplitAbovePerSecond {
    const NAME: &'static str = "shards.split_above_per_second";
    const DEFAULT: u64 = 50_000;
    const MIN: u64 = 0;
    const MAX: u64 = 100_000_000;
}

tables! {
    /// The splits, by the number of their new shard. That of a split under way is the number of shards.
    10: pub Splits "splits": u32 => ShardSplit;
}

#[data]
pub struct ShardSplit {
    /// The shard that gives away the upper half of its slots.
    pub parent: ShardId,
    /// The founding members of the new shard's group, at most five. Its assignment may change before they have formed
    /// it.
    pub founders: Vec<RaftMember>,
}

refusals! {
    /// Why a shard is not split.
    pub SplitError {
        Forbidden => 403 "forbidden" "Only nodes of the cluster may do this.",
        #[retired]
        NotFinalized => 409 "cluster_not_finalized" "The cluster is being upgraded; run `roost finalize` first.",
        Shard => 404 "shard_unknown" "There is no such shard; `roost shards list` shows them.",
        Running => 409 "split_running" "Another shard is being split, or was a moment ago. Try again when that has ended.",
        Backup => 409 "backup_running" "A backup is being made. Try again when it has ended.",
        Slots => 409 "shard_indivisible" "The meta group and a shard of one slot cannot be split.",
        Full => 409 "too_many_shards" "The cluster has {SHARDS_MAX} shards, as many as it can.",
    }
}

#[handlers(splits)]
impl MetaEntity {
    /// Begins a split, with a new shard in a dedicated group on the nodes of the parent. A repeat has no effect.
    #[command(17)]
    fn begin_split(
        &mut self,
        cx: &mut Context,
        parent: ShardId,
        /// The new shard: the number of shards.
        child: ShardId,
    ) -> Result<(), SplitError> {
        if !is_node(cx) {
            return Err(SplitError::Forbidden);
        }
        let assignment = home(parent, cx)
            .and_then(|it| cx.get::<Assignments>(&it.group))
            .ok_or(SplitError::Shard)?;
        match cx.get::<Splits>(&child.0) {
            Some(split) if split.parent == parent => return Ok(()),
            None if child.0 == self.cluster.shards => {}
            Some(_) | None => return Err(SplitError::Running),
        }
        if child.0 == SHARDS_MAX {
            return Err(SplitError::Full);
        }
        let splits = all::<Splits>(cx);
        let first_count = splits.first().map_or(child.0, |(first, _)| *first);
        let parents: Vec<_> = splits.iter().map(|(_, it)| it.parent).chain([parent]).collect();
        SlotDirectory::after(first_count, &parents).ok_or(SplitError::Slots)?;
        // A backup covers only the shards that existed when it began.
        let lease = cx.get::<Backups>(&0).and_then(|it| it.lease);
        if lease.is_some_and(|(_, until)| until > cx.now()) {
            return Err(SplitError::Backup);
        }

        let anew = |it: &RaftMember| RaftMember { node: it.node, life: self.life() };
        let founders: Vec<_> = assignment.members.iter().map(anew).collect();
        cx.put::<Assignments>(
            &child.0,
            &ReplicaAssignment { version: 1, members: founders.clone() },
        );
        cx.put::<Splits>(&child.0, &ShardSplit { parent, founders });
        Ok(())
    }

    /// Ends a split whose parent has handed the slots over. A repeat has no effect.
    #[command(18, frees_space)]
    fn end_split(&mut self, cx: &mut Context, child: ShardId) -> Result<(), MetaError> {
        if !is_node(cx) {
            return Err(MetaError::Forbidden);
        }
        if child.0 == self.cluster.shards && cx.get::<Splits>(&child.0).is_some() {
            self.cluster.shards += 1;
        }
        Ok(())
    }
}
