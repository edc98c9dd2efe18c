//! Fingerprints of the folders as a run has left them in agreement. While they hold and the drive has no news, a single run
//! builds no tree and compares none: it only lists each folder.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::fs::Metadata;
use std::mem::take;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::thread;

use drive::drive::api::{BlockHash, DrivePath};
use drive::drive::reconcile::Scope;
use serde::{Deserialize, Serialize};

use crate::patterns::GIT;
use crate::scan::entries_of;
use crate::state::FOLDER;
use crate::{SyncError, SyncedFolder};

/// Most threads that list folders.
const THREADS_MAX: usize = 4;

/// A tree in which nothing was left to do.
#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct SettledTree {
    /// The patterns of the command line.
    pub(crate) ignored: Vec<String>,
    pub(crate) folders: Vec<(DrivePath, BlockHash)>,
    pub(crate) skipped: BTreeMap<String, String>,
    pub(crate) conflicts: Vec<String>,
}

/// The names and stamps of the entries of a folder.
#[derive(Default)]
pub(crate) struct FolderFingerprint(Vec<u8>);

impl FolderFingerprint {
    pub(crate) fn add(&mut self, name: &OsStr, found: Option<&Metadata>) {
        self.0.extend_from_slice(name.as_encoded_bytes());
        self.0.push(0);
        let Some(it) = found else { return };
        self.0.extend(it.ino().to_le_bytes());
        self.0.extend(it.mode().to_le_bytes());
        // The times of these folders change although nothing that is synchronized does.
        if !(it.is_dir() && (name == FOLDER || name == GIT)) {
            self.0.extend(it.len().to_le_bytes());
            for time in [it.mtime(), it.mtime_nsec(), it.ctime(), it.ctime_nsec()] {
                self.0.extend(time.to_le_bytes());
            }
        }
    }

    pub(crate) fn finish(&self) -> BlockHash {
        BlockHash::of(&self.0)
    }
}

impl SyncedFolder {
    /// Says whether both sides are as the last run has left them, and then gives this run the notes of that one.
    pub(crate) async fn confirm_settled(&mut self) -> Result<bool, SyncError> {
        let Some(settled) = self.state.settled.take() else { return Ok(false) };
        if self.renames.is_some()
            || self.is_dirty
            || self.patterns.is_changed
            || settled.ignored != self.options.ignored
            || !are_unchanged(&self.options.folder, &settled.folders)
            || self.has_written_trash()
        {
            return Ok(false);
        }
        self.store.check()?;
        self.scope = Scope::empty();
        let pulled = self.pull().await;
        let is_quiet = take(&mut self.scope) == Scope::empty();
        pulled?;
        if is_quiet {
            self.summary.skipped.clone_from(&settled.skipped);
            self.summary.conflicts.clone_from(&settled.conflicts);
            self.state.settled = Some(settled);
        }
        Ok(is_quiet)
    }
}

fn are_unchanged(root: &Path, folders: &[(DrivePath, BlockHash)]) -> bool {
    let is_unchanged = |(path, known): &(DrivePath, BlockHash)| {
        let Ok(entries) = entries_of(&root.join(&path.as_str()[1..])) else { return false };
        let mut fingerprint = FolderFingerprint::default();
        for entry in entries {
            fingerprint.add(&entry.file_name(), entry.metadata().as_ref().ok());
        }
        fingerprint.finish() == *known
    };
    thread::scope(|scope| {
        let mut threads = Vec::new();
        for part in folders.chunks(folders.len() / THREADS_MAX + 1) {
            let check = move || part.iter().all(is_unchanged);
            threads.push(thread::Builder::new().spawn_scoped(scope, check));
        }
        threads.into_iter().all(|it| it.is_ok_and(|it| it.join().expect("listing does not panic")))
    })
}
