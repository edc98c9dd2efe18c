//! Opens a data folder, for writing or read-only: checks it, and recovers its groups.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, DirBuilder, File, TryLockError};
use std::io;
use std::os::unix::fs::{DirBuilderExt, symlink};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64};
use std::sync::mpsc::{Receiver, channel};
use std::sync::{Arc, OnceLock};
use std::thread::sleep;
use std::time::Duration;

use bytes::Bytes;
use engine::{Engine, EngineError, GroupId, Mark};
use fjall::compaction::Leveled;
use fjall::compaction::filter::Factory;
use fjall::{Database, Keyspace, KeyspaceCreateOptions};
use xxhash_rust::xxh3::xxh3_128;

use crate::engine::FjallEngine;
use crate::fault::{guarded, unopened, unopened_io};
use crate::keeper::EngineJob;
use crate::options::{Options, WORKERS};
use crate::shared::{EngineGroup, FjallState, Lock, ReadLock, ReadView, ShortLivedRows};
use crate::store::{NAMES, StoredMark, TableStore, ThrottlingFilterFactory, WriteThrottle};

/// Opens a folder, or makes it. What is yielded besides are the keeper's jobs.
pub(crate) fn open(
    folder: &Path,
    options: Options,
) -> Result<(Arc<FjallState>, Receiver<EngineJob>), EngineError> {
    let is_there = folder.try_exists().map_err(|error| unopened_io(&error))?;
    if !is_there {
        create(folder, options)?;
    }
    prepare(folder)?;
    let store = guarded(|| database(folder, options)).map_err(|error| unopened(&error))?;
    let marks = guarded(|| marks(&store)).map_err(|error| unopened(&error))?;
    if is_suspect(folder).map_err(|error| unopened_io(&error))? {
        guarded(|| store.read_all()).map_err(|error| unopened(&error))?;
        clear(folder).map_err(|error| unopened_io(&error))?;
    }
    let passing = ShortLivedRows::read(&store.state, marks.state.keys().copied());
    Ok(share(folder, options, store, passing, &marks))
}

/// Checks what fjall does not, and empties the journal.
fn prepare(folder: &Path) -> Result<(), EngineError> {
    let lock = lock(folder).map_err(|error| unopened_io(&error))?;
    let Some(lock) = lock else { return Err(unopened(&fjall::Error::Locked)) };
    if let Some(what) = fault(folder).map_err(|error| unopened_io(&error))? {
        return Err(EngineError::Unreadable { what });
    }
    discard_journal(folder).map_err(|error| unopened_io(&error))?;
    drop(lock);
    Ok(())
}

/// Makes a folder elsewhere and renames it, so that a folder that is there is whole.
fn create(folder: &Path, options: Options) -> Result<(), EngineError> {
    let new = sibling(folder, "new");
    if new.try_exists().map_err(|error| unopened_io(&error))? {
        fs::remove_dir_all(&new).map_err(|error| unopened_io(&error))?;
    }
    let store = guarded(|| {
        let db = builder(&new, options).open()?;
        for name in NAMES {
            db.keyspace(name, keyspace)?;
        }
        Ok(db)
    });
    drop(store.map_err(|error| unopened(&error))?);
    let moved = fs::rename(&new, folder).and_then(|()| sync_parent(folder));
    moved.map_err(|error| unopened_io(&error))
}

fn keyspace() -> KeyspaceCreateOptions {
    // So large that fjall has no reason to merge: the compactor does.
    let tables = Leveled::default().with_l0_threshold(u8::MAX).with_table_target_size(1 << 40);
    // Nothing is written to memtables.
    KeyspaceCreateOptions::default()
        .max_memtable_size(u64::MAX)
        .compaction_strategy(Arc::new(tables))
}

fn builder(folder: &Path, options: Options) -> fjall::DatabaseBuilder<Database> {
    Database::builder(folder)
        .cache_size(options.cache_bytes())
        .max_cached_files(Some(options.files_max))
        .worker_threads(WORKERS)
}

