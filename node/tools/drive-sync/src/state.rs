//! State of a synchronized folder in its subfolder `.roost`: the base, its journal, and the outcome of the last run.
//!
//! It may be older than the files: then both sides are found equal, or a conflicted copy is made. It is never newer.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsStr;
use std::fs::{self, File, Metadata, TryLockError};
use std::io::{self, BufRead, BufReader, BufWriter, Read, Write};
use std::mem::take;
use std::os::unix::fs::{DirBuilderExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::thread;
use std::time::Duration;

use boot::world;
use drive::drive::api::{
    BlockHash, BlockHasher, ChangeCursor, DrivePath, RevisionId, ShareKey, content_of,
};
use drive::drive::reconcile::{SyncBaseline, SyncItem, SyncScope, SyncTree, subtree};
use entity::{Id, Time};
use rustix::fs::{FallocateFlags, fallocate, fstatvfs};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::error::at;
use crate::patterns::{ADVICE, GIT};
use crate::scan::{LocalScan, entries_of, identity, since_1970};
use crate::trash::DiscardedFile;
use crate::{SyncError, SyncOptions, SyncSummary, SyncedFolder};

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
    /// The cursor up to which `remote` is current.
    pub(crate) cursor: Option<ChangeCursor>,
    /// The cursor on which the base rests, if `cursor` does not continue it.
    pub(crate) unproved: Option<ChangeCursor>,
    /// The revisions that were agreed on since the last pull, each with the cursor behind it if the drive has reported
    /// that.
    #[serde(default)]
    pub(crate) uploaded: Vec<(RevisionId, Option<ChangeCursor>)>,
    /// Whether `remote` has modes, and says what is shared. An older copy lacks both, and is listed again.
    #[serde(default, rename = "is_finalized")]
    pub(crate) has_modes: bool,
    /// The tree of the drive.
    pub(crate) remote: SyncTree,
    pub(crate) base: SyncBaseline,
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

/// State that one scan caches for the next. Keys are the identity of a folder and a name in it, so they outlast a move
/// of the folder.
#[derive(Debug, Default, Deserialize, Serialize)]
pub(crate) struct ScanCache {
    /// The entries that version 0.4 had ignored, with a path and the pattern. They stay ignored until the user accepts
    /// the present patterns.
    pub(crate) ignored: BTreeMap<String, (DrivePath, String)>,
    /// The entries that version 0.4 had kept out after another device had removed their pattern.
    #[serde(default)]
    pub(crate) pinned: BTreeMap<String, String>,
    /// Where other file systems are mounted.
    pub(crate) mounts: BTreeSet<String>,
}

/// The content of a local file when it was read.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub(crate) struct HashedFile {
    pub(crate) stamp: FileStamp,
    pub(crate) content: BlockHash,
    /// The hash and size of each block.
    pub(crate) blocks: Vec<(BlockHash, u64)>,
}

/// Metadata that changes with every write to a file. Times are only compared for equality, so wrong clocks do no harm.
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

    /// The stamp of a path; none if it does not exist.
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

    /// The identity of the subfolder. If it changes, the file system has renumbered its files.
    pub(crate) fn identity(&self) -> Result<Id, SyncError> {
        fs::metadata(&self.path).map(|it| identity(&it)).map_err(at(&self.path))
    }

    /// The folder of incomplete downloads.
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
    pub(crate) fn save(&self, state: &mut SyncState, scope: &SyncScope) -> Result<(), SyncError> {
        let appended = state.append(scope, &self.path.join(FILE));
        state.journal.room_bytes = appended.map_or_else(|| self.rewrite(state), Ok)?;
        state.journal.discarded_count = state.discarded.len();
        Ok(())
    }

    /// Writes the whole state, and returns its size in bytes.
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

// Journal of the state. A scoped pass appends the part that it may have changed to the state's file, as a line of JSON and
// a line with its hash. A kill may tear the last record, which leaves the state as it was before.

/// The position of the journal, for its next record.
#[derive(Debug, Default)]
pub(crate) struct SyncJournal {
    /// How much may be appended before the file is written anew: at first the size of the state, and nothing after a torn record.
    pub(crate) room_bytes: u64,
    /// How many of the discarded files are saved.
    pub(crate) discarded_count: usize,
}

