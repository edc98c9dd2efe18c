//! Drive entity: the tables of its tree, and the commands and queries that read and edit it. Every edit is appended to the
//! change log.

use std::fmt;
use std::str::FromStr;

use base::closing::go_on;
use base::page::{PageLimit, page};
use entity::builtin::prelude::*;
use entity::transaction::Order;

use crate::drive::access::{DriveScope, Role};
use crate::drive::blocks::{Blocks, DiscardUnused, Packs, Unused, check_batch};
use crate::drive::changes::{ChangeCursor, ChangeLog, Marks, record};
use crate::drive::content::BlockHash;
use crate::drive::old_layouts::{
    CommitDriveFilesV1, CommittedV1, CreateDriveFolderV1, EntryV1, MoveDriveEntryV1, PutFileV1,
};
use crate::drive::path::{DEPTH_MAX, DrivePath, PATH_BYTES_MAX, fold};
use crate::drive::revisions::{FileWrite, Revisions, put_current};
use crate::drive::searchable::{FindEntry, Labelled};
use crate::drive::sharing::{ForgetMember, Links, Members, Pins, Replaced, ShareKey, Shares};
use crate::drive::trash::{EmptyDriveTrash, Purge, Trash};
use crate::drive::types::{
    COMMITTED_MAX, DriveEntry, DriveError, DriveId, EntryId, LISTED_MAX, Revision, RevisionId,
};
use crate::drive::webdav::{LockReach, Locks, Properties};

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

// Drive entity: its head, and the tables of its tree.

/// What handlers of a drive get.
pub(super) type Cx<'a> = Context<'a, Drive>;

/// The root folder. It has no row.
pub(super) const ROOT: EntryId = EntryId(Id::MIN);

/// A drive.
#[data(json)]
#[derive(Default)]
pub struct Drive {
    /// When the first unused block is due, if there is any.
    pub(super) sweeps_at: Option<Time>,
    /// Unused blocks that would be kept until this time go at once.
    pub(super) discarded_until: Time,
    /// When the last lock ends.
    pub(super) locked_until: Time,
}

tables! {
    /// Files and folders, also those in the trash.
    1: pub(super) Entries "entries": EntryId => Entry;
    /// The entries of each folder, by their folded names. A move changes one row of it.
    2: pub(super) Names "names": (EntryId, String) => EntryId;
}

/// A file or folder.
#[data(json, version = 2, previous = EntryV1)]
#[derive(Default)]
pub(super) struct Entry {
    /// None for the root, and for an item of the trash.
    pub(super) parent: Option<EntryId>,
    pub(super) name: String,
    pub(super) file: Option<Revision>,
    /// The change that put it at its place, or into the trash.
    pub(super) placed: Offset,
    /// Most names of any path that there ever was below it. With `below_bytes` it lets a move check the limits of paths.
    pub(super) below_names: u64,
    /// Most bytes of such a path.
    pub(super) below_bytes: u64,
    pub(super) is_shared: bool,
    pub(super) has_properties: bool,
    /// Set if a file has got its name by a rename of `WebDAV`.
    pub(super) renamed: Option<Renamed>,
    pub(super) mode: Option<FileMode>,
    /// Its labels for search: the entries with members on its path, the outermost first.
    pub(super) shares: Vec<EntryId>,
}

/// The last rename of a file.
#[data(json)]
pub(super) struct Renamed {
    /// Its name before.
    pub(super) from: String,
    pub(super) at: Time,
}

// Queries of the tree: one entry, pages of a folder, and pages of all entries.

/// Bytes of paths after which a page ends early, so that it fits into an answer.
pub(super) const PAGE_PATH_BYTES: usize = 300_000;

/// Entries of a folder that a recursive listing reads at once. What is below the first of them may fill the page.
const SIBLINGS_AHEAD: usize = 128;

/// A page of a folder.
#[data(json, version = 2)]
pub struct DriveEntries {
    /// At most as many as wanted.
    #[serde(rename = "items")]
    pub entries: Vec<DriveEntry>,
    /// Where to go on (`cursor`), when there may be more.
    pub next: Option<DrivePath>,
    /// What the caller may do here.
    pub role: Role,
    /// Where the changes behind this page begin. Keep that of the first page; visitors of a link get none.
    pub changes: Option<ChangeCursor>,
}