fn database(folder: &Path, options: Options) -> fjall::Result<TableStore> {
    let (pace, merging) = (WriteThrottle::default(), Arc::<WriteThrottle>::default());
    let merges: Arc<dyn Factory> = Arc::new(ThrottlingFilterFactory(Arc::clone(&merging)));
    let filters = Arc::new(move |_: &str| Some(Arc::clone(&merges)));
    let db = builder(folder, options).with_compaction_filter_factories(filters).open()?;
    // A keyspace that were missing would be made, empty.
    if NAMES.iter().any(|name| !db.keyspace_exists(name)) {
        return Err(fjall::Error::Unrecoverable);
    }
    let [state, streams, meta] = NAMES.map(|name| db.keyspace(name, Default::default));
    Ok(TableStore { state: state?, streams: streams?, meta: meta?, db, pace, merging })
}

fn marks(store: &TableStore) -> fjall::Result<KeyspaceMarks> {
    Ok(KeyspaceMarks {
        meta: store.groups().collect::<fjall::Result<_>>()?,
        state: generations(&store.state)?,
        streams: generations(&store.streams)?,
    })
}

fn share(
    folder: &Path,
    options: Options,
    store: TableStore,
    passing: ShortLivedRows,
    marks: &KeyspaceMarks,
) -> (Arc<FjallState>, Receiver<EngineJob>) {
    let found = marks.groups();
    let (keeper, jobs) = channel();
    let groups = found.iter().filter_map(|(id, it)| Some((*id, live(it)?))).collect();
    let visible = ReadView { groups, view: Arc::new(store.db.snapshot()) };
    let shared = Arc::new(FjallState {
        store,
        folder: folder.to_owned(),
        options,
        visible: ReadLock::new(visible),
        space: Lock::default(),
        tables: Lock::new(passing),
        next_generation: AtomicU32::new(marks.next_generation()),
        failure: OnceLock::new(),
        keeper,
        is_flushing: AtomicBool::new(false),
        flushed_at: AtomicU64::new(options.first_bytes()),
        is_disk_full: AtomicBool::new(false),
        misses: AtomicU64::new(0),
        writing: AtomicU32::new(0),
        watchers: OnceLock::new(),
    });
    for generation in marks.leftovers(&found) {
        shared.send_job(EngineJob::Sweep(generation));
    }
    (shared, jobs)
}

fn live(found: &RecoveredGroup) -> Option<EngineGroup> {
    match found {
        RecoveredGroup::Sound(mark) => Some(EngineGroup::sound(mark.clone(), mark.applied)),
        RecoveredGroup::Damaged(what) => {
            Some(EngineGroup::Damaged { what: what.clone(), generation: None })
        }
        RecoveredGroup::NotBegun => None,
    }
}

// Checks of a data folder before fjall opens it: lock, version, manifests.
//
// fjall does not verify its manifests: a flipped bit silently loses tables. So each is stored with
// a checksum, which is checked here. fjall's journal drops everything after the first undecodable
// bit, has no checksum on sequence numbers, and reads newer files past a damaged older one: so it
// is not used, and our own log is replayed instead.

/// Most damaged folders that are kept next to the sound one.
const SET_ASIDE_MAX: u32 = 1_000;

/// Fjall's own, and the three of [`crate::store`].
const KEYSPACES_MIN: usize = 4;

/// Most attempts to take a lock.
const LOCK_TRIES: u32 = 30;

/// Pause between two attempts: another process may be about to let go.
const LOCK_PAUSE: Duration = Duration::from_millis(10);

/// A file that is there when fjall gave up.
const SUSPECT: &str = "suspect";

/// Number of a manifest, its checksum, the kind of checksum.
const CURRENT_BYTES: usize = 25;

