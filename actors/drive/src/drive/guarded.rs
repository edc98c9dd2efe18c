//! Changes as `WebDAV` makes them: with conditions and lock tokens, into folders that exist, and with dead properties.
//!
//! Its clients take names that differ in letter case for two files. One that renames `a` to `A` by writing `A` and deleting
//! `a` would delete the only one, so a path that is spelled in another case is not found, and not written.

use entity::{Answer, Handle, Id, Table, Time, data};
use unicode_normalization::UnicodeNormalization;

use crate::drive::access::DriveScope;
use crate::drive::api::{
    BlockHash, DriveEntry, DriveError, DrivePath, EntryId, FileMode, Lock, PROPERTIES_BYTES_MAX,
    RevisionId, Role, ShareKey,
};
use crate::drive::blocks::check_batch;
use crate::drive::locks::LockReach;
use crate::drive::pins::{is_replaceable, pin_before};
use crate::drive::revisions::FileWrite;
use crate::drive::saving::{continues, reclaim_name};
use crate::drive::state::{Cx, Drive, Entry, Renamed};
use crate::drive::tree::{DriveNode, child, locate};

/// Most entries whose properties fit into one answer.
pub const DESCRIBED_MAX: usize = 150;

/// The properties of the entries that have any.
pub(super) enum Properties {}

impl Table for Properties {
    const NAME: &'static str = "properties";
    const TAG: u8 = 12;
    type Key = EntryId;
    type Row = EntryProperties;
}

/// The properties of an entry.
#[data]
pub struct EntryProperties {
    /// The entry.
    pub entry: EntryId,
    /// At most 4,096 bytes together.
    pub properties: Vec<Property>,
}

/// What a client notes with an entry.
#[data]
pub struct Property {
    /// The XML namespace of its name.
    pub namespace: String,
    /// Its name.
    pub name: String,
    /// Its whole element; none to remove it.
    pub xml: Option<String>,
}

/// Asks what a request has to know before it changes a path.
#[data]
pub struct Inspect {
    /// A shared folder or link, if it is not about one's own drive.
    pub share: Option<ShareKey>,
    /// The path.
    pub path: DrivePath,
}

/// What is at a path.
#[data(version = 2)]
pub struct Inspected {
    /// What the caller may do.
    pub role: Role,
    /// The file or folder, if there is one in that letter case.
    pub entry: Option<DriveEntry>,
    /// All locks of the drive or share, at most 150.
    pub locks: Vec<Lock>,
}

/// Asks for properties.
#[data]
pub struct ReadProperties {
    /// A shared folder or link, if it is not about one's own drive.
    pub share: Option<ShareKey>,
    /// Whose; at most 150.
    pub entries: Vec<EntryId>,
}

/// Properties.
#[data]
pub struct FoundProperties {
    /// Of the entries that have any.
    pub found: Vec<EntryProperties>,
}

/// Changes a path, if it is as expected.
#[data]
pub struct ChangeGuarded {
    /// A shared folder, if it is not about one's own drive.
    pub share: Option<ShareKey>,
    /// The path.
    pub path: DrivePath,
    /// What the conditions of the request have seen.
    pub expected: Vec<Expected>,
    /// The tokens of locks that the client holds.
    pub tokens: Vec<Id>,
    /// The change.
    pub change: Change,
}

/// As [`ChangeGuarded`] with [`Change::Delete`]. It is taken on a nearly full disk.
#[data(release = 5)]
pub struct DeleteGuarded {
    /// A shared folder, if it is not about one's own drive.
    pub share: Option<ShareKey>,
    /// The path.
    pub path: DrivePath,
    /// What the conditions of the request have seen.
    pub expected: Vec<Expected>,
    /// The tokens of locks that the client holds.
    pub tokens: Vec<Id>,
}

/// What has to be at a path.
#[data]
pub struct Expected {
    /// The path.
    pub path: DrivePath,
    /// The entry; none for nothing.
    pub entry: Option<EntryId>,
    /// Its revision, if it is a file.
    pub revision: Option<RevisionId>,
}

/// A change of a path.
#[data]
pub enum Change {
    /// Writes a file.
    Put {
        /// Its content.
        content: BlockHash,
        /// When that was changed; now when not given.
        modified_at: Option<Time>,
    },
    /// Creates a folder.
    MakeFolder,
    /// Moves the entry into the trash.
    Delete,
    /// Moves the entry. A file that is saved over another becomes its next revision; what else is replaced goes into the trash.
    Move(DrivePath),
    /// Copies a file, or a folder without its contents. A file that replaces a file becomes its next revision.
    Copy(DrivePath),
    /// Sets and removes properties.
    Describe {
        /// In this order.
        changes: Vec<Property>,
        /// When a file was changed, if that is set too.
        modified_at: Option<Time>,
    },
}

/// What a change has done.
#[data]
#[derive(Copy)]
pub struct Changed {
    /// Whether its destination was free.
    pub is_new: bool,
    /// The revision there now, if it is a file.
    pub revision: Option<RevisionId>,
}

