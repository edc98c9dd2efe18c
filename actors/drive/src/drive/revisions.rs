//! Revisions of files: new ones, restores, and the rule that thins old ones.

use std::time::Duration;

use base::accounts::api::UserId;
use entity::builtin::prelude::*;

use crate::drive::access::DriveScope;
use crate::drive::blocks::refer;
use crate::drive::content::BlockHash;
use crate::drive::path::DrivePath;
use crate::drive::sharing::pin_if_announced;
use crate::drive::tables::{
    ChangeLog, Cx, Drive, DriveEntryRow, DriveNode, Revisions, StoredRevision, child, locate,
    put_current, rows_of,
};
use crate::drive::types::{
    DriveEntry, DriveError, DriveId, EntryId, FileMode, HISTORY_KEPT, LockConflictScope,
    REVISIONS_KEPT, REVISIONS_MAX, Revision, RevisionId, Role, ShareKey,
};

const DAY: Duration = Duration::from_hours(24);

/// Effects of some twenty edits. Beyond them messages set the wake-ups, of which one command may have only 64.
const BATCH_BYTES_MIN: usize = 8_000;

/// The revisions of a file.
#[data(json)]
pub struct DriveRevisions {
    /// The current one first, at most 100.
    pub items: Vec<Revision>,
}

/// New content and attributes of a file.
#[derive(Clone, Copy)]
pub(super) struct FileWrite {
    pub(super) content: BlockHash,
    pub(super) modified_at: Option<Time>,
    /// None keeps the mode.
    pub(super) mode: Option<FileMode>,
}

impl FileWrite {
    pub(super) fn of(content: BlockHash) -> Self {
        Self { content, modified_at: None, mode: None }
    }
}

impl Drive {
    /// Makes content the current revision of a name in a folder.
    pub(super) fn store(
        &mut self,
        scope: &DriveScope,
        (folder, name): (EntryId, &str),
        written: FileWrite,
        cx: &mut Cx<'_>,
    ) -> Result<DriveNode, DriveError> {
        match child(folder, name, cx) {
            Some(node) => self.overwrite(scope, node, written, cx),
            None => create_file((folder, name), revise(scope, written, cx)?, written.mode, cx),
        }
    }

    /// Makes content the current revision of a file.
    pub(super) fn overwrite(
        &mut self,
        scope: &DriveScope,
        mut node: DriveNode,
        written: FileWrite,
        cx: &mut Cx<'_>,
    ) -> Result<DriveNode, DriveError> {
        if node.entry.file.ok_or(DriveError::NotFile)?.content == written.content {
            node.set_attributes(written.mode, written.modified_at, cx)?;
            return Ok(node);
        }
        pin_if_announced(&node, cx)?;
        node.entry.mode = written.mode.or(node.entry.mode);
        Ok(self.promote(node, revise(scope, written, cx)?, cx))
    }

    /// Makes a revision the current one of a file. Its content has a reference already.
    pub(super) fn promote(
        &mut self,
        mut node: DriveNode,
        file: Revision,
        cx: &mut Cx<'_>,
    ) -> DriveNode {
        let current = node.entry.file.expect("it is a file");
        let is_first = rows_of::<Revisions>(node.id, 2, cx).len() == 1;
        put_current(node.id, file, cx);
        node.entry.file = Some(file);
        node.publish(cx);
        let (key, replaced) = ((node.id, current.revision.0), Some(cx.last::<ChangeLog>()));
        if is_first && current.size == 0 {
            // File managers create an empty file first.
            cx.remove::<Revisions>(&key);
            return node;
        }
        cx.put::<Revisions>(&key, &StoredRevision { file: current, replaced });
        if is_first {
            if cx.effects_bytes() > BATCH_BYTES_MIN {
                cx.send(&DriveId(cx.key().0), &ThinRevisions { entry: node.id });
            } else {
                cx.wake_at(cx.now() + REVISIONS_KEPT, &ThinRevisions { entry: node.id });
            }
        }
        self.thin(node.id, cx);
        node
    }