/// Renames a folder that is [`engine::EngineError::Unreadable`], so that opening it again begins
/// empty. Returns where it is now. Nothing is done when there is no folder.
///
/// # Errors
/// Those of the file system; `AlreadyExists`, if 1,000 were set aside before.
pub fn set_aside(folder: &Path) -> io::Result<Option<PathBuf>> {
    if !folder.try_exists()? {
        return Ok(None);
    }
    for number in 1..=SET_ASIDE_MAX {
        let aside = sibling(folder, &format!("damaged-{number}"));
        if !aside.try_exists()? {
            fs::rename(folder, &aside)?;
            sync_parent(folder)?;
            return Ok(Some(aside));
        }
    }
    Err(io::Error::new(io::ErrorKind::AlreadyExists, "remove damaged folders first"))
}

/// Makes sure that no process has the folder open, as long as the file lives; none if one has. It must
/// be let go of before fjall opens the folder, which takes the same lock.
pub(crate) fn lock(folder: &Path) -> io::Result<Option<File>> {
    let file = File::options().read(true).write(true).open(folder.join("lock"))?;
    for _ in 0..LOCK_TRIES {
        match file.try_lock() {
            Ok(()) => return Ok(Some(file)),
            Err(TryLockError::WouldBlock) => sleep(LOCK_PAUSE),
            Err(TryLockError::Error(error)) => return Err(error),
        }
    }
    Ok(None)
}

/// Describes damage to the manifests of a folder, if there is any.
pub(crate) fn fault(folder: &Path) -> io::Result<Option<String>> {
    if !folder.join("version").try_exists()? {
        return Ok(Some("the version is missing".to_owned()));
    }
    let mut count = 0;
    for entry in fs::read_dir(folder.join("keyspaces"))? {
        let path = entry?.path();
        let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
        if name.parse::<u64>().is_err() {
            return Ok(Some(format!("a keyspace is called {name}")));
        }
        if !is_manifest_sound(&path)? {
            return Ok(Some(format!("the manifest of keyspace {name} is damaged")));
        }
        count += 1;
    }
    Ok((count < KEYSPACES_MIN).then(|| format!("{count} keyspaces are left")))
}

fn is_manifest_sound(keyspace: &Path) -> io::Result<bool> {
    let current = fs::read(keyspace.join("current"))?;
    let Ok(current) = <[u8; CURRENT_BYTES]>::try_from(current) else { return Ok(false) };
    let (number, rest) = current.split_first_chunk().expect("25 bytes");
    let (checksum, kind) = rest.split_first_chunk().expect("17 bytes");
    let manifest = fs::read(keyspace.join(format!("v{}", u64::from_le_bytes(*number))))?;
    Ok(xxh3_128(&manifest) == u128::from_le_bytes(*checksum) && *kind == [0])
}

/// Empties the journal. One file stays, because fjall looks for its last sequence number only if
/// there is one.
fn discard_journal(folder: &Path) -> io::Result<()> {
    for path in journals(folder)? {
        fs::remove_file(path)?;
    }
    let journal = File::create(folder.join("0.jnl"))?;
    journal.sync_all()?;
    sync(folder)
}

/// Notes that fjall gave up on a folder, whose tables the next open reads to the end.
pub(crate) fn suspect(folder: &Path) {
    // If it cannot be noted, the next open takes the folder as it is, and gives up later again.
    drop(File::create(folder.join(SUSPECT)));
}

/// Whether fjall gave up on a folder.
fn is_suspect(folder: &Path) -> io::Result<bool> {
    folder.join(SUSPECT).try_exists()
}

/// Forgets that fjall gave up on a folder.
pub(crate) fn clear(folder: &Path) -> io::Result<()> {
    fs::remove_file(folder.join(SUSPECT))
}

fn journals(folder: &Path) -> io::Result<Vec<PathBuf>> {
    let mut journals = Vec::new();
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        if path.extension().is_some_and(|it| it == "jnl") {
            journals.push(path);
        }
    }
    Ok(journals)
}

/// A path next to `folder`.
fn sibling(folder: &Path, extension: &str) -> PathBuf {
    let mut name = folder.file_name().unwrap_or_default().to_os_string();
    name.push(".");
    name.push(extension);
    folder.with_file_name(name)
}

