//! A synchronized folder, and the passes that make it agree with the drive.

use std::collections::BTreeMap;
use std::fs;
use std::iter::from_fn;
use std::mem::take;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use boot::world;
use client::access::ClusterAccess;
use drive::drive::api::{DrivePath, ShareKey};
use drive::drive::reconcile::{Base, Excluded, Scope, Side, SyncAction, SyncStep, key};
use indicatif::ProgressBar;
use tokio::sync::mpsc::Receiver;
use tokio::time::{Instant, sleep};

use crate::error::at;
use crate::holds::{FILLING_PAUSE, HeldPaths, filling_folders};
use crate::marks::check_marks;
use crate::patterns::IgnorePatterns;
use crate::remote::DriveClient;
use crate::scan::LocalScan;
use crate::scoped::UnscannedTree;
use crate::settled::SettledTree;
use crate::state::{StateFolder, SyncState};
use crate::trash::LocalTrash;
use crate::{SyncError, TransferStats, patterns};

/// Most passes of one run. A pass follows one level of nested moves, and either side may change meanwhile.
const PASSES_MAX: usize = 100;

/// Shortest interval for saving the state during a pass.
const SAVE_PERIOD: Duration = Duration::from_secs(2);

/// That interval as a multiple of the time that saving takes, so that a run stays linear in the number of files.
const SAVE_SHARE: u32 = 100;

/// After downloads, a watch lets further changes gather for up to so many times as long as comparing has taken. Each
/// pass may compare all files, so the work beside a large upload would otherwise be quadratic.
const GATHER_SHARE: u32 = 10;

/// The old and the new path of a local file or folder.
pub(crate) type Rename = (DrivePath, DrivePath);

/// What is synchronized with what.
#[derive(Clone, Debug)]
pub struct SyncOptions {
    /// The local folder, which has to exist.
    pub folder: PathBuf,
    /// The folder of the drive. When not given, that of the runs before, or else the root.
    pub path: Option<DrivePath>,
    /// A folder that is shared with the account, in which `path` begins. When not given, as in the runs before.
    pub share: Option<ShareKey>,
    /// The nodes, and the token of the account.
    pub access: ClusterAccess,
    /// Patterns to ignore, as in `.gitignore`.
    pub ignored: Vec<String>,
    /// Says whether so many of so many files may be deleted.
    pub confirm: fn(usize, usize) -> bool,
}

/// A folder that is open for synchronizing.
#[derive(Debug)]
pub struct SyncedFolder {
    pub(crate) options: SyncOptions,
    pub(crate) remote: Arc<DriveClient>,
    pub(crate) store: StateFolder,
    pub(crate) state: SyncState,
    /// Whether `state` has changed since it was saved.
    pub(crate) is_dirty: bool,
    saves_at: Instant,
    pub(crate) trash: Arc<LocalTrash>,
    /// The local renames that a watch observes, in their order.
    pub(crate) renames: Option<Receiver<Rename>>,
    /// What may have changed since the last run. Only a watch knows less than the whole tree.
    pub(crate) scope: Scope,
    pub(crate) outside: UnscannedTree,
    /// Of the run that is under way.
    pub(crate) summary: SyncSummary,
    pub(crate) holds: HeldPaths,
    /// Of the last whole scan.
    pub(crate) patterns: IgnorePatterns,
    /// [`HeldPaths::vanished`] of the last run.
    pub(crate) vanished: BTreeMap<String, Instant>,
}

/// What a run has done. `--json` prints these fields.
#[derive(Debug, Default, serde::Serialize)]
pub struct SyncSummary {
    /// Files that went to the drive.
    pub uploaded: usize,
    /// Files that came from there.
    pub downloaded: usize,
    /// Files and folders that were moved on either side.
    pub moved: usize,
    /// Files and folders that were deleted on either side.
    pub deleted: usize,
    /// The conflicted copies that the folder has.
    pub conflicts: Vec<String>,
    /// The replaced files whose links and members stay with the old revision until the owner confirms the new one.
    pub unshared: Vec<String>,
    /// What is left alone on purpose, and why.
    pub skipped: BTreeMap<String, String>,
    /// What is not synchronized, and why.
    pub failed: BTreeMap<String, String>,
    /// Whether some of that only waits for a program.
    pub is_waiting: bool,
    /// Whether some of it are deletions that wait for a confirmation.
    pub has_held_deletes: bool,
    /// Whether the drive had lost changes that this device knew.
    pub is_history_lost: bool,
}