#[derive(Deserialize, Serialize)]
struct SyncJournalRecord {
    scope: SyncScope,
    remote: SyncTree,
    base: SyncBaseline,
    hashed: Vec<HashedFile>,
    cursor: Option<ChangeCursor>,
    uploaded: Vec<(RevisionId, Option<ChangeCursor>)>,
    held_deletes: BTreeSet<String>,
    discarded: Vec<DiscardedFile>,
}

impl SyncState {
    /// Appends a record, and returns the room that is left. If it returns none, the whole state has to be written.
    pub(crate) fn append(&mut self, scope: &SyncScope, file: &Path) -> Option<u64> {
        let SyncJournal { room_bytes, discarded_count } = take(&mut self.journal);
        if scope.is_whole() {
            return None;
        }
        let mut base = self.base.part(scope);
        let ids = base.local_ids().filter_map(|it| *it.1);
        let inodes = ids.filter_map(|it| u64::try_from(it.0 & u128::from(u64::MAX)).ok());
        let hashed = inodes.filter_map(|it| self.hashed.get(&it)).cloned().collect();
        let record = SyncJournalRecord {
            scope: scope.clone(),
            remote: scope.part(&self.remote),
            base,
            hashed,
            cursor: self.cursor,
            uploaded: self.uploaded.clone(),
            held_deletes: self.held_deletes.clone(),
            discarded: self.discarded[discarded_count..].to_vec(),
        };
        let json = serde_json::to_string(&record).ok()?;
        let lines = format!("\n{json}\n{}", BlockHash::of(json.as_bytes()));
        let left = room_bytes.checked_sub(lines.len() as u64)?;
        let mut file = File::options().append(true).open(file).ok()?;
        file.write_all(lines.as_bytes()).and_then(|()| file.sync_data()).ok()?;
        Some(left)
    }

    /// Reads the lines of the state's file, or says how they are damaged.
    pub(crate) fn decode(lines: &[Vec<u8>]) -> Result<Self, String> {
        const WRONG: &str = "it does not have its hash";
        let mut pairs = lines.chunks(2);
        let first = pairs.next().ok_or("it is empty")?;
        let has_hash = first.get(1).is_some_and(|it| !it.is_empty());
        if has_hash && !is_intact(first) {
            return Err(WRONG.to_owned());
        }
        let mut state: Self = serde_json::from_slice(&first[0]).map_err(|it| it.to_string())?;
        let mut room = if has_hash { first[0].len() } else { 0 };
        while let Some(pair) = pairs.next() {
            if is_intact(pair) {
                state.replay(serde_json::from_slice(&pair[0]).map_err(|it| it.to_string())?);
                room = room.saturating_sub(pair[0].len());
            } else if pairs.next().is_some() {
                return Err(WRONG.to_owned());
            } else {
                room = 0;
            }
        }
        state.journal.room_bytes = room as u64;
        Ok(state)
    }

    fn replay(&mut self, record: SyncJournalRecord) {
        record.scope.replace(&mut self.remote, record.remote);
        self.base.replace(&record.scope, record.base);
        self.hashed.extend(record.hashed.into_iter().map(|it| (it.stamp.inode, it)));
        (self.cursor, self.uploaded) = (record.cursor, record.uploaded);
        (self.held_deletes, self.settled) = (record.held_deletes, None);
        self.discarded.extend(record.discarded);
    }
}

fn is_intact(pair: &[Vec<u8>]) -> bool {
    matches!(pair, [json, hash] if *hash == BlockHash::of(json).to_string().into_bytes())
}

// Marks of shared folders on file systems without times of creation, such as NFS 3.
//
// There a new folder may get the inode of a deleted one, and nothing in its metadata distinguishes them. So a shared
// folder gets an empty file `.roost`, which is deleted with it.

