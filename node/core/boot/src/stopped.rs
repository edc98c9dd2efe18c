//! Data folder of a stopped node, opened for a recovery. Nothing in it is written, so it may be mounted read-only.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::fs::{self, File, TryLockError};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{env, io};

use cluster::meta::ClusterMetadata;
use cluster::record::RowWrite;
use cluster::sharing::{SHARED_ABOVE, is_shared};
use cluster::slots::{META, ShardId};
use engine::{EngineError, EngineGroupState};
use engine_fjall::ReadOnlyEngine;
use entity::{Problem, ProblemClass, Release};
pub use raft::stopped::{ReplicaRecency, StoppedReplica};
use wal::disk::DiskFolder;
use wal::{GroupLog, LOST, LogError, WalGroupId};

use crate::assembly::{DataDirError, DataDirIdentity};
use crate::{sealing_keys, world};

/// The folder is missing, unreadable, or holds no cluster data.
pub const UNREADABLE: ProblemClass =
    ProblemClass { status: 422, code: "recover_folder_unreadable" };

const IN_USE: ProblemClass = ProblemClass { status: 409, code: "data_folder_in_use" };

/// The data folder of a stopped node, which cannot start while this value exists.
pub struct StoppedFolder {
    pub path: PathBuf,
    /// `None` if the stamp is damaged.
    pub stamp: Option<DataDirIdentity>,
    /// The cluster as the node knew it; empty if its replica of the meta group is damaged.
    pub metadata: ClusterMetadata,
    pub recency: ReplicaRecency,
    /// Messages on the damage found while opening.
    pub damage: Vec<String>,
    /// Its rows, and those that the node has set aside: damage in one shard makes it give up all of them.
    rows: Vec<StoppedNodeRows>,
    logs: BTreeMap<WalGroupId, GroupLog>,
    _lock: File,
}

struct StoppedNodeRows {
    stored: ReadOnlyEngine,
    is_set_aside: bool,
}

impl StoppedFolder {
    /// Opens the undamaged parts of a folder.
    ///
    /// # Errors
    ///
    /// A node runs on it, or [`UNREADABLE`].
    pub fn open(path: &Path) -> Result<Self, Problem> {
        let (shown, mut damage) = (path.display(), Vec::new());
        let refuse =
            |why: &dyn Display| UNREADABLE.because(format!("{shown} cannot be read: {why}."));
        let lock = File::open(path).map_err(|it| refuse(&it))?;
        lock.try_lock_shared().map_err(|error| match error {
            TryLockError::WouldBlock => {
                IN_USE.because(format!("A node runs on {shown}. Stop it first."))
            }
            TryLockError::Error(error) => refuse(&error),
        })?;
        if !path.join("log").is_dir() && !path.join("rows/keyspaces").is_dir() {
            return Err(refuse(&"it is not the data folder of a node, which has `log` and `rows`"));
        }
        let stamp = match DataDirIdentity::load(path) {
            Ok(Some(stamp)) => Some(stamp),
            Ok(None) | Err(DataDirError::Damaged(_)) => {
                damage.push(format!("The stamp of {shown} is damaged or missing."));
                None
            }
            Err(error) => return Err(refuse(&error)),
        };
        let rows = open_rows(path, &mut damage).map_err(|it| refuse(&it))?;
        let logs = read_log(path, &mut damage).map_err(|it| refuse(&it))?;
        if sealing_keys::salvage(path).is_damaged {
            let file = sealing_keys::FILE;
            damage.push(format!(
                "{shown}/{file} is damaged. Credentials under a former secret may stay locked."
            ));
        }
        let (metadata, recency) = Default::default();
        let mut folder = Self {
            path: path.to_owned(),
            stamp,
            metadata,
            recency,
            damage,
            rows,
            logs,
            _lock: lock,
        };
        let metadata_updates = folder
            .replicas(META)
            .filter_map(|(it, _)| Some((metadata_of(&it).ok()?, it.recency())));
        let newest = metadata_updates.max_by_key(|it| it.1);
        match newest {
            Some(read) => (folder.metadata, folder.recency) = read,
            None => folder.damage.push(format!("The meta group in {shown} cannot be read.")),
        }
        if folder.metadata.release() > Release::NEWEST {
            return Err(refuse(&"a later release has written it; use that program"));
        }
        Ok(folder)
    }

    /// The shards whose dedicated groups it has traces of, without the meta group.
    pub fn shards(&self) -> impl Iterator<Item = ShardId> {
        self.groups().into_iter().filter(|it| *it < SHARED_ABOVE).map(ShardId)
    }

    fn groups(&self) -> BTreeSet<WalGroupId> {
        let of_rows = self.rows.iter().flat_map(|it| it.stored.engine().groups()).map(|it| it.0);
        of_rows.chain(self.logs.keys().copied()).filter(|it| *it != LOST).collect()
    }

