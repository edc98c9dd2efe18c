//! Planner: begins and aborts migrations, and releases former groups. Runs on the leader of the meta group.

use std::collections::BTreeSet;
use std::ops::Range;
use std::time::Duration;

use cluster::meta::ClusterMetadata;
use cluster::meta::backups::RestoreStage;
use cluster::meta::groups::{
    GroupCount, Migrate, MigrationStep, ShardGroupPlacement, ShardMigration,
};
use cluster::operator::{MeasureSlot, RowSizeMeasurement};
use cluster::sharing::GroupId;
use cluster::slots::ShardId;
use cluster::transport::NodeId;
use entity::Key;
use tasks::{Moment, NodeContext};

use crate::host::HostParts;
use crate::meta;
use crate::wire::{NodeMessage, NodeReply};

/// How long a group keeps the log of a shard that has left it, so that backups and views read it to its end.
const FORMER_KEPT: Duration = Duration::from_mins(2);

/// Pause after a migration that had no room, or was aborted. Each abort in a row doubles it.
const RETRY_PAUSE: Duration = Duration::from_secs(15);

/// A node of the target needs free space for this many times the rows of the shard, beside its reserve.
const ROOM_FACTOR: u64 = 2;

/// A shard that did not fit is counted anew after this time, since it may have shrunk.
const COUNT_KEPT: Duration = Duration::from_mins(10);

pub(crate) struct MigrationPlanner<'a> {
    parts: &'a HostParts,
    pause: Duration,
    /// No migration begins before this.
    retry_at: Moment,
    /// The slots that are being counted, and when the count began or last used a whole turn.
    counted: Option<(Range<u16>, Moment, ShardSizeCounter)>,
}

/// The disk of a node, in bytes.
struct NodeDiskSpace {
    used: u64,
    /// Free space above the reserve.
    room: u64,
}

impl<'a> MigrationPlanner<'a> {
    pub(crate) fn new(parts: &'a HostParts) -> Self {
        Self { parts, pause: RETRY_PAUSE, retry_at: parts.begun, counted: None }
    }

    /// Releases a former group that was kept long enough, or aborts a copy whose target is full or lost. Returns whether
    /// it has done either.
    pub(crate) async fn tidy(
        &mut self,
        metadata: &ClusterMetadata,
        gone: &BTreeSet<NodeId>,
    ) -> bool {
        let (now, kept) = (self.parts.clock.now(), probe::knob!(FormerKept, FORMER_KEPT));
        for (&shard, home) in &metadata.homes {
            // The clock that set this time may have been ahead.
            let step =
                if home.former.is_some_and(|(_, at)| now.since(at).max(at.since(now)) >= kept) {
                    self.pause = RETRY_PAUSE;
                    MigrationStep::Release
                } else if let Some(ShardMigration { to, is_sealing: false, .. }) = home.migration
                    && self.is_unfit(&nodes(metadata, to), gone).await
                {
                    if self.now() >= self.retry_at {
                        self.retry_at = self.now() + self.pause;
                        self.pause = self.pause.saturating_mul(2).min(Duration::from_hours(1));
                    }
                    MigrationStep::Abort
                } else {
                    continue;
                };
            self.take(&Migrate { shard, epoch: home.epoch, step }).await;
            return true;
        }
        false
    }

    /// The next migration, if one is due, and its target has as many replicas as the shard, all on nodes that answer.
    pub(crate) fn due(
        &self,
        metadata: &ClusterMetadata,
        gone: &BTreeSet<NodeId>,
        is_reachable: impl Fn(NodeId) -> bool,
    ) -> Option<Migrate> {
        if self.parts.fdb.is_some()
            || metadata.restore != RestoreStage::Done
            || self.now() < self.retry_at
        {
            return None;
        }
        let (shard, to) =
            metadata.next_migration(self.parts.registry.settings.get::<GroupCount>(), gone)?;
        let (home, mut nodes) = (metadata.home(shard), nodes(metadata, to));
        // It would release the former group, whose log a backup may still need.
        if home.former.is_some()
            && metadata.backups.is_some()
            && !metadata.pins.contains_key(&shard)
        {
            return None;
        }
        if nodes.is_empty() {
            let (mut after, migration) =
                (metadata.clone(), ShardMigration { to, founders: Vec::new(), is_sealing: false });
            after.homes.insert(shard, ShardGroupPlacement { migration: Some(migration), ..home });
            nodes = after.group_placement(gone).remove(&to)?;
        }
        let is_safe = nodes.len() >= metadata.members(shard).len()
            && nodes.iter().all(|it| is_reachable(*it));
        is_safe.then_some(Migrate {
            shard,
            epoch: home.epoch,
            step: MigrationStep::Begin(to, nodes),
        })
    }

    /// Begins a migration that is due, if its target has room.
    pub(crate) async fn begin(&mut self, due: &Migrate) {
        let MigrationStep::Begin(_, targets) = &due.step else { return };
        let rooms = self.spaces(targets).await.into_iter().map(|it| it.map_or(0, |it| it.room));
        let room = rooms.min().unwrap_or(0);
        if room > 0 {
            let Some(fits) = self.fits(due.shard, room / ROOM_FACTOR).await else { return };
            if fits {
                return self.take(due).await;
            }
        }
        tracing::warn!(
            shard = due.shard.0,
            room,
            ?targets,
            "a migration waits for answers, or for free bytes on these nodes"
        );
        self.retry_at = self.now() + RETRY_PAUSE;
    }

