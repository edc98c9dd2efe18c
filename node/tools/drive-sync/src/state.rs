//! State of a synchronized folder, in its subfolder `.roost`.
//!
//! It may be older than the files: then both sides are found equal, or a conflicted copy is made. It is never newer.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File, Metadata, TryLockError};
use std::io::{self, BufRead, BufReader, BufWriter, Read, Write};
use std::os::unix::fs::{DirBuilderExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::time::Duration;

use drive::drive::api::{
    BlockHash, BlockHasher, ChangeCursor, DrivePath, RevisionId, ShareKey, content_of,
};
use drive::drive::reconcile::{Base, Scope, Tree};
use entity::Id;
use rustix::fs::{FallocateFlags, fallocate, fstatvfs};
use serde::{Deserialize, Serialize};

use crate::discard::DiscardedFile;
use crate::error::at;
use crate::journal::SyncJournal;
use crate::scan::{identity, since_1970};
use crate::settled::SettledTree;
use crate::status::{load, store};
use crate::{SyncError, SyncOptions};

/// The name of the subfolder. It is never synchronized, at any depth.
pub(crate) const FOLDER: &str = ".roost";

/// The state as one line of JSON, and its hash as a second line, which older files lack. The journal follows.
const FILE: &str = "state.json";

/// Path and share once more, so that a folder whose state is lost is not merged with another tree.
const TARGET_FILE: &str = "target.json";

/// Room beyond the size of the state that is reserved for its growth and for the status, in bytes.
const RESERVE_BYTES: u64 = 128 << 10;

/// Bytes of the state that are read or written at once. All of it takes about a kilobyte for each file.
const BUFFER_BYTES: usize = 256 << 10;

#[derive(Debug, Default, Deserialize, Serialize)]
pub(crate) struct SyncState {
    /// The account and the path that the folder belongs to.
    pub(crate) owner: String,
    pub(crate) root: DrivePath,
    /// The shared folder in which that path begins, if it is not one of the account's own drive.
    pub(crate) share: Option<ShareKey>,
    /// The entry at that path.
    pub(crate) root_entry: Option<Id>,
    /// [`StateFolder::home`]
    pub(crate) home: String,
    /// [`StateFolder::identity`]
    pub(crate) home_id: Option<Id>,
    /// How far `remote` is.
    pub(crate) cursor: Option<ChangeCursor>,
    /// The cursor on which the base rests, if `cursor` does not continue it.
    pub(crate) unproved: Option<ChangeCursor>,
    /// The revisions that were agreed on since the last pull, each with the cursor behind it if the drive has told that.
    #[serde(default)]
    pub(crate) uploaded: Vec<(RevisionId, Option<ChangeCursor>)>,
    /// Whether `remote` has modes, and says what is shared. An older copy lacks both, and is listed again.
    #[serde(default, rename = "is_finalized")]
    pub(crate) has_modes: bool,
    /// The tree of the drive.
    pub(crate) remote: Tree,
    pub(crate) base: Base,
    /// The blocks of local files, by inode.
    pub(crate) hashed: BTreeMap<u64, HashedFile>,
    #[serde(default)]
    pub(crate) remembered: ScanCache,
    /// The keys of the deletions that wait for a confirmation.
    #[serde(default)]
    pub(crate) held_deletes: BTreeSet<String>,
    #[serde(default)]
    pub(crate) discarded: Vec<DiscardedFile>,
    /// The identity of each mark, by that of its folder.
    #[serde(default)]
    pub(crate) marks: BTreeMap<Id, Id>,
    pub(crate) settled: Option<SettledTree>,
    #[serde(skip)]
    pub(crate) journal: SyncJournal,
}

/// What a scan passes on to the next. Keys are the identity of a folder and a name in it, so they outlast a move of the folder.
#[derive(Debug, Default, Deserialize, Serialize)]
pub(crate) struct ScanCache {
    /// What version 0.4 had ignored, with a path and the pattern. It stays so until the user accepts the present patterns.
    pub(crate) ignored: BTreeMap<String, (DrivePath, String)>,
    /// Likewise what it had kept out after another device had removed the pattern.
    #[serde(default)]
    pub(crate) pinned: BTreeMap<String, String>,
    /// Where other file systems are mounted.
    pub(crate) mounts: BTreeSet<String>,
}

/// What a local file held.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub(crate) struct HashedFile {
    pub(crate) stamp: FileStamp,
    pub(crate) content: BlockHash,
    /// With their sizes.
    pub(crate) blocks: Vec<(BlockHash, u64)>,
}

