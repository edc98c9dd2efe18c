//! Outcome of the last run, kept in `.roost` for `--status`, which needs neither the network nor the folder's lock.

use std::collections::BTreeMap;
use std::fs::{self, File, TryLockError};
use std::io::Write;
use std::path::{Path, PathBuf};

use boot::world;
use entity::Time;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::error::at;
use crate::patterns::ADVICE;
use crate::state::FOLDER;
use crate::{SyncError, SyncSummary};

/// The outcome of the last run.
const STATUS: &str = "status.json";

/// Locked by a process that synchronizes. A probe of the folder's own lock could keep one from starting.
const RUNNING: &str = "running";

/// Most entries of one folder that get a line each if they fail for the same reason.
const REPEATS_MAX: usize = 10;

/// The outcome of a run.
#[derive(Default, Deserialize, Serialize)]
pub(crate) struct SyncStatus {
    /// When the last complete run ended.
    pub(crate) ended_at: Option<Time>,
    /// A line for each conflicted copy, and for what this run has left out.
    pub(crate) notes: Vec<String>,
    pub(crate) has_held_deletes: bool,
    /// Whether anything is left out until the user accepts changed patterns.
    #[serde(default)]
    pub(crate) has_changed_patterns: bool,
    /// Why a later run has stopped.
    pub(crate) error: Option<String>,
}

/// What the user tells a running `--watch`, by a file in `.roost`.
#[derive(Clone, Copy)]
pub(crate) enum Confirmation {
    Deletes,
    Patterns,
}

/// The files by which other processes learn of the runs in a folder.
pub(crate) struct StatusFiles(PathBuf);

impl SyncStatus {
    pub(crate) fn of(summary: &SyncSummary) -> Self {
        let conflicts = summary.conflicts.iter().map(|it| format!("conflict: {it}"));
        let skipped = summary.skipped.iter().map(|(it, why)| format!("skipped: {it}: {why}"));
        let failed = failures(&summary.failed);
        Self {
            ended_at: Some(world::now()),
            notes: conflicts.chain(skipped).chain(failed).collect(),
            has_held_deletes: summary.has_held_deletes,
            has_changed_patterns: summary.has_changed_patterns(),
            error: None,
        }
    }
}

impl SyncSummary {
    pub(crate) fn has_changed_patterns(&self) -> bool {
        self.skipped.values().chain(self.failed.values()).any(|it| it.ends_with(ADVICE))
    }
}

impl StatusFiles {
    /// Refuses a folder that has never been synchronized.
    pub(crate) fn of(folder: &Path) -> Result<Self, SyncError> {
        let (path, shown) = (folder.join(FOLDER), folder.display());
        if !fs::exists(&path).map_err(at(&path))? {
            let why =
                format!("folder_unknown: {shown} is no synchronized folder, or is not mounted");
            return Err(SyncError::Setup(why));
        }
        Ok(Self(path))
    }

    /// Shows this process as running, until the file is closed.
    pub(crate) fn announce(&self) -> Result<File, SyncError> {
        let path = self.0.join(RUNNING);
        File::create(&path).and_then(|it| it.lock().map(|()| it)).map_err(at(&path))
    }

    pub(crate) fn read(&self) -> SyncStatus {
        load(&self.0.join(STATUS)).unwrap_or_default()
    }

    pub(crate) fn write(&self, status: &SyncStatus) -> Result<(), SyncError> {
        // On a full disk no status is better than an old one.
        let path = self.0.join(STATUS);
        store(&path, status).inspect_err(|_| drop(fs::remove_file(&path)))
    }

    fn is_running(&self) -> bool {
        let probe = File::open(self.0.join(RUNNING)).map(|it| it.try_lock_shared());
        matches!(probe, Ok(Err(TryLockError::WouldBlock)))
    }

    /// The output of `--status --json`.
    pub(crate) fn json(&self) -> serde_json::Value {
        let mut status = serde_json::json!(self.read());
        status["is_running"] = self.is_running().into();
        status
    }

