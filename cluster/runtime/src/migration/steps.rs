//! Steps of a migration on the leaders of its groups. Each returns none if the node may have lost the group.

use std::time::Duration;

use cluster::backup::LogPosition;
use cluster::limits::{SPLIT_BYTES_PER_SECOND, SPLIT_STEP_BYTES};
use cluster::meta::ClusterMetadata;
use cluster::meta::groups::{Migrate, MigrationStep};
use cluster::record::{Fence, Record, RowWrite};
use cluster::sharing::{
    GroupId, ROWS_END, ShardCopyProgress, ShardGroupStage, ShardGroupState, epoch_and_index,
};
use cluster::storage;
use cluster::transport::NodeId;
use engine::{EngineBackPressure, EngineRow};
use entity::limits::EFFECTS_BYTES_MAX;
use entity::{Data, Release, Time};

use super::pull::{ShardCopyRequest, ShardCopyResponse};
use crate::leadership::ShardInGroup;
use crate::ledgers::OpenLedger;
use crate::meta;

/// Pause after a pull that returned nothing. It grows by as much each time, up to [`PAUSE_MAX`].
const PAUSE: Duration = Duration::from_millis(1);

/// Longest pause between pulls, and that while the engine or the disk can take nothing.
const PAUSE_MAX: Duration = Duration::from_millis(200);

/// A claim of a shard, to write without an executor.
struct MigrationClaim<'a> {
    tenant: &'a ShardInGroup,
    ledger: OpenLedger,
    fence: Fence,
    time: Time,
    /// The residence as it was found.
    epoch: u32,
    stage: ShardGroupStage,
}

impl ShardInGroup {
    /// Seals the shard's residence of an epoch in this group.
    pub(crate) async fn seal(&self, epoch: u32) -> Option<()> {
        let mut claim = self.claim(0).await?;
        if claim.epoch == epoch && claim.stage == ShardGroupStage::Serving {
            claim.write(Vec::new(), epoch, ShardGroupStage::Sealed).await?;
        }
        Some(())
    }

    /// Removes the rows of a residence before an epoch, or those of an unfinished copy, which can be repeated.
    pub(crate) async fn clear(&self, epoch: u32) -> Option<()> {
        // Most shards have never been here.
        self.ledgers.open(self.shard, 0).settle().await;
        if self.group.rows(self.shard).residence().ok()?.is_none()
            || self.page(&mut Vec::new()).await?.is_empty()
        {
            return Some(());
        }
        let mut claim = self.claim(0).await?;
        let stage = match claim.stage {
            ShardGroupStage::Filling(_) => ShardGroupStage::Filling(ShardCopyProgress::default()),
            ShardGroupStage::Sealed | ShardGroupStage::Cleared if claim.epoch < epoch => {
                ShardGroupStage::Cleared
            }
            ShardGroupStage::Serving | ShardGroupStage::Sealed | ShardGroupStage::Cleared => {
                return Some(());
            }
        };
        claim.remove_rows(claim.epoch, stage).await
    }

    async fn page(&self, next: &mut Vec<u8>) -> Option<Vec<EngineRow>> {
        let (group, shard, mut from) = (self.group.clone(), self.shard, std::mem::take(next));
        let read = move || Some((group.rows(shard).page(&mut from, SPLIT_STEP_BYTES).ok()?, from));
        let rows;
        (rows, *next) = self.parts.offload.run(read).await.ok()??;
        Some(rows)
    }

    /// Whether the shard is sealed for this group. That cannot be aborted.
    fn is_sealing(&self, metadata: &ClusterMetadata, epoch: u32) -> bool {
        let home = metadata.home(self.shard);
        home.epoch + 1 == epoch
            && home.migration.is_some_and(|it| it.is_sealing && it.to == self.group.id())
    }

    /// Starts the residence of an epoch by copying the shard from another group.
    pub(crate) async fn fill(&self, source: GroupId, epoch: u32) -> Option<()> {
        let mut claim = self.claim(0).await?;
        let progress = match &claim.stage {
            _ if claim.epoch < epoch => Some(ShardCopyProgress::default()),
            ShardGroupStage::Filling(progress) if claim.epoch == epoch => Some(progress.clone()),
            ShardGroupStage::Filling(_)
            | ShardGroupStage::Serving
            | ShardGroupStage::Sealed
            | ShardGroupStage::Cleared => None,
        };
        if let Some(progress) = progress {
            probe::sometimes!(MigrationResumed, progress.read.is_some());
            if progress.read.is_none() {
                claim.remove_rows(epoch, ShardGroupStage::Filling(progress.clone())).await?;
            }
            let pull =
                ShardCopyRequest { group: source, shard: self.shard, epoch: epoch - 1, progress };
            let (fence, time) = self.copy(&mut claim, pull).await?;
            // This copy may have been aborted, and the seal be meant for another group.
            self.parts.router.wait_for(|it| self.is_sealing(it, epoch)).await;
            // Activations and times keep rising.
            let mut claim = self.claim(fence.activation).await?;
            claim.time = claim.time.max(time);
            claim.write(Vec::new(), epoch, ShardGroupStage::Serving).await?;
            probe::sometimes!(ShardMigrated);
            tracing::info!(shard = self.shard.0, group = self.group.id(), "shard migrated");
        }
        self.report(epoch - 1, MigrationStep::Arrive).await
    }

