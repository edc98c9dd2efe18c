//! Storage engine on fjall.

use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::fs::{self, DirBuilder, File, TryLockError};
use std::io;
use std::os::unix::fs::{DirBuilderExt, symlink};
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::sync::{Arc, OnceLock};
use std::thread::{Builder, JoinHandle, sleep};
use std::time::Duration;

use bytes::Bytes;
use engine::limits::KEY_BYTES_MAX;
use engine::{
    AppliedMark, ApplyBatch, Engine, EngineBackPressure, EngineError, EngineGroupId,
    EngineGroupState, EngineRow, EngineSnapshot, SnapshotInstall, check,
};
use entity::transaction::Range;
use fjall::compaction::Leveled;
use fjall::compaction::filter::Factory;
use fjall::{AbstractTree, Database, Keyspace, KeyspaceCreateOptions};
use xxhash_rust::xxh3::xxh3_128;

use crate::buffer::applied_bytes;
use crate::compactor::{PollTimer, compact, write_back};
use crate::fault::{guarded, unopened, unopened_io};
use crate::keeper::{self, in_background};
use crate::options::{FjallOptions, TABLE_BYTES, WORKERS};
use crate::shared::{
    EngineGroup, EngineJob, FjallMutex, FjallState, ReadLock, ReadView, SUSPECT, ShortLivedRows,
};
use crate::snapshot::{FjallInstall, snapshot};
use crate::store::{
    NAMES, StoredMark, TableStore, ThrottlingFilterFactory, WriteThrottle, mark_of_group,
};

/// The applied state of all groups of a node, in a folder. On drop it flushes, ends its threads and unlocks the folder,
/// unless one of its snapshots or installs is still alive.
pub struct FjallEngine {
    pub(crate) shared: Arc<FjallState>,
    threads: Option<BackgroundThreads>,
}

struct BackgroundThreads {
    keeper: JoinHandle<()>,
    others: [PollingThread; 2],
}

/// A thread that polls for work.
struct PollingThread {
    thread: JoinHandle<()>,
    /// Dropping it ends the thread.
    lasts: Sender<Infallible>,
}

impl FjallEngine {
    /// Opens or creates a folder. No other process may have it open. Background threads have a lower priority than the
    /// caller's, where the system supports that.
    ///
    /// # Errors
    ///
    /// `Unreadable`: pass the folder to [`crate::set_aside`], open again, and install every group. `Full`. `Failed`.
    pub fn open(folder: &Path, options: FjallOptions) -> Result<Self, EngineError> {
        in_background(|| {
            let (shared, jobs) = open(folder, options)?;
            let others = [
                watch("engine-merge", &shared, compact)?,
                watch("engine-sync", &shared, write_back)?,
            ];
            shared.watchers.get_or_init(|| others.each_ref().map(|it| it.thread.thread().clone()));
            let kept = Arc::clone(&shared);
            let keeper = start("engine-keeper", move || keeper::run(&kept, &jobs))?;
            Ok(Self { shared, threads: Some(BackgroundThreads { keeper, others }) })
        })
    }

    /// An engine that neither flushes nor merges by itself.
    pub(crate) fn without_threads(shared: Arc<FjallState>) -> Self {
        Self { shared, threads: None }
    }

    /// Stops without a flush, as a crash would.
    pub fn abandon(mut self) {
        self.stop();
    }

    /// Ends its threads. Returns whether they had not ended before.
    pub(crate) fn stop(&mut self) -> bool {
        let Some(BackgroundThreads { keeper, others }) = self.threads.take() else { return false };
        // Signal all threads before joining any, so that the compactor starts no new work.
        let others = others.map(|PollingThread { thread, lasts }| {
            drop(lasts);
            thread
        });
        self.shared.wake_watchers();
        self.shared.store.pace.hurry(true);
        self.shared.store.merging.hurry(true);
        self.shared.send_job(EngineJob::Stop);
        // A thread that panicked has ended too.
        drop((keeper.join(), others.map(JoinHandle::join)));
        true
    }
}

fn watch(
    name: &str,
    shared: &Arc<FjallState>,
    run: fn(&Arc<FjallState>, &PollTimer),
) -> Result<PollingThread, EngineError> {
    let (shared, (lasts, closed)) = (Arc::clone(shared), channel());
    Ok(PollingThread { thread: start(name, move || run(&shared, &PollTimer(closed)))?, lasts })
}

fn start(name: &str, work: impl FnOnce() + Send + 'static) -> Result<JoinHandle<()>, EngineError> {
    let thread = Builder::new().name(name.to_owned()).spawn(work);
    thread.map_err(|error| EngineError::Failed { what: error.to_string() })
}