/// Some entries.
#[data(version = 2)]
pub struct EntryPage {
    /// At most as many as wanted.
    pub entries: Vec<DriveEntry>,
    /// Where to go on, when there are more.
    pub next: Option<EntryId>,
}

#[actor(
    "drive.drive", key = DriveId, tables(Entries, Names, Revisions, Blocks, Unused, Packs, Trash,
    Members, Shares, Links, Locks, Properties, Marks, Labelled, Pins, Replaced), streams(ChangeLog),
    handlers(blocks, changes, revisions, searchable, sharing, trash, webdav)
)]
impl Drive {
    /// Asks for a file or folder.
    #[query(1, json)]
    fn read_drive_entry(
        &self,
        cx: &Context,
        /// A shared folder or link, if it is not about one's own drive.
        share: Option<ShareKey>,
        /// Where it is; the root when not given.
        #[serde(default)]
        path: DrivePath,
    ) -> Result<DriveEntry, DriveError> {
        let scope = DriveScope::open(share, Role::Visitor, cx)?;
        Ok(scope.show(&scope.find(&path, cx)?, cx))
    }

    /// Lists a folder in the order of the names, without regard to their case.
    #[query(2, json)]
    fn list_drive_entries(
        &self,
        cx: &Context,
        /// A shared folder or link, if it is not about one's own drive.
        share: Option<ShareKey>,
        /// The folder; the root when not given.
        #[serde(default)]
        path: DrivePath,
        /// Whether each folder is followed by all that is below it.
        #[serde(default)]
        is_recursive: bool,
        /// The `next` of the page before.
        cursor: Option<DrivePath>,
        /// Most entries wanted: 1 to 1,000, all of these when not given.
        #[schemars(range(min = 1, max = LISTED_MAX))]
        limit: Option<u16>,
    ) -> Result<DriveEntries, DriveError> {
        let scope = DriveScope::open(share, Role::Visitor, cx)?;
        let folder = scope.find(&path, cx)?;
        if !folder.is_folder() {
            return Err(DriveError::NotFolder);
        }
        let after = cursor.unwrap_or_default();
        let mut walk = ListingWalk {
            scope: &scope,
            is_recursive,
            entries: Vec::new(),
            left: page_size(limit)?,
            bytes: 0,
        };
        let path = scope.show(&folder, cx).path;
        walk.folder(folder.id, &path, &after.names().collect::<Vec<_>>(), cx);

        let end = walk.entries.last().filter(|_| walk.left == 0);
        Ok(DriveEntries {
            next: end.and_then(|it| it.path.within(&path)),
            entries: walk.entries,
            role: scope.role,
            changes: (scope.role >= Role::Viewer).then(|| ChangeCursor::latest(cx)),
        })
    }

    /// Asks for the entries of one's own drive that are not in the trash, the oldest first.
    #[query(18)]
    #[derive(Copy)]
    fn page_entries(
        &self,
        cx: &Context,
        /// The `next` of the page before.
        after: Option<EntryId>,
        /// Most entries wanted.
        limit: PageLimit,
    ) -> EntryPage {
        let from = EntryId(Id(after.map_or(0, |it| it.0.0.saturating_add(1))));
        let (rows, next) = page(cx.scan::<Entries>(&from, limit.items() + 1), limit.items());
        let entries = rows.into_iter().flat_map(|(entry, _)| self.answer(FindEntry { entry }, cx));
        EntryPage { entries: entries.map(|it| it.entry).collect(), next }
    }

    #[command(3)]
    fn commit_drive_files(
        &mut self,
        commit: CommitDriveFiles,
        cx: &mut Context,
    ) -> Result<Committed, DriveError> {
        check_batch(commit.files.len(), COMMITTED_MAX)?;
        let (scope, mut files) = (DriveScope::open(None, Role::Owner, cx)?, Vec::new());
        for file in &commit.files {
            let (DriveNode { id, entry }, is_copy) = self.write(&scope, file, cx)?;
            let revision = entry.file.expect("a file was written").revision;
            files.push(CommittedFile {
                entry: id,
                revision,
                conflicted_name: is_copy.then_some(entry.name),
            });
        }
        Ok(Committed { files, changes: Some(ChangeCursor::latest(cx)) })
    }

