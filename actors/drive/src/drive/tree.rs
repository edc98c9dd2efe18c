//! Walks and edits of the tree. Every edit is appended to the change log here.

use entity::transaction::Order;
use entity::{Id, Offset, Table};

use crate::drive::api::{DEPTH_MAX, DriveError, DrivePath, EntryId, PATH_BYTES_MAX, fold};
use crate::drive::history::record;
use crate::drive::state::{Cx, Entries, Entry, Names, ROOT};

/// An entry with its id.
#[derive(Clone, Debug)]
pub(super) struct DriveNode {
    pub(super) id: EntryId,
    pub(super) entry: Entry,
}

/// Position of an entry relative to an ancestor.
#[derive(Clone, Debug, Default)]
pub(super) struct Location {
    pub(super) path: DrivePath,
    /// The last change that put it, or a folder on the way, at its place.
    pub(super) placed: Offset,
}

impl DriveNode {
    pub(super) fn root() -> Self {
        Self { id: ROOT, entry: Entry::default() }
    }

    pub(super) fn get(id: EntryId, cx: &Cx<'_>) -> Option<Self> {
        cx.get::<Entries>(&id).map(|entry| Self { id, entry })
    }

    pub(super) fn is_folder(&self) -> bool {
        self.entry.file.is_none()
    }

    pub(super) fn find(&self, path: &DrivePath, cx: &Cx<'_>) -> Option<Self> {
        path.names().try_fold(self.clone(), |node, name| child(node.id, name, cx))
    }

    pub(super) fn save(&self, cx: &mut Cx<'_>) {
        cx.put::<Entries>(&self.id, &self.entry);
    }

    /// Saves a change that devices have to learn of.
    pub(super) fn publish(&self, cx: &mut Cx<'_>) {
        self.save(cx);
        self.touch(false, cx);
    }

    /// Adds a new entry to a folder.
    pub(super) fn create(
        folder: EntryId,
        name: &str,
        entry: Entry,
        cx: &mut Cx<'_>,
    ) -> Result<Self, DriveError> {
        let mut node = Self { id: EntryId(cx.id()), entry };
        node.place(folder, name, cx)?;
        node.entry.shares = node.labels(cx);
        node.entry.placed = node.touch(false, cx);
        node.save(cx);
        Ok(node)
    }

    /// Adds a detached entry to a folder, with all that is below it.
    pub(super) fn attach(
        &mut self,
        folder: EntryId,
        name: &str,
        cx: &mut Cx<'_>,
    ) -> Result<(), DriveError> {
        self.place(folder, name, cx)?;
        self.entry.placed = self.touch(self.is_folder(), cx);
        self.save(cx);
        self.relabel(cx);
        Ok(())
    }

    /// Takes it out of its folder.
    pub(super) fn detach(&mut self, cx: &mut Cx<'_>) {
        self.entry.placed = self.touch(self.is_folder(), cx);
        let folder = self.entry.parent.take().expect("it was found in a folder");
        cx.remove::<Names>(&(folder, fold(&self.entry.name)));
        self.save(cx);
    }

    /// The folder at a path, which is created with those above it as far as they are missing.
    pub(super) fn make_folders(
        &self,
        path: &DrivePath,
        cx: &mut Cx<'_>,
    ) -> Result<Self, DriveError> {
        let mut node = self.clone();
        for name in path.names() {
            if !node.is_folder() {
                break;
            }
            node = match child(node.id, name, cx) {
                Some(found) => found,
                None => Self::create(node.id, name, Entry::default(), cx)?,
            };
        }
        node.is_folder().then_some(node).ok_or(DriveError::NotFolder)
    }

    fn touch(&self, is_tree: bool, cx: &mut Cx<'_>) -> Offset {
        record(self.entry.parent.unwrap_or(ROOT), self.entry.name.clone(), is_tree, cx)
    }

    /// Gives it a name in a folder, unless a path to it or below it would be too long.
    fn place(&mut self, folder: EntryId, name: &str, cx: &mut Cx<'_>) -> Result<(), DriveError> {
        (self.entry.parent, self.entry.name) = (Some(folder), name.to_owned());
        self.entry.renamed = None;
        cx.put::<Names>(&(folder, fold(name)), &self.id);

        let mut names = self.entry.below_names + 1;
        let mut bytes = self.entry.below_bytes + 1 + name.len() as u64;
        let mut above = Self::get(folder, cx);
        while names <= DEPTH_MAX as u64 && bytes <= PATH_BYTES_MAX as u64 {
            let Some(mut node) = above else { return Ok(()) };
            if node.entry.below_names < names || node.entry.below_bytes < bytes {
                node.entry.below_names = node.entry.below_names.max(names);
                node.entry.below_bytes = node.entry.below_bytes.max(bytes);
                node.save(cx);
            }
            (names, bytes) = (names + 1, bytes + 1 + node.entry.name.len() as u64);
            above = node.entry.parent.and_then(|it| Self::get(it, cx));
        }
        Err(DriveError::PathSize)
    }
}

pub(super) fn child(folder: EntryId, name: &str, cx: &Cx<'_>) -> Option<DriveNode> {
    DriveNode::get(cx.get::<Names>(&(folder, fold(name)))?, cx)
}

/// The entries of a folder in the order of their folded names, behind a name.
pub(super) fn children(folder: EntryId, after: &str, limit: usize, cx: &Cx<'_>) -> Vec<DriveNode> {
    let from = (folder, format!("{}\0", fold(after)));
    let to = (EntryId(Id(folder.0.0.saturating_add(1))), String::new());
    let rows = cx.scan_range::<Names>((&from, &to), Order::Up, limit);
    cx.prefetch::<Entries>(rows.iter().map(|it| it.1));
    rows.into_iter().map(|(_, id)| DriveNode::get(id, cx).expect("a name has its entry")).collect()
}

/// The rows that a table has for one entry, by the id behind that of the entry.
pub(super) fn rows_of<T: Table<Key = (EntryId, Id)>>(
    entry: EntryId,
    limit: usize,
    cx: &Cx<'_>,
) -> Vec<(Id, T::Row)> {
    let rows = cx.scan_range::<T>((&(entry, Id::MIN), &(entry, Id::MAX)), Order::Up, limit);
    rows.into_iter().map(|((_, key), row)| (key, row)).collect()
}

/// Where an entry is below `root`; none if it is elsewhere, or in the trash.
pub(super) fn locate(mut id: EntryId, root: EntryId, cx: &Cx<'_>) -> Option<Location> {
    let (mut names, mut placed) = (Vec::new(), Offset(0));
    while id != root {
        let entry = cx.get::<Entries>(&id)?;
        (id, placed) = (entry.parent?, placed.max(entry.placed));
        names.push(entry.name);
    }
    let path = names.iter().rev().fold(DrivePath::default(), |path, name| path.child(name));
    Some(Location { path, placed })
}