/// What changes with every write to a file. Times are only compared for equality, so wrong clocks do no harm.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub(crate) struct FileStamp {
    pub(crate) inode: u64,
    pub(crate) size: u64,
    modified: (i64, i64),
    pub(crate) changed: (i64, i64),
}

impl SyncState {
    /// The saved state of a folder, if it has one. It takes no lock.
    pub(crate) fn read(folder: &Path) -> Result<Option<Self>, SyncError> {
        let file = folder.join(FOLDER).join(FILE);
        let damaged = |why| {
            SyncError::Setup(format!(
                "state_damaged: {} is damaged: {why}. Delete it; no file is lost",
                file.display()
            ))
        };
        // The added line break shows a record that was torn after its first byte.
        let lines = |it: File| -> io::Result<Vec<_>> {
            BufReader::with_capacity(BUFFER_BYTES, it.chain(&b"\n"[..])).split(b'\n').collect()
        };
        match File::open(&file).and_then(lines) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            lines => Self::decode(&lines.map_err(at(&file))?).map(Some).map_err(damaged),
        }
    }
}

impl ScanCache {
    /// The pattern by which version 0.4 kept a place out.
    pub(crate) fn pattern_at(&self, place: &str) -> Option<&str> {
        self.ignored.get(place).map(|it| &it.1).or(self.pinned.get(place)).map(String::as_str)
    }
}

impl FileStamp {
    pub(crate) fn of(it: &Metadata) -> Self {
        let (modified, changed) = ((it.mtime(), it.mtime_nsec()), (it.ctime(), it.ctime_nsec()));
        Self { inode: it.ino(), size: it.len(), modified, changed }
    }

    /// When the file or its inode was last changed, since 1970.
    pub(crate) fn changed_at(self) -> Duration {
        let (seconds, nanos) = self.changed;
        Duration::from_secs(seconds.unsigned_abs()) + Duration::from_nanos(nanos.unsigned_abs())
    }

    /// Whether size and time are those of another stamp. A rename keeps them.
    pub(crate) fn has_data_of(self, other: Self) -> bool {
        (self.size, self.modified) == (other.size, other.modified)
    }

    /// That of a path; none if nothing is there.
    pub(crate) fn at(path: &Path) -> Result<Option<Self>, SyncError> {
        match fs::symlink_metadata(path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            found => found.map(|it| Some(Self::of(&it))).map_err(at(path)),
        }
    }
}

impl HashedFile {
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
    pub(crate) fn open(folder: &Path) -> Result<(Self, Option<SyncState>), SyncError> {
        fs::read_dir(folder).map_err(at(folder))?;
        let path = folder.join(FOLDER);
        fs::DirBuilder::new()
            .recursive(true)
            .mode(0o700)
            .create(path.join("partial"))
            .map_err(at(&path))?;
        let lock = File::create(path.join("lock")).map_err(at(&path))?;
        lock.try_lock().map_err(|it| match it {
            TryLockError::WouldBlock => SyncError::Busy(folder.to_owned()),
            TryLockError::Error(error) => at(&path)(error),
        })?;
        Ok((Self { path, lock }, SyncState::read(folder)?))
    }

