//! Deletion and replacement of local files. Each goes into the trash, and comes back if a program writes to it there.

use std::collections::BTreeSet;
use std::fs;
use std::io::ErrorKind;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};

use boot::world;
use drive::drive::api::DrivePath;
use drive::drive::reconcile::{key, subtree};
use entity::Id;
use rustix::fs::{CWD, RenameFlags, renameat_with};
use rustix::io::Errno;
use serde::{Deserialize, Serialize};

use crate::act::{rename, with_write_access};
use crate::error::at;
use crate::in_use::FilesOpenForWriting;
use crate::patterns::{is_litter, is_patterns};
use crate::scan::LocalScan;
use crate::state::{FOLDER, FileStamp};
use crate::trash::LocalTrash;
use crate::{SyncError, SyncedFolder};

/// Most files of the trash, the latest, that each run checks for writes.
const WATCHED_MAX: usize = 10_000;

/// A file in the trash.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub(crate) struct DiscardedFile {
    /// Where it was.
    path: DrivePath,
    /// The identity of its folder, whose name another one may take.
    folder: Option<Id>,
    /// Where it is, from the synchronized folder on.
    place: PathBuf,
    /// Of the content that was agreed on.
    stamp: FileStamp,
}

/// Moves a file that is as it was scanned into the trash. A successor takes its name without a gap, where the system can do that.
pub(crate) fn discard(
    path: &DrivePath,
    successor: Option<&Path>,
    scan: &LocalScan,
    trash: &LocalTrash,
    writers: &FilesOpenForWriting,
) -> Result<DiscardedFile, SyncError> {
    let file = scan.file(path);
    writers.release(&file)?;
    let stamp = scan.check_unchanged(path)?;
    let mut place = trash.put(successor.unwrap_or(&file), path)?;
    if let Some(new) = successor
        && let Err(error) = renameat_with(CWD, &place, CWD, &file, RenameFlags::EXCHANGE)
    {
        rename(&place, new)?;
        // The successor could not follow onto another file system.
        if error == Errno::XDEV {
            return Err(at(&file)(error.into()));
        }
        place = trash.put(&file, path)?;
        rename(new, &file)?;
    }
    let place = place.strip_prefix(&scan.root).expect("the trash is in the folder").to_owned();
    let folder = path.split().and_then(|it| scan.tree.get(&key(&it.0))?.id);
    Ok(DiscardedFile { path: path.clone(), folder, place, stamp })
}

impl SyncedFolder {
    /// Deletes the files at and below a path that are as they were scanned, and the folders that are empty then.
    pub(crate) fn delete(&mut self, path: &DrivePath, scan: &LocalScan) -> Result<(), SyncError> {
        let mut outcome = Ok(());
        for (own, item) in scan.tree.range(subtree(&key(path))).rev() {
            // What is ignored stays, and so do the patterns that keep it from being uploaded.
            let (folder, name) = item.path.split().unwrap_or_default();
            let protects =
                is_patterns(name) && item.path != *path && scan.excluded.is_within(&key(&folder));
            if protects || scan.excluded.covers(own) {
                continue;
            }
            let deleted = if item.is_file() {
                discard(&item.path, None, scan, &self.trash, &scan.writers)
                    .map(|it| self.state.discarded.push(it))
            } else {
                self.remove_folder(&item.path, &scan.file(&item.path))
            };
            if let Err(error) = deleted {
                self.leave_out(&item.path, &error);
                outcome = Err(error);
            }
        }
        outcome
    }

    fn remove_folder(&self, path: &DrivePath, folder: &Path) -> Result<(), SyncError> {
        for entry in fs::read_dir(folder).map_err(at(folder))? {
            let file = entry.map_err(at(folder))?.path();
            let name = file.file_name().and_then(|it| it.to_str()).filter(|it| is_litter(it));
            if let Some(Ok(path)) = name.filter(|_| file.is_file()).map(|it| path.join(it)) {
                self.trash.put(&file, &path)?;
            }
        }
        let mark = folder.join(FOLDER);
        if fs::symlink_metadata(&mark).is_ok_and(|it| it.is_file() && it.len() == 0) {
            with_write_access(&[folder], || fs::remove_file(&mark)).map_err(at(&mark))?;
        }
        match with_write_access(&[folder], || fs::remove_dir(folder)) {
            Err(error) if error.kind() == ErrorKind::DirectoryNotEmpty => Ok(()),
            removed => removed.map_err(at(folder)),
        }
    }

    /// The files in the trash that a program has written, or still can. They must not be pruned.
    pub(crate) fn unrescued(&self) -> BTreeSet<PathBuf> {
        let (root, writers) = (&self.options.folder, FilesOpenForWriting::default());
        let files = self.state.discarded.iter().map(|it| (root.join(&it.place), it));
        let kept = files
            .filter(|(file, it)| writers.check(file).is_err() || it.is_written(root) == Some(true));
        kept.map(|it| it.0).collect()
    }

    /// Whether a program has written to a file in the trash.
    pub(crate) fn has_written_trash(&self) -> bool {
        self.state.discarded.iter().any(|it| it.is_written(&self.options.folder) == Some(true))
    }

    /// Makes conflicted copies of the files that were written in the trash, and says whether there were any.
    pub(crate) fn rescue(&mut self, scan: &LocalScan) -> bool {
        let mut has_rescued = false;
        for it in std::mem::take(&mut self.state.discarded) {
            let Some(is_written) = it.is_written(&scan.root) else { continue };
            if is_written
                && it.restore(scan).inspect_err(|why| self.leave_out(&it.path, why)).is_ok()
            {
                (has_rescued, self.is_dirty) = (true, true);
            } else {
                self.state.discarded.push(it);
            }
        }
        self.state.discarded.drain(..self.state.discarded.len().saturating_sub(WATCHED_MAX));
        has_rescued
    }
}

impl DiscardedFile {
    /// None if it has left the trash. A file with another hard link is written under that name.
    fn is_written(&self, root: &Path) -> Option<bool> {
        let found = fs::symlink_metadata(root.join(&self.place)).ok()?;
        Some(found.nlink() == 1 && !FileStamp::of(&found).has_data_of(self.stamp))
    }

    /// Puts it beside its old place. If its folder is gone, it goes to the top as a private file.
    fn restore(&self, scan: &LocalScan) -> Result<(), SyncError> {
        let (file, (folder, name)) =
            (scan.root.join(&self.place), self.path.split().unwrap_or_default());
        let found = scan.tree.values().find(|it| it.id == self.folder && !it.is_file());
        if found.is_none() && !folder.is_root() {
            fs::set_permissions(&file, fs::Permissions::from_mode(0o600)).map_err(at(&file))?;
        }
        let path = found.map_or_default(|it| it.path.clone()).join(name);
        let mut copies = (1..=u32::MAX).map(|it| path.clone()?.conflicted(world::now(), it));
        let free = copies.find(|it| !it.as_ref().is_ok_and(|it| scan.file(it).exists()));
        let copy =
            free.expect("not all are taken").map_err(|it| SyncError::Setup(it.to_string()))?;
        rename(&file, &scan.file(&copy))
    }
}
