//! Shared state of the engine: read views, short-lived rows, and the applying of changes to them.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering};
use std::sync::mpsc::Sender;
use std::sync::{Arc, MutexGuard, OnceLock, PoisonError, RwLockReadGuard, RwLockWriteGuard};
use std::thread::{Thread, sleep};

use engine::keyspace::{PREFIXES, passing, split_prefix};
use engine::{
    AppliedMark, ApplyBatch, EngineBackPressure, EngineError, EngineGroupId, EngineGroupState,
    check,
};
use fjall::{Keyspace, Snapshot, UserKey};

use crate::fault::{guarded, unreadable_rows};
use crate::gaps::EmptyIntervals;
use crate::options::{
    FjallOptions, RUNS_MAX, RUNS_RISING, SPACE_CHECKED_BYTES, WAITING_HURRIED, WAITING_MAX,
    WAITING_RISING,
};
use crate::recent::UnflushedChanges;
use crate::store::{PAUSE, TableStore};

#[expect(clippy::disallowed_types, reason = "an engine is shared by threads")]
pub(crate) type FjallMutex<T> = std::sync::Mutex<T>;

#[expect(clippy::disallowed_types, reason = "an engine is shared by threads")]
pub(crate) type ReadLock<T> = std::sync::RwLock<T>;

pub(crate) struct FjallState {
    pub(crate) store: TableStore,
    pub(crate) folder: PathBuf,
    pub(crate) options: FjallOptions,
    pub(crate) visible: ReadLock<ReadView>,
    pub(crate) space: FjallMutex<DiskFullness>,
    /// Held while tables are written. Guards the set of short-lived rows in them.
    pub(crate) tables: FjallMutex<ShortLivedRows>,
    pub(crate) next_generation: AtomicU32,
    /// The fatal error that has stopped the engine.
    pub(crate) failure: OnceLock<String>,
    pub(crate) keeper: Sender<EngineJob>,
    /// Whether a flush has been requested from the background thread.
    pub(crate) is_flushing: AtomicBool,
    /// The unflushed bytes at which the next flush begins.
    pub(crate) flushed_at: AtomicU64,
    /// Whether the node counts its disk as nearly full.
    pub(crate) is_disk_full: AtomicBool,
    /// Point reads that missed in the tables of the state.
    pub(crate) misses: AtomicU64,
    /// Flushes and merges under way.
    pub(crate) writing: AtomicU32,
    /// The threads that are parked while no table is written.
    pub(crate) watchers: OnceLock<[Thread; 2]>,
}

#[derive(Default)]
pub(crate) struct DiskFullness {
    is_full: bool,
    /// Bytes that may be written before free space is checked again.
    credit_bytes: u64,
}

impl FjallState {
    /// Fails if the engine has stopped.
    pub(crate) fn check(&self) -> Result<(), EngineError> {
        match self.failure.get() {
            Some(what) => Err(EngineError::Failed { what: what.clone() }),
            None => Ok(()),
        }
    }

    /// The fatal error that has stopped the engine, if any.
    pub(crate) fn failure(&self) -> Option<String> {
        // A worker of fjall may have failed in the background.
        if self.failure.get().is_none()
            && let Err(error) = self.store.check()
        {
            self.remember(&error);
        }
        self.failure.get().cloned()
    }

    /// Reserves `bytes` of disk space, of which none belong to rows if it `only_removes`.
    pub(crate) fn take_room(&self, bytes: u64, only_removes: bool) -> Result<(), EngineError> {
        self.check()?;
        let mut space = self.space.lock().unwrap_or_else(PoisonError::into_inner);
        if space.credit_bytes < bytes || space.is_full {
            let free = self
                .free_bytes()
                .map_err(|error| EngineError::Failed { what: error.to_string() })?;
            space.is_full = free < self.options.free_bytes_min;
            space.credit_bytes = bytes.max(SPACE_CHECKED_BYTES);
        }
        if space.is_full && !only_removes {
            return Err(EngineError::Full);
        }
        space.credit_bytes -= bytes;
        Ok(())
    }