/// Marks the shared folders, and makes those that are in doubt count as deleted. Says whether the marks have changed.
pub(crate) fn check_marks(scan: &LocalScan, state: &mut SyncState) -> bool {
    if !scan.has_reused_ids {
        return false;
    }
    let folders = scan.tree.iter().filter(|it| needs_mark(it.1));
    let folders: BTreeMap<_, _> = folders.filter_map(|it| Some((it.1.id?, it))).collect();
    let keys: BTreeMap<_, _> = state.base.local_ids().map(|it| (*it.1, it.0.clone())).collect();
    let before = take(&mut state.marks);
    for (key, agreed) in state.base.shared_local_ids(&state.remote) {
        let Some(id) = *agreed else { continue };
        let Some(&(at, folder)) = folders.get(&id) else {
            state.marks.extend(before.get_key_value(&id));
            continue;
        };
        // Until a folder has its mark, one of its files has to vouch for it.
        let vouches = |(below, own): (&String, &SyncItem)| {
            let theirs = state.remote.get(&[key.as_str(), &below[at.len()..]].concat());
            keys.get(&own.id).is_some_and(|it| subtree(key).contains(it))
                || theirs.is_some_and(|it| it.size > 0 && it.content == own.content)
        };
        let mut files = scan.tree.range(subtree(at)).filter(|it| it.1.is_file()).peekable();
        let is_same = match before.get(&id) {
            Some(mark) => scan.excluded.covers(at) || mark_of(folder, scan) == Some(*mark),
            None => files.peek().is_none() || files.any(vouches),
        };
        if is_same {
            let create = || {
                // A folder that cannot be written stays without a mark.
                File::create_new(scan.file(&folder.path).join(FOLDER))
                    .and_then(|it| it.sync_all())
                    .ok();
                mark_of(folder, scan)
            };
            state.marks.extend(before.get(&id).copied().or_else(create).map(|it| (id, it)));
        } else {
            // No file has the inode 0.
            *agreed = Some(Id(0));
        }
    }
    state.marks != before
}

/// Whether a local item has its mark, or needs none.
pub(crate) fn is_marked(item: &SyncItem, scan: &LocalScan, state: &SyncState) -> bool {
    let known = item.id.and_then(|it| state.marks.get(&it));
    !needs_mark(item) || known.is_some_and(|it| mark_of(item, scan) == Some(*it))
}

fn needs_mark(item: &SyncItem) -> bool {
    item.is_id_reused && !item.is_file()
}

fn mark_of(folder: &SyncItem, scan: &LocalScan) -> Option<Id> {
    fs::symlink_metadata(scan.file(&folder.path).join(FOLDER)).ok().as_ref().map(identity)
}

// Outcome of the last run, kept in `.roost` for `--status`, which needs neither the network nor the folder's lock.

/// The outcome of the last run.
const STATUS: &str = "status.json";

/// Locked by a process that synchronizes. A probe of the folder's own lock could keep one from starting.
const RUNNING: &str = "running";

/// Most entries of one folder that get a line each if they fail for the same reason.
const REPEATS_MAX: usize = 10;

/// The outcome of a run.
#[derive(Default, Deserialize, Serialize)]
pub(crate) struct SyncStatus {
    /// When the last complete run ended.
    pub(crate) ended_at: Option<Time>,
    /// A line for each conflicted copy, and for what this run has left out.
    pub(crate) notes: Vec<String>,
    pub(crate) has_held_deletes: bool,
    /// Whether anything is left out until the user accepts changed patterns.
    #[serde(default)]
    pub(crate) has_changed_patterns: bool,
    /// Why a later run has stopped.
    pub(crate) error: Option<String>,
}

/// The user's confirmation to a running `--watch`, passed by a file in `.roost`.
#[derive(Clone, Copy)]
pub(crate) enum WatchConfirmation {
    Deletes,
    Patterns,
}

/// The files by which other processes learn of the runs in a folder.
pub(crate) struct StatusFiles(PathBuf);

impl SyncStatus {
    pub(crate) fn of(summary: &SyncSummary) -> Self {
        let conflicts = summary.conflicts.iter().map(|it| format!("conflict: {it}"));
        let skipped = summary.skipped.iter().map(|(it, why)| format!("skipped: {it}: {why}"));
        let failed = failures(&summary.failed);
        Self {
            ended_at: Some(world::now()),
            notes: conflicts.chain(skipped).chain(failed).collect(),
            has_held_deletes: summary.has_held_deletes,
            has_changed_patterns: summary.has_changed_patterns(),
            error: None,
        }
    }
}

impl SyncSummary {
    pub(crate) fn has_changed_patterns(&self) -> bool {
        self.skipped.values().chain(self.failed.values()).any(|it| it.ends_with(ADVICE))
    }
}

