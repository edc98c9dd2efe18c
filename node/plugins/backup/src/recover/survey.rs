//! Survey: reads the newest sound replica of each shard to its end, and says what is there and what may be missing.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::io;

use blob_store::BlobName;
use boot::stopped::{StoppedFolder, UNREADABLE};
use boot::world;
use cluster::record::RowWrite;
use cluster::recovery::{
    AHEAD_MAX, LinkMismatch, RecoveryPlan, SurvivingReplica, SurvivingReplicas,
};
use cluster::slots::{META, ShardId};
use config::Config;
use entity::{Problem, Time};
use futures::{StreamExt, TryStreamExt, stream};
use serde::Serialize;

use super::copies::{COPIES_AT_ONCE, RecoveryBlobSources};
use super::sources::{RecoverySources, ReplicaSource};
use crate::problems::CLUSTERS_DIFFER;
use crate::rows::blob_of;

/// Sources that were read once.
pub struct RecoverySurvey<'a> {
    pub report: SurveyReport,
    pub(super) sources: &'a RecoverySources,
    pub(super) config: &'a Config,
    pub(super) progress: &'a dyn Fn(&str),
    pub(super) recovery: RecoveryPlan,
    pub(super) scans: BTreeMap<ShardId, ReplicaScan<'a>>,
    pub(super) copies: RecoveryBlobSources,
    pub(super) blobs: BTreeSet<BlobName>,
}

/// Inventory of the recoverable data in the sources.
#[derive(Debug, Default, Serialize)]
pub struct SurveyReport {
    /// The name of the cluster.
    pub cluster: String,
    /// The names of the cluster's nodes whose folders are not among the sources.
    pub absent_nodes: Vec<String>,
    pub shards: Vec<ShardReport>,
    /// Number of blobs that the rows reference.
    pub blobs: usize,
    /// Total size of the blobs that were found.
    pub blob_bytes: u64,
    /// The paths of the blobs that were not found.
    pub missing_blobs: Vec<String>,
    /// Damage in the folders, in sentences.
    pub damage: Vec<String>,
    /// Further findings for the operator, as sentences.
    pub warnings: Vec<String>,
}

/// The recoverable data of one shard.
#[derive(Debug, Serialize)]
pub struct ShardReport {
    pub shard: u32,
    /// Whether no folder has a usable replica. It may still have older rows, from the shard that it was split from.
    pub is_missing: bool,
    /// The source from which the shard's rows are read.
    pub source: Option<String>,
    /// The time of the last record in the source.
    pub last_write: Option<Time>,
    /// The size of these rows, and of the log behind them.
    pub bytes: u64,
    /// The nodes with a replica that was not read, and may be newer.
    pub absent_replicas: Vec<String>,
}

/// A replica that was read to its end.
pub(super) struct ReplicaScan<'a> {
    pub(super) replica: ReplicaSource<'a>,
    bytes: u64,
    /// The keys of its rows that name blobs.
    blob_keys: BTreeSet<Vec<u8>>,
}

