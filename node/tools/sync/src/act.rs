//! Actions of a pass. Each checks first that what it replaces or deletes is still what the pass has seen.

use std::fs::{self, File};
use std::io::ErrorKind;
use std::path::Path;

use boot::world;
use drive::drive::api::{CreateDriveFolder, DrivePath, EntryId, MoveDriveEntry};
use drive::drive::reconcile::{Action, Side, Step, key, subtree};
use futures::future::join_all;
use reqwest::Method;
use serde::de::IgnoredAny;

use crate::error::at;
use crate::patterns::is_patterns;
use crate::scan::{LITTER, Scan};
use crate::state::Stamp;
use crate::{Device, SyncError};

/// Deletions, moves and new folders that are sent at once. None of them depends on another.
const REQUESTS_AHEAD: usize = 32;

impl Device {
    pub(crate) async fn act(&mut self, actions: Vec<Action>, scan: &Scan) -> Result<(), SyncError> {
        let (writes, others): (Vec<_>, Vec<_>) =
            actions.into_iter().partition(|it| it.step == Step::Write);
        let (local, mut remote): (Vec<_>, Vec<_>) =
            others.into_iter().partition(|it| it.side == Side::Local);
        for action in local {
            let done = self.act_locally(&action, scan);
            self.record(&action, done)?;
        }
        // A commit creates the folders of its files.
        let is_empty = |it: &Action| scan.files.range(subtree(&key(&it.path))).next().is_none();
        remote.retain(|it| it.step != Step::MakeFolder || is_empty(it));
        for actions in remote.chunks(REQUESTS_AHEAD) {
            for (action, done) in
                actions.iter().zip(join_all(actions.iter().map(|it| self.act_remotely(it))).await)
            {
                self.record(action, done)?;
            }
        }
        let (down, up): (Vec<_>, Vec<_>) =
            writes.into_iter().partition(|it| it.side == Side::Local);
        self.download(down.into_iter().map(|it| it.path), scan).await?;
        self.upload(up.into_iter().map(|it| it.path), scan).await
    }

    fn record(
        &mut self,
        Action { path, step, .. }: &Action,
        done: Result<(), SyncError>,
    ) -> Result<(), SyncError> {
        match (self.settle(path, done)?, step) {
            (Some(()), Step::Delete) => {
                self.state.base.forget(path);
                self.summary.deleted += 1;
            }
            (Some(()), Step::Move(to)) => {
                self.state.base.rename(path, to);
                self.summary.moved += 1;
            }
            (None, Step::Move(to)) => self.hold_with(path, to),
            (_, Step::MakeFolder | Step::Write | Step::Delete | Step::SetAside) => {}
        }
        Ok(())
    }

    async fn act_remotely(&self, Action { path, step, .. }: &Action) -> Result<(), SyncError> {
        let (seen, path, share) = (self.state.remote.get(&key(path)), self.absolute(path)?, None);
        let done: Result<IgnoredAny, _> = match step {
            Step::MakeFolder => {
                self.remote.post("folders", &CreateDriveFolder { share, path }).await
            }
            Step::Move(to) => {
                let (to, entry) = (self.absolute(to)?, seen.and_then(|it| it.id).map(EntryId));
                self.remote.post("moves", &MoveDriveEntry { share, from: path, to, entry }).await
            }
            Step::Delete => {
                let base = seen.and_then(|it| it.revision).map(|it| it.to_string());
                let since = self.state.cursor.filter(|_| base.is_none()).map(|it| it.to_string());
                let given = [("path", Some(path.to_string())), ("base", base), ("since", since)];
                self.remote.query(Method::DELETE, "entry", &given).await
            }
            Step::Write | Step::SetAside => {
                unreachable!("uploads go in batches, and only devices set aside")
            }
        };
        done.map(|_| ())
    }

    fn act_locally(
        &self,
        Action { path, step, .. }: &Action,
        scan: &Scan,
    ) -> Result<(), SyncError> {
        let file = scan.file(path);
        match step {
            Step::MakeFolder => fs::create_dir_all(&file).map_err(at(&file))?,
            Step::Delete => delete(path, scan)?,
            Step::Move(to) => rename(&file, &scan.file(to))?,
            Step::SetAside => {
                let is_taken = |it: &DrivePath| {
                    scan.tree.contains_key(&key(it)) || self.state.remote.contains_key(&key(it))
                };
                let mut copies = (1..=u32::MAX).map(|number| path.conflicted(world::now(), number));
                let copy =
                    copies.find(|it| !it.as_ref().is_ok_and(is_taken)).expect("not all are taken");
                rename(&file, &scan.file(&copy.map_err(|it| SyncError::Setup(it.to_string()))?))?;
            }
            Step::Write => unreachable!("downloads go in batches"),
        }
        sync_folder_of(&file)
    }
}

/// Moves a file or folder to a path that is free, or is another spelling of its own.
pub(crate) fn rename(from: &Path, to: &Path) -> Result<(), SyncError> {
    let inode = |path| Ok::<_, SyncError>(Stamp::at(path)?.map(|it| it.inode));
    if inode(to)?.is_some() && inode(to)? != inode(from)? {
        return Err(SyncError::Changing);
    }
    let folder = to.parent().expect("it is below the synchronized folder");
    fs::create_dir_all(folder).and_then(|()| fs::rename(from, to)).map_err(at(to))
}

/// Makes a change of a name durable, so that the state is never newer than the files.
pub(crate) fn sync_folder_of(file: &Path) -> Result<(), SyncError> {
    let folder = file.parent().expect("it is below the synchronized folder");
    File::open(folder).and_then(|it| it.sync_all()).map_err(at(folder))
}

/// Deletes the files at and below a path that are as they were scanned, and the folders that are empty then.
fn delete(path: &DrivePath, scan: &Scan) -> Result<(), SyncError> {
    for (key, item) in scan.tree.range(subtree(&key(path))).rev() {
        // What is ignored stays, and so do the patterns that keep it from being uploaded.
        let (folder, name) = item.path.split().unwrap_or_default();
        let ignores = || scan.held.range(subtree(&self::key(&folder))).next().is_some();
        if is_patterns(name) && *key != self::key(path) && ignores() {
            continue;
        }
        let file = scan.file(&item.path);
        let removed = match scan.files.get(key) {
            Some(seen) if Stamp::at(&file)? == Some(seen.stamp) => fs::remove_file(&file),
            Some(_) => Ok(()),
            None => {
                let mut litter = LITTER.iter().map(|it| file.join(it)).filter(|it| it.is_file());
                litter.try_for_each(fs::remove_file).and_then(|()| fs::remove_dir(&file))
            }
        };
        match removed {
            Err(error) if error.kind() == ErrorKind::DirectoryNotEmpty => {}
            removed => removed.map_err(at(&file))?,
        }
    }
    Ok(())
}