impl Engine for FjallEngine {
    fn groups(&self) -> Vec<(EngineGroupId, EngineGroupState)> {
        self.shared.visible().groups.iter().map(|(group, live)| (*group, live.state())).collect()
    }

    fn state(&self, group: EngineGroupId) -> Option<EngineGroupState> {
        self.shared.visible().groups.get(&group).map(EngineGroup::state)
    }

    fn apply(&self, batch: Vec<(EngineGroupId, ApplyBatch)>) -> Result<(), EngineError> {
        check::groups(&batch);
        let mut changes = batch.iter().flat_map(|(_, applied)| &applied.changes);
        let only_removes = changes.all(|change| change.value.is_none());
        let bytes = batch.iter().map(|(_, applied)| applied_bytes(applied)).sum::<usize>();
        self.shared.take_room(bytes as u64, only_removes)?;
        let gathered = self.shared.gather(batch)?;
        self.shared.flush_if_due(gathered)
    }

    fn get(&self, group: EngineGroupId, key: &[u8]) -> Result<Option<Bytes>, EngineError> {
        if key.is_empty() || key.len() > KEY_BYTES_MAX {
            return Ok(None);
        }
        self.shared.get(group, key)
    }

    fn scan(&self, group: EngineGroupId, range: &Range) -> Result<Vec<EngineRow>, EngineError> {
        if range.from >= range.to {
            self.shared.view(group, |_| ())?;
            return Ok(Vec::new());
        }
        self.shared.scan(group, range)
    }

    fn flush(&self) -> Result<BTreeMap<EngineGroupId, u64>, EngineError> {
        // A write that does not fit would end the engine, which can still serve reads.
        let bytes = self.shared.visible().bytes();
        if bytes > 0 && self.shared.free_bytes().is_ok_and(|free| free < bytes + TABLE_BYTES) {
            return Err(EngineError::Full);
        }
        self.shared.flushed_at.store(self.shared.options.first_bytes(), Relaxed);
        self.shared.flush()
    }

    fn snapshot(&self, group: EngineGroupId) -> Result<Box<dyn EngineSnapshot>, EngineError> {
        snapshot(&self.shared, group)
    }

    fn install(&self, group: EngineGroupId) -> Result<Box<dyn SnapshotInstall>, EngineError> {
        self.shared.check()?;
        Ok(Box::new(FjallInstall::new(&self.shared, group)))
    }

    fn remove(&self, group: EngineGroupId) -> Result<(), EngineError> {
        let shared = &self.shared;
        shared.check()?;
        let mut tables = shared.tables();
        if self.state(group).is_none() {
            return Ok(());
        }
        let mark = mark_of_group(group, None);
        shared.write(&mut tables, &shared.store.meta, [mark].into_iter())?;
        let old = shared.show(|groups| groups.remove(&group));
        drop(tables);
        if let Some(generation) = old.and_then(|live| live.generation()) {
            shared.send_job(EngineJob::Sweep(generation));
        }
        Ok(())
    }

    fn failure(&self) -> Option<String> {
        self.shared.failure()
    }

    fn pressure(&self) -> EngineBackPressure {
        self.shared.pressure()
    }

    fn set_disk_full(&self, is_full: bool) {
        if self.shared.is_disk_full.swap(is_full, Relaxed) != is_full {
            self.shared.wake_watchers();
        }
    }

    fn memory_bytes(&self) -> Vec<(&'static str, u64)> {
        let store = &self.shared.store;
        let pinned =
            store.all().map(|it| it.tree.pinned_filter_size() + it.tree.pinned_block_index_size());
        vec![
            ("block_cache", store.db.cache_size()),
            ("table_indexes", pinned.iter().sum::<usize>() as u64),
            ("write_buffers", self.shared.visible().bytes()),
        ]
    }
}

impl Drop for FjallEngine {
    fn drop(&mut self) {
        if self.stop() {
            // Unflushed changes are replayed from the log.
            drop(self.shared.flush());
        }
    }
}

// Opens a data folder, for writing or read-only: checks it, and recovers its groups.