impl<'a> RecoverySurvey<'a> {
    /// Reads all rows, and checks that their blobs exist. `config` has the settings of the old cluster. It blocks its
    /// thread.
    ///
    /// Damage is reported, and is not an error.
    pub async fn take(
        sources: &'a RecoverySources,
        config: &'a Config,
        progress: &'a dyn Fn(&str),
    ) -> Result<Self, Problem> {
        let copies = RecoveryBlobSources::open(sources, config)?;
        let damage = sources.folders.iter().flat_map(|it| it.damage.clone());
        let damage = damage.chain(sources.extras(None).damage).collect();
        let mut report =
            SurveyReport { cluster: sources.cluster.clone(), damage, ..SurveyReport::default() };
        let assigned = sources
            .metadata()
            .shards()
            .filter(|it| *it != META)
            .chain((0..sources.directory.count()).map(ShardId));
        let mut unread: BTreeSet<_> =
            sources.folders.iter().flat_map(StoppedFolder::shards).chain(assigned).collect();
        let (mut survivors, mut scans) = (SurvivingReplicas::default(), BTreeMap::new());
        let mut read = BTreeSet::new();
        while let Some(shard) = unread.pop_first() {
            progress(&format!(
                "reading shards: {} of {}",
                read.len(),
                read.len() + 1 + unread.len()
            ));
            read.insert(shard);
            if let Some((scan, survivor)) = newest(sources, shard, &mut report.damage).await? {
                scans.insert(shard, scan);
                survivors.0.insert(shard, survivor);
            }
            // Only the shards may know of a split whose new shard is in a shared group.
            if unread.is_empty()
                && let Some(known) = survivors.recover(&sources.directory, world::now())
            {
                unread.extend(known.shards().filter(|it| !read.contains(it)));
            }
        }
        for (&shard, scan) in &scans {
            if let ReplicaSource::Folder(_, replica) = &scan.replica
                && survivors.lacks_envelopes(shard)
            {
                // Unreadable records are reported as a mismatch.
                for record in replica.history().map_while(Result::ok) {
                    survivors.rescue(shard, &record);
                }
            }
        }
        let recovery = survivors.recover(&sources.directory, world::now()).ok_or_else(|| {
            CLUSTERS_DIFFER.because(
                "The folders disagree about the splits of the cluster. Leave the older ones out.",
            )
        })?;
        let blobs = BTreeSet::new();
        let mut survey = Self { report, sources, config, progress, recovery, scans, copies, blobs };
        survey.describe(&survivors);
        survey.find_blobs().await?;
        Ok(survey)
    }

    /// The replica whose rows a shard begins with.
    pub(super) fn scan(&self, shard: ShardId) -> Option<&ReplicaScan<'a>> {
        self.scans.get(&self.recovery.source(shard)?)
    }

    fn describe(&mut self, survivors: &SurvivingReplicas) {
        let (metadata, recovery) = (self.sources.metadata(), &self.recovery);
        let stamps = self.sources.folders.iter().filter_map(|it| it.stamp.as_ref());
        let present: BTreeSet<_> = stamps.filter_map(|it| it.number).collect();
        let absent = || metadata.nodes.iter().filter(|it| !present.contains(&it.0.0));
        self.report.absent_nodes = absent().map(|it| it.1.name.clone()).collect();
        for shard in recovery.shards() {
            let members = metadata.members(shard);
            let holders = absent().filter(|(node, _)| {
                self.sources.ledger.is_none() && members.iter().any(|it| it.node == node.0)
            });
            let time = recovery.source(shard).map(|it| survivors.0[&it].time());
            let report = ShardReport {
                shard: shard.0,
                is_missing: recovery.is_lost(shard) || !self.scans.contains_key(&shard),
                source: self.scan(shard).map(|it| it.replica.name()),
                last_write: time.filter(|it| *it > Time(0)),
                bytes: self.scan(shard).map_or(0, |it| it.bytes),
                absent_replicas: holders.map(|it| it.1.name.clone()).collect(),
            };
            self.report.shards.push(report);
        }
        self.report.warnings = recovery.mismatches.iter().map(explain).collect();
        if recovery.at > world::now() + 2 * AHEAD_MAX {
            let warning = "The clock of this machine is behind the last write. Set it first, or the new cluster may \
                           give out ids and fencing tokens that the lost nodes have used.";
            self.report.warnings.push(warning.to_owned());
        }
    }

    async fn find_blobs(&mut self) -> Result<(), Problem> {
        for shard in self.recovery.shards() {
            let mut keys = self.scan(shard).map_or_default(|it| it.blob_keys.clone());
            note_blobs(&mut keys, &self.recovery.additions(shard));
            let takes = self.recovery.filter(shard);
            self.blobs.extend(keys.iter().filter(|it| takes(it)).filter_map(|it| blob_of(it)));
        }
        self.report.blobs = self.blobs.len();
        let sizes = stream::iter(&self.blobs).map(|it| self.copies.size(*it));
        let mut sizes = sizes.buffered(COPIES_AT_ONCE);
        for (done, name) in self.blobs.iter().enumerate() {
            (self.progress)(&format!("looking for blobs: {done} of {}", self.blobs.len()));
            match sizes.try_next().await?.flatten() {
                Some(size) => self.report.blob_bytes += size,
                None => self.report.missing_blobs.push(name.path().to_string()),
            }
        }
        Ok(())
    }
}

