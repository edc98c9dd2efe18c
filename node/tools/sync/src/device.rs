//! A synchronized folder, and the passes that make it agree with the drive.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use base::accounts::api::Token;
use client::access::Access;
use drive::drive::api::DrivePath;
use drive::drive::reconcile::{Action, Base, Side, Step, key, subtree};
use indicatif::ProgressBar;
use tokio::time::Instant;

use crate::error::at;
use crate::remote::Remote;
use crate::scan::Scan;
use crate::state::{State, StateFolder};
use crate::{SyncError, Traffic, patterns};

/// Most passes of one run. A pass follows one level of nested moves, and either side may change meanwhile.
const PASSES_MAX: usize = 100;

/// Fewest deleted files that need a confirmation, if they are more than half of all.
const DELETES_MIN: usize = 5;

/// Interval for saving the state during a pass.
const SAVE_PERIOD: Duration = Duration::from_secs(2);

/// What is synchronized with what.
#[derive(Clone, Debug)]
pub struct Options {
    /// The local folder, which has to exist.
    pub folder: PathBuf,
    /// The folder of the drive. When not given, that of the runs before, or else the root.
    pub path: Option<DrivePath>,
    /// The nodes, and the token of the account.
    pub access: Access,
    /// Patterns to ignore, as in `.gitignore`.
    pub ignored: Vec<String>,
    /// Says whether so many of so many files may be deleted.
    pub confirm: fn(usize, usize) -> bool,
}

/// A folder that is open for synchronizing.
#[derive(Debug)]
pub struct Device {
    pub(crate) options: Options,
    pub(crate) remote: Arc<Remote>,
    pub(crate) store: StateFolder,
    pub(crate) state: State,
    /// Whether `state` has changed since it was saved.
    pub(crate) is_dirty: bool,
    saved_at: Instant,
    /// Of the run that is under way.
    pub(crate) summary: Summary,
    /// The keys at which an action of that run has failed.
    failed: BTreeSet<String>,
}

/// What a run has done.
#[derive(Debug, Default)]
pub struct Summary {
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
    /// Symbolic links and special files, which are left alone.
    pub special: Vec<String>,
    /// What is not synchronized, and why.
    pub failed: BTreeMap<String, String>,
}

impl Device {
    /// Opens a folder.
    ///
    /// # Errors
    ///
    /// It is missing or in use, or belongs to another account or path.
    pub fn open(options: Options, progress: ProgressBar) -> Result<Self, SyncError> {
        let token: Result<Token, _> = options.access.token.parse();
        let owner = token
            .map_err(|_no_token| {
                SyncError::Setup("the token is not that of an account".to_owned())
            })?
            .user;
        let remote = Arc::new(Remote::new(&options.access, progress)?);
        let (store, state) = StateFolder::open(&options.folder)?;
        let (owner, root) = (owner.to_string(), options.path.clone().unwrap_or_default());
        let mut state =
            state.unwrap_or_else(|| State { owner: owner.clone(), root, ..State::default() });
        if state.owner != owner
            || options.path.as_ref().is_some_and(|it| key(it) != key(&state.root))
        {
            let State { owner, root, .. } = state;
            return Err(SyncError::Setup(format!(
                "the folder belongs to {root} of the account {owner}; use another one"
            )));
        }
        // A state that was copied or moved, perhaps without the files, would have them seem deleted.
        let home = store.home()?;
        let is_dirty = state.home != home;
        if is_dirty {
            (state.base, state.home) = (Base::default(), home);
        }
        let (summary, failed) = Default::default();
        Ok(Self {
            options,
            remote,
            store,
            state,
            is_dirty,
            saved_at: Instant::now(),
            summary,
            failed,
        })
    }

    /// What has gone over the network since it was opened.
    pub fn traffic(&self) -> &Traffic {
        &self.remote.traffic
    }

    /// Makes both sides agree, but for the files that the summary names as failed.
    ///
    /// # Errors
    ///
    /// Either side is missing or unreachable, or a deletion of most files is not confirmed.
    pub async fn sync(&mut self) -> Result<Summary, SyncError> {
        (self.summary, self.failed) = Default::default();
        let passed = self.passes().await;
        self.remote.progress.finish_and_clear();
        passed.and(self.save())?;
        Ok(std::mem::take(&mut self.summary))
    }