impl Expected {
    /// What was seen at a path.
    pub fn of(path: &DrivePath, seen: Option<&DriveEntry>) -> Self {
        let revision = seen.and_then(|it| it.file).map(|it| it.revision);
        Self { path: path.clone(), entry: seen.map(|it| it.entry), revision }
    }
}

impl Handle<DeleteGuarded> for Drive {
    fn handle(&mut self, it: DeleteGuarded, cx: &mut Cx<'_>) -> Result<Changed, DriveError> {
        let DeleteGuarded { share, path, expected, tokens } = it;
        self.handle(ChangeGuarded { share, path, expected, tokens, change: Change::Delete }, cx)
    }
}

impl Handle<ChangeGuarded> for Drive {
    fn handle(&mut self, it: ChangeGuarded, cx: &mut Cx<'_>) -> Result<Changed, DriveError> {
        let ChangeGuarded { share, path, expected, tokens, change } = it;
        let scope = DriveScope::open(share, Role::Editor, cx)?;
        check_case(&scope, &path, cx)?;
        if let Change::Move(to) | Change::Copy(to) = &change {
            let is_respelled = to.within(&path).is_some_and(|it| it.is_root());
            let folder = to.split().filter(|_| is_respelled).map(|it| it.0);
            check_case(&scope, folder.as_ref().unwrap_or(to), cx)?;
        }
        for it in expected {
            let found =
                find(&scope, &it.path, cx).map(|node| scope.show_at(&node, it.path.clone()));
            if Expected::of(&it.path, found.as_ref()) != it {
                return Err(DriveError::Changed);
            }
        }
        let target =
            if let Change::Move(to) | Change::Copy(to) = &change { to } else { &path }.clone();
        let is_new = scope.root.find(&target, cx).is_none();
        let reach = if is_new { LockReach::Name } else { LockReach::Content };
        self.check_locks(&scope, &target, reach, &tokens, cx)?;

        match change {
            Change::Put { content, modified_at } => {
                let written = FileWrite { content, modified_at, mode: None };
                if is_new {
                    reclaim_name(&scope, &path, None, cx)?;
                    if let Some(old) = scope.root.find(&path, cx) {
                        pin_before(&old, content, cx)?;
                    }
                    self.store(&scope, place(&scope, &path, cx)?, written, cx)?;
                } else {
                    self.overwrite(&scope, scope.find_editable(&path, cx)?, written, cx)?;
                }
            }
            Change::MakeFolder if !is_new => return Err(DriveError::Exists),
            Change::MakeFolder => {
                let (folder, name) = place(&scope, &path, cx)?;
                DriveNode::create(folder, name, Entry::default(), cx)?;
            }
            Change::Delete => {
                self.finish_saving(&scope, &path, cx)?;
                self.delete(&scope, &path, &tokens, cx)?;
            }
            Change::Move(to) => self.replace(&scope, (&path, &to), &tokens, cx)?,
            Change::Copy(to) => self.copy(&scope, (&path, &to), &tokens, cx)?,
            Change::Describe { changes, modified_at } => {
                let mut node = scope.find_editable(&path, cx)?;
                node.set_attributes(None, node.entry.file.and(modified_at), cx)?;
                let mut all = properties(&node, cx);
                for change in changes {
                    all.retain(|it| (&it.namespace, &it.name) != (&change.namespace, &change.name));
                    all.extend(change.xml.is_some().then_some(change));
                }
                describe(node, all, cx)?;
            }
        }
        let revision =
            scope.root.find(&target, cx).and_then(|it| it.entry.file).map(|it| it.revision);
        Ok(Changed { is_new, revision })
    }
}

impl Drive {
    fn replace(
        &mut self,
        scope: &DriveScope,
        (from, to): (&DrivePath, &DrivePath),
        tokens: &[Id],
        cx: &mut Cx<'_>,
    ) -> Result<(), DriveError> {
        let source = scope.find_below(from, cx)?;
        place(scope, to, cx)?;
        if scope.root.find(to, cx).is_none() {
            reclaim_name(scope, to, Some(from), cx)?;
        }
        let target = scope.root.find(to, cx).filter(|it| it.id != source.id);
        let replaced = target.as_ref().filter(|it| it.is_folder() == source.is_folder());
        let mode = FileMode::stricter([source.entry.mode, replaced.and_then(|it| it.entry.mode)]);
        match target {
            Some(target) if continues(&source, &target, cx) => {
                self.copy(scope, (from, to), tokens, cx)?;
                return self.delete(scope, from, tokens, cx);
            }
            Some(_) if from.within(to).or(to.within(from)).is_some() => {
                return Err(DriveError::IntoItself);
            }
            Some(_) => self.delete(scope, to, tokens, cx)?,
            None => {}
        }
        let mut moved = self.relocate(scope, (from, to), tokens, cx)?;
        moved.set_attributes(mode, None, cx)?;
        if !moved.is_folder() && moved.entry.parent == source.entry.parent {
            moved.entry.renamed = Some(Renamed { from: source.entry.name, at: cx.now() });
            moved.save(cx);
        }
        Ok(())
    }

