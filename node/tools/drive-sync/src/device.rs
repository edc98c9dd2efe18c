//! A synchronized folder, and the passes that make it agree with the drive.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, DirBuilder, File, Permissions};
use std::io::{self, ErrorKind};
use std::iter::from_fn;
use std::mem::{replace, take};
use std::os::unix::fs::{DirBuilderExt, MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use boot::world;
use client::access::ClusterAccess;
use drive::drive::api::{
    COMMITTED_MAX, CreateDriveFolder, DrivePath, EntryAttributes, EntryId, FileMode,
    MoveDriveEntry, SetDriveAttributes, ShareKey,
};
use drive::drive::reconcile::{
    ExcludedKeys, SyncAction, SyncAttributes, SyncBaseline, SyncItem, SyncScope, SyncSide,
    SyncStep, SyncTree, key, subtree,
};
use entity::{Id, Time};
use futures::future::join_all;
use futures::{FutureExt, StreamExt, TryStreamExt, stream};
use indicatif::ProgressBar;
use reqwest::Method;
use rustix::fs::{CWD, RenameFlags, renameat_with};
use serde::de::IgnoredAny;
use tokio::sync::mpsc::Receiver;
use tokio::sync::watch;
use tokio::time::{Instant, sleep};

use crate::error::at;
use crate::patterns::{self, GIT, IgnorePatterns, is_litter, is_patterns, is_state};
use crate::remote::{DriveClient, RemoteEntryBody};
use crate::scan::{LocalScan, database_of, identity, item_of};
use crate::state::{FileStamp, SettledTree, StateFolder, SyncState, check_marks, is_marked};
use crate::trash::LocalTrash;
use crate::upload::singly_if_refused;
use crate::{SyncError, TransferStats};

/// Most passes of one run. A pass follows one level of nested moves, and either side may change meanwhile.
const PASSES_MAX: usize = 100;

/// Shortest interval for saving the state during a pass.
const SAVE_PERIOD: Duration = Duration::from_secs(2);

/// The save interval as a multiple of the time that saving takes, so that a run stays linear in the number of files.
const SAVE_SHARE: u32 = 100;

/// After downloads, a watch lets further changes gather for up to this many times as long as comparing has taken. Each
/// pass may compare all files, so the work beside a large upload would otherwise be quadratic.
const GATHER_SHARE: u32 = 10;

/// The old and the new path of a local file or folder.
pub(crate) type LocalRename = (DrivePath, DrivePath);

/// The two sides of a synchronization, and its options.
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
    /// Asked whether a number of files, out of a total, may be deleted.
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
    pub(crate) renames: Option<Receiver<LocalRename>>,
    /// The paths that may have changed since the last run. Only a watch knows less than the whole tree.
    pub(crate) scope: SyncScope,
    pub(crate) outside: UnscannedTree,
    /// The summary of the current run.
    pub(crate) summary: SyncSummary,
    pub(crate) holds: HeldPaths,
    /// The patterns of the last whole scan.
    pub(crate) patterns: IgnorePatterns,
    /// [`HeldPaths::vanished`] of the last run.
    pub(crate) vanished: BTreeMap<String, Instant>,
}