    /// The sources of a shard's data, the cheapest first: in each group from each folder of rows, and from the log
    /// alone. Each comes with whether its rows were set aside.
    pub fn replicas(&self, shard: ShardId) -> impl Iterator<Item = (StoppedReplica<'_>, bool)> {
        let groups = self
            .groups()
            .into_iter()
            .filter(move |it| *it == shard.0 || is_shared(*it) && shard != META);
        groups.flat_map(move |group| {
            let engines = self.rows.iter().map(|it| (Some(it.stored.engine()), it.is_set_aside));
            engines.chain([(None, false)]).filter_map(move |(engine, is_set_aside)| {
                let replica = StoppedReplica::open((group, shard), engine, self.logs.get(&group))?;
                // A shard that was never written leaves no trace in a shared group.
                let home = self.metadata.home(shard);
                (replica.epoch().is_some() || (home.group, home.epoch) == (group, 0))
                    .then_some((replica, is_set_aside))
            })
        })
    }

    /// The disks of all nodes that it knows of. They are random, so no two clusters share one.
    pub fn disks(&self) -> BTreeSet<u128> {
        let founders = self.stamp.iter().flat_map(|it| &it.founding).flat_map(|it| &it.founders);
        let stamped = founders.map(|it| &it.disk).chain(self.stamp.iter().map(|it| &it.disk));
        let stamped = stamped.filter_map(|it| u128::from_str_radix(it, 16).ok());
        stamped.chain(self.metadata.nodes.values().map(|it| it.disk)).collect()
    }
}

fn metadata_of(replica: &StoppedReplica<'_>) -> io::Result<ClusterMetadata> {
    let mut rows = BTreeMap::new();
    for record in replica.rows().chain(replica.records()) {
        rows.extend(record?.writes.into_iter().map(|RowWrite { key, value }| (key, value)));
    }
    Ok(ClusterMetadata::read(rows.into_iter().filter_map(|(key, row)| Some((key, row?)))))
}

fn open_rows(folder: &Path, damage: &mut Vec<String>) -> io::Result<Vec<StoppedNodeRows>> {
    let names = fs::read_dir(folder)?.map(|it| it.map(|it| it.file_name()));
    let (mut names, mut engines) = (names.collect::<io::Result<BTreeSet<_>>>()?, Vec::new());
    names.retain(|it| it.to_string_lossy().starts_with("rows.damaged-"));
    names.insert("rows".into());
    for path in names.iter().map(|it| folder.join(it)) {
        let mirror = env::temp_dir().join(format!("roost-recover-{:016x}", world::chance()));
        let mut note = |what| damage.push(format!("{} is damaged: {what}.", path.display()));
        match ReadOnlyEngine::open(&path, mirror) {
            Ok(rows) => {
                for (group, state) in rows.engine().groups() {
                    if let EngineGroupState::Damaged(what) = state {
                        note(format!("{}: {what}", title(group)));
                    }
                }
                engines
                    .push(StoppedNodeRows { stored: rows, is_set_aside: !path.ends_with("rows") });
            }
            Err(EngineError::Unreadable { what }) => note(what),
            Err(EngineError::Failed { what }) => return Err(io::Error::other(what)),
            Err(error) => return Err(io::Error::other(error)),
        }
    }
    Ok(engines)
}

fn read_log(
    folder: &Path,
    damage: &mut Vec<String>,
) -> Result<BTreeMap<WalGroupId, GroupLog>, LogError> {
    let (path, shown) = (folder.join("log"), folder.display());
    let read = path.is_dir().then(|| wal::salvage(Arc::new(DiskFolder::read_only(&path))));
    let (logs, recovered) = read.transpose()?.unwrap_or_default();
    if recovered.segments == 0 {
        damage.push(format!("The log of {shown} is missing, and the newest writes with it."));
    }
    // A last segment without a whole write is not counted.
    let files = fs::read_dir(&path).into_iter().flatten().flatten();
    let segments = files.filter(|it| it.path().extension().is_some_and(|it| it == "log")).count();
    if (recovered.cut_bytes > 0 || segments > recovered.segments) && recovered.damage.is_empty() {
        damage.push(format!(
            "The log of {shown} ends within a write. If the file was cut, all later writes are lost: check the last \
             writes, and copy the folder again. After a power failure such an end is normal."
        ));
    }
    // Damage may leave no trace of the groups that it has destroyed.
    damage
        .extend(recovered.damage.first().map(|it| format!("The log of {shown} is damaged: {it}.")));
    for (group, found) in recovered.damaged {
        let group = title(group);
        damage.push(format!("The log of {group} in {shown} ends at damage: {found}."));
    }
    Ok(logs)
}

fn title(group: WalGroupId) -> String {
    let kind = if is_shared(group) { "group" } else { "shard" };
    if group == META.0 { "the meta group".to_owned() } else { format!("{kind} {group}") }
}