    fn copy(
        &mut self,
        scope: &DriveScope,
        (from, to): (&DrivePath, &DrivePath),
        tokens: &[Id],
        cx: &mut Cx<'_>,
    ) -> Result<(), DriveError> {
        let (source, (folder, name)) = (scope.find(from, cx)?, place(scope, to, cx)?);
        if from.within(to).or(to.within(from)).is_some() {
            return Err(DriveError::IntoItself);
        }
        match (scope.root.find(to, cx), source.entry.file) {
            (Some(old), Some(file)) if !old.is_folder() && is_replaceable(&old, cx) => {
                pin_before(&old, file.content, cx)?;
            }
            (Some(_), _) => self.delete(scope, to, tokens, cx)?,
            (None, _) => {}
        }
        let replaced = child(folder, name, cx).and_then(|it| it.entry.mode);
        let mode = FileMode::stricter([replaced, source.entry.mode]);
        let copy = match source.entry.file {
            Some(file) => {
                let written =
                    FileWrite { content: file.content, modified_at: Some(file.modified_at), mode };
                self.store(scope, (folder, name), written, cx)?
            }
            None => DriveNode::create(folder, name, Entry { mode, ..Entry::default() }, cx)?,
        };
        describe(copy, properties(&source, cx), cx)
    }
}

/// The folder of a path, which has to exist, and its last name.
pub(super) fn place<'a>(
    scope: &DriveScope,
    path: &'a DrivePath,
    cx: &Cx<'_>,
) -> Result<(EntryId, &'a str), DriveError> {
    let (above, name) = path.split().ok_or(DriveError::Root)?;
    let folder =
        scope.root.find(&above, cx).filter(DriveNode::is_folder).ok_or(DriveError::NotFolder)?;
    Ok((folder.id, name))
}

/// Refuses a path of which a name is stored in another letter case. Unicode forms make no difference.
pub(super) fn check_case(
    scope: &DriveScope,
    path: &DrivePath,
    cx: &Cx<'_>,
) -> Result<(), DriveError> {
    let mut folder = scope.root.id;
    for name in path.names() {
        match child(folder, name, cx) {
            Some(it) if it.entry.name.nfc().eq(name.nfc()) => folder = it.id,
            Some(_) => return Err(DriveError::LetterCase),
            None => break,
        }
    }
    Ok(())
}

/// The entry that is spelled as a path is.
fn find(scope: &DriveScope, path: &DrivePath, cx: &Cx<'_>) -> Option<DriveNode> {
    check_case(scope, path, cx).ok().and(scope.root.find(path, cx))
}

pub(super) fn properties(node: &DriveNode, cx: &Cx<'_>) -> Vec<Property> {
    let found = node.entry.has_properties.then(|| cx.get::<Properties>(&node.id)).flatten();
    found.map_or_default(|it| it.properties)
}

pub(super) fn describe(
    mut node: DriveNode,
    properties: Vec<Property>,
    cx: &mut Cx<'_>,
) -> Result<(), DriveError> {
    let bytes =
        |it: &Property| it.namespace.len() + it.name.len() + it.xml.as_ref().map_or(0, String::len);
    if properties.iter().map(bytes).sum::<usize>() > PROPERTIES_BYTES_MAX {
        return Err(DriveError::Full);
    }
    if node.entry.has_properties || !properties.is_empty() {
        node.entry.has_properties = true;
        cx.put::<Properties>(&node.id, &EntryProperties { entry: node.id, properties });
        node.save(cx);
    }
    Ok(())
}

impl Answer<Inspect> for Drive {
    fn answer(&self, inspect: Inspect, cx: &Cx<'_>) -> Result<Inspected, DriveError> {
        let scope = DriveScope::open(inspect.share, Role::Visitor, cx)?;
        let locks = self.locks(cx).into_iter().filter(|_| scope.role >= Role::Viewer);
        Ok(Inspected {
            role: scope.role,
            entry: find(&scope, &inspect.path, cx).map(|it| scope.show(&it, cx)),
            locks: locks.filter_map(|it| it.seen_from(&scope)).collect(),
        })
    }
}

impl Answer<ReadProperties> for Drive {
    fn answer(&self, read: ReadProperties, cx: &Cx<'_>) -> Result<FoundProperties, DriveError> {
        check_batch(read.entries.len(), DESCRIBED_MAX)?;
        let root = DriveScope::open(read.share, Role::Visitor, cx)?.root.id;
        cx.prefetch::<Properties>(read.entries.iter().copied());
        let found = read.entries.iter().filter_map(|it| cx.get::<Properties>(it));
        Ok(FoundProperties {
            found: found.filter(|it| locate(it.entry, root, cx).is_some()).collect(),
        })
    }
}