/// The summary of a run. `--json` prints these fields.
#[derive(Debug, Default, serde::Serialize)]
pub struct SyncSummary {
    /// Files that went to the drive.
    pub uploaded: usize,
    /// Files that came from the drive.
    pub downloaded: usize,
    /// Files and folders that were moved on either side.
    pub moved: usize,
    /// Files and folders that were deleted on either side.
    pub deleted: usize,
    /// The conflicted copies that the folder has.
    pub conflicts: Vec<String>,
    /// The replaced files whose links and members stay with the old revision until the owner confirms the new one.
    pub unshared: Vec<String>,
    /// The paths that are skipped on purpose, with the reasons.
    pub skipped: BTreeMap<String, String>,
    /// The paths that failed, with the reasons.
    pub failed: BTreeMap<String, String>,
    /// Whether some failed paths only wait for a program.
    pub is_waiting: bool,
    /// Whether some failed paths are deletions that wait for a confirmation.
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
            (state.base, state.discarded, state.home) = (SyncBaseline::default(), Vec::new(), home);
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
            scope: SyncScope::default(),
            outside: UnscannedTree::default(),
            summary,
            holds,
            patterns,
            vanished,
        })
    }

    /// The network traffic since it was opened.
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
            let is_download = |it: &SyncAction| {
                matches!((it.side, &it.step), (SyncSide::Local, SyncStep::Write(_)))
            };
            // With an outdated state, the next run would take this device's own changes for those of another one.
            if !actions.iter().all(is_download) {
                self.is_dirty = true;
                self.save()?;
            }
            // Moves in the drive are quick and touch no local file, so the scan serves the next pass too.
            let is_move =
                |it: &SyncAction| it.side == SyncSide::Remote && it.step.destination().is_some();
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

    /// Reads both sides and plans. It also returns whether the scan is whole and has only its own exclusions.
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
                ExcludedKeys { ignored: scan.excluded.ignored.clone(), ..ExcludedKeys::default() };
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
            scan.unsettled = SyncScope::empty();
            for key in changed.filter(|it| !ignored.covers(it)).chain(&self.holds.failed.held) {
                scan.unsettled.add(key);
            }
        }
        actions
    }

    fn take_renames(&mut self) -> Vec<LocalRename> {
        // Once a run has moved something, the observed renames include its own, so they wait for its end.
        let mut observed = self.renames.as_mut().filter(|_| self.summary.moved == 0);
        from_fn(|| observed.as_mut()?.try_recv().ok()).collect()
    }

    fn scan(&mut self, mut renames: Vec<LocalRename>) -> Result<LocalScan, SyncError> {
        renames.extend(self.take_renames());
        let patterns = self.patterns.with_given(&self.options.ignored)?;
        let mut scan =
            LocalScan::of(SyncScope::default(), &self.options.folder, patterns, &self.state)?;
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

    /// Applies to the base the renames that a watch has observed.
    pub(crate) fn follow(&mut self, renames: &[LocalRename], scan: &LocalScan) {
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
        let is_settled =
            self.outside.unsettled == SyncScope::empty() && !scan.fingerprints.is_empty();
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

    /// Notes how an action has ended. Another pass retries it if it was outdated; any other failure leaves its path out.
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

// Actions of a pass. Each checks first that what it replaces or deletes is still what the pass has seen.

/// Deletions, moves and new folders that are sent at once. None of them depends on another.
const REQUESTS_AHEAD: usize = 32;

/// A path with the mode and time that it gets.
pub(crate) type TargetMetadata = (DrivePath, SyncAttributes);

impl SyncedFolder {
    /// Folders get their modes before any file arrives in them.
    async fn act(&mut self, actions: Vec<SyncAction>, scan: &LocalScan) -> Result<(), SyncError> {
        let (mut writes, mut adjusted) = ([Vec::new(), Vec::new()], Vec::new());
        let (mut folders, mut others) = (Vec::new(), Vec::new());
        let has_new_folders = actions
            .iter()
            .any(|it| (it.side, &it.step) == (SyncSide::Local, &SyncStep::MakeFolder));
        for action in actions {
            match (action.side, &action.step) {
                (side, SyncStep::Write(to)) => writes[side].push((action.path, *to)),
                (SyncSide::Remote, SyncStep::Adjust(to)) => adjusted.push((action.path, *to)),
                (SyncSide::Remote, SyncStep::MakeFolder) => folders.push(action.path),
                (SyncSide::Remote, _) => others.push(action),
                (SyncSide::Local, _) if self.holds.failed.covers(&key(&action.path)) => {}
                (SyncSide::Local, _) => {
                    let done = self.act_locally(&action, scan);
                    self.record(&action, done)?;
                }
            }
        }
        // After a kill, only its identity distinguishes a new folder from one of the user.
        if has_new_folders {
            self.save()?;
        }
        for actions in others.chunks(REQUESTS_AHEAD) {
            let done = join_all(actions.iter().map(|it| self.move_or_delete(it))).await;
            actions.iter().zip(done).try_for_each(|(action, done)| self.record(action, done))?;
        }
        for batch in adjusted.chunks(COMMITTED_MAX) {
            for ((path, _), done) in singly_if_refused(batch, |it| self.adjust(it)).await {
                self.settle(path, done)?;
            }
        }
        let created = self.create_folders(folders, scan).await?;
        for targets in &mut writes {
            targets.retain(|it| !self.holds.failed.covers(&key(&it.0)));
        }
        let [down, up] = writes;
        self.download(down, scan).await?;
        self.upload(up, &created, scan).await
    }

    pub(crate) fn record(
        &mut self,
        SyncAction { path, step, .. }: &SyncAction,
        done: Result<(), SyncError>,
    ) -> Result<(), SyncError> {
        if self.settle(path, done)?.is_some() {
            if *step == SyncStep::Delete {
                self.state.base.forget(path);
                self.summary.deleted += 1;
            }
            self.summary.moved +=
                usize::from(step.destination().is_some_and(|it| !it.is_conflicted()));
        }
        Ok(())
    }

    /// Creates folders in the drive level by level, and returns their entries by key.
    async fn create_folders(
        &mut self,
        mut paths: Vec<DrivePath>,
        scan: &LocalScan,
    ) -> Result<BTreeMap<String, Id>, SyncError> {
        let (mut created, depth) = (BTreeMap::new(), |it: &DrivePath| it.names().count());
        paths.sort_by_cached_key(depth);
        for level in paths.chunk_by(|one, other| depth(one) == depth(other)) {
            let known = level.iter().filter_map(|it| Some((it, self.folder_of(it, &created)?)));
            let sent = known.map(|(path, folder)| {
                let mode = folder_mode(&scan.tree, path);
                self.create_folder(path, mode, Some(folder)).map(move |done| match done {
                    Err(error) if error.is_general() => Err(error),
                    done => Ok((path, done)),
                })
            });
            let answers: Vec<_> =
                stream::iter(sent).buffer_unordered(REQUESTS_AHEAD).try_collect().await?;
            for (path, done) in answers {
                // A shared folder that has taken the name meanwhile gets no file of this one.
                let own = self.settle(path, done)?.filter(|it| !it.is_shared);
                created.extend(own.map(|it| (key(path), it.id)));
            }
        }
        Ok(created)
    }

    pub(crate) async fn create_folder(
        &self,
        path: &DrivePath,
        mode: Option<FileMode>,
        folder: Option<EntryId>,
    ) -> Result<RemoteEntryBody, SyncError> {
        let (share, path) = (self.state.share, self.absolute(path)?);
        self.remote.post("folders", &CreateDriveFolder { share, path, mode, folder }).await
    }

    /// The entry of the folder in which a path has to arrive. None if its creation was overtaken; the next pass takes that up.
    pub(crate) fn folder_of(
        &self,
        path: &DrivePath,
        created: &BTreeMap<String, Id>,
    ) -> Option<EntryId> {
        let above = key(&path.split()?.0);
        let known =
            self.state.remote.get(&above).and_then(|it| it.id).or(created.get(&above).copied());
        if above.is_empty() { self.state.root_entry } else { known }.map(EntryId)
    }

    async fn adjust(&self, batch: &[TargetMetadata]) -> Result<Vec<()>, SyncError> {
        let entries = batch.iter().map(|(path, SyncAttributes { mode, modified_at })| {
            let seen = &self.state.remote[&key(path)];
            let entry = EntryId(seen.id.expect("every entry has an id"));
            EntryAttributes { entry, base: seen.revision, mode: *mode, modified_at: *modified_at }
        });
        let set = SetDriveAttributes { share: self.state.share, entries: entries.collect() };
        self.remote.post_json("attributes", &set).await.map(|_| vec![(); batch.len()])
    }

    async fn move_or_delete(
        &self,
        SyncAction { path, step, .. }: &SyncAction,
    ) -> Result<(), SyncError> {
        let (seen, path) = (&self.state.remote[&key(path)], self.absolute(path)?);
        if let Some(to) = step.destination() {
            let folder = self.folder_of(to, &BTreeMap::new());
            let (share, to, entry) = (self.state.share, self.absolute(to)?, seen.id.map(EntryId));
            let request = MoveDriveEntry { share, from: path, to, entry, folder };
            return self.remote.post_json("moves", &request).await.map(drop);
        }
        let base = seen.revision.map(|it| it.to_string());
        let since = self.state.cursor.filter(|_| base.is_none()).map(|it| it.to_string());
        let given = [("path", Some(path.to_string())), ("base", base), ("since", since)];
        self.query(Method::DELETE, "entry", &given).await.map(|IgnoredAny| ())
    }

    fn act_locally(
        &mut self,
        SyncAction { path, step, .. }: &SyncAction,
        scan: &LocalScan,
    ) -> Result<(), SyncError> {
        let (file, own) = (scan.file(path), scan.tree.get(&key(path)));
        scan.check_identity(path)?;
        scan.check_folder_of(step.destination().unwrap_or(path))?;
        match step {
            SyncStep::MakeFolder => {
                let mode = folder_mode(&self.state.remote, path);
                let first = if mode.is_some() { 0o700 } else { 0o777 };
                with_write_access(&[&file], || DirBuilder::new().mode(first).create(&file))
                    .map_err(at(&file))?;
                // The new folder may reuse the inode of a marked folder that this pass has deleted.
                self.state.marks.remove(&identity(&fs::metadata(&file).map_err(at(&file))?));
                self.accept(path, &file, SyncAttributes { mode, modified_at: None })?;
            }
            SyncStep::Adjust(attributes) => {
                if own.is_some_and(SyncItem::is_file) {
                    scan.check_unchanged(path)?;
                }
                return self.accept(path, &file, *attributes);
            }
            SyncStep::Delete => self.delete(path, scan)?,
            SyncStep::Move(to) => {
                scan.writers.release(&file)?;
                rename(&file, &scan.file(to))?;
            }
            SyncStep::Write(_) => unreachable!("downloads go in batches"),
        }
        sync_folder_of(&file)
    }

    /// Gives a local item the attributes of that in the drive, and records the result.
    fn accept(
        &mut self,
        path: &DrivePath,
        file: &Path,
        to: SyncAttributes,
    ) -> Result<(), SyncError> {
        let set = |it: File| set_attributes(&it, to).and_then(|()| it.metadata());
        let found = File::open(file).and_then(set).map_err(at(file))?;
        if let Some(theirs) = self.state.remote.get(&key(path)) {
            self.state
                .base
                .accept(&SyncItem { content: theirs.content, ..item_of(path, &found) }, theirs);
        }
        Ok(())
    }
}

fn folder_mode(tree: &SyncTree, path: &DrivePath) -> Option<FileMode> {
    tree.get(&key(path)).filter(|it| !it.is_file())?.mode
}

/// Sets time and mode. The owner keeps the rights that synchronizing needs, and a folder its special bits.
pub(crate) fn set_attributes(file: &File, to: SyncAttributes) -> io::Result<()> {
    if let Some(time) = to.modified_at {
        file.set_modified(UNIX_EPOCH + time.since(Time(0)))?;
    }
    let Some(mode) = to.mode else { return Ok(()) };
    let found = file.metadata()?;
    let kept = if found.is_dir() { 0o500 | (found.mode() & 0o7000) } else { 0o400 };
    let set = |mode| file.set_permissions(Permissions::from_mode(mode));
    match set(mode.bits() | kept) {
        Err(error) if error.kind() == ErrorKind::Unsupported => Ok(()),
        // A file system without modes, such as FAT, takes only the one that it shows.
        Err(error) if error.kind() == ErrorKind::PermissionDenied => set(found.mode()),
        done => done,
    }
}

/// Moves a file or folder to a path that is free, or is another spelling of its own.
pub(crate) fn rename(from: &Path, to: &Path) -> Result<(), SyncError> {
    // Some file systems lack the flag, and some take another spelling for a name that exists.
    let if_free = || Ok(renameat_with(CWD, from, CWD, to, RenameFlags::NOREPLACE)?);
    if with_write_access(&[from, to], if_free).is_ok() {
        return Ok(());
    }
    let inode = |path| Ok::<_, SyncError>(FileStamp::at(path)?.map(|it| it.inode));
    if inode(to)?.is_some() && inode(to)? != inode(from)? {
        return Err(SyncError::Changing);
    }
    with_write_access(&[from, to], || fs::rename(from, to)).map_err(at(to))
}

/// Changes names. Read-only folders at and right above them are writable for their owner meanwhile.
pub(crate) fn with_write_access(
    paths: &[&Path],
    change: impl Fn() -> io::Result<()>,
) -> io::Result<()> {
    match change() {
        Err(error) if error.kind() == ErrorKind::PermissionDenied => {}
        done => return done,
    }
    let open = |path: &Path| {
        let found =
            fs::symlink_metadata(path).ok().filter(|it| it.is_dir() && it.mode() & 0o200 == 0)?;
        let folder = File::open(path).ok()?;
        folder.set_permissions(Permissions::from_mode(found.mode() | 0o200)).ok()?;
        Some((folder, found.permissions()))
    };
    let opened: Vec<_> =
        paths.iter().flat_map(|it| it.ancestors().take(2)).filter_map(open).collect();
    let done = change();
    opened.into_iter().try_for_each(|(folder, mode)| folder.set_permissions(mode)).and(done)
}

/// Makes a change of a name durable, so that the state is never newer than the files.
pub(crate) fn sync_folder_of(file: &Path) -> Result<(), SyncError> {
    let folder = file.parent().expect("it is below the synchronized folder");
    File::open(folder).and_then(|it| it.sync_all()).map_err(at(folder))
}

// Holds: the paths that a run leaves out while it continues with the rest. The summary names each with its reason.

/// Fewest deleted files that need a confirmation, if they are more than half of all.
const DELETES_MIN: usize = 5;

/// Most actions of a run at one path. A log that keeps growing reaches it.
const ACTIONS_MAX: u8 = 6;

/// How long a watch waits for a shared file that is gone. An editor may be about to put the new file there.
const SAVE_GAP_MAX: Duration = Duration::from_secs(10);

/// Time without a write after which a new folder counts as complete.
const FILLING_PAUSE: Duration = Duration::from_millis(200);

/// Age from which a new folder counts as complete in any case, as beside a log that keeps growing.
const FILLING_MAX: Duration = Duration::from_mins(10);

/// The holds of a run, kept from pass to pass.
#[derive(Debug, Default)]
pub(crate) struct HeldPaths {
    /// The keys at which an action has failed or is held.
    pub(crate) failed: ExcludedKeys,
    /// The keys of the deletions that wait for a confirmation.
    pub(crate) deletes: BTreeSet<String>,
    /// Since when each shared file has been missing from its name, by key.
    pub(crate) vanished: BTreeMap<String, Instant>,
    /// Whether the user has confirmed the held deletions.
    is_confirmed: Option<bool>,
    /// The keys of what was moved to a place that is left out.
    strayed: ExcludedKeys,
    /// How many actions were planned at each key.
    planned: BTreeMap<String, u8>,
}

impl HeldPaths {
    /// Counts an upload, so that a run sends a file at most twice.
    pub(crate) fn note_upload(&mut self, path: &DrivePath) {
        *self.planned.entry(key(path)).or_default() += ACTIONS_MAX / 2;
    }
}

impl SyncedFolder {
    /// Leaves a path out for the rest of the run.
    pub(crate) fn leave_out(&mut self, path: &DrivePath, why: &SyncError) {
        self.holds.failed.held.insert(key(path));
        self.summary.is_waiting |= why.is_transient();
        self.summary.failed.insert(path.to_string(), why.to_string());
    }

    /// Adds what else the next plan has to leave alone to the exclusions of a scan.
    fn exclude(&mut self, scan: &mut LocalScan) {
        let is_strayed = |key: &String, id| {
            scan.strays.contains(&id)
                && !scan.excluded.covers(key)
                && scan.tree.get(key).is_none_or(|it| it.id != Some(id))
        };
        let strayed =
            self.state.base.local_ids().filter(|it| it.1.is_some_and(|id| is_strayed(it.0, id)));
        self.holds.strayed.held = strayed.map(|it| it.0.clone()).collect();
        for item in self.holds.strayed.held.iter().filter_map(|it| self.state.remote.get(it)) {
            scan.failed.insert(item.path.to_string(), SyncError::Strayed);
        }
        scan.excluded.held.extend(self.holds.strayed.held.union(&self.holds.failed.held).cloned());
        let mut scanned = scan.tree.iter().peekable();
        for (key, item) in &self.state.remote {
            // Entries of the scan have passed the patterns already.
            while scanned.next_if(|it| it.0 < key).is_some() {}
            if scanned
                .next_if(|it| it.1.path == item.path && it.1.is_file() == item.is_file())
                .is_some()
            {
                continue;
            }
            let verdict = scan.patterns.verdict(&item.path, !item.is_file());
            if verdict.is_ignored() || is_state(&item.path) {
                let note = verdict.note().filter(|_| !scan.excluded.covers(key));
                scan.skipped.extend(note.map(|it| (item.path.to_string(), it)));
                scan.excluded.ignored.insert(key.clone());
                let name = item.path.names().next_back().filter(|it| *it == GIT || is_litter(it));
                scan.excluded.expendable.extend(name.map(|_| key.clone()));
            } else if scan.patterns.is_undecided(&item.path) {
                scan.excluded.held.insert(key.clone());
            }
        }
    }

    /// Removes the actions that have to wait.
    pub(crate) fn hold(&mut self, actions: &mut Vec<SyncAction>, scan: &LocalScan) {
        self.hold_deletes(actions, scan);
        for path in filling_folders(actions, scan) {
            self.leave_out(path, &SyncError::Changing);
        }
        actions.retain(|action @ SyncAction { side, path, step }| {
            let (key, deletes) = (key(path), (*side, step) == (SyncSide::Remote, &SyncStep::Delete));
            let count =
                *self.holds.planned.entry(key.clone()).and_modify(|it| *it += 1).or_insert(1);
            if count > ACTIONS_MAX {
                self.leave_out(path, &SyncError::Changing);
            } else if deletes && self.holds.strayed.is_within(&key) {
                self.leave_out(path, &SyncError::Strayed);
            } else if self.may_be_saving(action, scan) {
                let why = "it has just gone, perhaps in the middle of a save; the drive follows in some seconds";
                self.summary.skipped.insert(path.to_string(), why.to_owned());
                self.summary.is_waiting = true;
                self.holds.failed.held.insert(key.clone());
            } else if matches!((side, step), (SyncSide::Local, SyncStep::Write(_)))
                && path.split().is_some_and(|it| database_of(&scan.file(&it.0), it.1).is_some())
            {
                let why = "the log of another device's database, which would damage this one";
                self.summary.skipped.insert(path.to_string(), why.to_owned());
                self.holds.failed.held.insert(key.clone());
            }
            // A scan misses what is moved or saved meanwhile, so a second one has to confirm a deletion.
            !(self.holds.failed.covers(&key) || (deletes && count == 1))
        });
    }

    /// Whether an action of a watch would end the links of a file between the two steps of a save by renaming.
    fn may_be_saving(
        &mut self,
        SyncAction { side, path, step }: &SyncAction,
        scan: &LocalScan,
    ) -> bool {
        let ends =
            *step == SyncStep::Delete || step.destination().is_some_and(DrivePath::is_temporary);
        if self.renames.is_none() || *side != SyncSide::Remote || !ends {
            return false;
        }
        let key = key(path);
        let is_shared = self.state.remote.get(&key).is_some_and(|it| it.is_shared && it.is_file());
        if !is_shared || scan.tree.contains_key(&key) {
            return false;
        }
        let since = self.vanished.get(&key).copied().unwrap_or_else(Instant::now);
        self.holds.vanished.entry(key).or_insert(since).elapsed() < SAVE_GAP_MAX
    }

    /// The time left of the first wait for the second step of a save that ends after `since`.
    pub(crate) fn save_gap_left(&self, since: Instant) -> Option<Duration> {
        let ends = self.vanished.values().map(|it| *it + SAVE_GAP_MAX);
        Some(ends.filter(|it| *it > since).min()?.saturating_duration_since(Instant::now()))
    }

    /// Holds the deletion of most files. It stays held however many files are added later, and later deletions proceed.
    fn hold_deletes(&mut self, actions: &[SyncAction], scan: &LocalScan) {
        let before =
            ExcludedKeys { held: self.state.held_deletes.clone(), ..ExcludedKeys::default() };
        let (old, new): (Vec<_>, Vec<_>) = actions
            .iter()
            .filter(|it| it.step == SyncStep::Delete)
            .partition(|it| before.covers(&key(&it.path)) || before.is_within(&key(&it.path)));
        if old.is_empty() && new.is_empty() {
            return;
        }
        // Programs such as git move a file by writing it anew, which loses nothing.
        let trees = [&scan.tree, &self.state.remote];
        let written = actions.iter().filter(|it| matches!(it.step, SyncStep::Write(_)));
        let sources = written.filter_map(|it| [trees[1], trees[0]][it.side].get(&key(&it.path)));
        let mut copies = BTreeMap::<_, usize>::new();
        sources.filter(|it| it.size > 0).for_each(|it| *copies.entry(it.content).or_default() += 1);
        let files = |actions: &[&SyncAction]| {
            let mut counts = BTreeMap::<_, usize>::new();
            let items = actions.iter().flat_map(|it| trees[it.side].range(subtree(&key(&it.path))));
            items
                .filter(|it| it.1.is_file())
                .for_each(|it| *counts.entry(it.1.content).or_default() += 1);
            counts
                .iter()
                .map(|(it, count)| count.saturating_sub(*copies.get(it).unwrap_or(&0)))
                .sum::<usize>()
        };
        let all = self.state.base.files();
        let is_most =
            files(&new) >= DELETES_MIN && files(&new) > all.saturating_sub(files(&old)) / 2;
        let held = if is_most { [old, new].concat() } else { old };
        let deleted = files(&held);
        let ask = || self.remote.progress.suspend(|| (self.options.confirm)(deleted, all));
        if deleted == 0 || *self.holds.is_confirmed.get_or_insert_with(ask) {
            return;
        }
        for SyncAction { path, .. } in held {
            self.leave_out(path, &SyncError::Deletes(deleted, all));
            self.holds.deletes.insert(key(path));
            self.is_dirty |= self.state.held_deletes.insert(key(path));
        }
    }
}

/// The new folders that a program is still filling, as by a copy. Their `.roostignore` may come last.
fn filling_folders<'a>(actions: &'a [SyncAction], scan: &LocalScan) -> Vec<&'a DrivePath> {
    let created = |it: &SyncItem| {
        let nanos = it.id.filter(|_| !it.is_id_reused).map_or(0, |it| it.0 >> u64::BITS);
        Duration::from_nanos(u64::try_from(nanos).expect("it is the upper half"))
    };
    let is_recent = |at: Duration| at + FILLING_PAUSE > scan.began && at < scan.began + FILLING_MAX;
    let is_filling = |path: &&DrivePath| {
        let (own, below) = (key(path), format!("{path}/"));
        let mut failed =
            scan.failed.range(below.clone()..).take_while(|it| it.0.starts_with(&below));
        scan.tree.get(&own).is_some_and(|it| created(it).abs_diff(scan.began) < FILLING_MAX)
            && (scan.tree.range(subtree(&own)).any(|it| is_recent(created(it.1)))
                || scan.files.range(subtree(&own)).any(|it| is_recent(it.1.stamp.changed_at()))
                || failed.any(|it| matches!(it.1, SyncError::Changing)))
    };
    let new = actions
        .iter()
        .filter(|it| (it.side, &it.step) == (SyncSide::Remote, &SyncStep::MakeFolder));
    new.map(|it| &it.path).filter(is_filling).collect()
}