    /// The state of a folder that has none yet, or has lost it.
    pub(crate) fn first_state(
        &self,
        owner: &str,
        options: &SyncOptions,
    ) -> Result<SyncState, SyncError> {
        let file = self.path.join(TARGET_FILE);
        let (root, share) = if options.path.is_none() && options.share.is_none() && file.exists() {
            let why = format!(
                "state_damaged: {} is damaged; give --path or --share as at first",
                file.display()
            );
            load(&file).ok_or(SyncError::Setup(why))?
        } else {
            (options.path.clone().unwrap_or_default(), options.share)
        };
        Ok(SyncState { owner: owner.to_owned(), root, share, ..SyncState::default() })
    }

    pub(crate) fn note_target(&self, state: &SyncState) -> Result<(), SyncError> {
        let (file, target) = (self.path.join(TARGET_FILE), (state.root.clone(), state.share));
        if load(&file).as_ref() == Some(&target) { Ok(()) } else { store(&file, &target) }
    }

    /// Refuses a folder that was moved, replaced or unmounted: all its files would seem deleted.
    pub(crate) fn check(&self) -> Result<(), SyncError> {
        let own = FileStamp::of(&self.lock.metadata().map_err(at(&self.path))?).inode;
        let is_there = FileStamp::at(&self.path.join("lock"))?.is_some_and(|it| it.inode == own);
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

    /// Its identity. If that changes, the file system has numbered its files anew.
    pub(crate) fn identity(&self) -> Result<Id, SyncError> {
        fs::metadata(&self.path).map(|it| identity(&it)).map_err(at(&self.path))
    }

    /// Where downloads are until they are whole.
    pub(crate) fn partial(&self) -> PathBuf {
        self.path.join("partial")
    }

    /// Reserves room for saving the state while the disk has plenty, and frees it when the disk is full.
    pub(crate) fn keep_room(&self) {
        let size = |it: &Path| fs::metadata(it).map_or(0, |it| it.len());
        let (file, wanted) =
            (self.path.join("reserve"), size(&self.path.join(FILE)) + RESERVE_BYTES);
        let free = fstatvfs(&self.lock).map_or(0, |it| it.f_bavail.saturating_mul(it.f_frsize));
        // Not every file system can reserve room. A save that lacks it reports that itself.
        if free < wanted {
            fs::remove_file(file).ok();
        } else if free > 3 * wanted
            && size(&file) + RESERVE_BYTES / 2 < wanted
            && let Ok(file) = File::create(file)
        {
            fallocate(file, FallocateFlags::empty(), 0, wanted).ok();
        }
    }

    /// Saves a state that has changed only within a scope.
    pub(crate) fn save(&self, state: &mut SyncState, scope: &Scope) -> Result<(), SyncError> {
        let appended = state.append(scope, &self.path.join(FILE));
        state.journal.room_bytes = appended.map_or_else(|| self.rewrite(state), Ok)?;
        state.journal.discarded_count = state.discarded.len();
        Ok(())
    }

    /// Writes the whole state, and yields its size in bytes.
    fn rewrite(&self, state: &SyncState) -> Result<u64, SyncError> {
        let new = self.path.join("state.new");
        let file = File::create(&new).map_err(at(&new))?;
        match encode(state, &file).and_then(|()| file.sync_all()) {
            Ok(()) => fs::rename(&new, self.path.join(FILE)),
            // The disk may be full.
            Err(error) => fs::remove_file(&new).and(Err(error)),
        }
        .and_then(|()| Ok(file.metadata()?.len()))
        .map_err(at(&new))
    }
}

/// A file, with the hash of what was written to it.
struct HashingWriter<'a> {
    file: &'a File,
    hasher: BlockHasher,
}

impl Write for HashingWriter<'_> {
    fn write(&mut self, buf: &[u8]) -> io::Result<usize> {
        let written = self.file.write(buf)?;
        self.hasher.update(&buf[..written]);
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

fn encode(state: &SyncState, mut file: &File) -> io::Result<()> {
    let hashing = HashingWriter { file, hasher: BlockHasher::default() };
    let mut buffered = BufWriter::with_capacity(BUFFER_BYTES, hashing);
    serde_json::to_writer(&mut buffered, state)?;
    buffered.flush()?;
    write!(file, "\n{}", buffered.get_ref().hasher.finish())
}