    /// Removes what the rule does not keep, and returns whether earlier revisions are left.
    fn thin(&mut self, entry: EntryId, cx: &mut Cx<'_>) -> bool {
        let all = rows_of::<Revisions>(entry, REVISIONS_MAX + 1, cx);
        let expired =
            expired(&all.iter().map(|it| it.1.file.created_at).collect::<Vec<_>>(), cx.now());
        for at in &expired {
            cx.remove::<Revisions>(&(entry, all[*at].0));
            self.release(all[*at].1.file.content, cx);
        }
        all.len() - expired.len() > 1
    }
}

/// Adds a file to a folder. Its content has a reference already.
pub(super) fn create_file(
    (folder, name): (EntryId, &str),
    file: Revision,
    mode: Option<FileMode>,
    cx: &mut Cx<'_>,
) -> Result<DriveNode, DriveError> {
    let entry = DriveEntryRow { file: Some(file), mode, ..DriveEntryRow::default() };
    let node = DriveNode::create(folder, name, entry, cx)?;
    put_current(node.id, file, cx);
    Ok(node)
}

/// The revisions that a caller may read, the current one first. Others than the owner get only what they could have read
/// when it was current: it was replaced after they had joined, and after the file had come to its place in the share.
fn readable(
    scope: &DriveScope,
    node: &DriveNode,
    cx: &Cx<'_>,
) -> Result<Vec<Revision>, DriveError> {
    let current = node.entry.file.ok_or(DriveError::NotFile)?;
    let placed = locate(node.id, scope.root.id, cx).expect("it was found here").placed;
    let is_readable = |it: &StoredRevision| {
        it.file.revision != current.revision
            && (scope.role == Role::Owner || it.replaced > Some(scope.since.max(placed)))
    };
    let all = rows_of::<Revisions>(node.id, REVISIONS_MAX, cx).into_iter().rev();
    let earlier = all.map(|it| it.1).filter(is_readable).map(|it| it.file);
    Ok([current].into_iter().chain(earlier).collect())
}

fn find_readable(
    scope: &DriveScope,
    node: &DriveNode,
    revision: RevisionId,
    cx: &Cx<'_>,
) -> Result<Revision, DriveError> {
    let found = readable(scope, node, cx)?.into_iter().find(|it| it.revision == revision);
    found.ok_or(DriveError::RevisionUnknown)
}

fn revise(
    scope: &DriveScope,
    FileWrite { content, modified_at, .. }: FileWrite,
    cx: &mut Cx<'_>,
) -> Result<Revision, DriveError> {
    let (size, created_at) = (refer(content, cx)?, cx.now());
    let (revision, modified_at) = (RevisionId(cx.id()), modified_at.unwrap_or(created_at));
    Ok(Revision { revision, content, size, modified_at, created_at, author: scope.user })
}

/// The rule: which revisions go, given the times at which they were stored, the oldest first.
pub fn expired(stored: &[Time], now: Time) -> Vec<usize> {
    let day = |it: Time| it.since(Time(0)).as_secs() / DAY.as_secs();
    let is_daily = |at: usize| day(stored[at]) != day(stored[at + 1]);
    let kept = |at: usize| if is_daily(at) { HISTORY_KEPT } else { REVISIONS_KEPT };
    let mut earlier = 0..stored.len().saturating_sub(1);
    let mut expired: Vec<_> =
        earlier.clone().filter(|at| now.since(stored[at + 1]) >= kept(*at)).collect();
    if stored.len() - expired.len() > REVISIONS_MAX {
        // A program that saves often does not push the earlier days out.
        expired.push(earlier.find(|at| !is_daily(*at)).unwrap_or(0));
    }
    expired
}

