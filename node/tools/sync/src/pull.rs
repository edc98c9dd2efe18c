//! The device's copy of the tree of the drive: listed once, then kept up by the changes.

use std::sync::atomic::Ordering::Relaxed;

use drive::drive::api::{BlockHash, ChangeCursor, CreateDriveFolder, DrivePath, RevisionId};
use drive::drive::reconcile::{Base, Item, Tree, apply, key};
use entity::{Id, Time};
use reqwest::Method;
use serde::Deserialize;
use serde::de::IgnoredAny;

use crate::state::FOLDER;
use crate::{Device, SyncError};

/// Most pages of changes before a pass. A drive keeps a tenth of that.
const PAGES_MAX: usize = 1_000;

#[derive(Deserialize)]
struct Entry {
    #[serde(rename = "entry")]
    id: Id,
    path: DrivePath,
    file: Option<File>,
}

#[derive(Deserialize)]
struct File {
    revision: RevisionId,
    content: BlockHash,
    size: u64,
    modified_at: Time,
}

#[derive(Deserialize)]
struct Listing {
    entries: Vec<Entry>,
    next: Option<String>,
    changes: ChangeCursor,
}

#[derive(Deserialize)]
pub(crate) struct ChangePage {
    pub(crate) changes: Vec<Change>,
    pub(crate) next: ChangeCursor,
    pub(crate) has_more: bool,
}

#[derive(Deserialize)]
pub(crate) struct Change {
    path: DrivePath,
    entry: Option<Entry>,
    is_tree: bool,
}

impl Device {
    /// Brings the copy up to date. It takes one request if nothing has changed.
    pub(crate) async fn pull(&mut self) -> Result<(), SyncError> {
        for _ in 0..PAGES_MAX {
            let is_done = match self.pull_page().await {
                Err(error) if error.is("drive_cursor_expired") => {
                    self.state.cursor = None;
                    false
                }
                Err(error) if error.is("drive_path_unknown") && self.state.base.files() == 0 => {
                    let create = CreateDriveFolder { share: None, path: self.state.root.clone() };
                    self.remote.post::<IgnoredAny>("folders", &create).await.map(|_| false)?
                }
                Err(error) if error.is("drive_path_unknown") => {
                    let root = &self.state.root;
                    return Err(SyncError::Setup(format!(
                        "{root} is gone from the drive; put it back. Nothing was deleted"
                    )));
                }
                pulled => pulled?,
            };
            // A cluster that was restored from a backup has older files, which must not replace those here.
            let epoch = self.remote.epoch.load(Relaxed);
            if std::mem::replace(&mut self.state.epoch, epoch) != epoch {
                (self.state.base, self.state.cursor) = (Base::default(), None);
            } else if is_done {
                return Ok(());
            }
        }
        Err(SyncError::Changing)
    }

    pub(crate) async fn changes(
        &self,
        cursor: ChangeCursor,
        wait_seconds: u32,
    ) -> Result<ChangePage, SyncError> {
        let given = [
            ("path", self.state.root.to_string()),
            ("cursor", cursor.to_string()),
            ("wait_seconds", wait_seconds.to_string()),
        ];
        self.remote.query(Method::GET, "changes", &given.map(|(name, it)| (name, Some(it)))).await
    }

    /// Applies a page of changes, and says whether the copy is the drive as it was at one moment.
    async fn pull_page(&mut self) -> Result<bool, SyncError> {
        let Some(cursor) = self.state.cursor else {
            let (tree, cursor) = self.list(&self.state.root).await?;
            self.check_root().await?;
            (self.state.remote, self.state.cursor, self.is_dirty) = (tree, Some(cursor), true);
            return Ok(false);
        };
        let (page, mut trees) = (self.changes(cursor, 0).await?, Vec::new());
        if page.changes.iter().any(|it| key(&it.path) == key(&self.state.root)) {
            self.check_root().await?;
        }
        self.is_dirty |= page.next != cursor;
        for Change { path, entry, is_tree } in page.changes {
            let (relative, item) =
                (self.relative(&path)?, entry.map(|it| self.item(&it)).transpose()?);
            apply(&mut self.state.remote, &relative, item, is_tree);
            trees.extend(is_tree.then_some(path));
        }
        for folder in &trees {
            match self.list(folder).await {
                // A later change says where it is.
                Err(error) if error.is("drive_path_unknown") || error.is("drive_not_folder") => {}
                listed => self.state.remote.extend(listed?.0),
            }
        }
        self.state.cursor = Some(page.next);
        Ok(!page.has_more && trees.is_empty())
    }

    /// Refuses another folder that has taken the path: the files of the old one would seem deleted, and it may be shared.
    async fn check_root(&mut self) -> Result<(), SyncError> {
        let root = &self.state.root;
        let given = [("path", Some(root.to_string()))];
        let entry = Some(self.remote.query::<Entry>(Method::GET, "entry", &given).await?.id);
        let is_restored = self.remote.epoch.load(Relaxed) != self.state.epoch;
        if self.state.root_entry != entry && self.state.base.files() > 0 && !is_restored {
            return Err(SyncError::Setup(format!(
                "{root} is another folder than before; put the old one back, or delete {FOLDER} to merge with this one"
            )));
        }
        self.state.root_entry = entry;
        Ok(())
    }

    /// All that is below a folder of the drive, and where the changes go on.
    async fn list(&self, folder: &DrivePath) -> Result<(Tree, ChangeCursor), SyncError> {
        let (mut tree, mut cursor, mut changes) = (Tree::new(), None, None);
        loop {
            let given = [
                ("path", Some(folder.to_string())),
                ("is_recursive", Some("true".to_owned())),
                ("cursor", cursor),
            ];
            let page: Listing = self.remote.query(Method::GET, "entries", &given).await?;
            for entry in page.entries {
                let item = self.item(&entry)?;
                tree.extend((!item.path.is_root()).then(|| (key(&item.path), item)));
            }
            let first = *changes.get_or_insert(page.changes);
            cursor = page.next;
            if cursor.is_none() {
                return Ok((tree, first));
            }
        }
    }

    fn item(&self, entry: &Entry) -> Result<Item, SyncError> {
        let mut item =
            Item { path: self.relative(&entry.path)?, id: Some(entry.id), ..Item::default() };
        if let Some(File { revision, content, size, modified_at }) = entry.file {
            item = Item {
                content: Some(content),
                revision: Some(revision),
                size,
                modified_at,
                ..item
            };
        }
        Ok(item)
    }

    fn relative(&self, path: &DrivePath) -> Result<DrivePath, SyncError> {
        path.within(&self.state.root)
            .ok_or_else(|| SyncError::Answer(format!("{path} is outside of the folder")))
    }

    /// The path in the drive.
    pub(crate) fn absolute(&self, path: &DrivePath) -> Result<DrivePath, SyncError> {
        self.state.root.concat(path).map_err(|it| SyncError::Setup(it.to_string()))
    }
}
