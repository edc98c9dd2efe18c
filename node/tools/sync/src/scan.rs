//! Scan of the local tree. Only files whose stamp has changed are read.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, DirEntry, File, Metadata};
use std::io::Read;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use boot::world;
use drive::drive::api::{BLOCK_BYTES_MAX, BlockHash, DrivePath, block_length, content_of};
use drive::drive::reconcile::{Item, Tree, key};
use entity::{Id, Time};

use crate::SyncError;
use crate::error::at;
use crate::patterns::{Patterns, is_patterns, parse};
use crate::state::{Hashed, Stamp};

/// What file managers leave in folders. It is ignored, and goes with its folder.
pub(crate) const LITTER: [&str; 3] = [".DS_Store", "Thumbs.db", "desktop.ini"];

/// How long after a write another one may leave the stamp as it is: a tick of the kernel's clock.
const TICK: Duration = Duration::from_millis(20);

/// The tick of file systems whose times have no fraction.
const COARSE_TICK: Duration = Duration::from_secs(2);

/// The local tree.
#[derive(Debug)]
pub(crate) struct Scan {
    pub(crate) tree: Tree,
    /// By the keys of the files.
    pub(crate) files: BTreeMap<String, Hashed>,
    /// The keys of what is there and is not synchronized.
    pub(crate) held: BTreeSet<String>,
    /// What could not be read, and why.
    pub(crate) failed: BTreeMap<String, String>,
    /// Symbolic links, sockets and devices.
    pub(crate) special: Vec<String>,
    /// Whether any file was read.
    pub(crate) has_read: bool,
    root: PathBuf,
    pub(crate) patterns: Patterns,
}

impl Scan {
    /// Reads a folder. `known` has the blocks of files by inode.
    pub(crate) fn of(
        root: &Path,
        ignored: &[String],
        known: &BTreeMap<u64, Hashed>,
    ) -> Result<Self, SyncError> {
        let (tree, files, held, failed, special, has_read, patterns) = Default::default();
        let root = root.to_owned();
        let mut scan = Self { tree, files, held, failed, special, has_read, root, patterns };
        let lines: Vec<_> = LITTER.into_iter().chain(ignored.iter().map(String::as_str)).collect();
        parse(&lines, &[])?;
        scan.folder(&DrivePath::default(), &lines, known)?;
        Ok(scan)
    }

    /// Where a path is on this machine.
    pub(crate) fn file(&self, path: &DrivePath) -> PathBuf {
        self.root.join(&path.as_str()[1..])
    }

    fn folder(
        &mut self,
        folder: &DrivePath,
        patterns: &[&str],
        known: &BTreeMap<u64, Hashed>,
    ) -> Result<(), SyncError> {
        let here = self.file(folder);
        let entries: Vec<_> = fs::read_dir(&here).and_then(Iterator::collect).map_err(at(&here))?;
        let named = entries.iter().filter(|it| it.file_name().to_str().is_some_and(is_patterns));
        let mut files: Vec<_> = named.map(DirEntry::path).filter(|it| it.is_file()).collect();
        files.sort();
        if let Err(error) = self.patterns.read(folder, patterns, &files) {
            self.failed.insert(folder.to_string(), format!("its .roostignore is refused: {error}"));
        }
        for entry in entries {
            let name = entry.file_name();
            let path = name.to_str().ok_or("its name is not UTF-8".to_owned());
            match path.and_then(|it| folder.join(it).map_err(|it| it.to_string())) {
                Ok(path)
                    if self.patterns.is_undecided(&path)
                        || self
                            .patterns
                            .is_ignored(&path, entry.file_type().is_ok_and(|it| it.is_dir())) =>
                {
                    self.held.insert(key(&path));
                }
                Ok(path) => {
                    if let Err(error) = self.entry(&path, known) {
                        self.held.insert(key(&path));
                        self.failed.insert(path.to_string(), error.to_string());
                    }
                }
                Err(why) => drop(
                    self.failed.insert(
                        format!("{folder}/{}", name.as_encoded_bytes().escape_ascii())
                            .replace("//", "/"),
                        why,
                    ),
                ),
            }
        }
        Ok(())
    }

    fn entry(&mut self, path: &DrivePath, known: &BTreeMap<u64, Hashed>) -> Result<(), SyncError> {
        let (file, key) = (self.file(path), key(path));
        let found = fs::symlink_metadata(&file).map_err(at(&file))?;
        if !found.is_dir() && !found.is_file() {
            self.special.push(path.to_string());
            self.held.insert(key);
            return Ok(());
        }
        let mut item = Item { path: path.clone(), id: identity(&found), ..Item::default() };
        if found.is_file() {
            let stamp = Stamp::of(&found);
            let known = known.get(&stamp.inode).filter(|it| it.stamp == stamp).cloned();
            self.has_read |= known.is_none();
            let hashed = known.map_or_else(|| hash(&file, stamp), Ok)?;
            item.modified_at = Time(0) + since_1970(found.modified().map_err(at(&file))?);
            (item.content, item.size) = (Some(hashed.content), stamp.size);
            self.files.insert(key.clone(), hashed);
        }
        match self.tree.entry(key) {
            Entry::Vacant(free) => drop(free.insert(item)),
            Entry::Occupied(other) => {
                let why = format!(
                    "its name and that of {} differ only in case or Unicode form",
                    other.get().path
                );
                return Err(SyncError::Setup(why));
            }
        }
        if found.is_dir() { self.folder(path, &[], known) } else { Ok(()) }
    }
}

/// What a file keeps when it is moved. Inodes are used again, so it takes the time of creation too.
pub(crate) fn identity(file: &Metadata) -> Option<Id> {
    Some(Id(since_1970(file.created().ok()?).as_nanos() << 64 | u128::from(file.ino())))
}

pub(crate) fn since_1970(time: SystemTime) -> Duration {
    time.duration_since(UNIX_EPOCH).unwrap_or_default()
}

/// Cuts a file into blocks.
fn hash(path: &Path, stamp: Stamp) -> Result<Hashed, SyncError> {
    // Once the tick of the last write is over, any further write shows in the stamp.
    let (seconds, nanos) = stamp.changed;
    let tick = if nanos == 0 { COARSE_TICK } else { TICK };
    let changed =
        Duration::from_secs(seconds.unsigned_abs()) + Duration::from_nanos(nanos.unsigned_abs());
    let age = since_1970(world::wall()).abs_diff(changed);
    std::thread::sleep(tick.saturating_sub(age));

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
    if Stamp::at(path)? != Some(stamp) {
        return Err(SyncError::Changing);
    }
    let content = content_of(&blocks.iter().map(|it| it.0).collect::<Vec<_>>()).0;
    Ok(Hashed { stamp, content, blocks })
}
