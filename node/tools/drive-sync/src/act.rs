//! Actions of a pass. Each checks first that what it replaces or deletes is still what the pass has seen.

use std::collections::BTreeMap;
use std::fs::{self, DirBuilder, File, Permissions};
use std::io::{self, ErrorKind};
use std::os::unix::fs::{DirBuilderExt, MetadataExt, PermissionsExt};
use std::path::Path;
use std::time::UNIX_EPOCH;

use drive::drive::api::{
    COMMITTED_MAX, CreateDriveFolder, DrivePath, EntryAttributes, EntryId, FileMode,
    MoveDriveEntry, SetDriveAttributes,
};
use drive::drive::reconcile::{Attributes, Item, Side, SyncAction, SyncStep, Tree, key};
use entity::{Id, Time};
use futures::future::join_all;
use futures::{FutureExt, StreamExt, TryStreamExt, stream};
use reqwest::Method;
use rustix::fs::{CWD, RenameFlags, renameat_with};
use serde::de::IgnoredAny;

use crate::error::at;
use crate::pull::RemoteEntryBody;
use crate::scan::{LocalScan, identity, item_of};
use crate::state::FileStamp;
use crate::upload::singly_if_refused;
use crate::{SyncError, SyncedFolder};

/// Deletions, moves and new folders that are sent at once. None of them depends on another.
const REQUESTS_AHEAD: usize = 32;

/// A path with the mode and time that it gets.
pub(crate) type TargetMetadata = (DrivePath, Attributes);

impl SyncedFolder {
    /// Folders get their modes before any file arrives in them.
    pub(crate) async fn act(
        &mut self,
        actions: Vec<SyncAction>,
        scan: &LocalScan,
    ) -> Result<(), SyncError> {
        let (mut writes, mut adjusted) = ([Vec::new(), Vec::new()], Vec::new());
        let (mut folders, mut others) = (Vec::new(), Vec::new());
        let has_new_folders =
            actions.iter().any(|it| (it.side, &it.step) == (Side::Local, &SyncStep::MakeFolder));
        for action in actions {
            match (action.side, &action.step) {
                (side, SyncStep::Write(to)) => writes[side].push((action.path, *to)),
                (Side::Remote, SyncStep::Adjust(to)) => adjusted.push((action.path, *to)),
                (Side::Remote, SyncStep::MakeFolder) => folders.push(action.path),
                (Side::Remote, _) => others.push(action),
                (Side::Local, _) if self.holds.failed.covers(&key(&action.path)) => {}
                (Side::Local, _) => {
                    let done = self.act_locally(&action, scan);
                    self.record(&action, done)?;
                }
            }
        }
        // After a kill, a new folder is only told from one of the user by its identity.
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

    /// Creates folders in the drive level by level, and yields their entries by key.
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
        let entries = batch.iter().map(|(path, Attributes { mode, modified_at })| {
            let seen = &self.state.remote[&key(path)];
            let entry = EntryId(seen.id.expect("every entry has an id"));
            EntryAttributes { entry, base: seen.revision, mode: *mode, modified_at: *modified_at }
        });
        let set = SetDriveAttributes { share: self.state.share, entries: entries.collect() };
        self.remote.post_json("attributes", &set).await.map(|_| vec![(); batch.len()])
    }

    pub(crate) async fn move_or_delete(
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
                // It may have the inode of a marked folder that this pass has deleted.
                self.state.marks.remove(&identity(&fs::metadata(&file).map_err(at(&file))?));
                self.accept(path, &file, Attributes { mode, modified_at: None })?;
            }
            SyncStep::Adjust(attributes) => {
                if own.is_some_and(Item::is_file) {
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

    /// Gives a local item the attributes of that in the drive, and notes what has come of it.
    fn accept(&mut self, path: &DrivePath, file: &Path, to: Attributes) -> Result<(), SyncError> {
        let set = |it: File| set_attributes(&it, to).and_then(|()| it.metadata());
        let found = File::open(file).and_then(set).map_err(at(file))?;
        if let Some(theirs) = self.state.remote.get(&key(path)) {
            self.state
                .base
                .accept(&Item { content: theirs.content, ..item_of(path, &found) }, theirs);
        }
        Ok(())
    }
}

fn folder_mode(tree: &Tree, path: &DrivePath) -> Option<FileMode> {
    tree.get(&key(path)).filter(|it| !it.is_file())?.mode
}

/// Sets time and mode. The owner keeps the rights that synchronizing needs, and a folder its special bits.
pub(crate) fn set_attributes(file: &File, to: Attributes) -> io::Result<()> {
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
