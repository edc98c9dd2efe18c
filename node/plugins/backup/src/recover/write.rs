//! Writes what a survey has found as a chain of one backup. The manifest comes last, so an attempt that is killed leaves no
//! backup, and can be repeated.

use std::cell::Cell;
use std::mem::take;

use base::jobs::api::QueuePartition;
use boot::secret::ClusterSecret;
use cluster::record::RowWrite;
use cluster::slots::ShardId;
use cluster::storage::entity_of;
use entity::transaction::EntityRowType;
use entity::{Data, Id, Kind, Problem, Release, Time};
use futures::future::try_join_all;
use futures::{Stream, StreamExt, TryStreamExt, stream};

use super::copies::COPIES_AT_ONCE;
use super::sources::RecordStream;
use super::survey::{RecoverySurvey, unread};
use crate::archive::{Archive, CHUNKS_AT_ONCE};
use crate::capture::RowChunker;
use crate::manifest::{Manifest, ShardBackup};
use crate::problems::{DATA_MISSING, TARGET_FAILED};
use crate::rows::is_reply;
use crate::settings::{BackupSettings, check_target};

/// The policy for damage, and for shards and blobs that no source has.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum LossPolicy {
    /// No backup is made.
    Refused,
    /// The backup has the rest.
    Accepted,
}

impl RecoverySurvey<'_> {
    /// Writes the backup, and adds the blobs to the report that turn out to be damaged. `secret` is the old cluster's.
    ///
    /// Fails if data is lost or the target is unusable.
    pub async fn write(
        &mut self,
        target: &str,
        secret: Option<&ClusterSecret>,
        losses: LossPolicy,
    ) -> Result<(), Problem> {
        self.check(losses)?;
        let (archive, metadata) = (self.open(target, secret).await?, self.sources.metadata());
        let mut manifest = Manifest {
            release: metadata.release().0,
            application: metadata.catalog.clone(),
            cluster: self.sources.cluster.clone(),
            from: self.recovery.at,
            until: self.recovery.at,
            splits: self.recovery.directory.parents().to_vec(),
            ..Manifest::default()
        };
        let read_bytes = Cell::new(0);
        for shard in self.recovery.shards() {
            manifest.shards.push(self.write_shard(&archive, shard, &read_bytes).await?);
        }
        manifest.snapshot_bytes = read_bytes.get();

        self.report.missing_blobs.clear();
        let copies = stream::iter(&self.blobs).map(|it| self.copies.copy(*it, &archive));
        let mut copies = copies.buffered(COPIES_AT_ONCE);
        for (done, name) in self.blobs.iter().enumerate() {
            (self.progress)(&format!("writing blobs: {done} of {}", self.blobs.len()));
            if copies.try_next().await? == Some(false) {
                manifest.missing.push((name.owner, name.blob));
                self.report.missing_blobs.push(name.path().to_string());
            }
        }
        manifest.lost = manifest.missing.len();
        self.check(losses)?;

        manifest.extras = self.sources.extras(secret).store(&archive).await?;
        archive.put_manifest(&manifest).await.map(drop)
    }

    fn check(&self, losses: LossPolicy) -> Result<(), Problem> {
        let shards = self.report.shards.iter().filter(|it| it.is_missing).count();
        let (blobs, damage) = (self.report.missing_blobs.len(), self.report.damage.len());
        if losses == LossPolicy::Accepted || shards + blobs + damage == 0 {
            return Ok(());
        }
        Err(DATA_MISSING.because(format!(
            "Missing shards: {shards}. Missing or damaged blobs: {blobs}. Damaged or outdated places: {damage}. Add the folders of \
             other nodes, and --config for a shared blob store; or go on with what is there by --accept-loss, before any --start."
        )))
    }

    async fn open(&self, target: &str, secret: Option<&ClusterSecret>) -> Result<Archive, Problem> {
        check_target(target)
            .map_err(|why| TARGET_FAILED.because(format!("As the target, {why}.")))?;
        let mut settings = BackupSettings::read(self.config);
        if let Some(secret) = secret {
            settings = settings.and_then(|it| it.with_secret(secret));
        }
        let settings = settings.map_err(|it| TARGET_FAILED.because(it.to_string()))?;
        let archive = Archive::open(&settings.place(target))?;
        let archive =
            archive.encrypting(&settings.recipients, secret.unwrap_or(&ClusterSecret::random()));
        // A repeat has the same id, and no cluster that runs has it.
        archive.claim(Id(self.sources.folders[0].disks().pop_first().unwrap_or_default())).await?;
        Ok(archive)
    }

    async fn write_shard(
        &self,
        archive: &Archive,
        shard: ShardId,
        read_bytes: &Cell<u64>,
    ) -> Result<ShardBackup, Problem> {
        let nothing = || (stream::empty().boxed_local(), stream::empty().boxed_local());
        let (rows, log) = self.scan(shard).map_or_else(nothing, |it| it.replica.read());
        let additions = stream::iter([Ok(self.recovery.additions(shard))]);
        let snapshot = put(archive, self.taken(shard, rows, read_bytes)).await?;
        let log = put(archive, self.taken(shard, log, read_bytes).chain(additions)).await?;
        Ok(ShardBackup { snapshot, log, ..ShardBackup::default() })
    }

    /// Selects the writes that belong to a shard from some records of its source.
    fn taken(
        &self,
        shard: ShardId,
        records: RecordStream<'_>,
        read_bytes: &Cell<u64>,
    ) -> impl Stream<Item = Result<Vec<RowWrite>, Problem>> + Unpin {
        let total = self.report.shards.iter().map(|it| it.bytes).sum::<u64>().div_ceil(1 << 20);
        let takes = self.recovery.filter(shard);
        records.map_err(move |it| unread(shard, it)).map_ok(move |mut record| {
            read_bytes.set(read_bytes.get() + record.bytes() as u64);
            (self.progress)(&format!(
                "writing rows, in MiB: {} of {total}",
                read_bytes.get() >> 20
            ));
            record.writes.retain(|it| takes(&it.key) && !is_reply(&it.key));
            record.writes
        })
    }
}

