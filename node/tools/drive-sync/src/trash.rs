//! Local trash: the files that runs have deleted or replaced, as `.roost/trash/RUN.SECONDS/PATH`.
//!
//! It has no index that a kill could tear. Files are ordered by the number of their run, and age by the dates on which
//! there was a run, so a clock that jumps by years ages them by one day. Each folder in it has a file `.roost` with the identity of
//! the folder that its files were in: another one may take that name, and have other links.

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, DirBuilder, File};
use std::io::{self, ErrorKind};
use std::os::unix::fs::{DirBuilderExt, MetadataExt, OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use boot::world;
use clap::Args;
use drive::drive::api::{DrivePath, FileMode};
use drive::drive::reconcile::{SyncAttributes, key, subtree};
use entity::{Id, Time};
use rustix::fs::{CWD, RenameFlags, renameat_with};
use rustix::io::Errno;
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::device::{rename, set_attributes, sync_folder_of, with_write_access};
use crate::download::keep_group;
use crate::error::at;
use crate::patterns::{is_litter, is_patterns};
use crate::scan::{FilesOpenForWriting, LocalScan, identity};
use crate::state::{FOLDER, FileStamp, SyncState, load, store};
use crate::{SyncError, SyncedFolder};

/// Default age limit, in days: that of the drive's trash.
const DAYS_DEFAULT: u16 = 30;

/// Default size limit, in MiB: the default quota, so that a whole drive fits.
const MIB_DEFAULT: u32 = 10 << 10;

/// Least size that a file counts with, in bytes. Bounds the number of files.
const FILE_BYTES_MIN: u64 = 64 << 10;

const DAY_SECONDS: u64 = 24 * 60 * 60;

/// The value of a time or size that is not known yet.
const UNKNOWN: u64 = u64::MAX / 2;

/// The trash of a synchronized folder.
#[derive(Debug)]
pub(crate) struct LocalTrash {
    folder: PathBuf,
    root: PathBuf,
    /// The number of the current run.
    run: AtomicU64,
    /// When that run put its first file, in seconds since 1970.
    began: AtomicU64,
    /// An upper bound of its size, which spares most runs a listing.
    bytes: AtomicU64,
}

/// Limits of the trash.
#[derive(Args, Clone, Copy, Debug, Default, Deserialize, PartialEq, Serialize)]
pub(crate) struct TrashLimits {
    /// Days of use for which the local trash keeps a file [default: as in the runs before, or 30]
    #[arg(long = "trash-days", value_name = "DAYS")]
    days: Option<u16>,
    /// Size of the local trash; 0 empties it [default: as in the runs before, or 10240]
    #[arg(long = "trash-mib", value_name = "MIB")]
    mib: Option<u32>,
}

/// The content of `trash.json`. If it is lost, the ages start again.
#[derive(Clone, Default, Deserialize, PartialEq, Serialize)]
struct TrashRetention {
    limits: TrashLimits,
    /// The dates with a run, in the order in which they were seen, each with its first run.
    dates: Vec<(u64, u64)>,
}

/// A file in the trash.
pub(crate) struct TrashedFile {
    pub(crate) run: u64,
    pub(crate) at: Time,
    pub(crate) path: DrivePath,
    pub(crate) size: u64,
    file: PathBuf,
}

impl LocalTrash {
    /// Opens the trash of a folder, and writes nothing.
    pub(crate) fn open(folder: &Path) -> Result<Self, SyncError> {
        let root = folder.join(FOLDER).join("trash");
        let [run, began, bytes] = [0, UNKNOWN, UNKNOWN].map(AtomicU64::new);
        let trash = Self { folder: folder.to_owned(), root, run, began, bytes };
        let next = trash.runs()?.first().map_or(1, |it| it.0 + 1);
        trash.run.store(trash.retention().dates.last().map_or(next, |it| next.max(it.1)), Relaxed);
        Ok(trash)
    }

    /// Moves a file into the trash, where it is listed as `path`. Returns its new place.
    pub(crate) fn put(&self, file: &Path, path: &DrivePath) -> Result<PathBuf, SyncError> {
        // `file` may be a successor, which the caller then exchanges for the file at `path`.
        let size = fs::symlink_metadata(self.local(path)).map_err(at(file))?.len();
        self.bytes.fetch_add(size.max(FILE_BYTES_MIN), Relaxed);
        self.began.fetch_min(now_seconds(), Relaxed);
        let [run, began] = [&self.run, &self.began].map(|it| it.load(Relaxed));
        let mut place = self.root.join(format!("{run}.{began}{path}"));
        let (local, depth) = (self.local(path), path.names().count());
        let folders: Vec<_> = local.ancestors().take(depth).skip(1).map(folder_id).collect();
        let is_other = |(it, id): (&Path, &Option<Id>)| it.exists() && origin(it) != *id;
        // A run that needs a path twice continues under the next number.
        if !matches!(unless_gone(fs::symlink_metadata(&place)), Ok(None))
            || place.ancestors().skip(1).zip(&folders).any(is_other)
        {
            place = self.root.join(format!("{}.{began}{path}", self.run.fetch_add(1, Relaxed) + 1));
        }
        create_private(&place.with_file_name(""))?;
        for (folder, id) in
            place.ancestors().skip(1).zip(folders).take_while(|it| origin(it.0).is_none())
        {
            // If this write fails, as on a full disk, the files are restored beside their folder.
            fs::write(folder.join(FOLDER), json!(id).to_string()).ok();
        }
        move_file(file, &place)?;
        Ok(place)
    }

    /// All files, the newest first.
    pub(crate) fn list(&self) -> Result<Vec<TrashedFile>, SyncError> {
        let mut all = Vec::new();
        for (run, time, folder) in self.runs()? {
            let mut pending = vec![(folder, DrivePath::default())];
            while let Some((file, path)) = pending.pop() {
                // Another process may prune or restore meanwhile.
                match unless_gone(fs::symlink_metadata(&file)).map_err(at(&file))? {
                    Some(found) if found.is_dir() => {
                        let child = |it: &String| Some((file.join(it), path.join(it).ok()?));
                        pending.extend(
                            names(&file)?.iter().rev().filter(|it| *it != FOLDER).filter_map(child),
                        );
                    }
                    found => {
                        all.extend(found.map(|it| TrashedFile {
                            run,
                            at: time,
                            path,
                            size: it.len(),
                            file,
                        }));
                    }
                }
            }
        }
        Ok(all)
    }

    /// Moves back the newest version of a file, or the missing files of a folder, or else all that `run` took from there.
    /// Nothing is replaced. Returns the new paths.
    pub(crate) fn restore(
        &self,
        wanted: &DrivePath,
        run: Option<u64>,
    ) -> Result<Vec<DrivePath>, SyncError> {
        let is_taken = |path: &DrivePath| fs::symlink_metadata(self.local(path)).is_ok();
        let (mut seen, mut restored) = (BTreeSet::new(), Vec::new());
        // The folders that were made for restored files, with the originals that they replace.
        let made_file = self.root.with_file_name("restored.json");
        let mut made: BTreeMap<Id, Option<Id>> = load(&made_file).unwrap_or_default();
        // Under the name of a shared file that was just deleted here, it would count as a save. A damaged state knows no saves.
        let remote = SyncState::read(&self.folder).ok().flatten().unwrap_or_default().remote;
        let is_shared = |it: &DrivePath| remote.get(&key(it)).is_some_and(|it| it.is_shared);
        for item in self.list()?.into_iter().filter(|it| run.is_none_or(|run| it.run == run)) {
            let Some(rest) = item.path.within(wanted) else { continue };
            let is_named = rest.is_root() || run.is_some();
            if !seen.insert(item.path.clone()) || (!is_named && is_taken(&item.path)) {
                continue;
            }
            let (mut to, depth) = (DrivePath::default(), item.path.names().count());
            for (name, height) in item.path.names().zip((0..depth).rev()) {
                let (path, old) =
                    (to.join(name), item.file.ancestors().nth(height).and_then(origin));
                let is_same = |id| height > 0 && (Some(id) == old || made.get(&id) == Some(&old));
                let copies = (1..=u32::MAX).map(|it| path.clone()?.conflicted(item.at, it));
                let is_unfit = |it: &DrivePath| {
                    (is_taken(it) || is_shared(it))
                        && !folder_id(&self.local(it)).is_some_and(is_same)
                };
                let mut all = [path.clone()].into_iter().chain(copies);
                let free =
                    all.find(|it| !it.as_ref().is_ok_and(is_unfit)).expect("not all are taken");
                to = free.map_err(|it| SyncError::Setup(format!("{}: {it}", item.path)))?;
                if height > 0 && !is_taken(&to) {
                    let folder = self.local(&to);
                    create_private(&folder)?;
                    made.extend(folder_id(&folder).map(|it| (it, old)));
                    store(&made_file, &made)?;
                }
            }
            move_file(&item.file, &self.local(&to))?;
            self.remove_empty_parents(&item.file);
            restored.push(to);
        }
        Ok(restored)
    }

    /// Ends the current run, and removes what is beyond the limits, but for the files `in_use`. Limits that are given hold from now on.
    pub(crate) fn prune(
        &self,
        given: TrashLimits,
        in_use: impl FnOnce() -> BTreeSet<PathBuf>,
    ) -> Result<(), SyncError> {
        let has_grown = self.began.swap(UNKNOWN, Relaxed) != UNKNOWN;
        self.run.fetch_add(has_grown.into(), Relaxed);
        let before = self.retention();
        let TrashRetention { limits, mut dates } = before.clone();
        let limits =
            TrashLimits { days: given.days.or(limits.days), mib: given.mib.or(limits.mib) };
        let today = now_seconds() / DAY_SECONDS;
        if dates.iter().all(|it| it.0 != today) {
            dates.push((today, self.run.load(Relaxed)));
        }
        let expired =
            dates.len().saturating_sub(usize::from(limits.days.unwrap_or(DAYS_DEFAULT)) + 1);
        dates.drain(..expired);
        let bytes_max = u64::from(limits.mib.unwrap_or(MIB_DEFAULT)) << 20;
        // Files that a killed run has added are counted by the next run that adds anything, or on the next day.
        let is_due = has_grown || given.mib.is_some() || dates != before.dates;
        if expired > 0 || (is_due && self.bytes.load(Relaxed) > bytes_max) {
            self.shrink(if expired > 0 { dates[0].1 } else { 0 }, bytes_max, in_use)?;
        }
        let after = TrashRetention { limits, dates };
        if after == before { Ok(()) } else { store(&self.root.with_extension("json"), &after) }
    }

    /// Removes the runs before `run_min`, and more files until the rest fits.
    fn shrink(
        &self,
        run_min: u64,
        bytes_max: u64,
        in_use: impl FnOnce() -> BTreeSet<PathBuf>,
    ) -> Result<(), SyncError> {
        let (all, mut seen, in_use) = (self.list()?, BTreeSet::new(), LazyCell::new(in_use));
        let counted = |it: &TrashedFile| it.size.max(FILE_BYTES_MIN);
        let mut bytes: u64 = all.iter().map(counted).sum();
        // Some room is left, so that the next runs need no listing.
        let goal = if bytes > bytes_max { bytes_max / 10 * 9 } else { bytes };
        // Neither one huge file nor one that keeps changing pushes the others out.
        let mut ranked: Vec<_> = all
            .iter()
            .map(|it| ((it.run >= run_min, it.size <= goal, seen.insert(&it.path), it.run), it))
            .collect();
        ranked.sort_by_key(|it| it.0);
        for (_, item) in ranked {
            if (item.run < run_min || bytes > goal) && !in_use.contains(&item.file) {
                unless_gone(fs::remove_file(&item.file)).map_err(at(&item.file))?;
                self.remove_empty_parents(&item.file);
                bytes -= counted(item);
            }
        }
        self.bytes.store(bytes, Relaxed);
        Ok(())
    }

    /// Number, time and folder of each run, the newest first.
    fn runs(&self) -> Result<Vec<(u64, Time, PathBuf)>, SyncError> {
        let parse = |name: &String| {
            let (run, seconds) = name.split_once('.')?;
            let time = Time(0) + Duration::from_secs(seconds.parse().ok()?);
            Some((run.parse().ok()?, time, self.root.join(name)))
        };
        let runs: BTreeSet<_> = names(&self.root)?.iter().filter_map(parse).collect();
        Ok(runs.into_iter().rev().collect())
    }

    fn local(&self, path: &DrivePath) -> PathBuf {
        self.folder.join(&path.as_str()[1..])
    }

    fn retention(&self) -> TrashRetention {
        load(&self.root.with_extension("json")).unwrap_or_default()
    }

    fn remove_empty_parents(&self, file: &Path) {
        let is_empty = |it: &Path| {
            fs::read_dir(it)
                .is_ok_and(|mut all| all.all(|it| it.is_ok_and(|it| it.file_name() == FOLDER)))
        };
        for folder in file.ancestors().skip(1).take_while(|it| *it != self.root && is_empty(it)) {
            // Another process may put a file there meanwhile.
            unless_gone(fs::remove_file(folder.join(FOLDER)))
                .and_then(|_| fs::remove_dir(folder))
                .ok();
        }
    }
}

/// Creates missing folders as private ones, since the old folder of a file may have been all that protected it.
fn create_private(folder: &Path) -> Result<(), SyncError> {
    with_write_access(&[folder], || DirBuilder::new().recursive(true).mode(0o700).create(folder))
        .map_err(at(folder))
}

fn folder_id(path: &Path) -> Option<Id> {
    fs::symlink_metadata(path).ok().filter(fs::Metadata::is_dir).as_ref().map(identity)
}

/// The identity of the folder for which one in the trash stands.
fn origin(folder: &Path) -> Option<Id> {
    load(&folder.join(FOLDER))
}

/// Moves a file to a free path. Between file systems it is copied, under a name that runs ignore.
fn move_file(from: &Path, to: &Path) -> Result<(), SyncError> {
    match rename(from, to) {
        Err(SyncError::Io(_, error)) if error.kind() == ErrorKind::CrossesDevices => {}
        moved => return moved,
    }
    let (found, partial) = (fs::metadata(from).map_err(at(from))?, to.with_file_name("._roost"));
    let copy = || {
        unless_gone(fs::remove_file(&partial))?;
        let mut file = File::options().write(true).create_new(true).mode(0o600).open(&partial)?;
        io::copy(&mut File::open(from)?, &mut file)?;
        set_attributes(
            &file,
            SyncAttributes { mode: Some(FileMode::new(found.mode() & 0o777)), modified_at: None },
        )?;
        keep_group(&file, from)?;
        file.set_modified(found.modified()?).and_then(|()| file.sync_all())
    };
    copy().inspect_err(|_| drop(fs::remove_file(&partial))).map_err(at(to))?;
    rename(&partial, to).and_then(|()| sync_folder_of(to))?;
    if FileStamp::at(from)? != Some(FileStamp::of(&found)) {
        return Err(SyncError::Changing);
    }
    fs::remove_file(from).map_err(at(from))
}

fn names(folder: &Path) -> Result<BTreeSet<String>, SyncError> {
    let entries = unless_gone(fs::read_dir(folder)).map_err(at(folder))?.into_iter().flatten();
    let names = entries.map(|it| Ok(it?.file_name().to_string_lossy().into_owned()));
    names.collect::<io::Result<_>>().map_err(at(folder))
}

fn unless_gone<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        result => result.map(Some),
    }
}

fn now_seconds() -> u64 {
    world::now().since(Time(0)).as_secs()
}

// Deletion and replacement of local files. Each goes into the trash, and comes back if a program writes to it there.

/// Most files of the trash, the latest, that each run checks for writes.
const WATCHED_MAX: usize = 10_000;

/// A file in the trash.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub(crate) struct DiscardedFile {
    /// Its former path.
    path: DrivePath,
    /// The identity of its folder, whose name another one may take.
    folder: Option<Id>,
    /// Its path in the trash, relative to the synchronized folder.
    place: PathBuf,
    /// The stamp of the agreed content.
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
            // Ignored files stay, and so do the patterns that keep them from being uploaded.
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

    /// Makes conflicted copies of the files that were written in the trash, and returns whether there were any.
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
    /// Whether a discarded file was written; none if it has left the trash. One with another hard link is written under that name.
    fn is_written(&self, root: &Path) -> Option<bool> {
        let found = fs::symlink_metadata(root.join(&self.place)).ok()?;
        Some(found.nlink() == 1 && !FileStamp::of(&found).has_data_of(self.stamp))
    }

    /// Restores a file beside its old place. If its folder is gone, it goes to the top as a private file.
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