    /// The lines of `--status`.
    pub(crate) fn describe(&self) -> Vec<String> {
        let SyncStatus { ended_at, mut notes, error, .. } = self.read();
        let process = if self.is_running() { "is running" } else { "is not running" };
        let is_root = |it: &String| it.starts_with("skipped: /: ") || it.starts_with("failed: /: ");
        let last = match ended_at {
            Some(time) if notes.iter().any(is_root) => format!("The last run ended at {time}"),
            Some(time) if notes.is_empty() => format!("All was synchronized at {time}"),
            Some(time) => format!("All else was synchronized at {time}"),
            None => "No complete run is recorded".to_owned(),
        };
        notes.push(format!("{last}. `roost sync` {process}."));
        notes.extend(error.map(|it| format!("The last run has stopped: {it}")));
        notes
    }

    pub(crate) fn confirm(&self, what: Confirmation) -> Result<(), SyncError> {
        let path = self.file_of(what);
        fs::write(&path, "").map_err(at(&path))
    }

    pub(crate) fn is_confirmed(&self, what: Confirmation) -> bool {
        self.file_of(what).exists()
    }

    /// Uses up a confirmation, and says whether there was one.
    pub(crate) fn take_confirmation(&self, what: Confirmation) -> bool {
        fs::remove_file(self.file_of(what)).is_ok()
    }

    fn file_of(&self, what: Confirmation) -> PathBuf {
        self.0.join(match what {
            Confirmation::Deletes => "allow-deletes",
            Confirmation::Patterns => "accept-patterns",
        })
    }
}

/// The lines for failed paths. Many siblings with the same reason share one.
fn failures(failed: &BTreeMap<String, String>) -> Vec<String> {
    let (mut groups, mut lines) = (BTreeMap::<_, Vec<_>>::new(), Vec::new());
    for (path, why) in failed {
        let folder = path.rsplit_once('/').unwrap_or_default().0;
        groups.entry((folder, why)).or_default().push(path);
    }
    for ((_, why), paths) in groups {
        if paths.len() > REPEATS_MAX {
            let (first, more) = (paths[0], paths.len() - 1);
            lines.push(format!("failed: {first} and {more} more in its folder: {why}"));
        } else {
            lines.extend(paths.iter().map(|it| format!("failed: {it}: {why}")));
        }
    }
    lines.sort();
    lines
}

/// Reads a JSON file that may be missing or damaged.
pub(crate) fn load<T: DeserializeOwned>(path: &Path) -> Option<T> {
    serde_json::from_slice(&fs::read(path).ok()?).ok()
}

/// Replaces a JSON file atomically.
pub(crate) fn store(path: &Path, value: &impl Serialize) -> Result<(), SyncError> {
    let new = path.with_extension("new");
    let mut file = File::create(&new).map_err(at(&new))?;
    let written = file.write_all(&serde_json::to_vec(value).expect("it is plain data"));
    written.and_then(|()| file.sync_all()).and_then(|()| fs::rename(&new, path)).map_err(at(path))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_siblings_with_one_reason_share_a_line() {
        let mut failed: BTreeMap<_, _> =
            (0..REPEATS_MAX).map(|it| (format!("/d/{it}"), "held".to_owned())).collect();
        assert_eq!(failures(&failed).len(), REPEATS_MAX);
        for (path, why) in [("/d/a", "held"), ("/d/b", "open"), ("/e", "held")] {
            failed.insert(path.to_owned(), why.to_owned());
        }
        let shared = "failed: /d/0 and 10 more in its folder: held";
        assert_eq!(failures(&failed), [shared, "failed: /d/b: open", "failed: /e: held"]);
    }

    #[test]
    fn nothing_else_is_synchronized_if_the_root_is_left_out() {
        let files =
            StatusFiles(std::env::temp_dir().join(format!("roost-status-{}", std::process::id())));
        fs::create_dir_all(&files.0).unwrap();
        for (path, expected) in [("/", "The last run ended"), ("/d", "All else")] {
            let skipped = [(path.to_owned(), "it waits".to_owned())].into();
            files
                .write(&SyncStatus::of(&SyncSummary { skipped, ..SyncSummary::default() }))
                .unwrap();
            assert!(files.describe()[1].starts_with(expected), "{path}");
        }
        fs::remove_dir_all(&files.0).unwrap();
    }
}
