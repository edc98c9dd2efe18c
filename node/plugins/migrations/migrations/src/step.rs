//! One step: the leader of each shard scans it once, and notes its progress by slot.

use std::time::Duration;

use cluster::meta::backups::RestoreStage;
use cluster::slots::ShardId;
use entity::{Problem, Release, RequestContext};
use futures::future::BoxFuture;
use moderation::moderation::api::{
    IsMigrated, MigrationId, NoteScanProgress, ReadScanProgress, ScanProgress,
};
use runtime::client::Client;
use runtime::led::{LeaderShardScan, ScanError, ScannedRow};

/// Interval between the rounds of a step in the background, and after a failure.
pub(crate) const PERIOD: Duration = Duration::from_secs(5);

type MigrationFuture<'a> = BoxFuture<'a, Result<(), Problem>>;

pub(crate) struct DataMigration {
    pub(crate) id: MigrationId,
    /// Shown in the log.
    pub(crate) name: &'static str,
    pub(crate) needs_finalization: bool,
    pub(crate) work: MigrationWork,
}

pub(crate) enum MigrationWork {
    /// Is given the heads of some kinds, or the rows of one of their tables, on every shard.
    Scan(&'static [u16], Option<u8>, fn(ScanBatch<'_>) -> MigrationFuture<'_>),
    /// Is done for the whole cluster, by the leader of the first shard.
    Once(fn(&Client) -> MigrationFuture<'_>),
}

/// The next rows of a scan. After a failure or a failover, some are given again.
#[derive(Clone, Copy)]
pub(crate) struct ScanBatch<'a> {
    pub(crate) cx: &'a RequestContext,
    pub(crate) shard: ShardId,
    pub(crate) rows: &'a [ScannedRow],
}

impl DataMigration {
    pub(crate) fn can_run_at(&self, release: Release) -> bool {
        !self.needs_finalization || release.is_finalized()
    }

    /// Migrates the shards that this node leads, round after round, until the step is complete on all.
    pub(crate) async fn run(&self, client: &Client, period: Duration) {
        let (context, mut pause) = (client.router().peers().context(), period);
        loop {
            context.sleep(std::mem::replace(&mut pause, period)).await;
            let metadata = client.router().metadata();
            if !self.can_run_at(metadata.release()) || metadata.restore != RestoreStage::Done {
                continue;
            }
            if client.context().ask(&self.id, &IsMigrated {}).await == Ok(true) {
                return;
            }
            // The new shard of a split waits until it has its rows.
            for shard in (0..self.shard_count(metadata.cluster.shards)).map(ShardId) {
                let release = client.router().hosted(shard).and_then(|it| it.release);
                if release.is_some_and(|it| self.can_run_at(it))
                    && let Err(error) = self.migrate(client, shard).await
                {
                    tracing::info!(step = self.name, shard = shard.0, %error, "migration will be retried");
                    pause = PERIOD;
                }
            }
        }
    }

    /// Number of shards that take part in the step.
    fn shard_count(&self, shards: u32) -> u32 {
        if matches!(self.work, MigrationWork::Once(_)) { 1 } else { shards }
    }

    async fn migrate(&self, client: &Client, shard: ShardId) -> Result<(), ScanError> {
        let cx = &client.context();
        let progress = cx.ask(&self.id, &ReadScanProgress { shard: shard.0 }).await?;
        let ScanProgress::NextSlot(mut noted) = progress else { return Ok(()) };
        let note = |progress| {
            // Rows that a split has moved during this scan are scanned by the new shard.
            let metadata = client.router().metadata();
            let shards = metadata.cluster.shards + u32::from(metadata.splitting().is_some());
            NoteScanProgress { shard: shard.0, shard_count: self.shard_count(shards), progress }
        };

        match self.work {
            MigrationWork::Once(migrate) => migrate(client).await?,
            MigrationWork::Scan(kinds, table, migrate) => {
                let mut scan = LeaderShardScan::open(client, shard, kinds, table, noted).await?;
                while let Some(rows) = scan.read().await? {
                    if rows.is_empty() {
                        continue;
                    }
                    migrate(ScanBatch { cx, shard, rows: &rows }).await?;
                    if let Some(slot) = scan.slot().filter(|it| *it > noted) {
                        let next = note(ScanProgress::NextSlot(slot));
                        cx.call(&self.id, &next).await?;
                        noted = slot;
                    }
                }
            }
        }
        cx.call(&self.id, &note(ScanProgress::Done)).await?;
        if cx.ask(&self.id, &IsMigrated {}).await? {
            tracing::info!(step = self.name, "migration complete");
        }
        Ok(())
    }
}