#[handlers(revisions)]
impl Drive {
    /// Removes the revisions of a file that are not kept any more. It comes daily while the file has earlier ones.
    #[command(14, frees_space)]
    #[derive(Copy)]
    fn thin_revisions(&mut self, cx: &mut Context, entry: EntryId) {
        if self.thin(entry, cx) {
            cx.wake_at(cx.now() + DAY, &ThinRevisions { entry });
        }
    }

    /// Makes the content of an earlier revision the current one, as a new revision.
    #[command(7, json)]
    fn restore_drive_revision(
        &mut self,
        cx: &mut Context,
        /// A shared folder or file, if it is not about one's own drive.
        share: Option<ShareKey>,
        /// The file.
        path: DrivePath,
        /// The earlier revision.
        revision: RevisionId,
    ) -> Result<DriveEntry, DriveError> {
        let scope = DriveScope::open(share, Role::Editor, cx)?;
        let node = scope.find_editable(&path, cx)?;
        let earlier = find_readable(&scope, &node, revision, cx)?;
        self.check_locks(&scope, &path, LockConflictScope::Content, &[], cx)?;

        let node = self.overwrite(&scope, node, FileWrite::of(earlier.content), cx)?;
        Ok(scope.show(&node, cx))
    }

    /// Asks for the revisions of a file. Each is kept for 7 days after it was replaced, the last of each day for 30, and a
    /// file has at most 100. A member gets none that was replaced before the file was shared with them.
    #[query(4, json)]
    fn list_drive_revisions(
        &self,
        cx: &Context,
        /// A shared folder or file, if it is not about one's own drive.
        share: Option<ShareKey>,
        /// The file.
        path: DrivePath,
    ) -> Result<DriveRevisions, DriveError> {
        let scope = DriveScope::open(share, Role::Viewer, cx)?;
        Ok(DriveRevisions { items: readable(&scope, &scope.find(&path, cx)?, cx)? })
    }

    /// Reads a file as it is, or as it was.
    #[query(5)]
    fn find_revision(
        &self,
        cx: &Context,
        /// A shared folder or link, if it is not about one's own drive.
        share: Option<ShareKey>,
        #[serde(default)] path: DrivePath,
        /// The current revision when not given.
        revision: Option<RevisionId>,
    ) -> Result<DriveEntry, DriveError> {
        let scope = DriveScope::open(share, Role::Visitor, cx)?;
        let mut node = scope.find(&path, cx)?;
        let current = node.entry.file.ok_or(DriveError::NotFile)?.revision;
        if let Some(revision) = revision.filter(|it| *it != current) {
            node.entry.file = Some(find_readable(&scope, &node, revision, cx)?);
        }
        Ok(scope.show(&node, cx))
    }
}

/// Asks for the revisions of a file, as `GET /v2/drive/revisions` does.
#[json]
pub(super) struct ListFileRevisions {
    /// A shared folder or file, if it is not about one's own drive.
    share: Option<ShareKey>,
    /// The file.
    path: DrivePath,
}

/// The revisions of a file.
#[json]
pub(super) struct FileRevisions {
    /// The current one first, at most 100.
    revisions: Vec<FileRevision>,
}

/// What a file held from some time on.
#[json]
struct FileRevision {
    /// Which one.
    revision: RevisionId,
    /// Its content.
    content: BlockHash,
    /// How long it is, in bytes.
    size: u64,
    /// When the content was changed, as its client says.
    modified_at: Time,
    /// When it was stored.
    stored_at: Time,
    /// Who stored it.
    author: UserId,
}

#[operation(errors(ListDriveRevisions::problems()))]
async fn list_file_revisions(
    request: &ListFileRevisions,
    cx: &RequestContext,
) -> Result<FileRevisions, Problem> {
    let list = ListDriveRevisions { share: request.share, path: request.path.clone() };
    let revisions = list.run(cx).await?.items.into_iter().map(|it| {
        let Revision { revision, content, size, modified_at, created_at, author } = it;
        FileRevision { revision, content, size, modified_at, stored_at: created_at, author }
    });
    Ok(FileRevisions { revisions: revisions.collect() })
}
