//! Checks that the drive still has the history on which the base rests. A cluster that was put back from a copy has not.

use std::collections::{BTreeMap, BTreeSet};

use drive::drive::api::{BlockHash, ChangeCursor};
use drive::drive::reconcile::subtree;
use reqwest::Method;
use serde::Deserialize;

use crate::{SyncError, SyncedFolder};

#[derive(Deserialize)]
struct DriveHistoryBody {
    is_known: bool,
}

#[derive(Deserialize)]
struct RevisionListBody {
    items: Vec<RevisionBody>,
}

#[derive(Deserialize)]
struct RevisionBody {
    content: BlockHash,
}

impl SyncedFolder {
    /// Takes from the base whatever the drive cannot prove. As a rule the pull has proved it all, and no request is needed.
    pub(crate) async fn check_history(&mut self) -> Result<(), SyncError> {
        if self.state.unproved.is_none() && self.state.uploaded.is_empty() {
            return Ok(());
        }
        let items = self.scope.roots().flat_map(|it| self.state.remote.range(subtree(it)));
        let shown: BTreeSet<_> = items.filter_map(|it| it.1.revision).collect();
        let unseen = self.state.uploaded.iter().filter(|it| !shown.contains(&it.0));
        let cursors = unseen.clone().filter_map(|it| it.1).chain(self.state.unproved);
        let cursors: BTreeMap<_, _> = cursors.map(|it| (it.to_string(), it)).collect();
        self.state.base.distrust(&unseen.filter(|it| it.1.is_none()).map(|it| it.0).collect());
        for cursor in cursors.into_values() {
            if !self.is_in_history(cursor).await? {
                self.rebase().await?;
                break;
            }
        }
        (self.state.unproved, self.state.uploaded, self.is_dirty) = (None, Vec::new(), true);
        Ok(())
    }

    /// Whether the drive has lost changes that the last pull had seen.
    pub(crate) async fn is_history_lost(&self) -> Result<bool, SyncError> {
        let Some(cursor) = self.state.unproved.or(self.state.cursor) else { return Ok(false) };
        Ok(!self.is_in_history(cursor).await?)
    }

    async fn is_in_history(&self, cursor: ChangeCursor) -> Result<bool, SyncError> {
        let given = [("cursor", Some(cursor.to_string()))];
        Ok(self.query::<DriveHistoryBody>(Method::GET, "history", &given).await?.is_known)
    }

    async fn rebase(&mut self) -> Result<(), SyncError> {
        self.scope.widen();
        let mut base = self.state.base.clone();
        for (path, content) in base.rebase(&self.state.remote) {
            let given = [("path", Some(self.absolute(&path)?.to_string()))];
            match self.query::<RevisionListBody>(Method::GET, "revisions", &given).await {
                Ok(all) if all.items.iter().any(|it| it.content == content) => {
                    base.trust(&path, content);
                }
                Err(error) if error.is_general() => return Err(error),
                // It stays a conflict, which keeps both.
                Ok(_) | Err(_) => {}
            }
        }
        (self.state.base, self.summary.is_history_lost) = (base, true);
        Ok(())
    }
}