impl StatusFiles {
    /// Refuses a folder that has never been synchronized.
    pub(crate) fn of(folder: &Path) -> Result<Self, SyncError> {
        let (path, shown) = (folder.join(FOLDER), folder.display());
        if !fs::exists(&path).map_err(at(&path))? {
            let why =
                format!("folder_unknown: {shown} is no synchronized folder, or is not mounted");
            return Err(SyncError::Setup(why));
        }
        Ok(Self(path))
    }

    /// Shows this process as running, until the file is closed.
    pub(crate) fn announce(&self) -> Result<File, SyncError> {
        let path = self.0.join(RUNNING);
        File::create(&path).and_then(|it| it.lock().map(|()| it)).map_err(at(&path))
    }

    pub(crate) fn read(&self) -> SyncStatus {
        load(&self.0.join(STATUS)).unwrap_or_default()
    }

    pub(crate) fn write(&self, status: &SyncStatus) -> Result<(), SyncError> {
        // On a full disk no status is better than an old one.
        let path = self.0.join(STATUS);
        store(&path, status).inspect_err(|_| drop(fs::remove_file(&path)))
    }

    fn is_running(&self) -> bool {
        let probe = File::open(self.0.join(RUNNING)).map(|it| it.try_lock_shared());
        matches!(probe, Ok(Err(TryLockError::WouldBlock)))
    }

    /// The output of `--status --json`.
    pub(crate) fn json(&self) -> serde_json::Value {
        let mut status = serde_json::json!(self.read());
        status["is_running"] = self.is_running().into();
        status
    }

    /// The lines of `--status`.
    pub(crate) fn describe(&self) -> Vec<String> {
        let SyncStatus { ended_at, mut notes, error, .. } = self.read();
        let process = if self.is_running() { "is running" } else { "is not running" };
        let is_root = |it: &String| it.starts_with("skipped: /: ") || it.starts_with("failed: /: ");
        let last = match ended_at {
            Some(time) if notes.iter().any(is_root) => format!("The last run ended at {time}"),
            Some(time) if notes.is_empty() => format!("All was synchronized at {time}"),
            Some(time) => format!("All else was synchronized at {time}"),
            None => "No complete run is recorded".to_owned(),
        };
        notes.push(format!("{last}. `roost sync` {process}."));
        notes.extend(error.map(|it| format!("The last run has stopped: {it}")));
        notes
    }

    pub(crate) fn confirm(&self, what: WatchConfirmation) -> Result<(), SyncError> {
        let path = self.file_of(what);
        fs::write(&path, "").map_err(at(&path))
    }

    pub(crate) fn is_confirmed(&self, what: WatchConfirmation) -> bool {
        self.file_of(what).exists()
    }

    /// Uses up a confirmation, and returns whether there was one.
    pub(crate) fn take_confirmation(&self, what: WatchConfirmation) -> bool {
        fs::remove_file(self.file_of(what)).is_ok()
    }

    fn file_of(&self, what: WatchConfirmation) -> PathBuf {
        self.0.join(match what {
            WatchConfirmation::Deletes => "allow-deletes",
            WatchConfirmation::Patterns => "accept-patterns",
        })
    }
}

/// The lines for failed paths. Many siblings with the same reason share one.
fn failures(failed: &BTreeMap<String, String>) -> Vec<String> {
    let (mut groups, mut lines) = (BTreeMap::<_, Vec<_>>::new(), Vec::new());
    for (path, why) in failed {
        let folder = path.rsplit_once('/').unwrap_or_default().0;
        groups.entry((folder, why)).or_default().push(path);
    }
    for ((_, why), paths) in groups {
        if paths.len() > REPEATS_MAX {
            let (first, more) = (paths[0], paths.len() - 1);
            lines.push(format!("failed: {first} and {more} more in its folder: {why}"));
        } else {
            lines.extend(paths.iter().map(|it| format!("failed: {it}: {why}")));
        }
    }
    lines.sort();
    lines
}

/// Reads a JSON file that may be missing or damaged.
pub(crate) fn load<T: DeserializeOwned>(path: &Path) -> Option<T> {
    serde_json::from_slice(&fs::read(path).ok()?).ok()
}

/// Replaces a JSON file atomically.
pub(crate) fn store(path: &Path, value: &impl Serialize) -> Result<(), SyncError> {
    let new = path.with_extension("new");
    let mut file = File::create(&new).map_err(at(&new))?;
    let written = file.write_all(&serde_json::to_vec(value).expect("it is plain data"));
    written.and_then(|()| file.sync_all()).and_then(|()| fs::rename(&new, path)).map_err(at(path))
}

