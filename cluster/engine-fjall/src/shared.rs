//! Shared state of the engine, its installs and its background jobs.

use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering};
use std::sync::mpsc::Sender;
use std::sync::{Arc, MutexGuard, OnceLock, PoisonError, RwLockReadGuard, RwLockWriteGuard};
use std::thread::{Thread, sleep};

use engine::{EngineError, GroupId, Pressure};

use crate::fault::unreadable_rows;
use crate::inspect::suspect;
use crate::keeper::EngineJob;
use crate::options::{
    Options, RUNS_MAX, RUNS_RISING, SPACE_CHECKED_BYTES, WAITING_HURRIED, WAITING_MAX,
    WAITING_RISING,
};
use crate::passing::ShortLivedRows;
use crate::store::{PAUSE, TableStore};
use crate::visible::{EngineGroup, GroupReadView, IntactGroup, ReadView};

#[expect(clippy::disallowed_types, reason = "an engine is shared by threads")]
pub(crate) type Lock<T> = std::sync::Mutex<T>;

#[expect(clippy::disallowed_types, reason = "an engine is shared by threads")]
pub(crate) type ReadLock<T> = std::sync::RwLock<T>;

pub(crate) struct FjallState {
    pub(crate) store: TableStore,
    pub(crate) folder: PathBuf,
    pub(crate) options: Options,
    /// The current read view.
    pub(crate) visible: ReadLock<ReadView>,
    pub(crate) space: Lock<DiskFullness>,
    /// Held while tables are written. Guards the set of short-lived rows in them.
    pub(crate) tables: Lock<ShortLivedRows>,
    pub(crate) next_generation: AtomicU32,
    /// The fatal error that has stopped the engine.
    pub(crate) failure: OnceLock<String>,
    pub(crate) keeper: Sender<EngineJob>,
    /// Whether a flush has been requested from the keeper.
    pub(crate) is_flushing: AtomicBool,
    /// At how many bytes in memory the keeper flushes next.
    pub(crate) flushed_at: AtomicU64,
    /// Whether the node counts its disk as nearly full.
    pub(crate) is_disk_full: AtomicBool,
    /// How often the tables of the state were asked for a row that they did not have.
    pub(crate) misses: AtomicU64,
    /// Flushes and merges under way.
    pub(crate) writing: AtomicU32,
    /// The threads that are parked while no table is written.
    pub(crate) watchers: OnceLock<[Thread; 2]>,
}

/// How full the disk is.
#[derive(Default)]
pub(crate) struct DiskFullness {
    is_full: bool,
    /// Bytes that may be written until it is looked up again.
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
        // A worker of fjall gives up by itself.
        if self.failure.get().is_none()
            && let Err(error) = self.store.check()
        {
            self.remember(&error);
        }
        self.failure.get().cloned()
    }

    /// Takes room for `bytes` bytes on the disk, of which none belong to rows if it `only_removes`.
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

    /// Has the keeper flush once there is enough in memory, and waits for it where there is far too much.
    pub(crate) fn flush_if_due(&self, mut bytes: u64) -> Result<(), EngineError> {
        self.store.pace.hurry(self.eighths(bytes) >= WAITING_HURRIED);
        loop {
            // Each time anew: what is being flushed may be less than what has come since.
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
    pub(crate) fn damage(&self, group: GroupId, from: u32, error: &fjall::Error) -> EngineError {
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
        group: GroupId,
        gather: impl FnOnce(&IntactGroup) -> T,
    ) -> Result<Option<GroupReadView<T>>, EngineError> {
        self.check()?;
        let visible = self.visible();
        let Some(sound) = visible.sound(group)? else { return Ok(None) };
        let (mark, newer) = (sound.mark.clone(), gather(sound));
        Ok(Some(GroupReadView { mark, newer, older: Arc::clone(&visible.view) }))
    }

    /// How many eighths of what is flushed at once.
    fn eighths(&self, bytes: u64) -> u64 {
        8 * bytes / self.options.gathered_bytes()
    }

    pub(crate) fn pressure(&self) -> Pressure {
        let waiting = self.eighths(self.visible().bytes());
        let runs = self.store.runs();
        if waiting >= WAITING_MAX || runs >= RUNS_MAX {
            Pressure::Full
        } else if waiting >= WAITING_RISING || runs >= RUNS_RISING {
            Pressure::Rising
        } else {
            Pressure::None
        }
    }

    pub(crate) fn begin_generation(&self) -> u32 {
        self.next_generation.fetch_add(1, Ordering::Relaxed)
    }

    /// Runs what may write tables, with the thread awake that syncs them.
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
        // A keeper that is gone belongs to an engine that is gone: the next open does its work.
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