/// Opens or creates a folder. Also returns the receiver of background jobs.
pub(crate) fn open(
    folder: &Path,
    options: FjallOptions,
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

/// Runs the checks that fjall lacks, and empties the journal.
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

/// Creates a folder under another name and renames it, so that an existing folder is always complete.
fn create(folder: &Path, options: FjallOptions) -> Result<(), EngineError> {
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
    // The thresholds are so high that fjall never merges: our compactor does.
    let tables = Leveled::default().with_l0_threshold(u8::MAX).with_table_target_size(1 << 40);
    // Nothing is written to memtables.
    KeyspaceCreateOptions::default()
        .max_memtable_size(u64::MAX)
        .compaction_strategy(Arc::new(tables))
}

fn builder(folder: &Path, options: FjallOptions) -> fjall::DatabaseBuilder<Database> {
    Database::builder(folder)
        .cache_size(options.cache_bytes())
        .max_cached_files(Some(options.files_max))
        .worker_threads(WORKERS)
}

fn database(folder: &Path, options: FjallOptions) -> fjall::Result<TableStore> {
    let (pace, merging) = (WriteThrottle::default(), Arc::<WriteThrottle>::default());
    let merges: Arc<dyn Factory> = Arc::new(ThrottlingFilterFactory(Arc::clone(&merging)));
    let filters = Arc::new(move |_: &str| Some(Arc::clone(&merges)));
    let db = builder(folder, options).with_compaction_filter_factories(filters).open()?;
    // fjall would silently create a missing keyspace, empty.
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
    options: FjallOptions,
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
        space: FjallMutex::default(),
        tables: FjallMutex::new(passing),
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

/// The keyspace of fjall itself, and the three of [`crate::store`].
const KEYSPACES_MIN: usize = 4;

/// Most attempts to take a lock.
const LOCK_TRIES: u32 = 30;

/// Pause between two attempts: another process may be about to release the lock.
const LOCK_PAUSE: Duration = Duration::from_millis(10);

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

/// Locks the folder for as long as the file lives; none if another process has it open. Release it before fjall opens
/// the folder, which takes the same lock.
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

/// Whether the folder is marked after a fatal error of fjall.
fn is_suspect(folder: &Path) -> io::Result<bool> {
    folder.join(SUSPECT).try_exists()
}

/// Removes that mark.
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
    pub(crate) meta: BTreeMap<EngineGroupId, Bytes>,
    /// By generation; none if there are rows and no mark.
    pub(crate) state: BTreeMap<u32, Option<Bytes>>,
    /// By generation, as in `state`.
    pub(crate) streams: BTreeMap<u32, Option<Bytes>>,
}

/// The state of a group after recovery.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) enum RecoveredGroup {
    /// Its oldest mark, up to which it is durable.
    Sound(AppliedMark),
    /// Why its rows cannot be trusted.
    Damaged(String),
    /// It was created shortly before the crash, and is discarded.
    NotBegun,
}

impl KeyspaceMarks {
    /// Every group in the keyspace `meta`.
    pub(crate) fn groups(&self) -> BTreeMap<EngineGroupId, RecoveredGroup> {
        self.meta.iter().map(|(group, bytes)| (*group, self.group(*group, bytes))).collect()
    }