/// Makes a rename of `folder` durable.
fn sync_parent(folder: &Path) -> io::Result<()> {
    match folder.parent() {
        Some(parent) if !parent.as_os_str().is_empty() => sync(parent),
        Some(_) | None => sync(Path::new(".")),
    }
}

fn sync(folder: &Path) -> io::Result<()> {
    File::open(folder)?.sync_all()
}

// Recovery: the groups in an opened folder, and whether each is sound or damaged.

/// The marks of all three keyspaces.
#[derive(Debug, Default)]
pub(crate) struct KeyspaceMarks {
    pub(crate) meta: BTreeMap<GroupId, Bytes>,
    /// By generation; none if there are rows and no mark.
    pub(crate) state: BTreeMap<u32, Option<Bytes>>,
    /// By generation, as in `state`.
    pub(crate) streams: BTreeMap<u32, Option<Bytes>>,
}

/// The state of a group after recovery.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) enum RecoveredGroup {
    /// Its oldest mark, up to which it is durable.
    Sound(Mark),
    /// Why its rows cannot be trusted.
    Damaged(String),
    /// It began shortly before the crash: nothing of it counts.
    NotBegun,
}

impl KeyspaceMarks {
    /// Every group of meta.
    pub(crate) fn groups(&self) -> BTreeMap<GroupId, RecoveredGroup> {
        self.meta.iter().map(|(group, bytes)| (*group, self.group(*group, bytes))).collect()
    }

    /// Every generation of which there are rows, and that none of `groups` has.
    fn leftovers(&self, groups: &BTreeMap<GroupId, RecoveredGroup>) -> BTreeSet<u32> {
        let used: BTreeSet<u32> = groups
            .values()
            .filter_map(|found| match found {
                RecoveredGroup::Sound(mark) => Some(mark.generation),
                RecoveredGroup::Damaged(_) | RecoveredGroup::NotBegun => None,
            })
            .collect();
        let all = self.state.keys().chain(self.streams.keys());
        all.copied().filter(|generation| !used.contains(generation)).collect()
    }

    /// A generation that nothing on disk has.
    pub(crate) fn next_generation(&self) -> u32 {
        let meta = self.meta.values().filter_map(|bytes| StoredMark::decode(bytes));
        let meta = meta.map(|stored| stored.mark.generation);
        let rows = self.state.keys().chain(self.streams.keys()).copied();
        let used: BTreeSet<u32> = rows.chain(meta).collect();
        let next = used.last().map_or(Some(1), |it| it.checked_add(1));
        // There are never as many as there are numbers.
        next.or_else(|| (1..=u32::MAX).find(|it| !used.contains(it))).unwrap_or_default()
    }

    fn group(&self, group: GroupId, bytes: &[u8]) -> RecoveredGroup {
        let Some(meta) = decode(group, bytes) else { return damaged("its mark is damaged") };
        let generation = meta.mark.generation;
        let mut all = vec![meta];
        let mut missing = 0;
        for marks in [&self.state, &self.streams] {
            match marks.get(&generation).and_then(Option::as_ref) {
                None => missing += 1,
                Some(bytes) => match decode(group, bytes) {
                    Some(stored) if stored.mark.generation == generation => all.push(stored),
                    Some(_) | None => return damaged("a mark with its rows is damaged"),
                },
            }
        }
        let durable = all.iter().map(|stored| stored.durable).max().unwrap_or(0);
        if missing > 0 && durable == 0 {
            return RecoveredGroup::NotBegun;
        }
        match all.into_iter().min_by_key(|stored| stored.mark.applied) {
            Some(oldest) if missing == 0 && oldest.mark.applied >= durable => {
                RecoveredGroup::Sound(oldest.mark)
            }
            Some(_) | None => damaged("it has lost rows that were durable"),
        }
    }
}

fn decode(group: GroupId, bytes: &[u8]) -> Option<StoredMark> {
    StoredMark::decode(bytes).filter(|stored| stored.group == group)
}