// Fingerprints of the folders as a run has left them in agreement. While they hold and the drive has no news, a single run
// builds no tree and compares none: it only lists each folder.

/// Most threads that list folders.
const THREADS_MAX: usize = 4;

/// A tree in which nothing was left to do.
#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct SettledTree {
    /// The patterns of the command line.
    pub(crate) ignored: Vec<String>,
    pub(crate) folders: Vec<(DrivePath, BlockHash)>,
    pub(crate) skipped: BTreeMap<String, String>,
    pub(crate) conflicts: Vec<String>,
}

/// The names and stamps of the entries of a folder.
#[derive(Default)]
pub(crate) struct FolderFingerprint(Vec<u8>);

impl FolderFingerprint {
    pub(crate) fn add(&mut self, name: &OsStr, found: Option<&Metadata>) {
        self.0.extend_from_slice(name.as_encoded_bytes());
        self.0.push(0);
        let Some(it) = found else { return };
        self.0.extend(it.ino().to_le_bytes());
        self.0.extend(it.mode().to_le_bytes());
        // The times of these folders change although nothing that is synchronized does.
        if !(it.is_dir() && (name == FOLDER || name == GIT)) {
            self.0.extend(it.len().to_le_bytes());
            for time in [it.mtime(), it.mtime_nsec(), it.ctime(), it.ctime_nsec()] {
                self.0.extend(time.to_le_bytes());
            }
        }
    }

    pub(crate) fn finish(&self) -> BlockHash {
        BlockHash::of(&self.0)
    }
}

impl SyncedFolder {
    /// Returns whether both sides are as the last run has left them, and then gives this run the notes of that one.
    pub(crate) async fn confirm_settled(&mut self) -> Result<bool, SyncError> {
        let Some(settled) = self.state.settled.take() else { return Ok(false) };
        if self.renames.is_some()
            || self.is_dirty
            || self.patterns.is_changed
            || settled.ignored != self.options.ignored
            || !are_unchanged(&self.options.folder, &settled.folders)
            || self.has_written_trash()
        {
            return Ok(false);
        }
        self.store.check()?;
        self.scope = SyncScope::empty();
        let pulled = self.pull().await;
        let is_quiet = take(&mut self.scope) == SyncScope::empty();
        pulled?;
        if is_quiet {
            self.summary.skipped.clone_from(&settled.skipped);
            self.summary.conflicts.clone_from(&settled.conflicts);
            self.state.settled = Some(settled);
        }
        Ok(is_quiet)
    }
}

