//! Scan of the local tree. Only files whose stamp has changed are read.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsStr;
use std::fs::{self, DirEntry, File, Metadata};
use std::io::{self, Read};
use std::num::NonZero;
use std::os::unix::fs::{DirEntryExt, FileExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::sync::OnceLock;
use std::thread;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use boot::world;
use drive::drive::api::{
    BLOCK_BYTES_MAX, BlockHash, DrivePath, FileMode, block_length, content_of,
};
use drive::drive::reconcile::{ExcludedKeys, SyncItem, SyncScope, SyncTree, key};
use entity::{Id, Time};
use rustix::fs::{Advice, FlockOperation, Mode, OFlags, fadvise, fcntl_lock, open};

use crate::SyncError;
use crate::error::at;
use crate::patterns::{GIT, IgnorePatterns, IgnoreVerdict, is_litter, is_patterns, is_state};
use crate::state::{FileStamp, FolderFingerprint, HashedFile, SyncState};

/// The bits of a mode that a device takes. No member of a shared folder can make its files writable for everyone.
pub(crate) const MODE_BITS: u32 = 0o775;

/// The entries that every git repository has, even a bare one.
const REPOSITORY: [&str; 3] = ["HEAD", "objects", "refs"];

/// How long after a write another one may leave the stamp as it is: a tick of the kernel's clock.
const TICK: Duration = Duration::from_millis(20);

/// The tick of file systems whose times have no fraction.
const COARSE_TICK: Duration = Duration::from_secs(2);

/// The local tree.
#[derive(Debug, Default)]
pub(crate) struct LocalScan {
    pub(crate) root: PathBuf,
    /// When the scan began, since 1970.
    pub(crate) began: Duration,
    pub(crate) tree: SyncTree,
    /// The part of the folder that was read.
    pub(crate) scope: SyncScope,
    /// The paths that still differ after a plan without actions.
    pub(crate) unsettled: SyncScope,
    /// Fingerprints of the listed folders. They are dropped if the next scan may decide otherwise about the same entries.
    pub(crate) fingerprints: Vec<(DrivePath, BlockHash)>,
    /// Whether any item has no time of creation.
    pub(crate) has_reused_ids: bool,
    /// The hashed files, by key.
    pub(crate) files: BTreeMap<String, HashedFile>,
    /// The paths that exist and are not synchronized.
    pub(crate) excluded: ExcludedKeys,
    /// The paths that could not be read, with the errors.
    pub(crate) failed: BTreeMap<String, SyncError>,
    /// The identities of the excluded and failed paths, and of their subtrees.
    pub(crate) strays: BTreeSet<Id>,
    /// The paths that are skipped although no pattern of the user matches, with the reasons.
    pub(crate) skipped: BTreeMap<String, String>,
    /// The conflicted copies, also those that are ignored.
    pub(crate) conflicts: BTreeSet<String>,
    /// Whether any file was read.
    pub(crate) has_read: bool,
    pub(crate) patterns: IgnorePatterns,
    /// The paths that the base has for the folders, by their identities.
    origins: BTreeMap<Id, DrivePath>,
    /// The places at which other file systems are mounted.
    pub(crate) mounts: BTreeSet<String>,
    pub(crate) writers: FilesOpenForWriting,
    /// The files that were read before their turn, by inode.
    pub(crate) ahead: BTreeMap<u64, HashedFile>,
}

impl LocalScan {
    /// Reads a folder, or a part of it.
    pub(crate) fn of(
        scope: SyncScope,
        root: &Path,
        patterns: IgnorePatterns,
        known: &SyncState,
    ) -> Result<Self, SyncError> {
        let found = fs::metadata(root).map_err(at(root))?;
        // A moved folder makes a scoped pass give up.
        let origins = if scope.is_whole() { known.base.folders() } else { BTreeMap::new() };
        let (root, began) = (root.to_owned(), since_1970(world::wall()));
        let mut scan = Self { root, began, scope, patterns, origins, ..Self::default() };
        scan.folder(&DrivePath::default(), &found, known)?;
        Ok(scan)
    }

    /// Where a path is on this machine.
    pub(crate) fn file(&self, path: &DrivePath) -> PathBuf {
        self.root.join(&path.as_str()[1..])
    }

    /// Refuses a file that has not the content that was scanned, and returns its stamp.
    pub(crate) fn check_unchanged(&self, path: &DrivePath) -> Result<FileStamp, SyncError> {
        let (file, seen) = (self.file(path), &self.files[&key(path)]);
        let stamp = FileStamp::at(&file)?.ok_or(SyncError::Changing)?;
        // A change of one hard link changes the stamp of the others.
        let is_same = stamp == seen.stamp
            || (stamp.has_data_of(seen.stamp) && hash(&file, stamp)?.content == seen.content);
        is_same.then_some(stamp).ok_or(SyncError::Changing)
    }

    /// Refuses a path whose folder is not the one that was scanned: the new one may be meant for other eyes.
    pub(crate) fn check_folder_of(&self, path: &DrivePath) -> Result<(), SyncError> {
        path.split().map_or(Ok(()), |it| self.check_identity(&it.0))
    }

    /// Refuses a path at which something else has taken the place of what was scanned.
    pub(crate) fn check_identity(&self, path: &DrivePath) -> Result<(), SyncError> {
        let found = || fs::symlink_metadata(self.file(path)).ok().as_ref().map(identity);
        let is_same = self.tree.get(&key(path)).is_none_or(|it| it.id == found());
        is_same.then_some(()).ok_or(SyncError::Changing)
    }

    fn folder(
        &mut self,
        folder: &DrivePath,
        found: &Metadata,
        known: &SyncState,
    ) -> Result<(), SyncError> {
        let here = self.file(folder);
        let entries = entries_of(&here).map_err(at(&here))?;
        let (is_covered, mut fingerprint) =
            (self.scope.covers(&key(folder)), FolderFingerprint::default());
        let named = entries.iter().filter(|it| it.file_name().to_str().is_some_and(is_patterns));
        let mut files: Vec<_> = named.map(DirEntry::path).filter(|it| it.is_file()).collect();
        files.sort();
        let (id, mut logs) = (identity(found).to_string(), Vec::new());
        if let Err(error) = self.patterns.read(folder, &files, self.origins.get(&identity(found))) {
            let why = SyncError::Setup(format!("its .roostignore is refused: {error}"));
            self.fail(folder.to_string(), &here, why);
        }
        for (index, entry) in entries.iter().enumerate() {
            if index % ENTRIES_AHEAD == 0 && self.has_read && is_covered {
                self.read_new_files_ahead(folder, &entries[index..], known);
            }
            let (name, is_folder) =
                (entry.file_name(), entry.file_type().is_ok_and(|it| it.is_dir()));
            let path = self.path_of(folder, &name, is_folder);
            // The log of a database holds that database, also from outside of the scope.
            let is_wanted = is_covered
                || path.as_ref().is_some_and(|it| self.scope.touches(&key(it)))
                || database_of(&here, &name.to_string_lossy()).is_some();
            if !is_wanted {
                continue;
            }
            let own = entry.metadata();
            fingerprint.add(&name, own.as_ref().ok());
            let Some(path) = path else { continue };
            let name = name.to_string_lossy();
            let place = [&id, "/", &name].concat();
            if path.is_conflicted() && !is_litter(&name) {
                self.conflicts.insert(path.to_string());
            }
            if self.patterns.is_undecided(&path) {
                self.excluded.held.insert(key(&path));
            } else if let Some(database) = database_of(&here, &name).filter(|_| !is_folder) {
                self.excluded.held.insert(key(&path));
                logs.extend(folder.join(database));
            } else if self.ignores(&path, is_folder, &place, known) {
                self.excluded.ignored.insert(key(&path));
            } else if let Err(error) = self.entry(&path, (entry, own), (found, place), known) {
                self.excluded.held.insert(key(&path));
                self.fail(path.to_string(), &entry.path(), error);
            }
        }
        self.fingerprints.push((folder.clone(), fingerprint.finish()));
        for database in logs {
            if !self.excluded.covers(&key(&database)) && has_log(&self.file(&database)) {
                self.excluded.held.insert(key(&database));
                self.failed.insert(database.to_string(), SyncError::Database);
            }
        }
        Ok(())
    }

    fn read_new_files_ahead(
        &mut self,
        folder: &DrivePath,
        entries: &[DirEntry],
        known: &SyncState,
    ) {
        let mut files = Vec::new();
        for entry in entries.iter().take(ENTRIES_AHEAD) {
            if !known.hashed.contains_key(&entry.ino())
                && entry.file_type().is_ok_and(|it| it.is_file())
                && let Ok(path) = folder.join(&entry.file_name().to_string_lossy())
                && !self.patterns.is_ignored(&path, false)
            {
                files.push(entry.path());
            }
        }
        self.ahead.extend(hash_ahead(&files).into_iter().map(|it| (it.stamp.inode, it)));
    }

    /// The path of an entry, unless the drive would refuse its name.
    fn path_of(&mut self, folder: &DrivePath, name: &OsStr, is_folder: bool) -> Option<DrivePath> {
        let why = match name.to_str().map(|it| folder.join(it)) {
            Some(Ok(path)) => return Some(path),
            Some(Err(why)) => why.to_string(),
            None => "its name is not UTF-8".to_owned(),
        };
        // A pattern such as `Icon?` fits a refused name too.
        let alike = folder.join(&name.to_string_lossy().replace(char::is_control, "?"));
        if !alike.is_ok_and(|it| self.patterns.is_ignored(&it, is_folder)) {
            let shown = format!("{folder}/{}", name.as_encoded_bytes().escape_ascii());
            self.fail(
                shown.replace("//", "/"),
                &self.file(folder).join(name),
                SyncError::Setup(why),
            );
        }
        None
    }

    fn fail(&mut self, path: String, file: &Path, why: SyncError) {
        self.failed.insert(path, why);
        let mut left = vec![file.to_owned()];
        while let Some(file) = left.pop() {
            let Ok(found) = fs::symlink_metadata(&file) else { continue };
            self.strays.insert(identity(&found));
            if found.is_dir() {
                left.extend(fs::read_dir(file).into_iter().flatten().flatten().map(|it| it.path()));
            }
        }
    }

    /// Whether an entry is ignored. The user gets a note if no present pattern matches it.
    fn ignores(
        &mut self,
        path: &DrivePath,
        is_folder: bool,
        place: &str,
        known: &SyncState,
    ) -> bool {
        if is_state(path) {
            return true;
        }
        let mut verdict = self.patterns.verdict(path, is_folder);
        if let Some(pattern) = known.remembered.pattern_at(place)
            && !verdict.is_ignored()
            && !self.patterns.is_included_by_given(path, is_folder)
        {
            verdict = IgnoreVerdict::Retained(pattern);
        }
        if verdict == IgnoreVerdict::Unmatched
            && is_folder
            && REPOSITORY.iter().all(|it| self.file(path).join(it).exists())
        {
            verdict = IgnoreVerdict::Ignored(GIT);
        }
        let why = "a git repository, which two devices would damage; use git push and git pull";
        let note = verdict
            .note()
            .or_else(|| (verdict == IgnoreVerdict::Ignored(GIT)).then(|| why.to_owned()));
        self.skipped.extend(note.map(|it| (path.to_string(), it)));
        verdict.is_ignored()
    }

    fn entry(
        &mut self,
        path: &DrivePath,
        (entry, found): (&DirEntry, io::Result<Metadata>),
        (parent, place): (&Metadata, String),
        known: &SyncState,
    ) -> Result<(), SyncError> {
        let key = key(path);
        let found = found.map_err(|it| SyncError::Io(entry.path(), it))?;
        let mut item = item_of(path, &found);
        self.has_reused_ids |= item.is_id_reused;
        if found.is_file() {
            let stamp = FileStamp::of(&found);
            let before = known.hashed.get(&stamp.inode).filter(|it| it.stamp == stamp);
            let ahead = self.ahead.remove(&stamp.inode).filter(|it| it.stamp == stamp);
            let hashed =
                before.cloned().or(ahead).map_or_else(|| hash(&entry.path(), stamp), Ok)?;
            self.has_read |= before.is_none();
            item.content = Some(hashed.content);
            self.files.insert(key.clone(), hashed);
        } else if !found.is_dir() {
            self.skipped.insert(path.to_string(), "a symbolic link or special file".to_owned());
            self.excluded.held.insert(key);
            return Ok(());
        } else if found.dev() != parent.dev() {
            self.mounts.insert(place);
        } else if known.remembered.mounts.contains(&place) {
            self.mounts.insert(place);
            return Err(SyncError::Unmounted);
        }
        match self.tree.entry(key) {
            Entry::Vacant(free) => drop(free.insert(item)),
            Entry::Occupied(other) => {
                let why = |twin: &DrivePath| {
                    SyncError::Setup(format!(
                        "its name and that of {twin} differ only in case or Unicode form"
                    ))
                };
                self.failed.insert(other.get().path.to_string(), why(path));
                return Err(why(&other.get().path));
            }
        }
        if found.is_dir() { self.folder(path, &found, known) } else { Ok(()) }
    }
}

/// The entries of a folder by their inodes: the file system and the state both keep files in that order.
pub(crate) fn entries_of(folder: &Path) -> io::Result<Vec<DirEntry>> {
    let mut entries = fs::read_dir(folder)?.collect::<io::Result<Vec<_>>>()?;
    entries.sort_unstable_by_key(DirEntryExt::ino);
    Ok(entries)
}

/// A local file or folder, but for its content.
pub(crate) fn item_of(path: &DrivePath, found: &Metadata) -> SyncItem {
    SyncItem {
        path: path.clone(),
        id: Some(identity(found)),
        is_id_reused: found.created().is_err(),
        size: if found.is_file() { found.len() } else { 0 },
        modified_at: Time(0) + found.modified().map_or_default(since_1970),
        mode: Some(FileMode::new(found.mode() & MODE_BITS)),
        ..SyncItem::default()
    }
}

/// The identity of a file, which survives a move. Inodes are reused, so it includes the time of creation, or else that
/// of the last write.
pub(crate) fn identity(file: &Metadata) -> Id {
    let time = file.created().ok().or_else(|| file.modified().ok().filter(|_| file.is_file()));
    Id(time.map_or_default(since_1970).as_nanos() << 64 | u128::from(file.ino()))
}

pub(crate) fn since_1970(time: SystemTime) -> Duration {
    time.duration_since(UNIX_EPOCH).unwrap_or_default()
}

/// Reads a file, unless it changes meanwhile.
pub(crate) fn hash(path: &Path, stamp: FileStamp) -> Result<HashedFile, SyncError> {
    // Once the tick of the last write is over, any further write shows in the stamp.
    let changed = stamp.changed_at();
    let tick = if changed.subsec_nanos() == 0 { COARSE_TICK } else { TICK };
    let age = since_1970(world::wall()).abs_diff(changed);
    let check = || FileStamp::at(path)?.filter(|it| *it == stamp).ok_or(SyncError::Changing);
    if let Some(rest) = tick.checked_sub(age) {
        thread::sleep(rest);
        check()?;
    }
    let hashed = cut(path, stamp)?;
    check().and(Ok(hashed))
}

/// Cuts a file into blocks.
pub(crate) fn cut(path: &Path, stamp: FileStamp) -> Result<HashedFile, SyncError> {
    let mut file = File::open(path).map_err(at(path))?.take(stamp.size);
    let (mut buffer, mut blocks) = (Vec::new(), Vec::new());
    loop {
        let wanted = 4 * BLOCK_BYTES_MAX - buffer.len();
        buffer.reserve(usize::try_from(file.limit()).map_or(wanted, |it| it.min(wanted)));
        let is_last =
            (&mut file).take(wanted as u64).read_to_end(&mut buffer).map_err(at(path))? < wanted;
        let mut rest = &buffer[..];
        while rest.len() >= BLOCK_BYTES_MAX || (is_last && !rest.is_empty()) {
            let (block, behind) = rest.split_at(block_length(rest));
            blocks.push((BlockHash::of(block), block.len() as u64));
            rest = behind;
        }
        buffer.drain(..buffer.len() - rest.len());
        if is_last {
            break;
        }
    }
    let content = content_of(&blocks.iter().map(|it| it.0).collect::<Vec<_>>()).0;
    Ok(HashedFile { stamp, content, blocks })
}

// Read-ahead across files. A large tree is not in the page cache, and a disk serves many small reads at once far faster
// than one after the other.

/// Entries of a folder that a scan reads ahead at once.
const ENTRIES_AHEAD: usize = 256;

/// Bytes of a file that are read ahead. The kernel does the same for the rest of a longer one.
const BYTES_AHEAD: u64 = 128 << 10;

/// Files that one thread hashes. They take far longer than its start.
const THREAD_FILES: usize = 32;

/// Hashes the small ones of some files on several threads. Any may be left out: the scan then reads it, and meets its error.
fn hash_ahead(files: &[PathBuf]) -> Vec<HashedFile> {
    if files.len() <= THREAD_FILES {
        for file in files {
            read_ahead(file, 0);
        }
        return Vec::new();
    }
    let (own, others) = files.split_at(THREAD_FILES);
    thread::scope(|scope| {
        let mut threads = Vec::new();
        for part in others.chunks(THREAD_FILES) {
            threads.extend(thread::Builder::new().spawn_scoped(scope, move || hash_small(part)));
        }
        let mut all = hash_small(own);
        all.extend(threads.into_iter().flat_map(|it| it.join().expect("hashing does not panic")));
        all
    })
}

fn hash_small(files: &[PathBuf]) -> Vec<HashedFile> {
    for file in files {
        read_ahead(file, 0);
    }
    let is_small = |it: &Metadata| it.is_file() && it.len() <= BYTES_AHEAD;
    let hashed = files.iter().filter_map(|file| {
        let found = fs::symlink_metadata(file).ok().filter(is_small)?;
        hash(file, FileStamp::of(&found)).ok()
    });
    hashed.collect()
}

/// Has the kernel begin to read a file from an offset. It is only a hint: the real read meets any error.
pub(crate) fn read_ahead(file: &Path, offset: u64) {
    let flags = OFlags::RDONLY | OFlags::NONBLOCK | OFlags::NOFOLLOW | OFlags::CLOEXEC;
    open(file, flags, Mode::empty())
        .and_then(|it| fadvise(it, offset, NonZero::new(BYTES_AHEAD), Advice::WillNeed))
        .ok();
}

// Files that programs have open for writing, and `SQLite` databases with their logs. They are not replaced, moved or deleted.

/// The first bytes of a database.
const DATABASE_HEADER: [u8; 16] = *b"SQLite format 3\0";

/// Endings of the logs of a database. One that is empty or begins with a zero holds nothing.
const LOGS: [&str; 2] = ["-journal", WAL];

const WAL: &str = "-wal";

/// Ending of the index of a log, which exists while the database is open.
const INDEX: &str = "-shm";

/// Device and inode of the files that are open for writing, read when they are first needed.
#[derive(Debug, Default)]
pub(crate) struct FilesOpenForWriting(OnceLock<BTreeSet<(u64, u64)>>);

impl FilesOpenForWriting {
    /// Refuses a file that a program may still write.
    pub(crate) fn check(&self, file: &Path) -> Result<(), SyncError> {
        if !file.is_file() {
            return Ok(());
        }
        let (open, index) = (self.0.get_or_init(open_files), beside(file, INDEX));
        let is_open =
            |it: &Path| fs::metadata(it).is_ok_and(|it| open.contains(&(it.dev(), it.ino())));
        // A reader may leave the index behind, so its mere presence counts only on a system that shows no open files.
        let is_connected = is_open(&index) || (open.is_empty() && index.exists());
        if (is_connected || has_log(file)) && is_database(file) {
            return Err(SyncError::Database);
        }
        if is_open(file) { Err(SyncError::Open) } else { Ok(()) }
    }

    /// Checks a file that is about to leave its name. A log that a closed database has kept would be replayed into its successor.
    pub(crate) fn release(&self, file: &Path) -> Result<(), SyncError> {
        self.check(file)?;
        if !is_checkpointed(file) {
            return Ok(());
        }
        // Every connection has a lock on the database, also one of another user.
        let database = File::options().write(true).open(file).map_err(at(file))?;
        if fcntl_lock(&database, FlockOperation::NonBlockingLockExclusive).is_err() || has_log(file)
        {
            return Err(SyncError::Database);
        }
        [WAL, INDEX].iter().try_for_each(|it| fs::remove_file(beside(file, it))).map_err(at(file))
    }
}

/// The name of the database in a folder whose log or index has this name.
pub(crate) fn database_of<'a>(folder: &Path, name: &'a str) -> Option<&'a str> {
    let stem = LOGS.iter().chain([&INDEX]).find_map(|it| name.strip_suffix(it));
    stem.filter(|it| is_database(&folder.join(it)))
}