    /// Bytes that are free on the disk.
    pub(crate) fn free_bytes(&self) -> rustix::io::Result<u64> {
        rustix::fs::statvfs(&self.folder).map(|it| it.f_bavail.saturating_mul(it.f_frsize))
    }

    /// Requests a flush above the threshold, and waits for it far above that.
    pub(crate) fn flush_if_due(&self, mut bytes: u64) -> Result<(), EngineError> {
        self.store.pace.hurry(self.eighths(bytes) >= WAITING_HURRIED);
        loop {
            // Checked in every round: the running flush may cover less than has been applied since.
            if bytes >= self.flushed_at.load(Ordering::Relaxed)
                && !self.is_flushing.swap(true, Ordering::Relaxed)
            {
                self.send_job(EngineJob::Flush);
            }
            if self.eighths(bytes) < WAITING_MAX {
                return Ok(());
            }
            self.check()?;
            sleep(PAUSE);
            bytes = self.visible().bytes();
        }
    }

    /// Remembers that rows could not be read.
    pub(crate) fn damage(
        &self,
        group: EngineGroupId,
        from: u32,
        error: &fjall::Error,
    ) -> EngineError {
        let error = unreadable_rows(group, error);
        if let EngineError::Damaged { what, .. } = &error
            && let Some(live) = self.visible_mut().groups.get_mut(&group)
            && live.generation() == Some(from)
        {
            *live = EngineGroup::Damaged { what: what.clone(), generation: Some(from) };
        }
        error
    }

    /// Records a fatal error, which stops the engine.
    pub(crate) fn remember(&self, error: &EngineError) {
        let what = match error {
            EngineError::Failed { what } => what.clone(),
            EngineError::Damaged { .. } | EngineError::Full | EngineError::Unreadable { .. } => {
                error.to_string()
            }
        };
        // The first failure is the cause.
        if self.failure.set(what).is_ok() && *error != EngineError::Full {
            suspect(&self.folder);
        }
    }

    /// A view of a group, and what `gather` finds in memory; none if the group is not there.
    pub(crate) fn view<T>(
        &self,
        group: EngineGroupId,
        gather: impl FnOnce(&IntactGroup) -> T,
    ) -> Result<Option<GroupReadView<T>>, EngineError> {
        self.check()?;
        let visible = self.visible();
        let Some(sound) = visible.sound(group)? else { return Ok(None) };
        let (mark, newer) = (sound.mark.clone(), gather(sound));
        Ok(Some(GroupReadView { mark, newer, older: Arc::clone(&visible.view) }))
    }

    /// Converts bytes to eighths of one flush.
    fn eighths(&self, bytes: u64) -> u64 {
        8 * bytes / self.options.gathered_bytes()
    }

    pub(crate) fn pressure(&self) -> EngineBackPressure {
        let waiting = self.eighths(self.visible().bytes());
        let runs = self.store.runs();
        if waiting >= WAITING_MAX || runs >= RUNS_MAX {
            EngineBackPressure::Full
        } else if waiting >= WAITING_RISING || runs >= RUNS_RISING {
            EngineBackPressure::Rising
        } else {
            EngineBackPressure::None
        }
    }

    pub(crate) fn begin_generation(&self) -> u32 {
        self.next_generation.fetch_add(1, Ordering::Relaxed)
    }

    /// Runs a function that may write tables, and keeps the thread that syncs them awake meanwhile.
    pub(crate) fn while_watched<T>(&self, write: impl FnOnce() -> T) -> T {
        self.writing.fetch_add(1, Ordering::Relaxed);
        self.watchers.get().inspect(|[_, writeback]| writeback.unpark());
        let written = write();
        self.writing.fetch_sub(1, Ordering::Relaxed);
        written
    }

    pub(crate) fn wake_watchers(&self) {
        self.watchers.get().into_iter().flatten().for_each(Thread::unpark);
    }

    pub(crate) fn send_job(&self, job: EngineJob) {
        // The receiver is gone only if the engine is closed; the next open redoes the job.
        self.keeper.send(job).unwrap_or_default();
    }