fn are_unchanged(root: &Path, folders: &[(DrivePath, BlockHash)]) -> bool {
    let is_unchanged = |(path, known): &(DrivePath, BlockHash)| {
        let Ok(entries) = entries_of(&root.join(&path.as_str()[1..])) else { return false };
        let mut fingerprint = FolderFingerprint::default();
        for entry in entries {
            fingerprint.add(&entry.file_name(), entry.metadata().as_ref().ok());
        }
        fingerprint.finish() == *known
    };
    thread::scope(|scope| {
        let mut threads = Vec::new();
        for part in folders.chunks(folders.len() / THREADS_MAX + 1) {
            let check = move || part.iter().all(is_unchanged);
            threads.push(thread::Builder::new().spawn_scoped(scope, check));
        }
        threads.into_iter().all(|it| it.is_ok_and(|it| it.join().expect("listing does not panic")))
    })
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use drive::drive::reconcile::SyncStep;

    use super::*;
    use crate::patterns::IgnorePatterns;

    #[test]
    fn a_torn_record_is_dropped_and_a_damaged_one_is_refused() {
        let root = std::env::temp_dir().join(format!("roost-journal-{}", std::process::id()));
        fs::create_dir_all(&root).unwrap();
        let (store, file) = (StateFolder::open(&root).unwrap().0, root.join(".roost/state.json"));
        let (mut state, mut ends) = (SyncState::default(), Vec::new());
        state.remote.extend((0..9).map(|it| (format!("\0n{it}"), SyncItem::default())));
        for key in ["\0a", "\0b", "\0c"] {
            let mut scope = SyncScope::empty();
            scope.add(key);
            state.remote.insert(key.to_owned(), SyncItem::default());
            store.save(&mut state, &scope).unwrap();
            ends.push(fs::read(&file).unwrap().len());
        }
        let mut bytes = fs::read(&file).unwrap();
        for end in ends[0]..=ends[2] {
            fs::write(&file, &bytes[..end]).unwrap();
            let found = SyncState::read(&root).unwrap().unwrap();
            assert_eq!(found.remote.len(), 9 + ends.partition_point(|it| *it <= end), "{end}");
            assert_eq!(found.journal.room_bytes > 0, ends.contains(&end), "{end}");
        }
        bytes[ends[0] + 5] ^= 1;
        fs::write(&file, bytes).unwrap();
        assert!(SyncState::read(&root).unwrap_err().to_string().contains("state_damaged"));
        fs::remove_dir_all(root).unwrap();
    }

    #[test]
    fn a_new_folder_with_the_inode_of_a_shared_one_ends_its_link() {
        let root = std::env::temp_dir().join(format!("roost-marks-{}", std::process::id()));
        fs::create_dir_all(&root).unwrap();
        let scan_after = |line: &str| {
            let status = Command::new("sh").args(["-ec", line]).current_dir(&root).status();
            assert!(status.unwrap().success());
            let mut scan = LocalScan::of(
                SyncScope::default(),
                &root,
                IgnorePatterns::accepting(),
                &SyncState::default(),
            )
            .unwrap();
            let folder = scan.tree.get_mut("\0d").unwrap();
            (folder.id, folder.is_id_reused, scan.has_reused_ids) = (Some(Id(7)), true, true);
            scan
        };
        let rows = [
            (true, "sed -i s/1/2/ d/x", false),
            (true, "rm d/*; echo 2 >d/y", false),
            (true, "rm -r d; mkdir d; echo 2 >d/x", true),
            (true, "cp d/x .; rm -r d; mkdir d; mv x d; echo 2 >d/y", true),
            (false, "echo 2 >d/y", false),
            (false, "rm -r d; mkdir d; echo 2 >d/x", true),
        ];
        for (has_mark, edits, expected) in rows {
            let scan = scan_after("rm -rf d; mkdir d; echo 1 >d/x");
            let mut state = SyncState { remote: scan.tree.clone(), ..SyncState::default() };
            state.remote.get_mut("\0d").unwrap().is_shared = true;
            state.base.plan(&scan.tree, &state.remote, &scan.excluded, Time(0));
            assert!(!has_mark || check_marks(&scan, &mut state));
            let scan = scan_after(edits);
            check_marks(&scan, &mut state);
            let actions = state.base.plan(&scan.tree, &state.remote, &scan.excluded, Time(0));
            let ends =
                actions.iter().any(|it| it.path.as_str() == "/d" && it.step == SyncStep::Delete);
            assert_eq!(ends, expected, "{edits}");
        }
        fs::remove_dir_all(&root).unwrap();
    }

    #[test]
    fn many_siblings_with_one_reason_share_a_line() {
        let mut failed: BTreeMap<_, _> =
            (0..REPEATS_MAX).map(|it| (format!("/d/{it}"), "held".to_owned())).collect();
        assert_eq!(failures(&failed).len(), REPEATS_MAX);
        for (path, why) in [("/d/a", "held"), ("/d/b", "open"), ("/e", "held")] {
            failed.insert(path.to_owned(), why.to_owned());
        }
        let shared = "failed: /d/0 and 10 more in its folder: held";
        assert_eq!(failures(&failed), [shared, "failed: /d/b: open", "failed: /e: held"]);
    }

    #[test]
    fn nothing_else_is_synchronized_if_the_root_is_left_out() {
        let files =
            StatusFiles(std::env::temp_dir().join(format!("roost-status-{}", std::process::id())));
        fs::create_dir_all(&files.0).unwrap();
        for (path, expected) in [("/", "The last run ended"), ("/d", "All else")] {
            let skipped = [(path.to_owned(), "it waits".to_owned())].into();
            files
                .write(&SyncStatus::of(&SyncSummary { skipped, ..SyncSummary::default() }))
                .unwrap();
            assert!(files.describe()[1].starts_with(expected), "{path}");
        }
        fs::remove_dir_all(&files.0).unwrap();
    }
}
