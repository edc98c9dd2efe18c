//! Watching: events of the file system and long polls only say when and where to look. A scan decides what has changed.
//!
//! All pauses grow with the time that a run takes, so a large tree needs no greater share of a core than a small one.

use std::collections::BTreeSet;
use std::fs::{self, DirEntry};
use std::iter::successors;
use std::os::unix::fs::DirEntryExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use drive::drive::api::DrivePath;
use drive::drive::reconcile::{Scope, key};
use entity::Backoff;
use notify::event::{ModifyKind, RenameMode};
use notify::{Event, EventKind, EventKindMask, RecommendedWatcher, RecursiveMode, Watcher};
use tokio::sync::{Notify, mpsc, watch};
use tokio::time::{Instant, sleep, timeout};

use crate::command::warn;
use crate::error::at;
use crate::patterns::IgnorePatterns;
use crate::scoped::WatchEvents;
use crate::state::FOLDER;
use crate::{SyncError, SyncedFolder};

/// Shortest period of whole scans: events get lost in large trees, and network file systems send none.
const SCAN_PERIOD_MIN: Duration = Duration::from_mins(2);

/// That period in units of a run's time, for 0.25 % of a core.
const SCAN_PERIOD_RUNS: u32 = 400;

/// Time that is assumed for a run before the first.
const RUN_TIME_FIRST: Duration = Duration::from_secs(1);

/// Longest time that a run counts with. It makes that period an hour.
const RUN_TIME_MAX: Duration = Duration::from_secs(9);

/// Time without an event before a run, so that a program can finish saving.
const SETTLING: Duration = Duration::from_millis(50);

/// Longest wait for that.
const SETTLING_MAX: Duration = Duration::from_secs(1);

/// Runs that local events start without a pause. After these, as beside a growing log or a build, runs are paced.
const BURST: u32 = 10;

/// Their pace, in units of a run's time.
const PACE_RUNS: u32 = 10;

/// Shortest pause before a paced or repeated run.
const PAUSE_MIN: Duration = Duration::from_secs(2);

/// Longest pause after an error, unless the pace is slower.
const ERROR_PAUSE_MAX: Duration = Duration::from_secs(30);

/// How long one request waits for changes of the drive, in seconds.
const WAIT_SECONDS: u32 = 50;

/// Time after which its connection counts as dead, as when a laptop has changed its network.
const WAIT_MAX: Duration = Duration::from_secs(70);

/// Pause between such requests, which changes elsewhere in the drive may end early.
const POLL_PAUSE: Duration = Duration::from_millis(200);

/// Most renames that are noted between runs. They are only hints.
const RENAMES_MAX: usize = 10_000;

/// The events of a folder, and the schedule of its runs.
pub(crate) struct FolderWatcher {
    root: PathBuf,
    notifier: RecommendedWatcher,
    /// The folders directly in the root, with their inodes.
    folders: BTreeSet<(PathBuf, u64)>,
    seen: Arc<Notify>,
    events: watch::Sender<WatchEvents>,
    /// Those of the last whole scan.
    patterns: watch::Sender<IgnorePatterns>,
    began: Instant,
    /// An estimate of the time of a run with whole scans, without transfers.
    run_time: Duration,
    /// That estimate for the last run, which may have been scoped.
    last_time: Duration,
    /// When the next whole scan is due.
    scans_at: Instant,
    /// When the burst is fully available again (the generic cell rate algorithm).
    rested_at: Instant,
    /// How often in a row a run was repeated.
    retries: u32,
}

impl FolderWatcher {
    pub(crate) fn of(device: &mut SyncedFolder) -> Result<Self, SyncError> {
        let folder = &device.options.folder;
        let (root, seen) = (folder.canonicalize().map_err(at(folder))?, Arc::new(Notify::new()));
        let (sender, renames) = mpsc::channel(RENAMES_MAX);
        device.renames = Some(renames);
        let (patterns, current) = watch::channel(IgnorePatterns::default());
        let (prefix, wake) = (root.clone(), Arc::clone(&seen));
        let (events, pending) = watch::channel(WatchEvents::default());
        device.outside.events = Some(pending);
        let reporter = events.clone();
        let handle = move |event: notify::Result<Event>| {
            // An error, or an event without a path, says that events were lost.
            let (has_failed, event) = (event.is_err(), event.unwrap_or_default());
            let is_lost = event.paths.is_empty() || event.need_rescan();
            let Event { kind, paths, .. } = event;
            let paths: Vec<_> = paths.iter().map(|it| relative(it, &prefix)).collect();
            let mut is_wanted = is_lost;
            reporter.send_modify(|events| {
                events.has_gaps |= has_failed;
                if is_lost {
                    events.scope.widen();
                }
                for path in &paths {
                    // What is ignored starts no run, but the next one may have to name it.
                    let ignored = path.as_ref().and_then(|it| ignored_at(it, &current.borrow()));
                    is_wanted |= ignored.is_none();
                    events.scope.add(&ignored.as_ref().or(path.as_ref()).map_or_default(key));
                }
            });
            if !is_wanted {
                return;
            }
            if kind == EventKind::Modify(ModifyKind::Name(RenameMode::Both))
                && let [Some(from), Some(to)] = &paths[..]
            {
                sender.try_send((from.clone(), to.clone())).ok();
            }
            wake.notify_one();
        };
        let failed = |error| SyncError::Setup(format!("the folder cannot be watched: {error}"));
        // A run may wait for a program to close a file.
        let kinds = EventKindMask::CORE | EventKindMask::ACCESS_CLOSE;
        let config = notify::Config::default().with_follow_symlinks(false).with_event_kinds(kinds);
        let mut notifier = RecommendedWatcher::new(handle, config).map_err(failed)?;
        notifier.watch(&root, RecursiveMode::NonRecursive).map_err(failed)?;
        let (began, (folders, retries)) = (Instant::now(), Default::default());
        let (run_time, rested_at) = (RUN_TIME_FIRST, began);
        Ok(Self {
            root,
            notifier,
            folders,
            seen,
            events,
            patterns,
            began,
            run_time,
            last_time: run_time,
            scans_at: began,
            rested_at,
            retries,
        })
    }

