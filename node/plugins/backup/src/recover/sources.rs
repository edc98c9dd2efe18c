//! Sources of a recovery: the stopped data folders of one cluster, and its ledger if that is `FoundationDB`.

use std::cmp::Reverse;
use std::io;
use std::path::{self, Path, PathBuf};

use boot::secret::ClusterSecret;
use boot::stopped::{StoppedFolder, StoppedReplica, UNREADABLE};
use cluster::backup::LogPosition;
use cluster::meta::ClusterMetadata;
use cluster::meta::backups::RestoreStage;
use cluster::record::{Record, RowWrite};
use cluster::slots::{ShardId, SlotDirectory};
use entity::Problem;
use fdb::Fdb;
use futures::stream::{self, LocalBoxStream, StreamExt};

use crate::capture::BackupExtras;
use crate::problems::{CLUSTERS_DIFFER, SOURCE_AS_TARGET};

/// The surviving data of a cluster.
pub struct RecoverySources {
    pub cluster: String,
    /// The cluster's ledger, which the caller opens if there is a [`RecoverySources::ledger_id`].
    pub ledger: Option<Fdb>,
    /// Sorted with the newest metadata first.
    pub(super) folders: Vec<StoppedFolder>,
    /// The shards, as far as that metadata knows them.
    pub(super) directory: SlotDirectory,
}

/// The place from which a shard is read.
pub(super) enum ReplicaSource<'a> {
    Folder(&'a StoppedFolder, Box<StoppedReplica<'a>>),
    Ledger(&'a Fdb, ShardId, LogPosition),
}

pub(super) type RecordStream<'a> = LocalBoxStream<'a, io::Result<Record>>;

impl RecoverySources {
    /// Opens and locks data folders for reading: no node can start on them until this is dropped. Fails if one is in
    /// use, or if they belong to different clusters.
    pub fn open(paths: &[PathBuf]) -> Result<Self, Problem> {
        let mut folders =
            paths.iter().map(|it| StoppedFolder::open(it)).collect::<Result<Vec<_>, _>>()?;
        folders.sort_by_key(|it| Reverse(it.recency));
        let unknown = || {
            UNREADABLE.because("No folder says which shards the cluster has. Add another one, or restore a backup.")
        };
        let newest = folders.first().ok_or_else(unknown)?;
        let (metadata, shown) = (&newest.metadata, newest.path.display());
        if let Some(other) = folders[1..].iter().find(|it| it.disks().is_disjoint(&newest.disks()))
        {
            return Err(CLUSTERS_DIFFER.because(format!(
                "{shown} and {} know no node in common, so they are of different clusters. Name the folders of one.",
                other.path.display()
            )));
        }
        if metadata.restore != RestoreStage::Done {
            let why =
                format!("{shown} is of a restore that has not ended. Restore its backup again.");
            return Err(UNREADABLE.because(why));
        }
        let of_metadata =
            metadata.directory().map(|it| (metadata.cluster.name.clone(), (*it).clone()));
        let of_founder = folders.iter().filter_map(|it| it.stamp.as_ref()).find_map(|stamp| {
            Some((stamp.cluster.clone(), SlotDirectory::even(stamp.founding.as_ref()?.shards)))
        });
        let (cluster, directory) = of_metadata.or(of_founder).ok_or_else(unknown)?;
        Ok(Self { cluster, ledger: None, folders, directory })
    }

    /// The id of the cluster in `FoundationDB`, if its rows are there.
    pub fn ledger_id(&self) -> Option<&str> {
        self.folders.iter().find_map(|it| it.stamp.as_ref()?.foundationdb.as_deref())
    }

    /// Whether the cluster was founded with safe defaults.
    pub fn is_founded_safe(&self) -> bool {
        self.folders.iter().filter_map(|it| it.stamp.as_ref()).any(|it| it.is_founded_safe)
    }

    /// Checks that a folder that is to be written lies outside of the sources. It need not exist.
    pub fn check_outside(&self, written: &Path) -> Result<(), Problem> {
        let absolute = path::absolute(written).unwrap_or_else(|_| written.to_owned());
        let existing = absolute.ancestors().find_map(|it| it.canonicalize().ok());
        let mut sources = self.folders.iter().filter_map(|it| it.path.canonicalize().ok());
        let source = existing.and_then(|existing| sources.find(|it| existing.starts_with(it)));
        source.map_or(Ok(()), |it| {
            Err(SOURCE_AS_TARGET.because(format!(
                "Writing to {} would change the source {}. Name another folder.",
                written.display(),
                it.display()
            )))
        })
    }

    pub(super) fn metadata(&self) -> &ClusterMetadata {
        &self.folders[0].metadata
    }

    /// The contents of the folders besides rows and blobs.
    pub(super) fn extras(&self, secret: Option<&ClusterSecret>) -> BackupExtras {
        let folders: Vec<_> = self.folders.iter().map(|it| it.path.clone()).collect();
        BackupExtras::of(self.metadata(), &folders, secret).with_audit_log(&folders)
    }
}

impl<'a> ReplicaSource<'a> {
    /// The snapshot's rows, and the log records after them.
    pub(super) fn read(&self) -> (RecordStream<'a>, RecordStream<'a>) {
        match *self {
            Self::Folder(_, ref it) => {
                (stream::iter(it.rows()).boxed_local(), stream::iter(it.records()).boxed_local())
            }
            Self::Ledger(fdb, shard, at) => {
                let pages = stream::try_unfold(Vec::new(), move |from| page(fdb, shard, at, from));
                (pages.boxed_local(), stream::empty().boxed_local())
            }
        }
    }

    pub(super) fn name(&self) -> String {
        match self {
            Self::Folder(folder, _) => folder.path.display().to_string(),
            Self::Ledger(..) => "FoundationDB".to_owned(),
        }
    }
}

/// The rows of a shard from a key on, and the next key. Pages are of one moment only if the shard stays `at` its position.
async fn page(
    fdb: &Fdb,
    shard: ShardId,
    at: LogPosition,
    from: Vec<u8>,
) -> io::Result<Option<(Record, Vec<u8>)>> {
    let failed = |error: fdb::port::FdbErrorCode| io::Error::other(error.to_string());
    let rows = fdb.rows_from(shard, from).await.map_err(failed)?;
    let Some(next) = rows.last().map(|(last, _)| [&last[..], &[0]].concat()) else {
        let is_still = fdb.position(shard).await.map_err(failed)? == at;
        let changed = || io::Error::other("a node still writes to it; stop all old nodes");
        return is_still.then_some(None).ok_or_else(changed);
    };
    let writes = rows.into_iter().map(|(key, row)| RowWrite { key, value: Some(row) }).collect();
    Ok(Some((Record { fence: at.fence, time: at.time, writes }, next)))
}
