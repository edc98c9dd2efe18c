//! Commands and queries that read and edit the tree of a drive.

use base::closing::go_on;
use base::page::PageLimit;
use entity::builtin::prelude::*;

use crate::drive::access::DriveScope;
use crate::drive::blocks::DiscardUnused;
use crate::drive::changes::ChangeCursor;
use crate::drive::content::BlockHash;
use crate::drive::old_layouts::{
    CommitDriveFilesV1, CommittedV1, CreateDriveFolderV1, MoveDriveEntryV1, PutFileV1,
};
use crate::drive::path::DrivePath;
use crate::drive::revisions::FileWrite;
use crate::drive::sharing::ForgetMember;
use crate::drive::tables::{
    ChangeLog, Cx, Drive, DriveNode, Entries, Labelled, Marks, ROOT, Shares, child, children,
    free_copy, locate,
};
use crate::drive::trash::{EmptyDriveTrash, Purge};
use crate::drive::types::{
    COMMITTED_MAX, DriveEntry, DriveError, DriveId, EntryId, FileMode, LISTED_MAX,
    LockConflictScope, PAGE_PATH_BYTES, RevisionId, Role, ShareKey, check_batch, page_size,
};

/// Entries of a folder that a recursive listing reads at once. The subtree of the first one may fill the page.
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

#[data(version = 2)]
pub struct EntryPage {
    /// At most as many as wanted.
    pub entries: Vec<DriveEntry>,
    /// The cursor of the next page, if there is one.
    pub next: Option<EntryId>,
}

#[handlers(tree)]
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

    /// Reads the entries of one's own drive that are not in the trash, the oldest first.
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
        let Page { items, next } = cx.page::<Entries>(after.as_ref(), limit.items());
        let found = items.into_iter().flat_map(|(entry, _)| self.find_entry(cx, entry));
        EntryPage { entries: found.map(|it| it.entry).collect(), next }
    }

    #[command(3)]
    fn commit_drive_files(
        &mut self,
        commit: CommitDriveFiles,
        cx: &mut Context,
    ) -> Result<CommitFilesResult, DriveError> {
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
        Ok(CommitFilesResult { files, changes: Some(ChangeCursor::latest(cx)) })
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
            self.check_locks(&scope, &create.path, LockConflictScope::Name, &[], cx)?;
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
            self.check_locks(&scope, &path, LockConflictScope::Content, &[], cx)?;
            node.set_attributes(mode, modified_at, cx)?;
        }
        Ok(())
    }

    /// Removes files, trash, members and links, and leaves the folders of others.
    #[command(29, frees_space)]
    #[derive(Copy)]
    fn close_drive(
        &mut self,
        cx: &mut Context,
        /// Whether this is the final pass, which catches requests that were under way during the first.
        is_last: bool,
    ) {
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
        go_on(has_removed, is_last, |is_last| CloseDrive { is_last }, cx);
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

// Commands that write files, create folders and move entries. The first writer wins; the next gets a conflicted copy.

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
pub struct CommitFilesResult {
    /// In the order of the request, at most 100.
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
    /// The name of the conflicted copy, if the content has become one: at most 255 characters.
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
    /// Writes a file, and returns whether it has become a conflicted copy.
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
        let reach =
            if found.is_some() { LockConflictScope::Content } else { LockConflictScope::Name };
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
        self.check_locks(scope, to, LockConflictScope::Name, tokens, cx)?;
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

/// Most shared folders that one command leaves, and most rows of marks that it removes.
const LEFT_MAX: usize = 100;