    #[command(4)]
    fn put_file(&mut self, put: PutFile, cx: &mut Context) -> Result<DriveEntry, DriveError> {
        let scope = DriveScope::open(put.share, Role::Editor, cx)?;
        let (node, _) = self.write(&scope, &put.file, cx)?;
        Ok(scope.show(&node, cx))
    }

    #[command(5)]
    fn create_drive_folder(
        &mut self,
        create: CreateDriveFolder,
        cx: &mut Context,
    ) -> Result<DriveEntry, DriveError> {
        let scope = DriveScope::open(create.share, Role::Editor, cx)?;
        check_folder(&scope, &create.path, create.folder, cx)?;
        let is_new = scope.root.find(&create.path, cx).is_none();
        if is_new {
            self.check_locks(&scope, &create.path, LockReach::Name, &[], cx)?;
        }
        let mut folder = scope.root.make_folders(&create.path, cx)?;
        folder.set_attributes(create.mode.filter(|_| is_new), None, cx)?;
        Ok(scope.show(&folder, cx))
    }

    #[command(6)]
    fn move_drive_entry(
        &mut self,
        it: MoveDriveEntry,
        cx: &mut Context,
    ) -> Result<DriveEntry, DriveError> {
        let scope = DriveScope::open(it.share, Role::Editor, cx)?;
        check_folder(&scope, &it.to, it.folder, cx)?;
        if it.entry.is_some_and(|entry| scope.find(&it.from, cx).is_ok_and(|node| node.id != entry))
        {
            return Err(DriveError::Changed);
        }
        let node = self.relocate(&scope, (&it.from, &it.to), &[], cx)?;
        Ok(scope.show(&node, cx))
    }

    /// Sets modes and times without a new revision: all of them or none. A repeat changes nothing.
    #[command(30, json)]
    fn set_drive_attributes(
        &mut self,
        cx: &mut Context,
        /// A shared folder or file, if it is not about one's own drive.
        share: Option<ShareKey>,
        /// At most 100.
        entries: Vec<EntryAttributes>,
    ) -> Result<(), DriveError> {
        check_batch(entries.len(), COMMITTED_MAX)?;
        let scope = DriveScope::open(share, Role::Editor, cx)?;
        for EntryAttributes { entry, base, mode, modified_at } in entries {
            let path = locate(entry, scope.root.id, cx).ok_or(DriveError::Changed)?.path;
            let mut node = scope.find_editable(&path, cx)?;
            if base.is_some() && base != node.entry.file.map(|it| it.revision) {
                return Err(DriveError::Changed);
            }
            self.check_locks(&scope, &path, LockReach::Content, &[], cx)?;
            node.set_attributes(mode, modified_at, cx)?;
        }
        Ok(())
    }

    #[command(29, frees_space)]
    fn close_drive(&mut self, close: CloseDrive, cx: &mut Context) {
        let (user, shares) = (cx.key().0, cx.scan_all::<Shares>(LEFT_MAX));
        for (entry, owner) in &shares {
            cx.remove::<Shares>(entry);
            cx.send(&DriveId(*owner), &ForgetMember { entry: *entry, user });
        }
        if cx.get::<Labelled>(&()).is_some() {
            cx.remove::<Labelled>(&());
        }
        let marks = cx.scan_all::<Marks>(LEFT_MAX);
        for (offset, _) in &marks {
            cx.remove::<Marks>(offset);
        }
        // Every entry has been in the change log.
        let changes = cx.forget::<ChangeLog>(LISTED_MAX);
        if changes > 0 {
            cx.wake_at(cx.now(), &Purge { folder: ROOT, after: String::new() });
            cx.wake_at(cx.now(), &EmptyDriveTrash {});
        }
        if self.sweeps_at.is_some() {
            cx.wake_at(cx.now(), &DiscardUnused {});
        }
        let has_removed = changes + shares.len() + marks.len() > 0;
        go_on(has_removed, close.is_last, |is_last| CloseDrive { is_last }, cx);
    }
}

/// A page that is being filled, depth first.
struct ListingWalk<'a> {
    scope: &'a DriveScope,
    is_recursive: bool,
    entries: Vec<DriveEntry>,
    left: usize,
    bytes: usize,
}

