//! The device's copy of the tree of the drive: listed once, then kept up by the changes.

use std::fs;
use std::time::Duration;

use drive::drive::api::{BlockHash, ChangeCursor, DrivePath, FileMode, RevisionId};
use drive::drive::reconcile::{Item, Tree, apply, key};
use entity::{Id, Time};
use reqwest::Method;
use serde::Deserialize;
use serde::de::DeserializeOwned;

use crate::error::at;
use crate::scan::{MODE_BITS, item_of};
use crate::state::FOLDER;
use crate::{SyncError, SyncedFolder};

/// Most pages of changes before a pass. A drive keeps a tenth of that.
const PAGES_MAX: usize = 1_000;

/// Changes in a second from which the drive counts as busy.
const BUSY_CHANGES_MIN: usize = 100;

/// Longest wait for a busy drive.
const GATHER_MAX: Duration = Duration::from_secs(30);

#[derive(Deserialize)]
pub(crate) struct RemoteEntryBody {
    #[serde(rename = "entry")]
    pub(crate) id: Id,
    pub(crate) path: DrivePath,
    pub(crate) file: Option<RemoteFileBody>,
    mode: Option<FileMode>,
    pub(crate) is_shared: bool,
}

#[derive(Deserialize)]
pub(crate) struct RemoteFileBody {
    pub(crate) revision: RevisionId,
    content: BlockHash,
    size: u64,
    modified_at: Time,
}

#[derive(Deserialize)]
struct RemoteListingBody {
    items: Vec<RemoteEntryBody>,
    next: Option<String>,
    changes: ChangeCursor,
}

#[derive(Deserialize)]
pub(crate) struct ChangePage {
    pub(crate) items: Vec<RemoteChangeBody>,
    pub(crate) next: ChangeCursor,
    pub(crate) has_more: bool,
    latest: ChangeCursor,
}

#[derive(Deserialize)]
pub(crate) struct RemoteChangeBody {
    path: DrivePath,
    entry: Option<RemoteEntryBody>,
    is_tree: bool,
}

impl SyncedFolder {
    /// Brings the copy up to date. It takes one request if nothing has changed.
    pub(crate) async fn pull(&mut self) -> Result<(), SyncError> {
        let known = self.state.cursor;
        for _ in 0..PAGES_MAX {
            match self.pull_page().await {
                Ok(true) => return self.check_history().await,
                Ok(false) => {}
                Err(error) if error.is("drive_cursor_expired") => self.list_again(known),
                Err(error) if error.is("drive_path_unknown") => {
                    let root = &self.state.root;
                    if self.state.base.files() > 0 && !self.is_history_lost().await? {
                        return Err(SyncError::Setup(format!(
                            "{root} is gone from the drive; put it back. Nothing was deleted"
                        )));
                    }
                    self.create_root().await?;
                }
                Err(error) => {
                    // Pages show the present, which lies beyond their cursor and may yet be lost.
                    if self.state.cursor != known {
                        self.list_again(known);
                    }
                    return Err(error);
                }
            }
        }
        Err(SyncError::Changing)
    }