fn damaged(what: &str) -> RecoveredGroup {
    RecoveredGroup::Damaged(what.to_owned())
}

/// The generations of a keyspace and their marks. Reads two rows of each.
pub(crate) fn generations(keyspace: &Keyspace) -> fjall::Result<BTreeMap<u32, Option<Bytes>>> {
    let mut found = BTreeMap::new();
    let mut next = Some(0_u32);
    while let Some(from) = next {
        let Some(first) = keyspace.range(from.to_be_bytes()..).next() else { break };
        let (key, value) = first.into_inner()?;
        let Some((generation, rest)) = key.split_first_chunk() else { break };
        let generation = u32::from_be_bytes(*generation);
        found.insert(generation, rest.is_empty().then(|| Bytes::copy_from_slice(&value)));
        next = generation.checked_add(1);
    }
    Ok(found)
}

// Opens a folder without changing it.
//
// fjall locks, rewrites and removes files when it opens a folder. So it gets a mirror in another place, with copies of the
// manifests and symbolic links to the tables, which it never writes to.

/// Memory of the engine. Scans gain nothing from a cache.
const MEMORY_BYTES: u64 = 32 << 20;

/// The rows of a folder, which may be on a read-only file system.
pub struct ReadOnlyEngine {
    engine: FjallEngine,
    _mirror: MirrorFolder,
}

/// A folder that is removed with it.
struct MirrorFolder(PathBuf);

impl ReadOnlyEngine {
    /// Opens a folder that no process writes to. `mirror` is made for the time, and must not exist.
    ///
    /// # Errors
    /// `Unreadable` if the folder is damaged. `Full`. `Failed`.
    pub fn open(folder: &Path, mirror: PathBuf) -> Result<Self, EngineError> {
        let failed = |error| EngineError::Failed { what: format!("{}: {error}", mirror.display()) };
        DirBuilder::new().mode(0o700).create(&mirror).map_err(failed)?;
        let mirror = MirrorFolder(mirror);
        let fill = || {
            let folder = folder.canonicalize()?;
            fs::write(mirror.0.join("lock"), [])?;
            ["version", "keyspaces"]
                .iter()
                .try_for_each(|it| copy(&folder.join(it), &mirror.0.join(it)))
        };
        fill().map_err(|error| unopened_io(&error))?;
        let options = Options { memory_bytes: MEMORY_BYTES, ..Options::default() };
        let (shared, _jobs) = open(&mirror.0, options)?;
        Ok(Self { engine: FjallEngine::without_threads(shared), _mirror: mirror })
    }

    /// The engine, for reading.
    pub fn engine(&self) -> &dyn Engine {
        &self.engine
    }
}

fn copy(from: &Path, to: &Path) -> io::Result<()> {
    if from.is_dir() {
        fs::create_dir(to)?;
        let mut names = fs::read_dir(from)?.map(|it| it.map(|it| it.file_name()));
        names.try_for_each(|name| name.and_then(|it| copy(&from.join(&it), &to.join(&it))))
    } else if from.parent().is_some_and(|it| it.ends_with("tables")) {
        symlink(from, to)
    } else {
        // Without its permissions, which may forbid writing.
        fs::write(to, fs::read(from)?)
    }
}