    pub(crate) fn tables(&self) -> MutexGuard<'_, ShortLivedRows> {
        self.tables.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// For the compactor, which must not wait for a flush: that may be waiting for a merge. None after a failure too.
    pub(crate) fn try_tables(&self) -> Option<MutexGuard<'_, ShortLivedRows>> {
        self.tables.try_lock().ok().filter(|_| self.check().is_ok())
    }

    pub(crate) fn visible(&self) -> RwLockReadGuard<'_, ReadView> {
        self.visible.read().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn visible_mut(&self) -> RwLockWriteGuard<'_, ReadView> {
        self.visible.write().unwrap_or_else(PoisonError::into_inner)
    }
}

// Read views: all groups with a consistent view of their rows.

/// Every group, and a view of the tables.
pub(crate) struct ReadView {
    pub(crate) groups: BTreeMap<EngineGroupId, EngineGroup>,
    pub(crate) view: Arc<Snapshot>,
}

/// A group while the engine is open.
#[derive(Debug)]
pub(crate) enum EngineGroup {
    Sound(IntactGroup),
    Damaged {
        what: String,
        /// The generation to sweep once it is replaced, if there is one.
        generation: Option<u32>,
    },
}

/// A group whose rows can be trusted.
#[derive(Debug)]
pub(crate) struct IntactGroup {
    pub(crate) mark: AppliedMark,
    /// The highest index that is known to be durable.
    pub(crate) durable: u64,
    /// Changes newer than the view.
    pub(crate) recent: UnflushedChanges,
    /// Intervals without a row, in memory or in tables.
    pub(crate) gaps: EmptyIntervals,
    /// Intervals without a row in tables.
    pub(crate) table_gaps: Arc<EmptyIntervals>,
    /// Intervals without a key in the tables of the state. Apart, so that many small ones evict no gap of a scan.
    pub(crate) absent: EmptyIntervals,
}

/// A reader's view of a group.
pub(crate) struct GroupReadView<T> {
    pub(crate) mark: AppliedMark,
    /// The result from the in-memory changes.
    pub(crate) newer: T,
    /// The flushed rows.
    pub(crate) older: Arc<Snapshot>,
}

impl ReadView {
    /// Unflushed bytes of all groups.
    pub(crate) fn bytes(&self) -> u64 {
        let recent = |live: &EngineGroup| match live {
            EngineGroup::Sound(sound) => sound.recent.bytes() as u64,
            EngineGroup::Damaged { .. } => 0,
        };
        self.groups.values().map(recent).sum()
    }

    /// A group that can be trusted; none if it is not there.
    pub(crate) fn sound(&self, group: EngineGroupId) -> Result<Option<&IntactGroup>, EngineError> {
        match self.groups.get(&group) {
            None => Ok(None),
            Some(EngineGroup::Sound(sound)) => Ok(Some(sound)),
            Some(EngineGroup::Damaged { what, .. }) => {
                Err(EngineError::Damaged { group, what: what.clone() })
            }
        }
    }
}

impl EngineGroup {
    pub(crate) fn sound(mark: AppliedMark, durable: u64) -> Self {
        let (recent, gaps, table_gaps, absent) = Default::default();
        Self::Sound(IntactGroup { mark, durable, recent, gaps, table_gaps, absent })
    }

    pub(crate) fn state(&self) -> EngineGroupState {
        match self {
            Self::Sound(sound) => EngineGroupState::Sound(sound.mark.clone()),
            Self::Damaged { what, .. } => EngineGroupState::Damaged(what.clone()),
        }
    }

    pub(crate) fn generation(&self) -> Option<u32> {
        match self {
            Self::Sound(sound) => Some(sound.mark.generation),
            Self::Damaged { generation, .. } => *generation,
        }
    }
}

// Short-lived rows (replies, envelopes, wake-ups), which a shard also keeps in memory.
//
// They are few at a time, and most of them end while they are still in memory. A removal is written to a table only if
// there is something to remove.

/// Stored keys of the short-lived rows that are in tables, of all generations. None if they could not be read: then
/// every removal is written.
#[derive(Debug)]
pub(crate) struct ShortLivedRows(Option<BTreeSet<UserKey>>);

