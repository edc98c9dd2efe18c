//! Files that programs have open for writing, and `SQLite` databases with their logs. They are not replaced, moved or deleted.

use std::collections::BTreeSet;
use std::fs::{self, DirEntry, File};
use std::io::Read;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use rustix::fs::{FlockOperation, fcntl_lock};

use crate::SyncError;
use crate::error::at;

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
pub(crate) fn has_log(database: &Path) -> bool {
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

/// Only Linux shows them, and only those of the same user. What other programs write is taken back from the trash.
fn open_files() -> BTreeSet<(u64, u64)> {
    let entries = |folder: PathBuf| fs::read_dir(folder).into_iter().flatten().flatten();
    let is_written = |it: &DirEntry| it.metadata().is_ok_and(|it| it.mode() & 0o200 != 0);
    let links = entries("/proc".into()).flat_map(|it| entries(it.path().join("fd")));
    let files = links.filter(is_written).filter_map(|it| fs::metadata(it.path()).ok());
    files.map(|it| (it.dev(), it.ino())).collect()
}