impl SyncedFolder {
    /// Opens a folder.
    ///
    /// # Errors
    ///
    /// It is missing or in use, or belongs to another account or path.
    pub fn open(options: SyncOptions, progress: ProgressBar) -> Result<Self, SyncError> {
        let no_account = || SyncError::Setup("the token is not that of an account".to_owned());
        let owner = options.access.account().ok_or_else(no_account)?.to_string();
        let remote = Arc::new(DriveClient::new(&options.access, progress)?);
        let (store, state) = StateFolder::open(&options.folder)?;
        let mut state = match state {
            Some(state) => state,
            None => store.first_state(&owner, &options)?,
        };
        if state.owner != owner
            || options.path.as_ref().is_some_and(|it| key(it) != key(&state.root))
            || options.share.is_some_and(|it| Some(it) != state.share)
        {
            let SyncState { owner, root, share, .. } = state;
            let share = share.map_or_default(|it| format!(" in the share {it}"));
            return Err(SyncError::Setup(format!(
                "the folder belongs to {root}{share} of the account {owner}; use another one"
            )));
        }
        store.note_target(&state)?;
        // A state that was copied or moved, perhaps without the files, would have them seem deleted.
        let (home, id) = (store.home()?, store.identity()?);
        let is_dirty = state.home != home || state.home_id != Some(id);
        if state.home != home {
            (state.base, state.discarded, state.home) = (Base::default(), Vec::new(), home);
        }
        if state.home_id.replace(id).is_some_and(|it| it != id) {
            state.base.local_ids().for_each(|it| *it.1 = None);
        }
        let (trash, saves_at) = (Arc::new(LocalTrash::open(&options.folder)?), Instant::now());
        let patterns = IgnorePatterns::load(&options.folder)?;
        let (renames, summary, holds, vanished) = Default::default();
        Ok(Self {
            options,
            remote,
            store,
            state,
            is_dirty,
            saves_at,
            trash,
            renames,
            scope: Scope::default(),
            outside: UnscannedTree::default(),
            summary,
            holds,
            patterns,
            vanished,
        })
    }

    /// What has gone over the network since it was opened.
    pub fn traffic(&self) -> &TransferStats {
        &self.remote.traffic
    }

    /// Has the next run forget the earlier patterns of all folders, and go by those that it finds.
    pub(crate) fn accept_patterns(&mut self) {
        self.patterns = IgnorePatterns::accepting();
        self.state.remembered.ignored.clear();
        self.state.remembered.pinned.clear();
        self.outside.unsettled.widen();
        self.is_dirty = true;
    }

    /// Makes both sides agree, but for the files that the summary names as failed.
    ///
    /// # Errors
    ///
    /// Either side is missing or unreachable, or the state cannot be saved.
    pub async fn sync(&mut self) -> Result<SyncSummary, SyncError> {
        (self.summary, self.holds) = Default::default();
        self.scope.include(&take(&mut self.outside.unsettled));
        self.state.journal.discarded_count = self.state.discarded.len();
        self.saves_at = self.saves_at.max(Instant::now() + SAVE_PERIOD);
        let passed = self.passes().await;
        self.remote.progress.finish_and_clear();
        passed.and(self.save()).inspect_err(|_| self.outside.unsettled.widen())?;
        Ok(take(&mut self.summary))
    }