// Scoped passes of a watch. They scan, plan and save only the paths that events, the drive or the last run have named.
//
// Each path is scanned before anything is done to it, so a lost event delays a change and destroys nothing. If a
// decision depends on the rest of the tree, the pass is given up, and the run continues with whole scans.

/// Largest new file that is downloaded without looking for its blocks in the whole folder.
const NEW_BYTES_MAX: u64 = 16 << 20;

/// The events that the file system has reported since a run began.
#[derive(Debug, Default)]
pub(crate) struct WatchEvents {
    pub(crate) scope: SyncScope,
    /// Whether some folder cannot be watched.
    pub(crate) has_gaps: bool,
}

/// Cached state of the tree outside the scope of a pass.
#[derive(Debug, Default)]
pub(crate) struct UnscannedTree {
    pub(crate) events: Option<watch::Receiver<WatchEvents>>,
    /// The paths that the last run has left unsettled.
    pub(crate) unsettled: SyncScope,
    skipped: BTreeMap<String, String>,
    conflicts: Vec<String>,
}

impl SyncedFolder {
    /// Scans and plans the scope. If that needs the whole tree, it returns none and leaves the base as it was.
    fn compare_scope(
        &mut self,
        renames: &[LocalRename],
    ) -> Result<Option<(LocalScan, Vec<SyncAction>)>, SyncError> {
        if let Some(events) = &self.outside.events {
            self.scope.include(&events.borrow().scope);
        }
        if self.scope.is_whole() || self.scope.roots().any(|it| is_patterns(name_of(it))) {
            return Ok(None);
        }
        let patterns = self.patterns.with_given(&self.options.ignored)?;
        let mut scan =
            LocalScan::of(self.scope.clone(), &self.options.folder, patterns, &self.state)?;
        self.store.check()?;
        self.is_dirty |= scan.has_read;
        self.state.hashed.extend(scan.files.values().map(|it| (it.stamp.inode, it.clone())));
        if scan.patterns.is_changed
            || !scan.mounts.is_subset(&self.state.remembered.mounts)
            || self.is_known_outside(&scan)
        {
            return Ok(None);
        }

        let parts = (self.state.base.part(&self.scope), self.scope.part(&self.state.remote));
        let base = replace(&mut self.state.base, parts.0);
        let remote = replace(&mut self.state.remote, parts.1);
        self.follow(renames, &scan);
        self.exclude(&mut scan);
        let actions = self.is_self_contained(&scan).then(|| self.plan(&mut scan));
        let part = replace(&mut self.state.base, base);
        self.state.remote = remote;
        let Some(actions) = actions.filter(|it| !self.needs_whole_tree(it, &scan)) else {
            return Ok(None);
        };

        self.state.base.replace(&self.scope, part);
        Ok(Some((scan, actions)))
    }

