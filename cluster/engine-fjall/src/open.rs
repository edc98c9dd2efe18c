//! Opens a folder and recovers its groups.

use std::fs;
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64};
use std::sync::mpsc::{Receiver, channel};
use std::sync::{Arc, OnceLock};

use engine::EngineError;
use fjall::compaction::Leveled;
use fjall::compaction::filter::Factory;
use fjall::{Database, KeyspaceCreateOptions};

use crate::fault::{guarded, unopened, unopened_io};
use crate::found::{KeyspaceMarks, RecoveredGroup, generations};
use crate::inspect;
use crate::keeper::EngineJob;
use crate::options::{Options, WORKERS};
use crate::pace::{ThrottlingFilterFactory, WriteThrottle};
use crate::passing::ShortLivedRows;
use crate::shared::{FjallState, Lock, ReadLock};
use crate::store::{NAMES, TableStore};
use crate::visible::{EngineGroup, ReadView};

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
    if inspect::is_suspect(folder).map_err(|error| unopened_io(&error))? {
        guarded(|| store.read_all()).map_err(|error| unopened(&error))?;
        inspect::clear(folder).map_err(|error| unopened_io(&error))?;
    }
    let passing = ShortLivedRows::read(&store.state, marks.state.keys().copied());
    Ok(share(folder, options, store, passing, &marks))
}

/// Checks what fjall does not, and empties the journal.
fn prepare(folder: &Path) -> Result<(), EngineError> {
    let lock = inspect::lock(folder).map_err(|error| unopened_io(&error))?;
    let Some(lock) = lock else { return Err(unopened(&fjall::Error::Locked)) };
    if let Some(what) = inspect::fault(folder).map_err(|error| unopened_io(&error))? {
        return Err(EngineError::Unreadable { what });
    }
    inspect::discard_journal(folder).map_err(|error| unopened_io(&error))?;
    drop(lock);
    Ok(())
}

/// Makes a folder elsewhere and renames it, so that a folder that is there is whole.
fn create(folder: &Path, options: Options) -> Result<(), EngineError> {
    let new = inspect::sibling(folder, "new");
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
    let moved = fs::rename(&new, folder).and_then(|()| inspect::sync_parent(folder));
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