    async fn passes(&mut self) -> Result<(), SyncError> {
        if self.confirm_settled().await? {
            return Ok(());
        }
        let (mut passes, mut kept, mut has_paused) = (0, None, false);
        loop {
            passes += 1;
            self.store.check()?;
            self.remote.begin("comparing", 0);
            let began = Instant::now();
            let (scan, mut actions, is_reusable) = self.compare(kept.take()).await?;
            let is_done = actions.is_empty() && !(scan.scope.is_whole() && self.rescue(&scan));
            if passes == PASSES_MAX || is_done {
                for action in &actions {
                    self.leave_out(&action.path, &SyncError::Changing);
                }
                return self.finish(scan);
            }
            patterns::go_first(&mut actions);
            if !has_paused && !filling_folders(&actions, &scan).is_empty() {
                has_paused = true;
                sleep(FILLING_PAUSE).await;
                continue;
            }
            self.hold(&mut actions, &scan);
            let is_download =
                |it: &SyncAction| matches!((it.side, &it.step), (Side::Local, SyncStep::Write(_)));
            // With an outdated state, the next run would take this device's own changes for those of another one.
            if !actions.iter().all(is_download) {
                self.is_dirty = true;
                self.save()?;
            }
            // Moves in the drive are quick and touch no local file, so the scan serves the next pass too.
            let is_move =
                |it: &SyncAction| it.side == Side::Remote && it.step.destination().is_some();
            let is_valid = !actions.is_empty() && actions.iter().all(is_move) && is_reusable;
            let gathers = self.renames.is_some() && actions.iter().any(is_download);
            let gather_max = began.elapsed() * GATHER_SHARE;
            self.act(actions, &scan).await?;
            if gathers {
                self.await_quiet(gather_max).await;
            }
            kept = is_valid.then_some(scan);
        }
    }

    /// Reads both sides and plans. It also says whether the scan is whole and has only its own exclusions.
    async fn compare(
        &mut self,
        kept: Option<LocalScan>,
    ) -> Result<(LocalScan, Vec<SyncAction>, bool), SyncError> {
        let mut renames = Vec::new();
        if !self.scope.is_whole() {
            self.pull().await?;
            renames = self.take_renames();
            if let Some((scan, actions)) = self.compare_scope(&renames)? {
                return Ok((scan, actions, false));
            }
            self.scope.widen();
        }
        // Reading files may take minutes, in which the drive changes.
        let mut scan = if let Some(scan) = kept { scan } else { self.scan(renames)? };
        self.pull().await?;
        let exclusions = |it: &LocalScan| it.excluded.held.len() + it.excluded.ignored.len();
        let scanned = exclusions(&scan);
        self.exclude(&mut scan);
        self.is_dirty |= check_marks(&scan, &mut self.state);
        let (actions, is_reusable) = (self.plan(&mut scan), exclusions(&scan) == scanned);
        Ok((scan, actions, is_reusable))
    }

    pub(crate) fn plan(&mut self, scan: &mut LocalScan) -> Vec<SyncAction> {
        let SyncState { base, remote, .. } = &mut self.state;
        let agreed = base.files();
        let actions = base.plan(&scan.tree, remote, &scan.excluded, world::now());
        self.is_dirty |= base.files() != agreed;
        if actions.is_empty() {
            let ignored =
                Excluded { ignored: scan.excluded.ignored.clone(), ..Excluded::default() };
            let changed = base.changed_keys(&scan.tree, remote).into_iter();
            // Without an action, only what is excluded or has yet to move can differ.
            for at in
                changed.clone().filter(|it| !scan.excluded.covers(it) && !remote.contains_key(*it))
            {
                let path = &scan.tree[at].path;
                if path.split().is_some_and(|it| it.0.is_root() || remote.contains_key(&key(&it.0)))
                {
                    let why =
                        "it waits for a move that is held, and so do new and edited files in it";
                    scan.skipped.insert(path.to_string(), why.to_owned());
                }
            }
            scan.unsettled = Scope::empty();
            for key in changed.filter(|it| !ignored.covers(it)).chain(&self.holds.failed.held) {
                scan.unsettled.add(key);
            }
        }
        actions
    }

    fn take_renames(&mut self) -> Vec<Rename> {
        // Once a run has moved something, its own renames are among them, and wait for its end.
        let mut observed = self.renames.as_mut().filter(|_| self.summary.moved == 0);
        from_fn(|| observed.as_mut()?.try_recv().ok()).collect()
    }