    /// Whether the base has a scanned item outside of the scope: it has a hard link there, or was moved from there.
    fn is_known_outside(&mut self, scan: &LocalScan) -> bool {
        let ids: BTreeSet<_> = scan.tree.values().map(|it| it.id).collect();
        self.state.base.local_ids().any(|(key, id)| ids.contains(&*id) && !scan.scope.touches(key))
    }

    /// Whether no link depends on what has happened outside of the scope.
    fn is_self_contained(&self, scan: &LocalScan) -> bool {
        let remote = &self.state.remote;
        let is_doubtful = |(key, own): (&String, &SyncItem)| {
            remote.get(key).is_some_and(|it| it.is_shared) && !is_marked(own, scan, &self.state)
        };
        self.state.base.is_anchored(&self.scope, [&scan.tree, remote], &scan.excluded)
            && !scan.tree.iter().any(is_doubtful)
    }

    /// Conflicted copies need a free name, patterns may concern any file, and any file may have the blocks of a new one.
    fn needs_whole_tree(&self, actions: &[SyncAction], scan: &LocalScan) -> bool {
        let reaches_out = |SyncAction { side, path, step }: &SyncAction| {
            let key = key(path);
            let is_large = self.state.remote.get(&key).is_some_and(|it| it.size > NEW_BYTES_MAX);
            // A pattern may no longer fit a folder whose letter case changes.
            let is_folder = scan.tree.get(&key).is_some_and(|it| !it.is_file());
            step.destination().is_some_and(|it| is_folder || it.is_conflicted())
                || path
                    .names()
                    .chain(step.destination().into_iter().flat_map(DrivePath::names))
                    .any(is_patterns)
                || (*side == SyncSide::Local && is_large && !scan.tree.contains_key(&key))
        };
        // Events may have named only a part of a mass deletion, and its hold has to count all of it.
        let deletes =
            actions.iter().filter(|it| it.side == SyncSide::Remote && it.step == SyncStep::Delete);
        deletes.count() >= DELETES_MIN
            || actions.iter().any(reaches_out)
            || (actions.is_empty() && self.has_written_trash())
    }

    /// Completes the summary with the notes about the rest of the tree, and keeps the paths that the next run has to
    /// scan again.
    fn carry_over(&mut self, mut unsettled: SyncScope) {
        let Self { outside, summary, scope, .. } = self;
        let key_of = |path: &str| path.parse::<DrivePath>().map_or_default(|it| key(&it));
        let is_outside = |path: &str| !scope.touches(&key_of(path));
        summary
            .skipped
            .extend(take(&mut outside.skipped).into_iter().filter(|it| is_outside(&it.0)));
        summary
            .conflicts
            .extend(take(&mut outside.conflicts).into_iter().filter(|it| is_outside(it)));
        summary.conflicts.sort();
        summary.conflicts.dedup();
        outside.skipped.clone_from(&summary.skipped);
        outside.conflicts.clone_from(&summary.conflicts);
        for path in summary.failed.keys() {
            unsettled.add(&key_of(path));
        }
        if summary.has_held_deletes {
            unsettled.widen();
        }
        outside.unsettled = unsettled;
    }
}

fn name_of(key: &str) -> &str {
    key.rsplit('\0').next().unwrap_or_default()
}