/// Stores writes in their order. Returns the names of the chunks.
async fn put(
    archive: &Archive,
    mut writes: impl Stream<Item = Result<Vec<RowWrite>, Problem>> + Unpin,
) -> Result<Vec<String>, Problem> {
    let (mut chunker, mut names, mut is_open) = (RowChunker::default(), Vec::new(), true);
    while is_open {
        let next = writes.try_next().await?;
        is_open = next.is_some();
        next.into_iter().flatten().for_each(|it| chunker.add(it));
        if !is_open {
            chunker.end_chunk();
        }
        if !is_open || chunker.chunks.len() >= CHUNKS_AT_ONCE {
            let chunks = take(&mut chunker.chunks);
            let stored = try_join_all(chunks.iter().map(|it| archive.put_chunk(it))).await?;
            names.extend(stored.into_iter().map(|(name, _)| name));
        }
    }
    Ok(names)
}

// Counters that a restore raises above all that the old cluster may have given out. Ids, and the versions and fencing
// tokens of stores, need nothing here: they follow the time of their shard.

/// A write as a cluster imports it that is restored at `now`.
pub(crate) fn raised(write: RowWrite, now: Time) -> RowWrite {
    let is_partition = entity_of(&write.key).is_some_and(|(_, kind, _, rest)| {
        kind == QueuePartition::TAG && rest == [EntityRowType::Head as u8]
    });
    let head = write.value.as_ref().filter(|_| is_partition);
    let Some(Ok(mut partition)) = head.map(|it| QueuePartition::decode(it)) else { return write };
    partition.raise_counters(now);
    RowWrite { value: Some(partition.encoded(Release::NEWEST)), ..write }
}

#[cfg(test)]
mod tests {
    use cluster::storage::head;
    use entity::EntityAddress;

    use super::*;

    #[test]
    fn only_the_leases_of_partitions_are_raised() {
        for (kind, expected) in [(QueuePartition::TAG, 7), (QueuePartition::TAG + 1, 0)] {
            let key = head(&EntityAddress { kind, key: vec![1] });
            let write =
                RowWrite { key, value: Some(QueuePartition::default().encoded(Release::NEWEST)) };
            let partition = QueuePartition::decode(&raised(write, Time(7)).value.unwrap()).unwrap();
            assert_eq!(serde_json::json!(partition)["fence"], expected);
        }
    }
}