    fn scan(&mut self, mut renames: Vec<Rename>) -> Result<LocalScan, SyncError> {
        renames.extend(self.take_renames());
        let patterns = self.patterns.with_given(&self.options.ignored)?;
        let mut scan =
            LocalScan::of(Scope::default(), &self.options.folder, patterns, &self.state)?;
        self.store.check()?;
        let has_new_mounts = scan.mounts != self.state.remembered.mounts;
        self.is_dirty |= scan.has_read || has_new_mounts;
        if has_new_mounts || scan.patterns.is_changed {
            scan.fingerprints.clear();
        }
        self.state.remembered.mounts = take(&mut scan.mounts);
        self.store.keep_room();
        scan.patterns.save(&self.options.folder)?;
        self.patterns.clone_from(&scan.patterns);
        if scan.has_read || scan.files.len() != self.state.hashed.len() {
            self.state.hashed =
                scan.files.values().map(|it| (it.stamp.inode, it.clone())).collect();
        }
        self.follow(&renames, &scan);
        Ok(scan)
    }

    /// Tells the base of the renames that a watch has observed.
    pub(crate) fn follow(&mut self, renames: &[Rename], scan: &LocalScan) {
        // The first key of each renamed file, by its last. A new file that is renamed over another is a save of that one.
        let mut origins = BTreeMap::new();
        for (from, to) in renames {
            let first = origins.remove(&key(from)).unwrap_or_else(|| key(from));
            if self.state.remote.contains_key(&first) {
                origins.insert(key(to), first);
            }
        }
        for (to, from) in origins {
            self.state.base.follow(&from, &to, &scan.tree);
        }
    }

    fn finish(&mut self, scan: LocalScan) -> Result<(), SyncError> {
        let HeldPaths { deletes, vanished, .. } = take(&mut self.holds);
        self.vanished = vanished;
        self.is_dirty |= deletes != self.state.held_deletes;
        (self.summary.has_held_deletes, self.state.held_deletes) = (!deletes.is_empty(), deletes);
        self.summary.conflicts = scan.conflicts.into_iter().collect();
        self.summary.skipped.extend(scan.skipped);
        for (path, why) in scan.failed {
            self.summary.is_waiting |= why.is_transient();
            self.summary.failed.insert(path, why.to_string());
        }
        self.carry_over(scan.unsettled);
        let is_settled = self.outside.unsettled == Scope::empty() && !scan.fingerprints.is_empty();
        self.state.settled = (is_settled && self.renames.is_none()).then(|| SettledTree {
            ignored: self.options.ignored.clone(),
            folders: scan.fingerprints,
            skipped: self.summary.skipped.clone(),
            conflicts: self.summary.conflicts.clone(),
        });
        let partial = self.store.partial();
        for file in fs::read_dir(&partial).map_err(at(&partial))? {
            file.and_then(|it| fs::remove_file(it.path())).map_err(at(&partial))?;
        }
        Ok(())
    }

    /// Notes how an action has ended. Another pass takes it up if it came too late; any other failure leaves its path out.
    pub(crate) fn settle<T>(
        &mut self,
        path: &DrivePath,
        result: Result<T, SyncError>,
    ) -> Result<Option<T>, SyncError> {
        const OVERTAKEN: [&str; 5] = [
            "drive_blocks_missing",
            "drive_changed",
            "drive_not_folder",
            "drive_path_taken",
            "drive_path_unknown",
        ];
        if Instant::now() > self.saves_at
            && let Err(error) = self.save()
            && !error.is_disk_full()
        {
            return Err(error);
        }
        self.is_dirty |= result.is_ok();
        match result {
            Ok(done) => return Ok(Some(done)),
            Err(error) if error.is_general() => return Err(error),
            Err(error) if OVERTAKEN.iter().any(|it| error.is(it)) => {}
            Err(error) => self.leave_out(path, &error),
        }
        Ok(None)
    }

    pub(crate) fn save(&mut self) -> Result<(), SyncError> {
        self.store.keep_room();
        if self.is_dirty {
            let began = Instant::now();
            self.store.check()?;
            let saved = self.store.save(&mut self.state, &self.scope);
            self.saves_at = Instant::now() + SAVE_PERIOD.max(began.elapsed() * SAVE_SHARE);
            saved?;
            self.store.keep_room();
            self.is_dirty = false;
        }
        Ok(())
    }
}