    /// The generations that have rows and belong to none of `groups`.
    fn leftovers(&self, groups: &BTreeMap<EngineGroupId, RecoveredGroup>) -> BTreeSet<u32> {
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

    /// A generation that is unused on disk.
    pub(crate) fn next_generation(&self) -> u32 {
        let meta = self.meta.values().filter_map(|bytes| StoredMark::decode(bytes));
        let meta = meta.map(|stored| stored.mark.generation);
        let rows = self.state.keys().chain(self.streams.keys()).copied();
        let used: BTreeSet<u32> = rows.chain(meta).collect();
        let next = used.last().map_or(Some(1), |it| it.checked_add(1));
        // There are always fewer generations than numbers.
        next.or_else(|| (1..=u32::MAX).find(|it| !used.contains(it))).unwrap_or_default()
    }

    fn group(&self, group: EngineGroupId, bytes: &[u8]) -> RecoveredGroup {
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

fn decode(group: EngineGroupId, bytes: &[u8]) -> Option<StoredMark> {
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

/// A folder that is removed on drop.
struct MirrorFolder(PathBuf);

impl ReadOnlyEngine {
    /// Opens a folder that no process writes to. `mirror` is a temporary folder, and must not exist.
    ///
    /// # Errors
    ///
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
        let options = FjallOptions { memory_bytes: MEMORY_BYTES, ..FjallOptions::default() };
        let (shared, _jobs) = open(&mirror.0, options)?;
        Ok(Self { engine: FjallEngine::without_threads(shared), _mirror: mirror })
    }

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
    use engine::RowChange;
    use entity::transaction::ScanOrder;
    use testkit::{TIMEOUT, matching, wait_until};

    use super::*;
    use crate::options::INSTALL_BATCH_BYTES;
    use crate::store::write;

    const OPTIONS: FjallOptions =
        FjallOptions { memory_bytes: 1 << 20, free_bytes_min: 0, files_max: 100, turn: 0 };

    fn rows(count: u8) -> Vec<EngineRow> {
        let row = |number: u8| {
            let part = if number.is_multiple_of(2) { 1 } else { 3 };
            (Bytes::from(vec![0, 1, 0, 3, 0, part, number]), Bytes::from_static(b"row"))
        };
        (0..count).map(row).collect()
    }

    /// Waits until both keyspaces have rows of these generations only.
    fn wait_for(engine: &FjallEngine, expected: &[u32]) {
        let store = &engine.shared.store;
        wait_until(&format!("the generations are {expected:?}"), || {
            let found = [&store.state, &store.streams].map(|it| generations(it).unwrap());
            matching(found, |both| both.iter().all(|it| it.keys().eq(expected)))
        });
    }

    #[test]
    fn unreferenced_generations_are_removed() {
        let folder = std::env::temp_dir().join(format!("engine-sweep-{}", std::process::id()));
        let engine = FjallEngine::open(&folder, OPTIONS).unwrap();
        for group in [1, 2] {
            let mut install = engine.install(group).unwrap();
            install.put(rows(200)).unwrap();
            install.finish(5, Bytes::new()).unwrap();
        }
        wait_for(&engine, &[1, 2]);
        engine.install(1).unwrap().finish(6, Bytes::new()).unwrap();
        wait_for(&engine, &[2, 3]);
        let mut dropped = engine.install(1).unwrap();
        dropped.put(rows(100)).unwrap();
        drop(dropped);
        engine.remove(2).unwrap();
        wait_for(&engine, &[3]);

        let mut left = engine.install(1).unwrap();
        left.put(vec![(Bytes::from_static(b"a"), vec![1; INSTALL_BATCH_BYTES].into())]).unwrap();
        engine.flush().unwrap();
        // The install outlives the engine, as it would in a crash: no background job sweeps it.
        engine.abandon();
        drop(left);
        let engine = FjallEngine::open(&folder, OPTIONS).unwrap();
        wait_for(&engine, &[3]);
        drop(engine);
        fs::remove_dir_all(folder).unwrap();
    }

    /// The number of entries after which a short-lived row is removed.
    fn lifetime(row: u64) -> u64 {
        if row.is_multiple_of(7) { 90 } else { 3 }
    }

    /// Applies an entry that adds a row and removes the expired ones.
    fn passes(engine: &FjallEngine, entry: u64) {
        let shard = |row: u64| [&[][..], &[128, 0], &[131, 255]][(row % 3) as usize];
        let key = |row: u64| {
            Bytes::from([shard(row), &[255, 255, 0, 0, 21], &row.to_be_bytes()].concat())
        };
        let gone = (1..entry).filter(|row| row + lifetime(*row) == entry);
        let mut changes: Vec<_> =
            gone.map(|row| RowChange { key: key(row), value: None }).collect();
        changes.push(RowChange { key: key(entry), value: Some(Bytes::from_static(b"row")) });
        engine
            .apply(vec![(1, ApplyBatch { changes, applied: entry, ..ApplyBatch::default() })])
            .unwrap();
    }

    fn left(last: u64) -> usize {
        (1..=last).filter(|row| row + lifetime(*row) > last).count()
    }

    #[test]
    fn rows_that_pass_are_gone_however_often_it_crashes() {
        let folder = std::env::temp_dir().join(format!("engine-passing-{}", std::process::id()));
        let mut engine = FjallEngine::open(&folder, OPTIONS).unwrap();
        let mut last = 0;
        for step in 1..=600 {
            last += 1;
            passes(&engine, last);
            if step % 50 == 17 {
                engine.flush().unwrap();
            } else if step % 110 == 100 {
                engine.abandon();
                engine = FjallEngine::open(&folder, OPTIONS).unwrap();
                let Some(EngineGroupState::Sound(mark)) = engine.state(1) else {
                    panic!("it was flushed")
                };
                assert!(mark.applied < last, "something is to be repeated");
                last = mark.applied;
            }
        }
        let (from, to) = (vec![128], vec![255; 9]);
        let range = Range { from, to, order: ScanOrder::Up, limit: 1_000 };
        assert_eq!(engine.scan(1, &range).unwrap().len(), left(last));
        drop(engine);
        fs::remove_dir_all(folder).unwrap();
    }

    #[test]
    fn what_never_came_to_a_table_is_not_removed_there() {
        let folder = std::env::temp_dir().join(format!("engine-thin-{}", std::process::id()));
        let engine = FjallEngine::open(&folder, OPTIONS).unwrap();
        (1..=100).for_each(|entry| passes(&engine, entry));
        engine.flush().unwrap();
        let written = engine.shared.store.state.tree.approximate_len();
        assert_eq!(written, 1 + left(100), "a mark, and what is still there");
        drop(engine);
        fs::remove_dir_all(folder).unwrap();
    }

    #[test]
    fn memory_is_reported_by_holder() {
        let folder = std::env::temp_dir().join(format!("engine-memory-{}", std::process::id()));
        let engine =
            FjallEngine::open(&folder, FjallOptions { memory_bytes: 64 << 20, ..OPTIONS }).unwrap();
        let bytes = |name: &str| engine.memory_bytes().iter().find(|it| it.0 == name).unwrap().1;
        let value = Some(Bytes::from(vec![7; 1_000]));
        let changes = vec![RowChange { key: Bytes::from_static(b"row"), value }];
        engine
            .apply(vec![(1, ApplyBatch { changes, applied: 1, ..ApplyBatch::default() })])
            .unwrap();
        assert_eq!(bytes("write_buffers"), 1_067);
        engine.flush().unwrap();
        assert_eq!(bytes("write_buffers"), 0);
        assert!(engine.get(1, b"row").unwrap().is_some());
        assert!(bytes("block_cache") > 1_000);
        drop(engine);
        fs::remove_dir_all(folder).unwrap();
    }

    #[test]
    fn back_pressure_of_a_flush_ends() {
        let folder = std::env::temp_dir().join(format!("engine-much-{}", std::process::id()));
        let engine = FjallEngine::open(&folder, OPTIONS).unwrap();
        // Simulates a small flush in progress.
        engine.shared.is_flushing.store(true, Relaxed);
        let value = Some(Bytes::from(vec![7; 1 << 20]));
        let changes = vec![RowChange { key: Bytes::from_static(b"much"), value }];
        let much = ApplyBatch { changes, applied: 1, ..ApplyBatch::default() };
        let (sender, applied) = channel();
        std::thread::scope(|scope| {
            scope.spawn(|| sender.send(engine.apply(vec![(1, much)]).is_ok()));
            wait_until("the rows are in memory", || engine.shared.visible().bytes() >= 1 << 20);
            engine.shared.is_flushing.store(false, Relaxed);
            let is_done = applied.recv_timeout(TIMEOUT) == Ok(true);
            // Lets the test end after a failure too.
            engine.flush().unwrap();
            assert!(is_done);
        });
        drop(engine);
        fs::remove_dir_all(folder).unwrap();
    }

    #[test]
    fn a_mark_that_differs_damages_its_group_only() {
        let folder = std::env::temp_dir().join(format!("engine-mark-{}", std::process::id()));
        let engine = FjallEngine::open(&folder, OPTIONS).unwrap();
        let applied = ApplyBatch { applied: 5, ..ApplyBatch::default() };
        engine.apply(vec![(1, applied.clone()), (2, applied)]).unwrap();
        engine.flush().unwrap();
        let store = &engine.shared.store;
        let nonsense = (1_u32.to_be_bytes().into(), Some(b"nonsense".into()));
        write(&store.streams, [nonsense].into_iter()).unwrap();
        drop(engine);
        let engine = FjallEngine::open(&folder, OPTIONS).unwrap();
        let groups = engine.groups();
        assert!(matches!(groups[0], (1, EngineGroupState::Damaged(_))), "{groups:?}");
        assert!(matches!(groups[1], (2, EngineGroupState::Sound(_))), "{groups:?}");
        assert!(matches!(engine.get(1, b"a"), Err(EngineError::Damaged { group: 1, .. })));
        engine.install(1).unwrap().finish(7, Bytes::new()).unwrap();
        assert_eq!(engine.get(1, b"a"), Ok(None));
        drop(engine);
        fs::remove_dir_all(folder).unwrap();
    }

    fn stored(group: EngineGroupId, generation: u32, applied: u64, durable: u64) -> Bytes {
        let mark = AppliedMark { generation, applied, detail: Bytes::new() };
        StoredMark { group, mark, durable }.encode().into()
    }

    fn sound(applied: u64) -> RecoveredGroup {
        RecoveredGroup::Sound(AppliedMark { generation: 4, applied, detail: Bytes::new() })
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

    /// Three length-prefixed marks.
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