impl ShortLivedRows {
    /// Reads those of some generations, when a folder is opened.
    pub(crate) fn read(state: &Keyspace, generations: impl Iterator<Item = u32>) -> Self {
        let read = || {
            let mut keys = BTreeSet::new();
            for generation in generations {
                for start in shards(state, generation)? {
                    let [from, to] = passing().map(|key| [&start, &key[..]].concat());
                    for row in state.range(from..to) {
                        keys.insert(row.key()?);
                    }
                }
            }
            Ok(keys)
        };
        Self(guarded(read).ok())
    }

    /// Whether a change has to be written to the tables. If so, it is recorded as written.
    pub(crate) fn takes(&mut self, key: &UserKey, is_there: bool) -> bool {
        let [from, to] = passing();
        let is_passing = key
            .get(size_of::<u32>()..)
            .map(|it| split_prefix(it).1)
            .is_some_and(|key| from[..] <= *key && *key < to[..]);
        let Some(known) = self.0.as_mut().filter(|_| is_passing) else { return true };
        if is_there {
            known.insert(key.clone());
        }
        is_there || known.remove(key)
    }
}

/// The key prefix of each shard in a generation.
fn shards(state: &Keyspace, generation: u32) -> fjall::Result<Vec<Vec<u8>>> {
    let generation = generation.to_be_bytes();
    let start = |prefix: u16| [&generation[..], &prefix.to_be_bytes()].concat();
    let (mut starts, mut next) = (vec![generation.to_vec()], PREFIXES.start);
    while next < PREFIXES.end
        && let Some(row) = state.range(start(next)..start(PREFIXES.end)).next()
    {
        let key = row.key()?;
        let prefix =
            key[generation.len()..].first_chunk().map_or(next, |it| u16::from_be_bytes(*it));
        starts.push(start(prefix));
        next = prefix + 1;
    }
    Ok(starts)
}

// Applies batches of changes: they are gathered in memory and visible at once.

impl FjallState {
    /// Applies changes atomically. Returns the unflushed bytes.
    pub(crate) fn gather(
        &self,
        batch: Vec<(EngineGroupId, ApplyBatch)>,
    ) -> Result<u64, EngineError> {
        let visible = self.visible();
        for (group, applied) in &batch {
            let mark = visible.sound(*group)?.map(|sound| &sound.mark);
            check::applied(*group, applied, mark);
        }
        drop(visible);
        // Check again: a reader may have found damage meanwhile.
        let mut visible = self.visible_mut();
        for (group, _) in &batch {
            visible.sound(*group)?;
        }
        for (group, ApplyBatch { changes, applied, detail }) in batch {
            let sound = self.sound_or_new(&mut visible, group);
            sound.mark = AppliedMark { applied, detail, ..sound.mark };
            sound.split_gaps(&changes);
            sound.recent.gather(changes);
        }
        Ok(visible.bytes())
    }

    /// The state of a group that is known not to be damaged.
    fn sound_or_new<'a>(
        &self,
        visible: &'a mut ReadView,
        group: EngineGroupId,
    ) -> &'a mut IntactGroup {
        let new = || {
            EngineGroup::sound(
                AppliedMark { generation: self.begin_generation(), ..AppliedMark::default() },
                0,
            )
        };
        match visible.groups.entry(group).or_insert_with(new) {
            EngineGroup::Sound(sound) => sound,
            EngineGroup::Damaged { .. } => unreachable!("group {group} was looked at a moment ago"),
        }
    }
}

/// A background job.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum EngineJob {
    /// Flushes the memtables.
    Flush,
    /// Removes all rows of a generation.
    Sweep(u32),
    /// Ends the background thread.
    Stop,
}

/// Marker file for a fatal error of fjall.
pub(crate) const SUSPECT: &str = "suspect";

/// Marks a folder after a fatal error of fjall, so that the next open verifies all its tables.
pub(crate) fn suspect(folder: &Path) {
    // Without the marker the next open skips that check, and fails again later.
    drop(File::create(folder.join(SUSPECT)));
}