/// Whether a database is incomplete without its log.
fn has_log(database: &Path) -> bool {
    LOGS.iter().any(|it| {
        head::<1>(&beside(database, it)).is_some_and(|it| it != [0])
            && !(*it == WAL && is_checkpointed(database))
    })
}

/// Whether a database has all that its write-ahead log has. Source: sqlite.org/walformat.html.
fn is_checkpointed(database: &Path) -> bool {
    let heads = head::<24>(&beside(database, WAL)).zip(head::<100>(&beside(database, INDEX)));
    heads.is_some_and(|(log, index)| {
        let (salt, frames, copied) = (&index[32..40], &index[16..20], &index[96..]);
        // After a crash the index may be older than the log, so the log must have no further frame.
        let page_bytes = u32::from_be_bytes([log[8], log[9], log[10], log[11]]);
        let count = u32::from_ne_bytes([frames[0], frames[1], frames[2], frames[3]]);
        let (end, mut next) =
            (u64::from(count) * (u64::from(page_bytes.min(1 << 16)) + 24) + 32, [0; 16]);
        let read = File::open(beside(database, WAL)).and_then(|it| it.read_at(&mut next, end));
        *salt == log[16..] && frames == copied && read.is_ok() && next[8..] != *salt
    })
}

fn is_database(file: &Path) -> bool {
    head(file) == Some(DATABASE_HEADER)
}

fn beside(file: &Path, ending: &str) -> PathBuf {
    let mut name = file.as_os_str().to_owned();
    name.push(ending);
    name.into()
}

fn head<const BYTES: usize>(file: &Path) -> Option<[u8; BYTES]> {
    let mut bytes = [0; BYTES];
    let is_read = file.is_file() && File::open(file).ok()?.read_exact(&mut bytes).is_ok();
    is_read.then_some(bytes)
}

/// Only Linux shows them, and only those of the same user. Files that other programs write to are restored from the trash.
fn open_files() -> BTreeSet<(u64, u64)> {
    let entries = |folder: PathBuf| fs::read_dir(folder).into_iter().flatten().flatten();
    let is_written = |it: &DirEntry| it.metadata().is_ok_and(|it| it.mode() & 0o200 != 0);
    let links = entries("/proc".into()).flat_map(|it| entries(it.path().join("fd")));
    let files = links.filter(is_written).filter_map(|it| fs::metadata(it.path()).ok());
    files.map(|it| (it.dev(), it.ino())).collect()
}