impl ListingWalk<'_> {
    /// Adds what a folder has behind the path with the names `after`.
    fn folder(&mut self, folder: EntryId, path: &DrivePath, after: &[&str], cx: &Cx<'_>) {
        let (name, below) = after.split_first().map_or(("", after), |(name, rest)| (name, rest));
        if self.is_recursive
            && !name.is_empty()
            && let Some(node) = child(folder, name, cx).filter(DriveNode::is_folder)
        {
            self.folder(node.id, &path.child(&node.entry.name), below, cx);
        }
        let mut after = name.to_owned();
        while self.left > 0 {
            let wanted = if self.is_recursive { self.left.min(SIBLINGS_AHEAD) } else { self.left };
            let nodes = children(folder, &after, wanted, cx);
            for node in &nodes {
                self.add(node, path, cx);
            }
            let Some(last) = nodes.into_iter().nth(wanted - 1) else { return };
            after = last.entry.name;
        }
    }

    /// Adds an entry of the folder at `above`, unless the page is full.
    fn add(&mut self, node: &DriveNode, above: &DrivePath, cx: &Cx<'_>) {
        if self.left == 0 {
            return;
        }
        let path = above.child(&node.entry.name);
        self.bytes += path.as_str().len();
        self.left = if self.bytes > PAGE_PATH_BYTES { 0 } else { self.left - 1 };
        self.entries.push(self.scope.show_at(node, path.clone()));
        if self.is_recursive && node.is_folder() {
            self.folder(node.id, &path, &[], cx);
        }
    }
}

/// The items of a page that a client asks for.
pub(super) fn page_size(limit: Option<u16>) -> Result<usize, DriveError> {
    let size = limit.map_or(LISTED_MAX, usize::from);
    (1..=LISTED_MAX).contains(&size).then_some(size).ok_or(DriveError::Limit)
}

// Commands that write files, create folders and move entries. The first writer wins; the next gets a conflicted copy.

/// Most conflicted copies of one name on one day.
const COPIES_MAX: u32 = 1_000;

/// Content for a path. Missing folders are created.
#[data(json)]
pub struct NewFile {
    /// Where.
    pub path: DrivePath,
    /// The hash of its only block, or of its top list.
    pub content: BlockHash,
    /// The revision that was edited; none for a new file. If the path has another one, it stays, and the content becomes
    /// a conflicted copy beside it.
    pub base: Option<RevisionId>,
    /// When the content was changed; now when not given.
    pub modified_at: Option<Time>,
    /// Its permissions; those that the path has when not given.
    pub mode: Option<FileMode>,
    /// Refuses unless the path is in this folder: another one, with other links, may have taken its name during the upload.
    pub folder: Option<EntryId>,
}

/// Writes files of one's own drive whose blocks and lists have been sent: all of them or none. A repeat changes nothing.
#[data(json, version = 2, previous = CommitDriveFilesV1)]
pub struct CommitDriveFiles {
    /// At most 100.
    pub files: Vec<NewFile>,
}

/// Files that were written.
#[data(json, version = 2, previous = CommittedV1)]
pub struct Committed {
    /// In the order of the request.
    pub files: Vec<CommittedFile>,
    /// Behind this commit in the changes of the drive. Older stored replies lack it.
    pub changes: Option<ChangeCursor>,
}

/// A file that was written.
#[data(json)]
pub struct CommittedFile {
    /// Which one.
    pub entry: EntryId,
    /// Its revision with the content.
    pub revision: RevisionId,
    /// The name of the conflicted copy, if the content has become one.
    pub conflicted_name: Option<String>,
}

/// Writes a file whose bytes the node has received itself. So a member never names content by its hash.
#[data(json, version = 2, previous = PutFileV1)]
pub struct PutFile {
    /// A shared folder, if it is not about one's own drive.
    pub share: Option<ShareKey>,
    pub file: NewFile,
}

/// Creates a folder, with those above it. One that is there stays as it is.
#[data(json, version = 2, previous = CreateDriveFolderV1)]
pub struct CreateDriveFolder {
    /// A shared folder, if it is not about one's own drive.
    pub share: Option<ShareKey>,
    /// Where.
    pub path: DrivePath,
    /// Its permissions, if it is new.
    pub mode: Option<FileMode>,
    /// Refuses unless the path is in this folder.
    pub folder: Option<EntryId>,
}