    async fn passes(&mut self) -> Result<(), SyncError> {
        for _ in 0..PASSES_MAX {
            self.store.check()?;
            self.remote.begin("comparing", 0);
            self.pull().await?;
            let scan = Scan::of(&self.options.folder, &self.options.ignored, &self.state.hashed)?;
            self.store.check()?;
            self.state.hashed =
                scan.files.values().map(|it| (it.stamp.inode, it.clone())).collect();
            let mut held: BTreeSet<_> = scan.held.union(&self.failed).cloned().collect();
            for (key, item) in &self.state.remote {
                if scan.patterns.is_ignored(&item.path, item.content.is_none()) {
                    // What is deleted here while it is ignored comes back afterwards.
                    self.is_dirty |= self.state.base.forget(&item.path);
                    held.insert(key.clone());
                } else if scan.patterns.is_undecided(&item.path) {
                    held.insert(key.clone());
                }
            }
            let mut actions = self.state.base.plan(&scan.tree, &self.state.remote, &held);
            // What seems deleted may have been moved to what is left out.
            let is_doubtful = |it: &mut Action| {
                (it.side, &it.step) == (Side::Remote, &Step::Delete) && !scan.failed.is_empty()
            };
            for Action { path, .. } in actions.extract_if(.., is_doubtful) {
                let why = "it stays in the drive while something else cannot be read";
                self.summary.failed.insert(path.to_string(), why.to_owned());
            }
            self.is_dirty |= scan.has_read || !actions.is_empty();
            if actions.is_empty() {
                return self.finish(scan);
            }
            self.confirm(&actions, &scan)?;
            patterns::go_first(&mut actions);
            if actions.iter().any(|it| (it.side, &it.step) == (Side::Remote, &Step::Write)) {
                self.save()?;
            }
            self.act(actions, &scan).await?;
        }
        Err(SyncError::Changing)
    }

    fn confirm(&self, actions: &[Action], scan: &Scan) -> Result<(), SyncError> {
        let files = |it: &Action| {
            let tree = if it.side == Side::Local { &scan.tree } else { &self.state.remote };
            tree.range(subtree(&key(&it.path))).filter(|(_, it)| it.content.is_some()).count()
        };
        let deleted = actions.iter().filter(|it| it.step == Step::Delete).map(files).sum();
        let all = self.state.base.files();
        let is_fine = deleted < DELETES_MIN
            || deleted <= all / 2
            || self.remote.progress.suspend(|| (self.options.confirm)(deleted, all));
        is_fine.then_some(()).ok_or(SyncError::Deletes(deleted, all))
    }

    fn finish(&mut self, scan: Scan) -> Result<(), SyncError> {
        self.summary.conflicts = scan
            .tree
            .values()
            .map(|it| &it.path)
            .filter(|it| it.is_conflicted())
            .map(ToString::to_string)
            .collect();
        self.summary.special = scan.special;
        self.summary.failed.extend(scan.failed);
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
        self.is_dirty = true;
        if self.saved_at.elapsed() > SAVE_PERIOD {
            self.save()?;
        }
        match result {
            Ok(done) => return Ok(Some(done)),
            Err(error) if error.is_general() => return Err(error),
            Err(error) if OVERTAKEN.iter().any(|it| error.is(it)) => {}
            Err(error) => {
                self.failed.insert(key(path));
                self.summary.failed.insert(path.to_string(), error.to_string());
            }
        }
        Ok(None)
    }

    /// Leaves out the destination of a move if its source is left out, so that it is not taken for a new file.
    pub(crate) fn hold_with(&mut self, from: &DrivePath, to: &DrivePath) {
        if self.failed.contains(&key(from)) {
            self.failed.insert(key(to));
        }
    }

    fn save(&mut self) -> Result<(), SyncError> {
        if std::mem::take(&mut self.is_dirty) {
            self.store.save(&self.state)?;
            self.saved_at = Instant::now();
        }
        Ok(())
    }
}
