//! The trash: deleted files and folders for 30 days, then their removal, step by step.

use std::cell::LazyCell;
use std::iter::successors;

use base::page::PageLimit;
use entity::builtin::prelude::*;
use entity::transaction::ScanOrder;

use crate::drive::access::DriveScope;
use crate::drive::blocks::STEP_BYTES;
use crate::drive::changes::ChangeCursor;
use crate::drive::path::{DEPTH_MAX, DrivePath, fold};
use crate::drive::sharing::unshare;
use crate::drive::tables::{
    ChangeLog, Cx, Drive, DriveNode, Entries, NameChange, Names, Properties, ROOT,
    RelativeLocation, Revisions, Trash, child, children, free_copy, locate, rows_of,
};
use crate::drive::types::{
    DriveEntry, DriveError, EntryId, FileMode, HISTORY_KEPT, LockConflictScope, REVISIONS_MAX,
    RevisionId, Role, STEP_ENTRIES, ShareKey, TrashItem,
};

/// Most changes after a deletion in which a restore traces the moves of a shared folder: one page of the log.
const TRACED_MAX: usize = 1_000;

/// A page of the trash.
#[data(json)]
pub struct TrashPage {
    /// At most as many as wanted.
    pub items: Vec<TrashItem>,
    /// Where to go on (`cursor`), when there are more.
    pub next: Option<Id>,
}

#[handlers(trash)]
impl Drive {
    /// Moves a file or folder into the trash of the drive's owner.
    #[command(8, frees_space, json)]
    fn delete_drive_entry(
        &mut self,
        cx: &mut Context,
        /// A shared folder, if it is not about one's own drive.
        share: Option<ShareKey>,
        /// Where it is.
        path: DrivePath,
        /// Refuses unless it is a file with this revision.
        base: Option<RevisionId>,
        /// Refuses unless it is a folder in which nothing has changed since this cursor of changes.
        since: Option<ChangeCursor>,
    ) -> Result<(), DriveError> {
        let scope = DriveScope::open(share, Role::Editor, cx)?;
        let file = scope.find_below(&path, cx)?.entry.file;
        let has_changed = |cursor| {
            let found = self.list_drive_changes(cx, share, path.clone(), cursor, None);
            !found.is_ok_and(|it| it.changes.is_empty() && !it.has_more)
        };
        if base.is_some_and(|it| file.map(|it| it.revision) != Some(it))
            || since.is_some_and(has_changed)
        {
            return Err(DriveError::Changed);
        }
        self.delete(&scope, &path, &[], cx)
    }

    /// Puts an item back where it was, or beside what is there now. Its members and links work again.
    #[command(9, json)]
    #[derive(Copy)]
    fn restore_drive_trash(
        &mut self,
        cx: &mut Context,
        /// Which one.
        item: Id,
    ) -> Result<DriveEntry, DriveError> {
        let scope = DriveScope::open(None, Role::Owner, cx)?;
        let TrashItem { entry, path, .. } =
            cx.get::<Trash>(&item).ok_or(DriveError::TrashUnknown)?;
        let mut node = DriveNode::get(entry, cx).expect("the trash keeps its entries");
        let own = own_folder(&node, &path, cx);
        if own.as_ref().is_none_or(|it| it.placed > node.entry.placed) {
            // The mode of a folder on its old path may have been all that kept it private.
            let usual = if node.is_folder() { 0o700 } else { 0o600 };
            node.entry.mode =
                Some(FileMode::new(node.entry.mode.map_or(usual, FileMode::bits) & 0o700));
        }
        let mut path = match own {
            Some(folder) => folder.path.child(&node.entry.name),
            None => beside_later_share(&node, &path, cx).unwrap_or(path),
        };
        let folder = scope.root.make_folders(&path.split().ok_or(DriveError::Root)?.0, cx)?.id;
        if child(folder, &node.entry.name, cx).is_some() {
            path = free_copy(folder, &path, |_| false, cx)?;
        }
        self.check_locks(&scope, &path, LockConflictScope::Name, &[], cx)?;

        cx.remove::<Trash>(&item);
        node.attach(folder, path.names().next_back().expect("it is not the root"), cx)?;
        Ok(scope.show(&node, cx))
    }

    /// Deletes an item of the trash for good. A repeat changes nothing.
    #[command(10, frees_space, json)]
    #[derive(Copy)]
    fn purge_drive_trash(
        &mut self,
        cx: &mut Context,
        /// Which one.
        item: Id,
    ) {
        if let Some(TrashItem { entry, .. }) = cx.get::<Trash>(&item) {
            cx.remove::<Trash>(&item);
            self.remove_entry(&DriveNode::get(entry, cx).expect("the trash keeps its entries"), cx);
        }
    }

    /// Deletes all items of the trash for good.
    #[command(11, frees_space, json)]
    fn empty_drive_trash(&mut self, cx: &mut Context) {
        let to = cx.id();
        self.expire_trash(cx, Id::MIN, to);
    }

    /// Permanently deletes a range of the trash, page by page.
    #[command(12, frees_space)]
    #[derive(Copy)]
    fn expire_trash(
        &mut self,
        cx: &mut Context,
        /// The first item.
        from: Id,
        /// The end of the range, exclusive.
        to: Id,
    ) {
        // A command that lacks rows runs again, with a later `to`. A range that ended there would never be fetched.
        let items = cx.scan_range::<Trash>((&from, &Id::MAX), ScanOrder::Up, STEP_ENTRIES + 1);
        for (at, (item, _)) in items.into_iter().take_while(|it| it.0 < to).enumerate() {
            if at == STEP_ENTRIES || cx.effects_bytes() > STEP_BYTES {
                cx.wake_at(cx.now(), &ExpireTrash { from: item, to });
                break;
            }
            self.purge_drive_trash(cx, item);
        }
    }