    /// Whether the rows of a shard have at most `bytes_max`. None if that takes another turn.
    async fn fits(&mut self, shard: ShardId, bytes_max: u64) -> Option<bool> {
        let (router, now) = (&self.parts.router, self.now());
        let (known, counted) = (router.metadata(), self.counted.take());
        // Fast path: usually the target has room for everything that a source node stores.
        let sources = self.spaces(&nodes(&known, known.group_of(shard))).await;
        if sources.iter().all(|it| it.as_ref().is_some_and(|it| it.used <= bytes_max)) {
            return Some(true);
        }
        let slots = known.directory()?.range(shard);
        let counted = counted.filter(|(of, at, _)| *of == slots && now - *at < COUNT_KEPT);
        let (_, at, mut size) =
            counted.unwrap_or_else(|| (slots.clone(), now, ShardSizeCounter::default()));
        let measure = |page: MeasureSlot| async move { router.query(&shard, &page).await };
        let fits = size.fits(router.peers().context(), slots.clone(), bytes_max, measure).await;
        self.counted = match fits {
            None => Some((slots, self.now(), size)),
            Some(false) => Some((slots, at, size)),
            Some(true) => None,
        };
        fits
    }

    async fn is_unfit(&self, nodes: &[NodeId], gone: &BTreeSet<NodeId>) -> bool {
        2 * nodes.iter().filter(|it| gone.contains(it)).count() >= nodes.len()
            || self.spaces(nodes).await.iter().flatten().any(|it| it.room == 0)
    }

    /// The disk of each node, if it answers. All count as having this node's reserve.
    async fn spaces(&self, nodes: &[NodeId]) -> Vec<Option<NodeDiskSpace>> {
        let (HostParts { router, disk, .. }, mut spaces) = (self.parts, Vec::new());
        let room = |is_full, free_bytes: u64| match (is_full, free_bytes) {
            (true, _) => 0,
            // Its disk is not measured.
            (false, 0) => u64::MAX,
            (false, _) => free_bytes.saturating_sub(disk.reserve_bytes()),
        };
        for node in nodes {
            spaces.push(if *node == router.peers().me() {
                Some(NodeDiskSpace {
                    used: disk.used_bytes(),
                    room: room(disk.is_full(), disk.free_bytes()),
                })
            } else if let Some(NodeReply::Report(it)) =
                router.ask_node(*node, NodeMessage::Report).await
            {
                Some(NodeDiskSpace {
                    used: it.used_bytes,
                    room: room(it.is_storage_full, it.free_bytes),
                })
            } else {
                None
            });
        }
        spaces
    }

    async fn take(&self, step: &Migrate) {
        let done = meta::once(&self.parts.router, "migrate", step).await;
        tracing::info!(?step, ?done, "migrating shard");
    }

    fn now(&self) -> Moment {
        self.parts.router.peers().context().now()
    }
}

fn nodes(metadata: &ClusterMetadata, group: GroupId) -> Vec<NodeId> {
    metadata.group_members(group).iter().map(|it| NodeId(it.node)).collect()
}

// Size of a shard, counted over several turns of the placement loop. A sample would miss a single huge entity.

/// Time after which a turn reads no further page.
const TURN: Duration = Duration::from_millis(250);

/// The rows that were counted so far.
#[derive(Default)]
pub(super) struct ShardSizeCounter {
    next: Vec<u8>,
    bytes: u64,
}

impl ShardSizeCounter {
    /// Continues the count, and returns whether the rows of some slots are known to have at most `bytes_max`. None if
    /// that takes another turn.
    async fn fits<F: Future<Output = Option<RowSizeMeasurement>>>(
        &mut self,
        context: &NodeContext,
        slots: Range<u16>,
        bytes_max: u64,
        measure: impl Fn(MeasureSlot) -> F,
    ) -> Option<bool> {
        let until = context.now() + TURN;
        while self.bytes <= bytes_max {
            if context.now() >= until {
                return None;
            }
            let from = self.next.clone().max(slots.start.to_bytes());
            let Some(page) = measure(MeasureSlot { from, end: slots.end }).await else { break };
            let Some(slot) = page.slot else { return Some(true) };
            self.next = page.next.unwrap_or_else(|| (slot + 1).to_bytes());
            self.bytes += page.bytes;
        }
        Some(false)
    }
}

#[cfg(test)]
mod tests {
    use tasks::ClockDrift;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_huge_entity_counts_in_full_and_no_turn_is_long() {
        let context = &NodeContext::new(1, ClockDrift::default());
        // Each slot has one byte, but slot 90 has a hundred pages of 1,000.
        let measure = |MeasureSlot { from, end }| async move {
            context.sleep(TURN / 10).await;
            let (slot, page) = (u16::from_bytes(&from[..2])?, from.get(2).map_or(0, |it| *it));
            let next = (slot == 90 && page < 99).then(|| vec![from[0], from[1], page + 1]);
            let bytes = if slot == 90 { 1_000 } else { 1 };
            Some(RowSizeMeasurement { slot: (slot < end).then_some(slot), bytes, next })
        };
        for (bytes_max, expected) in [(100_089, true), (100_088, false)] {
            let (mut size, mut fits) = (ShardSizeCounter::default(), None);
            while fits.is_none() {
                let began = context.now();
                fits = size.fits(context, 10..100, bytes_max, measure).await;
                assert!(context.now() - began < 2 * TURN);
            }
            assert_eq!(fits, Some(expected), "{bytes_max}");
        }
    }
}