/// Renames or moves a file or folder, with its revisions, members and links. Missing folders are created.
#[data(json, version = 2, previous = MoveDriveEntryV1)]
pub struct MoveDriveEntry {
    /// A shared folder, if it is not about one's own drive.
    pub share: Option<ShareKey>,
    /// Where it is.
    pub from: DrivePath,
    /// Its new path, which has to be free.
    pub to: DrivePath,
    /// The entry that has to be at `from`, if any is given.
    pub entry: Option<EntryId>,
    /// Refuses unless the new path is in this folder.
    pub folder: Option<EntryId>,
}

impl Drive {
    /// Writes a file, and says whether it has become a conflicted copy.
    fn write(
        &mut self,
        scope: &DriveScope,
        file: &NewFile,
        cx: &mut Cx<'_>,
    ) -> Result<(DriveNode, bool), DriveError> {
        let parent = check_folder(scope, &file.path, file.folder, cx)?;
        let found = match file.path.names().next_back() {
            Some(name) => parent.and_then(|it| child(it, name, cx)),
            None => Some(scope.root.clone()),
        };
        let reach = if found.is_some() { LockReach::Content } else { LockReach::Name };
        self.check_locks(scope, &file.path, reach, &[], cx)?;

        let has_content =
            |it: &DriveNode| it.entry.file.is_some_and(|it| it.content == file.content);
        let is_base = |it: &DriveNode| {
            it.entry
                .file
                .is_some_and(|it| Some(it.revision) == file.base || probe::mutant!(LastWriterWins))
        };
        // A writer who has not seen the file does not open it to others, nor its conflicted copy.
        let unseen = found.as_ref().filter(|it| !it.is_folder() && !is_base(it));
        let mode = FileMode::stricter([file.mode, unseen.and_then(|it| it.entry.mode)]);
        let written = FileWrite { content: file.content, modified_at: file.modified_at, mode };
        let other = match found {
            Some(it) if is_base(&it) || has_content(&it) => {
                return Ok((self.overwrite(scope, it, written, cx)?, false));
            }
            // A file that is shared alone has no folder for a copy.
            Some(_) if !scope.root.is_folder() => return Err(DriveError::Changed),
            other => other,
        };
        let (above, _) = file.path.split().ok_or(DriveError::Root)?;
        let folder = match parent {
            Some(folder) => folder,
            None => scope.root.make_folders(&above, cx)?.id,
        };
        let path = match &other {
            Some(it) => free_copy(folder, &above.child(&it.entry.name), has_content, cx)?,
            None => file.path.clone(),
        };
        let is_copy = other.is_some();
        let name = path.names().next_back().expect("it is not the root");
        Ok((self.store(scope, (folder, name), written, cx)?, is_copy))
    }

    /// Moves an entry to a free path, or gives it another spelling of its name.
    pub(super) fn relocate(
        &mut self,
        scope: &DriveScope,
        (from, to): (&DrivePath, &DrivePath),
        tokens: &[Id],
        cx: &mut Cx<'_>,
    ) -> Result<DriveNode, DriveError> {
        let mut node = scope.find_below(from, cx)?;
        let (above, name) = to.split().ok_or(DriveError::Root)?;
        if above.within(from).is_some() {
            return Err(DriveError::IntoItself);
        }
        if scope.root.find(to, cx).is_some_and(|it| it.id != node.id) {
            return Err(DriveError::Exists);
        }
        self.check_locks(scope, to, LockReach::Name, tokens, cx)?;
        self.vacate(scope, from, tokens, cx)?;

        let folder = scope.root.make_folders(&above, cx)?;
        node.detach(cx);
        node.attach(folder.id, name, cx)?;
        Ok(node)
    }
}

/// The folder of a path, if it exists. Refuses unless that is the expected one.
fn check_folder(
    scope: &DriveScope,
    path: &DrivePath,
    expected: Option<EntryId>,
    cx: &Cx<'_>,
) -> Result<Option<EntryId>, DriveError> {
    let parent = path.split().and_then(|it| scope.root.find(&it.0, cx));
    let parent = parent.filter(DriveNode::is_folder).map(|it| it.id);
    if expected.is_some() && expected != parent { Err(DriveError::Changed) } else { Ok(parent) }
}