/// Reads the newest replica of a shard, or the next one if that is damaged.
async fn newest<'a>(
    sources: &'a RecoverySources,
    shard: ShardId,
    damage: &mut Vec<String>,
) -> Result<Option<(ReplicaScan<'a>, SurvivingReplica)>, Problem> {
    if let Some(fdb) = &sources.ledger {
        let at = fdb.position(shard).await.map_err(|it| unread(shard, it))?;
        return scan(ReplicaSource::Ledger(fdb, shard, at))
            .await
            .map(Some)
            .map_err(|it| unread(shard, it));
    }
    let of_folder = |folder: &'a StoppedFolder| folder.replicas(shard).map(move |it| (folder, it));
    let mut replicas: Vec<_> = sources.folders.iter().flat_map(of_folder).collect();
    replicas.sort_by_cached_key(|(_, (it, is_set_aside))| (Reverse(it.recency()), *is_set_aside));
    for (folder, (replica, is_set_aside)) in replicas {
        let place = format!("Shard {} in {}", shard.0, folder.path.display());
        if replica.epoch().unwrap_or(0) < sources.metadata().home(shard).epoch {
            damage.push(format!(
                "{place} has migrated to another Raft group since, so newer writes are lost."
            ));
        } else if replica.has_gap() {
            damage.push(format!(
                "{place} has rows that are older than its log, so newer writes are lost."
            ));
        } else if is_set_aside {
            // The shard may have moved to another node since, which leaves no log to show a gap.
            damage
                .push(format!("{place} is read from rows that were set aside, which may be old."));
        }
        match scan(ReplicaSource::Folder(folder, Box::new(replica))).await {
            Ok(read) => return Ok(Some(read)),
            Err(error) => damage.push(format!("{place} cannot be read: {error}.")),
        }
    }
    Ok(None)
}

async fn scan(replica: ReplicaSource<'_>) -> io::Result<(ReplicaScan<'_>, SurvivingReplica)> {
    let (rows, log) = replica.read();
    let (mut records, mut survivor) = (rows.chain(log), SurvivingReplica::default());
    let mut scan = ReplicaScan { replica, bytes: 0, blob_keys: BTreeSet::new() };
    while let Some(record) = records.try_next().await? {
        survivor.note(&record);
        note_blobs(&mut scan.blob_keys, &record.writes);
        scan.bytes += record.bytes() as u64;
    }
    Ok((scan, survivor))
}

fn note_blobs(keys: &mut BTreeSet<Vec<u8>>, writes: &[RowWrite]) {
    for RowWrite { key, value } in writes.iter().filter(|it| blob_of(&it.key).is_some()) {
        _ = if value.is_some() { keys.insert(key.to_vec()) } else { keys.remove(&key[..]) };
    }
}

fn explain(mismatch: &LinkMismatch) -> String {
    let LinkMismatch { from: ShardId(from), to: ShardId(to), lost, orphaned } = *mismatch;
    if lost > 0 {
        format!(
            "Shard {to} is behind shard {from}. Batches of messages that it will never get: {lost}."
        )
    } else {
        format!(
            "Shard {from} has lost writes whose messages shard {to} has handled. Batches whose effects stay, and may \
             be repeated: {orphaned}."
        )
    }
}

pub(super) fn unread(shard: ShardId, error: impl Display) -> Problem {
    UNREADABLE.because(format!("Shard {} cannot be read: {error}.", shard.0))
}