    /// Removes what is in a folder that is gone, page by page.
    #[command(13, frees_space, json)]
    fn purge(
        &mut self,
        cx: &mut Context,
        /// The folder.
        folder: EntryId,
        /// The last name that is removed, at most 255 characters.
        mut after: String,
    ) {
        for (at, node) in children(folder, &after, STEP_ENTRIES + 1, cx).into_iter().enumerate() {
            if at == STEP_ENTRIES || cx.effects_bytes() > STEP_BYTES {
                cx.wake_at(cx.now(), &Purge { folder, after });
                break;
            }
            cx.remove::<Names>(&(folder, fold(&node.entry.name)));
            self.remove_entry(&node, cx);
            after = node.entry.name;
        }
    }

    /// Asks for the trash, the latest first.
    #[query(6, json)]
    #[derive(Copy)]
    fn list_drive_trash(
        &self,
        cx: &Context,
        /// The `next` of the page before.
        cursor: Option<Id>,
        /// Most items wanted.
        #[serde(default)]
        limit: PageLimit,
    ) -> TrashPage {
        let rows = cx.scan_back::<Trash>(&cursor.unwrap_or(Id::MAX), limit.items() + 1);
        let Page { items, next } = Page::of_rows(rows, limit.items()).map(|it| it.1);
        TrashPage { items, next }
    }
}

impl Drive {
    pub(super) fn delete(
        &mut self,
        scope: &DriveScope,
        path: &DrivePath,
        tokens: &[Id],
        cx: &mut Cx<'_>,
    ) -> Result<(), DriveError> {
        let mut node = scope.find_below(path, cx)?;
        self.vacate(scope, path, tokens, cx)?;

        let (item, path) = (cx.id(), scope.absolute(&scope.show(&node, cx).path)?);
        let (size, deleted_at) = (node.entry.file.map(|it| it.size), cx.now());
        node.detach(cx);
        node.relabel(cx);
        cx.put::<Trash>(&item, &TrashItem { item, entry: node.id, path, size, deleted_at });
        cx.wake_at(deleted_at + HISTORY_KEPT, &PurgeDriveTrash { item });
        Ok(())
    }

    /// Removes an entry that no folder has any more.
    fn remove_entry(&mut self, DriveNode { id, entry }: &DriveNode, cx: &mut Cx<'_>) {
        cx.remove::<Entries>(id);
        if entry.has_properties {
            cx.remove::<Properties>(id);
        }
        if entry.is_shared {
            unshare(*id, cx);
            self.unpin_all(*id, cx);
        }
        if entry.file.is_none() {
            return cx.wake_at(cx.now(), &Purge { folder: *id, after: String::new() });
        }
        for (revision, row) in rows_of::<Revisions>(*id, REVISIONS_MAX, cx) {
            cx.remove::<Revisions>(&(*id, revision));
            self.release(row.file.content, cx);
        }
    }
}

/// The folder that had an item, if the change log still names it, and it was neither deleted nor moved below a shared one.
fn own_folder(item: &DriveNode, path: &DrivePath, cx: &Cx<'_>) -> Option<RelativeLocation> {
    let deleted = item.entry.placed;
    let (_, touch) = cx.read::<ChangeLog>(deleted, 1).pop().filter(|it| it.0 == deleted)?;
    let upwards =
        successors(DriveNode::get(touch.folder, cx), |it| DriveNode::get(it.entry.parent?, cx));
    let later = LazyCell::new(|| cx.read::<ChangeLog>(Offset(deleted.0 + 1), TRACED_MAX));
    let had_item =
        |id| former_path(id, deleted, &later, cx).is_some_and(|it| path.within(&it).is_some());
    let mut above_moved = upwards.skip_while(|it| it.entry.placed < deleted).skip(1);
    let is_exposed = above_moved.any(|it| it.entry.is_shared && !had_item(it.id));
    locate(touch.folder, ROOT, cx).filter(|_| !is_exposed)
}

/// The path that a folder had at a change, if the `later` ones prove it.
fn former_path(
    mut id: EntryId,
    at: Offset,
    later: &[(Offset, NameChange)],
    cx: &Cx<'_>,
) -> Option<DrivePath> {
    let mut names = Vec::new();
    while id != ROOT {
        let entry = cx.get::<Entries>(&id).filter(|_| names.len() < DEPTH_MAX)?;
        let count = usize::try_from(entry.placed.0.saturating_sub(at.0)).ok()?;
        let mut backwards = later.get(..count)?.iter().rev().map(|it| &it.1);
        let mut name = &entry.name;
        id = entry.parent?;
        while let Some(to) = backwards.find(|it| it.folder == id && it.name == *name) {
            // A move is two changes in a row. Anything else may be the creation of the folder.
            let from = backwards.next().filter(|it| it.is_tree && to.is_tree && it.at == to.at)?;
            (id, name) = (from.folder, &from.name);
        }
        names.push(name.clone());
    }
    Some(names.iter().rev().fold(DrivePath::default(), |path, name| path.child(name)))
}

/// The place beside a shared folder that has come onto the path of an item since its deletion, and must not show it.
fn beside_later_share(item: &DriveNode, path: &DrivePath, cx: &Cx<'_>) -> Option<DrivePath> {
    let (mut folder, mut above, mut is_later) = (DriveNode::root(), DrivePath::default(), false);
    for name in path.names() {
        folder = child(folder.id, name, cx)?;
        is_later |= folder.entry.placed > item.entry.placed;
        if is_later && folder.entry.is_shared {
            return Some(above.child(&item.entry.name));
        }
        above = above.child(name);
    }
    None
}