/// The first path for a conflicted copy that is free, or has an entry that `fits`.
pub(super) fn free_copy(
    folder: EntryId,
    path: &DrivePath,
    fits: impl Fn(&DriveNode) -> bool,
    cx: &Cx<'_>,
) -> Result<DrivePath, DriveError> {
    for number in 1..=COPIES_MAX {
        let copy = path.conflicted(cx.now(), number).or(Err(DriveError::PathSize))?;
        if copy.split().and_then(|(_, name)| child(folder, name, cx)).is_none_or(|it| fits(&it)) {
            return Ok(copy);
        }
    }
    Err(DriveError::Exists)
}

// Attributes that change without the content: the mode of an entry, and the time of a file.

/// The bits of a mode that travel. Set-user-id and its like do not.
const PERMISSIONS: u32 = 0o777;

/// Unix permissions as a decimal number: 420 is `rw-r--r--`. Devices apply them; they grant nothing in the drive.
#[data(json)]
#[derive(Copy)]
#[serde(try_from = "u32", into = "u32")]
#[schemars(inline, extend("minimum" = 0, "maximum" = PERMISSIONS))]
pub struct FileMode(u32);

/// The number is no mode.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct NoFileMode;

/// New attributes of a file or folder. Those that are not given stay.
#[data(json)]
#[derive(Copy)]
pub struct EntryAttributes {
    /// The file or folder.
    pub entry: EntryId,
    /// Refuses unless it is a file with this revision.
    pub base: Option<RevisionId>,
    /// Its mode.
    pub mode: Option<FileMode>,
    /// When the content of a file was changed.
    pub modified_at: Option<Time>,
}

impl DriveNode {
    /// Sets the attributes that are given.
    pub(super) fn set_attributes(
        &mut self,
        mode: Option<FileMode>,
        modified_at: Option<Time>,
        cx: &mut Cx<'_>,
    ) -> Result<(), DriveError> {
        let before = (self.entry.mode, self.entry.file);
        self.entry.mode = mode.or(self.entry.mode);
        if let Some(at) = modified_at {
            self.entry.file.as_mut().ok_or(DriveError::NotFile)?.modified_at = at;
        }
        if (self.entry.mode, self.entry.file) != before {
            if let Some(file) = self.entry.file {
                put_current(self.id, file, cx);
            }
            self.publish(cx);
        }
        Ok(())
    }
}

impl FileMode {
    /// The permissions in a mode as `stat` has it.
    pub const fn new(mode: u32) -> Self {
        Self(mode & PERMISSIONS)
    }

    /// The number for `chmod`.
    pub const fn bits(self) -> u32 {
        self.0
    }

    /// The mode of a file that two have become: it allows group and others only what both did.
    pub(super) fn stricter(modes: [Option<Self>; 2]) -> Option<Self> {
        modes.into_iter().flatten().reduce(|first, second| Self(first.0 & (second.0 | 0o700)))
    }
}

impl TryFrom<u32> for FileMode {
    type Error = NoFileMode;

    fn try_from(bits: u32) -> Result<Self, NoFileMode> {
        (bits <= PERMISSIONS).then_some(Self(bits)).ok_or(NoFileMode)
    }
}

impl From<FileMode> for u32 {
    fn from(mode: FileMode) -> Self {
        mode.0
    }
}

impl FromStr for FileMode {
    type Err = NoFileMode;

    fn from_str(text: &str) -> Result<Self, NoFileMode> {
        text.parse::<u32>().or(Err(NoFileMode))?.try_into()
    }
}

impl fmt::Display for NoFileMode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "expected permissions as a decimal number from 0 to {PERMISSIONS}")
    }
}

impl std::error::Error for NoFileMode {}

// Removal of a drive, because its account was deleted.

/// Most shared folders that one command leaves, and most rows of marks that it removes.
const LEFT_MAX: usize = 100;

/// Removes files, trash, members and links, and leaves the folders of others.
#[data]
#[derive(Copy)]
pub struct CloseDrive {
    /// Whether it is the last time: the first time it comes again later, for requests that were still under way.
    pub is_last: bool,
}