impl Drop for MirrorFolder {
    fn drop(&mut self) {
        // A leftover mirror is small, and holds no rows.
        fs::remove_dir_all(&self.0).ok();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn stored(group: GroupId, generation: u32, applied: u64, durable: u64) -> Bytes {
        let mark = Mark { generation, applied, detail: Bytes::new() };
        StoredMark { group, mark, durable }.encode().into()
    }

    fn sound(applied: u64) -> RecoveredGroup {
        RecoveredGroup::Sound(Mark { generation: 4, applied, detail: Bytes::new() })
    }

    #[test]
    fn groups_are_judged() {
        let lost = || damaged("it has lost rows that were durable");
        let bad = || damaged("a mark with its rows is damaged");
        let mark = |applied, durable| Some(stored(1, 4, applied, durable));
        let torn = || Some(Bytes::from_static(b"torn"));
        let cases = [
            (mark(5, 3), mark(5, 3), mark(5, 3), sound(5)),
            (mark(5, 3), mark(9, 3), mark(4, 3), sound(4)),
            (mark(5, 3), mark(9, 6), mark(9, 3), lost()),
            (mark(5, 3), None, mark(9, 3), lost()),
            (mark(5, 0), None, mark(9, 0), RecoveredGroup::NotBegun),
            (mark(5, 0), None, None, RecoveredGroup::NotBegun),
            (mark(5, 0), mark(5, 0), mark(9, 0), sound(5)),
            (mark(5, 0), torn(), mark(5, 0), bad()),
            (torn(), mark(5, 0), mark(5, 0), damaged("its mark is damaged")),
            (mark(5, 0), Some(stored(2, 4, 5, 0)), mark(5, 0), bad()),
            (mark(5, 0), Some(stored(1, 3, 5, 0)), mark(5, 0), bad()),
            (Some(stored(2, 4, 5, 0)), mark(5, 0), mark(5, 0), damaged("its mark is damaged")),
        ];
        for (at, (meta, state, streams, expected)) in cases.into_iter().enumerate() {
            let marks = KeyspaceMarks {
                meta: meta.map(|mark| (1, mark)).into_iter().collect(),
                state: BTreeMap::from([(4, state)]),
                streams: BTreeMap::from([(4, streams)]),
            };
            assert_eq!(marks.groups(), BTreeMap::from([(1, expected)]), "case {at}");
        }
    }

    /// Three marks, each behind its length.
    #[test]
    fn arbitrary_marks_are_judged() {
        let mark = |generation| stored(1, generation, 5, 3);
        let sealed = |bytes: &[u8]| [bytes, &crc32c::crc32c(bytes).to_be_bytes()].concat();
        let bare = |bytes: &Bytes| [&[29], &bytes[..bytes.len() - 4], &[0; 4]].concat();
        let seeds = [[bare(&mark(4)), bare(&mark(4)), bare(&mark(u32::MAX))].concat()];
        fuzz::target("engine-marks").seeds(seeds).growth(1_024).run(|mut bytes| {
            let mut next = || {
                let (length, rest) = bytes.split_first()?;
                let (mark, rest) = rest.split_at(usize::from(*length).min(rest.len()));
                bytes = rest;
                Some(Bytes::from(sealed(&mark[..mark.len().saturating_sub(4)])))
            };
            let (meta, state, streams) = (next(), next(), next());
            let at = state.as_ref().map_or(4, |it| it.first().copied().unwrap_or(4).into());
            let marks = KeyspaceMarks {
                meta: meta.map(|mark| (1, mark)).into_iter().collect(),
                state: BTreeMap::from([(4, state)]),
                streams: BTreeMap::from([(at, streams)]),
            };
            let groups = marks.groups();
            assert_eq!(groups.len(), marks.meta.len());
            marks.leftovers(&groups);
            let used = |it: &u32| marks.state.contains_key(it) || marks.streams.contains_key(it);
            assert!(!used(&marks.next_generation()));
        });
    }

    #[test]
    fn leftovers_are_found() {
        let marks = KeyspaceMarks {
            meta: BTreeMap::from([(1, stored(1, 4, 5, 5)), (2, stored(2, 9, 5, 5))]),
            state: BTreeMap::from([(3, None), (4, Some(stored(1, 4, 5, 5)))]),
            streams: BTreeMap::from([(4, Some(stored(1, 4, 5, 5))), (7, None)]),
        };
        let groups = marks.groups();
        assert_eq!(groups[&1], sound(5));
        assert!(matches!(groups[&2], RecoveredGroup::Damaged(_)));
        assert_eq!(marks.leftovers(&groups), BTreeSet::from([3, 7]));
        assert_eq!(marks.next_generation(), 10);
        assert_eq!(KeyspaceMarks::default().next_generation(), 1);
    }
}