    /// Prepares a run, and yields what it has to scan.
    pub(crate) fn begin(&mut self) -> Scope {
        self.began = Instant::now();
        let mut scope = if self.began < self.scans_at { Scope::empty() } else { Scope::default() };
        // One recursive watch would spend the system's limited watches on the trash too. The run reports an unreadable root.
        let is_wanted =
            |it: &DirEntry| it.file_name() != FOLDER && it.file_type().is_ok_and(|it| it.is_dir());
        let entries = fs::read_dir(&self.root).into_iter().flatten().flatten();
        let folders: BTreeSet<_> =
            entries.filter(is_wanted).map(|it| (it.path(), it.ino())).collect();
        for (gone, _) in self.folders.difference(&folders) {
            // The watch of a deleted folder has ended by itself.
            self.notifier.unwatch(gone).ok();
        }
        let active = self.notifier.watched_paths().into_iter().flatten();
        let active: BTreeSet<_> = active.map(|it| it.path).collect();
        for folder in folders.iter().filter(|it| !active.contains(&it.0)) {
            scope.add(&relative(&folder.0, &self.root).as_ref().map_or_default(key));
            if let Err(error) = self.notifier.watch(&folder.0, RecursiveMode::Recursive) {
                self.events.send_modify(|it| it.has_gaps |= folder.0.exists());
                if !self.folders.contains(folder) {
                    warn(&format!(
                        "only scans find the changes in {}: {error}",
                        folder.0.display()
                    ));
                }
            }
        }
        self.folders = folders;
        self.events.send_modify(|events| {
            scope.include(&std::mem::replace(&mut events.scope, Scope::empty()));
            if events.has_gaps {
                scope.widen();
            }
        });
        scope
    }

    /// Pauses after a run that has failed.
    pub(crate) async fn back_off(&mut self) {
        sleep(Backoff::new(PAUSE_MIN, self.pace().max(ERROR_PAUSE_MAX)).delay(self.retries)).await;
        self.retries = self.retries.saturating_add(1);
    }

    /// Waits after a run until either side may have changed, or the files that the run `is_waiting` for may be free.
    pub(crate) async fn next(&mut self, device: &mut SyncedFolder, is_waiting: bool) {
        // One long transfer says little about the next run.
        self.last_time = self.began.elapsed().min(self.run_time * 2).min(RUN_TIME_MAX);
        if device.scope.is_whole() {
            self.patterns.send_replace(device.patterns.clone());
            self.run_time = self.last_time;
            self.scans_at = Instant::now() + SCAN_PERIOD_MIN.max(self.run_time * SCAN_PERIOD_RUNS);
        }
        let pace = self.pace();
        let period = self.scans_at.saturating_duration_since(Instant::now()).max(pace);
        let pause =
            if is_waiting { Backoff::new(pace, period).delay(self.retries) } else { period };
        let pause = device.save_gap_left(self.began).map_or(pause, |it| it.max(pace).min(pause));
        self.retries = if is_waiting { self.retries.saturating_add(1) } else { 0 };
        let (seen, rested_at) = (&self.seen, &mut self.rested_at);
        let local = async {
            seen.notified().await;
            let now = Instant::now();
            let debt = rested_at.saturating_duration_since(now).min(pace * BURST);
            *rested_at = now + debt + pace;
            sleep((debt + pace).saturating_sub(pace * BURST)).await;
            let quiet = async { while timeout(SETTLING, seen.notified()).await.is_ok() {} };
            timeout(SETTLING_MAX, quiet).await.unwrap_or_default();
        };
        let remote = async {
            let mut cursor = device.state.cursor;
            while let Some(from) = cursor
                && let Ok(Ok(page)) = timeout(WAIT_MAX, device.changes(from, WAIT_SECONDS)).await
            {
                if !page.items.is_empty() || page.has_more {
                    return;
                }
                cursor = Some(page.next);
                sleep(POLL_PAUSE).await;
            }
            // The run that follows meets the error again, and reports it.
            sleep(pace).await;
        };
        tokio::select! {
            () = local => {}
            () = remote => {}
            () = sleep(pause) => {}
        }
    }

    fn pace(&self) -> Duration {
        PAUSE_MIN.max(self.last_time * PACE_RUNS)
    }
}

/// The path of a file below the root, unless the drive would refuse it.
fn relative(file: &Path, root: &Path) -> Option<DrivePath> {
    format!("/{}", file.strip_prefix(root).ok()?.to_str()?).parse().ok()
}

/// The highest ignored folder above a path, or else the path if it is ignored both as a file and as a folder.
fn ignored_at(path: &DrivePath, patterns: &IgnorePatterns) -> Option<DrivePath> {
    let all = successors(Some(path.clone()), |it| Some(it.split()?.0));
    all.filter(|it| !it.is_root() && patterns.is_ignored(it, true))
        .filter(|it| it != path || patterns.is_ignored(it, false))
        .last()
}
