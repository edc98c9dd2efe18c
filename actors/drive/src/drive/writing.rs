//! Commands that write files, create folders and move entries. The first writer wins; the next gets a conflicted copy.

use entity::{Handle, Id, Time, data};

use crate::drive::access::DriveScope;
use crate::drive::api::{
    BlockHash, COMMITTED_MAX, ChangeCursor, DriveEntry, DriveError, DrivePath, EntryId, FileMode,
    RevisionId, Role, ShareKey,
};
use crate::drive::blocks::check_batch;
use crate::drive::locks::LockReach;
use crate::drive::old_layouts::{
    CommitDriveFilesV1, CommittedV1, CreateDriveFolderV1, MoveDriveEntryV1, PutFileV1,
};
use crate::drive::revisions::FileWrite;
use crate::drive::state::{Cx, Drive};
use crate::drive::tree::{DriveNode, child};

/// Most conflicted copies of one name on one day.
const COPIES_MAX: u32 = 1_000;

/// Content for a path. Missing folders are created.
#[data]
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
#[data(version = 2, previous = CommitDriveFilesV1)]
pub struct CommitDriveFiles {
    /// At most 100.
    pub files: Vec<NewFile>,
}

/// Files that were written.
#[data(version = 2, previous = CommittedV1)]
pub struct Committed {
    /// In the order of the request.
    pub files: Vec<CommittedFile>,
    /// Behind this commit in the changes of the drive. Older stored replies lack it.
    pub changes: Option<ChangeCursor>,
}

/// A file that was written.
#[data]
pub struct CommittedFile {
    /// Which one.
    pub entry: EntryId,
    /// Its revision with the content.
    pub revision: RevisionId,
    /// The name of the conflicted copy, if the content has become one.
    pub conflicted_name: Option<String>,
}

/// Writes a file whose bytes the node has received itself. So a member never names content by its hash.
#[data(version = 2, previous = PutFileV1)]
pub struct PutFile {
    /// A shared folder, if it is not about one's own drive.
    pub share: Option<ShareKey>,
    /// The file.
    pub file: NewFile,
}

/// Creates a folder, with those above it. One that is there stays as it is.
#[data(version = 2, previous = CreateDriveFolderV1)]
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
#[data(version = 2, previous = MoveDriveEntryV1)]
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

impl Handle<CommitDriveFiles> for Drive {
    fn handle(
        &mut self,
        commit: CommitDriveFiles,
        cx: &mut Cx<'_>,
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
}

impl Handle<PutFile> for Drive {
    fn handle(&mut self, put: PutFile, cx: &mut Cx<'_>) -> Result<DriveEntry, DriveError> {
        let scope = DriveScope::open(put.share, Role::Editor, cx)?;
        let (node, _) = self.write(&scope, &put.file, cx)?;
        Ok(scope.show(&node, cx))
    }
}

impl Handle<CreateDriveFolder> for Drive {
    fn handle(
        &mut self,
        create: CreateDriveFolder,
        cx: &mut Cx<'_>,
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
}

impl Handle<MoveDriveEntry> for Drive {
    fn handle(&mut self, it: MoveDriveEntry, cx: &mut Cx<'_>) -> Result<DriveEntry, DriveError> {
        let scope = DriveScope::open(it.share, Role::Editor, cx)?;
        check_folder(&scope, &it.to, it.folder, cx)?;
        if it.entry.is_some_and(|entry| scope.find(&it.from, cx).is_ok_and(|node| node.id != entry))
        {
            return Err(DriveError::Changed);
        }
        let node = self.relocate(&scope, (&it.from, &it.to), &[], cx)?;
        Ok(scope.show(&node, cx))
    }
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