    /// Copies until the source is sealed, and requests the seal once little is left. Returns the last fence and time there.
    async fn copy(
        &self,
        claim: &mut MigrationClaim<'_>,
        mut pull: ShardCopyRequest,
    ) -> Option<(Fence, Time)> {
        let (epoch, mut futile, mut purged) = (pull.epoch + 1, 0, 0);
        let mut is_sealing = self.is_sealing(&self.parts.router.metadata(), epoch);
        for turn in 0_usize.. {
            let members = self.parts.router.metadata().group_members(pull.group);
            let node = NodeId(members[turn.checked_rem(members.len())?].node);
            futile += 1;
            match pull.from(&self.parts, node).await {
                Some(ShardCopyResponse::Next { record, progress, is_behind }) => {
                    let record = Record::decode(&record.into()).ok()?;
                    let (has_rows, bytes) = (progress.next == ROWS_END, record.bytes());
                    if bytes > 0 {
                        claim
                            .write(record.writes, epoch, ShardGroupStage::Filling(progress.clone()))
                            .await?;
                    }
                    let is_sealed = epoch_and_index(progress.read?.index).0 == epoch;
                    if has_rows && is_sealed {
                        return Some((record.fence, record.time));
                    }
                    if progress != pull.progress {
                        (futile, purged) = (u32::from(bytes == 0 && !is_behind), 0);
                    }
                    pull.progress = progress;
                    if has_rows && !is_behind && !std::mem::replace(&mut is_sealing, true) {
                        self.report(pull.epoch, MigrationStep::Seal(self.group.id())).await?;
                    } else if !is_sealing && !is_sealed {
                        self.throttle(if is_behind { 0 } else { bytes.min(2 * SPLIT_STEP_BYTES) })
                            .await;
                        while self.parts.disk.is_full() {
                            self.group.context().sleep(PAUSE_MAX).await;
                        }
                    }
                }
                Some(ShardCopyResponse::Purged) if purged < members.len() => purged += 1,
                Some(ShardCopyResponse::Purged) => break,
                None => {}
            }
            if futile > 0 {
                self.group.context().sleep(PAUSE_MAX.min(PAUSE * futile)).await;
            }
        }
        tracing::warn!(
            shard = self.shard.0,
            "the log of a migrating shard was purged; copying it again"
        );
        claim
            .write(Vec::new(), epoch, ShardGroupStage::Filling(ShardCopyProgress::default()))
            .await?;
        None
    }

    /// Throttles the copy, so that most of the engine's capacity is left to the serving shards.
    async fn throttle(&self, bytes: usize) {
        let context = self.group.context();
        context
            .sleep(Duration::from_micros(bytes as u64 * 1_000_000 / SPLIT_BYTES_PER_SECOND))
            .await;
        while self.parts.engine.pressure() != EngineBackPressure::None {
            context.sleep(PAUSE_MAX).await;
        }
    }

    async fn report(&self, epoch: u32, step: MigrationStep) -> Option<()> {
        let done =
            meta::once(&self.parts.router, "migrate", &Migrate { shard: self.shard, epoch, step })
                .await;
        if let Err(error) = done {
            tracing::info!(shard = self.shard.0, %error, "a step of a migration failed; retrying");
            self.group.context().sleep(PAUSE_MAX).await;
            return None;
        }
        Some(())
    }

    async fn claim(&self, above: u64) -> Option<MigrationClaim<'_>> {
        let mut ledger = self.ledgers.open(self.shard, above);
        let (fence, time) = ledger.claim().await?;
        let residence = self.group.rows(self.shard).residence().ok()?;
        let (epoch, stage) =
            residence.map_or((0, ShardGroupStage::Serving), |it| (it.epoch, it.stage));
        Some(MigrationClaim { tenant: self, ledger, fence, time, epoch, stage })
    }
}

impl MigrationClaim<'_> {
    /// Commits writes, and with the last of them a residence.
    async fn write(
        &mut self,
        writes: Vec<RowWrite>,
        epoch: u32,
        stage: ShardGroupStage,
    ) -> Option<()> {
        let (mut batch, mut bytes) = (Vec::new(), 0);
        for write in writes {
            if bytes > 0 && bytes + write.bytes() > EFFECTS_BYTES_MAX {
                self.commit(std::mem::take(&mut batch)).await?;
                bytes = 0;
            }
            bytes += write.bytes();
            batch.push(write);
        }
        let after = LogPosition { time: self.time, ..self.tenant.group.head().position() };
        let value = Some(ShardGroupState { epoch, after, stage }.encoded(Release::NEWEST));
        batch.push(RowWrite { key: storage::residence(), value });
        self.commit(batch).await
    }

    async fn commit(&mut self, writes: Vec<RowWrite>) -> Option<()> {
        let (fence, time) =
            (Fence { sequence: self.fence.sequence + 1, ..self.fence }, Time(self.time.0 + 1));
        (self.fence, self.time) = self.ledger.commit(Record { fence, time, writes }).await?;
        Some(())
    }

    /// Writes a residence, and then removes all rows.
    async fn remove_rows(&mut self, epoch: u32, stage: ShardGroupStage) -> Option<()> {
        self.write(Vec::new(), epoch, stage).await?;
        let (tenant, mut next) = (self.tenant, Vec::new());
        loop {
            let rows = tenant.page(&mut next).await?;
            if rows.is_empty() || probe::mutant!(MigrationKeepsOldRows) {
                return Some(());
            }
            self.commit(rows.into_iter().map(|(key, _)| RowWrite { key, value: None }).collect())
                .await?;
            tenant.throttle(SPLIT_STEP_BYTES).await;
        }
    }
}
