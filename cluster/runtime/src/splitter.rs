//! Ends splits, and begins those of shards that are too large. Runs on the leader of the meta group.

use std::ops::Range;
use std::time::Duration;

use cluster::meta::backups::RestoreStage;
use cluster::meta::splits::{BeginSplit, EndSplit, SplitAboveMib};
use cluster::operator::{MeasureSlot, ReadState, RowSizeMeasurement};
use cluster::slots::ShardId;
use entity::Key;

use crate::host::HostParts;
use crate::meta;
use crate::router::Router;

/// Poll interval for the handover of a split. Requests find the new shard without waiting for it.
const HANDOVER_PERIOD: Duration = Duration::from_millis(50);

/// Shortest pause between the measurements of two shards.
const MEASURE_PAUSE: Duration = Duration::from_secs(5);

/// Minimum ratio of the pause to the duration of the measurement before it.
const MEASURE_REST: u32 = 20;

/// A shard is measured about once in the time that it would take to reach the limit at this rate.
const GROWTH_BYTES_PER_SECOND: u64 = 8 << 20;

/// Slots with rows that are read before the rest of a shard is judged by them.
const SAMPLED_SLOTS_MIN: u64 = 8;

/// A slot counts with this part of the limit at most, so that a few large entities split nothing: they could not be divided.
const SLOT_SHARE: u64 = 4;

/// Ends each split when its parent has handed the slots over.
pub(crate) async fn end_splits(router: &Router) {
    let mut metadata_updates = router.metadata_updates();
    loop {
        let splitting = metadata_updates.borrow_and_update().splitting();
        let Some((parent, child)) = splitting else {
            let Ok(()) = metadata_updates.changed().await else { return };
            continue;
        };
        if router.query(&parent, &ReadState {}).await.is_some_and(|it| it.shards > child.0) {
            match meta::once(router, "end split", &EndSplit { child }).await {
                Ok(()) => tracing::info!(shard = parent.0, new = child.0, "shard split"),
                Err(error) => tracing::warn!(%error, "ending a split failed; retrying"),
            }
        }
        router.peers().context().sleep(HANDOVER_PERIOD).await;
    }
}

/// Begins to split a shard, if the cluster can now.
pub(crate) async fn begin_split(router: &Router, parent: ShardId, why: &str) {
    let known = router.metadata();
    if known.splitting().is_some() || known.restore != RestoreStage::Done {
        return;
    }
    let child = ShardId(known.cluster.shards);
    match meta::once(router, "split", &BeginSplit { parent, child }).await {
        Ok(()) => tracing::info!(shard = parent.0, why, "splitting shard"),
        Err(error) => tracing::info!(shard = parent.0, why, %error, "split postponed"),
    }
}

/// Measures one shard after the other, and splits those that are too large.
pub(crate) async fn split_large(parts: &HostParts) {
    let (router, context) = (&parts.router, parts.router.peers().context());
    let bytes_max = parts.registry.settings.get::<SplitAboveMib>() << 20;
    let round = Duration::from_secs(bytes_max / GROWTH_BYTES_PER_SECOND);
    let mut pause = MEASURE_PAUSE;
    for turn in context.seed() >> 32..=u64::MAX {
        context.sleep(pause).await;
        let (count, began) = (router.metadata().cluster.shards, context.now());
        let shard = turn.checked_rem(count.into()).filter(|_| bytes_max > 0);
        let Some(shard) = shard.and_then(|it| it.try_into().ok()).map(ShardId) else { continue };
        if is_larger(router, shard, bytes_max).await == Some(true) {
            begin_split(router, shard, "size").await;
        }
        pause = MEASURE_PAUSE.max((context.now() - began) * MEASURE_REST).max(round / count);
    }
}

/// Reads slots from a random one on, until they have more than `bytes_max`, or suggest that all together have less: keys are
/// spread over slots by hash. None without an answer.
async fn is_larger(router: &Router, shard: ShardId, bytes_max: u64) -> Option<bool> {
    let slots = router.metadata().directory()?.range(shard);
    let count = slots.len() as u64;
    let drawn = router.peers().context().seed().checked_rem(count)?;
    let first = slots.start + u16::try_from(drawn).ok()?;
    let (mut bytes, mut sampled, mut covered) = (0, 0, 0);
    for mut rest in [first..slots.end, slots.start..first] {
        while let Some((slot, size)) =
            next_slot(router, shard, &rest, bytes_max / SLOT_SHARE).await?
        {
            covered += u64::from(slot + 1 - rest.start);
            (bytes, sampled, rest.start) = (bytes + size, sampled + 1, slot + 1);
            if bytes > bytes_max {
                return Some(true);
            }
            if sampled >= SAMPLED_SLOTS_MIN && bytes / covered < bytes_max / count {
                return Some(false);
            }
        }
        covered += rest.len() as u64;
    }
    Some(false)
}

/// The first of some slots that has rows, if any has, and their size, up to `bytes_max`. None without an answer.
async fn next_slot(
    router: &Router,
    shard: ShardId,
    slots: &Range<u16>,
    bytes_max: u64,
) -> Option<Option<(u16, u64)>> {
    let (mut measure, mut found) =
        (MeasureSlot { from: slots.start.to_bytes(), end: slots.end }, None);
    while let RowSizeMeasurement { slot: Some(slot), bytes, next } =
        router.query(&shard, &measure).await?
    {
        let size = bytes_max.min(bytes + found.map_or(0, |(_, before)| before));
        found = Some((slot, size));
        let Some(from) = next.filter(|_| size < bytes_max) else { break };
        measure = MeasureSlot { from, end: slot + 1 };
    }
    Some(found)
}
