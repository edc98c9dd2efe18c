//! Files that programs have open for writing, and `SQLite` databases with their logs. They are not replaced, moved or deleted.

use std::collections::BTreeSet;
use std::fs::{self, DirEntry, File};
use std::io::Read;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use crate::SyncError;

/// The first bytes of a database.
const DATABASE_HEADER: [u8; 16] = *b"SQLite format 3\0";

/// Endings of the logs of a database. One that is empty or begins with a zero holds nothing.
const LOGS: [&str; 2] = ["-journal", "-wal"];

/// Ending of the index of a log, which exists while the database is open.
const INDEX: &str = "-shm";

/// Device and inode of the files that are open for writing, read when they are first needed.
#[derive(Debug, Default)]
pub(crate) struct Writers(OnceLock<BTreeSet<(u64, u64)>>);

impl Writers {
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
}

/// The name of the database in a folder whose log or index has this name.
pub(crate) fn database_of<'a>(folder: &Path, name: &'a str) -> Option<&'a str> {
    let stem = LOGS.iter().chain([&INDEX]).find_map(|it| name.strip_suffix(it));
    stem.filter(|it| is_database(&folder.join(it)))
}

/// Whether a database is incomplete without its log.
pub(crate) fn has_log(database: &Path) -> bool {
    LOGS.iter().any(|it| head::<1>(&beside(database, it)).is_some_and(|it| it != [0]))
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