    /// Waits while many changes keep arriving in the drive, for at most `limit`. An error is left to the next pull.
    pub(crate) async fn await_quiet(&self, limit: Duration) {
        let Some(mut cursor) = self.state.cursor else { return };
        for _ in 0..limit.min(GATHER_MAX).as_secs() {
            let Ok(page) = self.changes(cursor, 0).await else { return };
            if page.items.len() < BUSY_CHANGES_MIN {
                return;
            }
            cursor = page.latest;
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
    }

    /// Creates the folder in the drive. A private one stays so on the devices that have the folder above it.
    async fn create_root(&self) -> Result<(), SyncError> {
        let (folder, root) = (&self.options.folder, DrivePath::default());
        let mode = item_of(&root, &fs::metadata(folder).map_err(at(folder))?).special_mode();
        self.create_folder(&root, mode, None).await.map(drop)
    }

    /// Gives the copy up. The new listing does not prove that the drive has gone through the `known` cursor.
    fn list_again(&mut self, known: Option<ChangeCursor>) {
        self.scope.widen();
        (self.state.unproved, self.state.cursor) = (self.state.unproved.or(known), None);
    }

    /// A request without a body about the drive or share of this folder.
    pub(crate) async fn query<T: DeserializeOwned>(
        &self,
        method: Method,
        route: &str,
        given: &[(&str, Option<String>)],
    ) -> Result<T, SyncError> {
        let share = [("share", self.state.share.map(|it| it.to_string()))];
        self.remote.query(method, route, &[given, &share].concat()).await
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
        self.query(Method::GET, "changes", &given.map(|(name, it)| (name, Some(it)))).await
    }

    /// Applies a page of changes, and says whether the copy is the drive as it was at one moment.
    async fn pull_page(&mut self) -> Result<bool, SyncError> {
        let Some(cursor) = self.state.cursor else {
            self.scope.widen();
            let (tree, cursor) = self.list(&self.state.root).await?;
            self.check_root().await?;
            (self.state.remote, self.state.cursor, self.is_dirty) = (tree, Some(cursor), true);
            return Ok(false);
        };
        let (page, mut trees) = (self.changes(cursor, 0).await?, Vec::new());
        if page.items.iter().any(|it| key(&it.path) == key(&self.state.root)) {
            self.check_root().await?;
        }
        if !std::mem::replace(&mut self.state.has_modes, true) {
            self.scope.widen();
            if self.state.base.files() > 0 {
                self.list_again(Some(cursor));
                return Ok(false);
            }
        }
        self.is_dirty |= page.next != cursor;
        self.state.cursor = Some(page.next);
        for RemoteChangeBody { path, entry, is_tree } in page.items {
            let (relative, item) =
                (self.relative(&path)?, entry.map(|it| self.item(&it)).transpose()?);
            self.scope.add(&key(&relative));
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
        Ok(!page.has_more && trees.is_empty())
    }

    /// Refuses another folder that has taken the path: the files of the old one would seem deleted, and it may be shared.
    async fn check_root(&mut self) -> Result<(), SyncError> {
        let root = &self.state.root;
        let given = [("path", Some(root.to_string()))];
        let found: RemoteEntryBody = self.query(Method::GET, "entry", &given).await?;
        let entry = Some(found.id);
        let is_other = self.state.root_entry != entry && self.state.base.files() > 0;
        if is_other && (found.is_shared || !self.is_history_lost().await?) {
            return Err(SyncError::Setup(format!(
                "{root} is another folder than before; put the old one back, or delete {FOLDER}/state.json to merge with this one"
            )));
        }
        self.state.root_entry = entry;
        Ok(())
    }

    /// All that is below a folder of the drive, and where the changes go on.
    async fn list(&self, folder: &DrivePath) -> Result<(Tree, ChangeCursor), SyncError> {
        let (mut items, mut cursor, mut changes) = (Vec::new(), None, None);
        loop {
            let given = [
                ("path", Some(folder.to_string())),
                ("is_recursive", Some("true".to_owned())),
                ("cursor", cursor),
            ];
            let page: RemoteListingBody = self.query(Method::GET, "entries", &given).await?;
            for entry in page.items {
                let item = self.item(&entry)?;
                items.extend((!item.path.is_root()).then(|| (key(&item.path), item)));
            }
            let first = *changes.get_or_insert(page.changes);
            cursor = page.next;
            if cursor.is_none() {
                // A map that is built at once needs no searches, and has full nodes.
                return Ok((items.into_iter().collect(), first));
            }
        }
    }

    fn item(&self, entry: &RemoteEntryBody) -> Result<Item, SyncError> {
        let mut item = Item {
            path: self.relative(&entry.path)?,
            id: Some(entry.id),
            mode: entry.mode.map(|it| FileMode::new(it.bits() & MODE_BITS)),
            // Only the owner is told.
            is_shared: entry.is_shared || self.state.share.is_some(),
            ..Item::default()
        };
        if let Some(RemoteFileBody { revision, content, size, modified_at }) = entry.file {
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
