//! State of a synchronized folder, in its subfolder `.roost`.
//!
//! It may be older than the files: then both sides are found equal, or a conflicted copy is made. It is never newer.

use std::collections::BTreeMap;
use std::fs::{self, File, Metadata};
use std::io::{self, Write};
use std::os::unix::fs::{DirBuilderExt, MetadataExt};
use std::path::{Path, PathBuf};

use drive::drive::api::{BlockHash, ChangeCursor, DrivePath, content_of};
use drive::drive::reconcile::{Base, Tree};
use entity::Id;
use serde::{Deserialize, Serialize};

use crate::SyncError;
use crate::error::at;
use crate::scan::since_1970;

/// The name of the subfolder. It is never synchronized, at any depth.
pub(crate) const FOLDER: &str = ".roost";

const FILE: &str = "state.json";

#[derive(Debug, Default, Deserialize, Serialize)]
pub(crate) struct State {
    /// The account and the path that the folder belongs to.
    pub(crate) owner: String,
    pub(crate) root: DrivePath,
    /// The entry at that path.
    pub(crate) root_entry: Option<Id>,
    /// [`StateFolder::home`]
    pub(crate) home: String,
    /// [`Remote::epoch`](crate::remote::Remote::epoch) of `remote` and `base`.
    pub(crate) epoch: u64,
    /// How far `remote` is.
    pub(crate) cursor: Option<ChangeCursor>,
    /// The tree of the drive.
    pub(crate) remote: Tree,
    pub(crate) base: Base,
    /// The blocks of local files, by inode.
    pub(crate) hashed: BTreeMap<u64, Hashed>,
}

/// What a local file held.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub(crate) struct Hashed {
    pub(crate) stamp: Stamp,
    pub(crate) content: BlockHash,
    /// With their sizes.
    pub(crate) blocks: Vec<(BlockHash, u64)>,
}

/// What changes with every write to a file. Times are only compared for equality, so wrong clocks do no harm.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub(crate) struct Stamp {
    pub(crate) inode: u64,
    pub(crate) size: u64,
    modified: (i64, i64),
    pub(crate) changed: (i64, i64),
}

impl Stamp {
    pub(crate) fn of(it: &Metadata) -> Self {
        let (modified, changed) = ((it.mtime(), it.mtime_nsec()), (it.ctime(), it.ctime_nsec()));
        Self { inode: it.ino(), size: it.len(), modified, changed }
    }

    /// That of a path; none if nothing is there.
    pub(crate) fn at(path: &Path) -> Result<Option<Self>, SyncError> {
        match fs::symlink_metadata(path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            found => found.map(|it| Some(Self::of(&it))).map_err(at(path)),
        }
    }
}

impl Hashed {
    /// The content hash that its blocks make, and their lists.
    pub(crate) fn tree(&self) -> (BlockHash, Vec<Vec<BlockHash>>) {
        content_of(&self.blocks.iter().map(|it| it.0).collect::<Vec<_>>())
    }

    /// Its blocks, each with its offset and its size.
    pub(crate) fn places(&self) -> impl Iterator<Item = (BlockHash, u64, u64)> {
        self.blocks
            .iter()
            .scan(0, |at, &(hash, size)| Some((hash, std::mem::replace(at, *at + size), size)))
    }
}

/// The subfolder, which no other process uses meanwhile.
#[derive(Debug)]
pub(crate) struct StateFolder {
    path: PathBuf,
    lock: File,
}

impl StateFolder {
    pub(crate) fn open(folder: &Path) -> Result<(Self, Option<State>), SyncError> {
        fs::read_dir(folder).map_err(at(folder))?;
        let path = folder.join(FOLDER);
        fs::DirBuilder::new()
            .recursive(true)
            .mode(0o700)
            .create(path.join("partial"))
            .map_err(at(&path))?;
        let lock = File::create(path.join("lock")).map_err(at(&path))?;
        let busy = |error| {
            SyncError::Setup(format!(
                "{} is in use by another `roost sync`: {error}",
                folder.display()
            ))
        };
        lock.try_lock().map_err(busy)?;
        let file = path.join(FILE);
        let damaged = |error| {
            SyncError::Setup(format!(
                "{} is damaged: {error}. Delete it; no file is lost",
                file.display()
            ))
        };
        let state = match fs::read(&file) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => None,
            bytes => Some(serde_json::from_slice(&bytes.map_err(at(&file))?).map_err(damaged)?),
        };
        Ok((Self { path, lock }, state))
    }

    /// Refuses a folder that was moved, replaced or unmounted: all its files would seem deleted.
    pub(crate) fn check(&self) -> Result<(), SyncError> {
        let own = Stamp::of(&self.lock.metadata().map_err(at(&self.path))?).inode;
        let is_there = Stamp::at(&self.path.join("lock"))?.is_some_and(|it| it.inode == own);
        is_there
            .then_some(())
            .ok_or_else(|| SyncError::Setup(format!("{} is gone", self.path.display())))
    }

    /// When it and its folder were created, which a move keeps and a copy does not; its path where that is not known.
    pub(crate) fn home(&self) -> Result<String, SyncError> {
        let created = |it: &Path| fs::metadata(it)?.created().map(since_1970);
        let path = fs::canonicalize(&self.path).map_err(at(&self.path))?;
        let times =
            created(&self.path).and_then(|own| Ok([own, created(&self.path.with_file_name("."))?]));
        Ok(times.map_or_else(|_unsupported| path.display().to_string(), |it| format!("{it:?}")))
    }

    /// Where downloads are until they are whole.
    pub(crate) fn partial(&self) -> PathBuf {
        self.path.join("partial")
    }

    pub(crate) fn save(&self, state: &State) -> Result<(), SyncError> {
        let (new, bytes) =
            (self.path.join("state.new"), serde_json::to_vec(state).expect("it is plain data"));
        let mut file = File::create(&new).map_err(at(&new))?;
        let written = file.write_all(&bytes).and_then(|()| file.sync_all());
        written.and_then(|()| fs::rename(&new, self.path.join(FILE))).map_err(at(&new))
    }
}
