//! `WebDAV` semantics of the drive: conditional changes, dead properties, write locks, and saves by renaming.
//!
//! Its clients take names that differ in letter case for two files. One that renames `a` to `A` by writing `A` and deleting
//! `a` would delete the only one, so a path that is spelled in another case is not found, and not written.

use std::time::Duration;

use base::accounts::api::UserId;
use entity::builtin::prelude::*;
use unicode_normalization::UnicodeNormalization;

use crate::drive::access::DriveScope;
use crate::drive::blocks::refer;
use crate::drive::content::BlockHash;
use crate::drive::path::DrivePath;
use crate::drive::revisions::{FileWrite, create_file};
use crate::drive::sharing::{is_replaceable, pin_before};
use crate::drive::tables::{
    Cx, Drive, DriveEntryRow, DriveNode, LastRename, Locks, Properties, ROOT, child, locate,
};
use crate::drive::types::{
    DavLock, DeadProperty, DriveEntry, DriveError, EntryId, EntryProperties, FileMode,
    LOCK_OWNER_BYTES_MAX, LOCK_TTL_MAX, LOCKS_MAX, LockConflictScope, MEMBER_LOCKS_MAX,
    PROPERTIES_BYTES_MAX, RevisionId, Role, ShareKey, check_batch,
};

/// Most entries whose properties fit into one answer.
pub const DESCRIBED_MAX: usize = 150;

/// The entry at a path, with the caller's role and the locks.
#[data(version = 2)]
pub struct InspectedPath {
    pub role: Role,
    /// The file or folder, if there is one in that letter case.
    pub entry: Option<DriveEntry>,
    /// All locks of the drive or share, at most 150.
    pub locks: Vec<DavLock>,
}

#[data]
pub struct FoundProperties {
    /// One for each entry that has any, so at most [`DESCRIBED_MAX`].
    pub found: Vec<EntryProperties>,
}

/// A precondition on a path.
#[data]
pub struct PathPrecondition {
    pub path: DrivePath,
    /// The entry; none for nothing.
    pub entry: Option<EntryId>,
    /// Its revision, if it is a file.
    pub revision: Option<RevisionId>,
}

/// A change of a path.
#[data(json)]
pub enum PathChange {
    /// Writes a file.
    Put {
        content: BlockHash,
        /// The file's modification time; now when not given.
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
        /// In this order: at most the 64,000 bytes of a command.
        changes: Vec<DeadProperty>,
        /// When a file was changed, if that is set too.
        modified_at: Option<Time>,
    },
}

/// The result of a change.
#[data]
#[derive(Copy)]
pub struct PathChangeResult {
    /// Whether its destination was free.
    pub is_new: bool,
    /// The revision there now, if it is a file.
    pub revision: Option<RevisionId>,
}

impl PathPrecondition {
    /// The precondition that a path still has this entry.
    pub fn of(path: &DrivePath, seen: Option<&DriveEntry>) -> Self {
        let revision = seen.and_then(|it| it.file).map(|it| it.revision);
        Self { path: path.clone(), entry: seen.map(|it| it.entry), revision }
    }
}

#[handlers(webdav)]
impl Drive {
    /// As [`ChangeGuarded`] with [`PathChange::Delete`]. It is taken on a nearly full disk.
    #[command(33, frees_space)]
    #[data(release = 5)]
    fn delete_guarded(
        &mut self,
        cx: &mut Context,
        /// A shared folder, if it is not about one's own drive.
        share: Option<ShareKey>,
        path: DrivePath,
        /// The preconditions, at most as many as fit into a command.
        expected: Vec<PathPrecondition>,
        /// The client's lock tokens, at most as many as fit into a command.
        tokens: Vec<Id>,
    ) -> Result<PathChangeResult, DriveError> {
        self.change_guarded(cx, share, path, expected, tokens, PathChange::Delete)
    }

    /// Changes a path, if it is as expected.
    #[command(24)]
    fn change_guarded(
        &mut self,
        cx: &mut Context,
        /// A shared folder, if it is not about one's own drive.
        share: Option<ShareKey>,
        path: DrivePath,
        /// The preconditions, at most as many as fit into a command.
        expected: Vec<PathPrecondition>,
        /// The client's lock tokens, at most as many as fit into a command.
        tokens: Vec<Id>,
        change: PathChange,
    ) -> Result<PathChangeResult, DriveError> {
        let scope = DriveScope::open(share, Role::Editor, cx)?;
        check_case(&scope, &path, cx)?;
        if let PathChange::Move(to) | PathChange::Copy(to) = &change {
            let is_respelled = to.within(&path).is_some_and(|it| it.is_root());
            let folder = to.split().filter(|_| is_respelled).map(|it| it.0);
            check_case(&scope, folder.as_ref().unwrap_or(to), cx)?;
        }
        for it in expected {
            let found =
                find(&scope, &it.path, cx).map(|node| scope.show_at(&node, it.path.clone()));
            if PathPrecondition::of(&it.path, found.as_ref()) != it {
                return Err(DriveError::Changed);
            }
        }
        let target =
            if let PathChange::Move(to) | PathChange::Copy(to) = &change { to } else { &path }
                .clone();
        let is_new = scope.root.find(&target, cx).is_none();
        let reach = if is_new { LockConflictScope::Name } else { LockConflictScope::Content };
        self.check_locks(&scope, &target, reach, &tokens, cx)?;

        match change {
            PathChange::Put { content, modified_at } => {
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
            PathChange::MakeFolder if !is_new => return Err(DriveError::Exists),
            PathChange::MakeFolder => {
                let (folder, name) = place(&scope, &path, cx)?;
                DriveNode::create(folder, name, DriveEntryRow::default(), cx)?;
            }
            PathChange::Delete => {
                self.finish_saving(&scope, &path, cx)?;
                self.delete(&scope, &path, &tokens, cx)?;
            }
            PathChange::Move(to) => self.replace(&scope, (&path, &to), &tokens, cx)?,
            PathChange::Copy(to) => self.copy(&scope, (&path, &to), &tokens, cx)?,
            PathChange::Describe { changes, modified_at } => {
                let mut node = scope.find_editable(&path, cx)?;
                node.set_attributes(None, node.entry.file.and(modified_at), cx)?;
                patch_properties(node, changes, cx)?;
            }
        }
        let revision =
            scope.root.find(&target, cx).and_then(|it| it.entry.file).map(|it| it.revision);
        Ok(PathChangeResult { is_new, revision })
    }

    /// Reads the state that a request needs before it changes a path.
    #[query(15)]
    fn inspect(
        &self,
        cx: &Context,
        /// A shared folder or link, if it is not about one's own drive.
        share: Option<ShareKey>,
        path: DrivePath,
    ) -> Result<InspectedPath, DriveError> {
        let scope = DriveScope::open(share, Role::Visitor, cx)?;
        let locks = self.locks(cx).into_iter().filter(|_| scope.role >= Role::Viewer);
        Ok(InspectedPath {
            role: scope.role,
            entry: find(&scope, &path, cx).map(|it| scope.show(&it, cx)),
            locks: locks.filter_map(|it| it.seen_from(&scope)).collect(),
        })
    }

    /// Reads properties.
    #[query(16)]
    fn read_properties(
        &self,
        cx: &Context,
        /// A shared folder or link, if it is not about one's own drive.
        share: Option<ShareKey>,
        /// At most 150.
        entries: Vec<EntryId>,
    ) -> Result<FoundProperties, DriveError> {
        check_batch(entries.len(), DESCRIBED_MAX)?;
        let root = DriveScope::open(share, Role::Visitor, cx)?.root.id;
        cx.prefetch::<Properties>(entries.iter().copied());
        let found = entries.iter().filter_map(|it| cx.get::<Properties>(it));
        Ok(FoundProperties {
            found: found.filter(|it| locate(it.entry, root, cx).is_some()).collect(),
        })
    }

    /// Locks a path. An empty file is created if nothing is there.
    #[command(25)]
    fn lock_path(
        &mut self,
        cx: &mut Context,
        /// A shared folder, if it is not about one's own drive.
        share: Option<ShareKey>,
        path: DrivePath,
        /// [`DavLock::is_deep`]
        is_deep: bool,
        /// [`DavLock::is_shared`]
        is_shared: bool,
        /// [`DavLock::owner`], at most 1,024 bytes.
        owner: String,
        /// For how long, in seconds; more than an hour means an hour.
        seconds: u32,
        /// The client's lock tokens, at most as many as fit into a command.
        tokens: Vec<Id>,
    ) -> Result<DavLock, DriveError> {
        let scope = DriveScope::open(share, Role::Editor, cx)?;
        check_case(&scope, &path, cx)?;
        let (token, user, until) = (cx.id(), scope.user, cx.now());
        let lock =
            DavLock { token, user, path: scope.absolute(&path)?, is_deep, is_shared, owner, until };
        let overlaps = |it: &DavLock| it.covers(&lock.path) || lock.covers(&it.path);
        if self.locks(cx).iter().any(|it| overlaps(it) && !(it.is_shared && is_shared)) {
            return Err(DriveError::Locked);
        }
        let (all, holder) = (cx.scan_all::<Locks>(LOCKS_MAX), cx.key().0);
        let of_members = all.iter().filter(|it| it.1.user != holder).count();
        if all.len() == LOCKS_MAX
            || (user != holder && of_members == MEMBER_LOCKS_MAX)
            || lock.owner.len() > LOCK_OWNER_BYTES_MAX
        {
            return Err(DriveError::Full);
        }

        if scope.root.find(&path, cx).is_none() {
            self.check_locks(&scope, &path, LockConflictScope::Name, &tokens, cx)?;
            reclaim_name(&scope, &path, None, cx)?;
            self.store(&scope, place(&scope, &path, cx)?, FileWrite::of(BlockHash::empty()), cx)?;
        }
        Ok(self.hold(&scope, lock, seconds, cx))
    }

    /// Prolongs a lock of the caller.
    #[command(26)]
    fn refresh_lock(
        &mut self,
        cx: &mut Context,
        /// A shared folder, if it is not about one's own drive.
        share: Option<ShareKey>,
        /// A path that it covers.
        path: DrivePath,
        token: Id,
        /// [`LockPath::seconds`]
        seconds: u32,
    ) -> Result<DavLock, DriveError> {
        let scope = DriveScope::open(share, Role::Editor, cx)?;
        let lock = self.find_lock(&scope, &path, token, cx)?;
        Ok(self.hold(&scope, lock, seconds, cx))
    }

    /// Ends a lock of the caller, or any lock in the caller's own drive.
    #[command(27, frees_space)]
    fn unlock(
        &mut self,
        cx: &mut Context,
        /// A shared folder, if it is not about one's own drive.
        share: Option<ShareKey>,
        /// A path that it covers.
        path: DrivePath,
        token: Id,
    ) -> Result<(), DriveError> {
        let scope = DriveScope::open(share, Role::Editor, cx)?;
        let lock = self.find_lock(&scope, &path, token, cx)?;
        cx.remove::<Locks>(&lock.token);
        Ok(())
    }

    /// Removes the locks that have ended.
    #[command(28, frees_space)]
    fn expire_locks(&mut self, cx: &mut Context) {
        for (token, lock) in cx.scan_all::<Locks>(LOCKS_MAX) {
            if lock.until <= cx.now() {
                cx.remove::<Locks>(&token);
            }
        }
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
            moved.entry.renamed = Some(LastRename { from: source.entry.name, at: cx.now() });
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
            None => DriveNode::create(
                folder,
                name,
                DriveEntryRow { mode, ..DriveEntryRow::default() },
                cx,
            )?,
        };
        describe(copy, properties(&source, cx), cx)
    }
}

/// The folder of a path, which has to exist, and its last name.
fn place<'a>(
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
fn check_case(scope: &DriveScope, path: &DrivePath, cx: &Cx<'_>) -> Result<(), DriveError> {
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

fn properties(node: &DriveNode, cx: &Cx<'_>) -> Vec<DeadProperty> {
    let found = node.entry.has_properties.then(|| cx.get::<Properties>(&node.id)).flatten();
    found.map_or_default(|it| it.properties)
}

fn patch_properties(
    node: DriveNode,
    changes: Vec<DeadProperty>,
    cx: &mut Cx<'_>,
) -> Result<(), DriveError> {
    let mut all = properties(&node, cx);
    for change in changes {
        all.retain(|it| (&it.namespace, &it.name) != (&change.namespace, &change.name));
        all.extend(change.xml.is_some().then_some(change));
    }
    describe(node, all, cx)
}

fn describe(
    mut node: DriveNode,
    properties: Vec<DeadProperty>,
    cx: &mut Cx<'_>,
) -> Result<(), DriveError> {
    let bytes = |it: &DeadProperty| {
        it.namespace.len() + it.name.len() + it.xml.as_ref().map_or(0, String::len)
    };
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

// Write locks of `WebDAV` (RFC 4918, 6 and 7). They are on paths, and hold against every way of writing.

impl DavLock {
    /// Whether it locks a path.
    pub fn covers(&self, path: &DrivePath) -> bool {
        path.within(&self.path).is_some_and(|it| self.is_deep || it.is_root())
    }

    /// With its path in a scope; none if it locks nothing there.
    fn seen_from(self, scope: &DriveScope) -> Option<Self> {
        let path = self
            .path
            .within(&scope.base)
            .or_else(|| self.covers(&scope.base).then(DrivePath::default))?;
        Some(Self { path, ..self })
    }
}

impl Drive {
    /// The locks that hold now.
    pub(super) fn locks(&self, cx: &Cx<'_>) -> Vec<DavLock> {
        if self.locked_until <= cx.now() {
            return Vec::new();
        }
        let all = cx.scan_all::<Locks>(LOCKS_MAX).into_iter().map(|it| it.1);
        all.filter(|it| cx.now() < it.until).collect()
    }

    /// Refuses a change unless the caller holds the locks that it affects.
    pub(super) fn check_locks(
        &self,
        scope: &DriveScope,
        path: &DrivePath,
        reach: LockConflictScope,
        tokens: &[Id],
        cx: &Cx<'_>,
    ) -> Result<(), DriveError> {
        let (path, mut locks) = (scope.absolute(path)?, self.locks(cx));
        let folder = path.split().unwrap_or_default().0;
        let is_near = |it: &DavLock| it.covers(&folder) || it.path.within(&path).is_some();
        locks.retain(|it| it.covers(&path) || (reach == LockConflictScope::Name && is_near(it)));
        let is_held = |it: &DavLock| it.user == scope.user && tokens.contains(&it.token);
        // One of the shared locks of a path is enough.
        let is_open = |it: &DavLock| {
            is_held(it)
                || (it.is_shared && locks.iter().any(|own| is_held(own) && own.covers(&it.path)))
        };
        locks.iter().all(is_open).then_some(()).ok_or(DriveError::Locked)
    }

    /// Checks the locks of an entry that leaves its path, and ends them.
    pub(super) fn vacate(
        &self,
        scope: &DriveScope,
        path: &DrivePath,
        tokens: &[Id],
        cx: &mut Cx<'_>,
    ) -> Result<(), DriveError> {
        self.check_locks(scope, path, LockConflictScope::Name, tokens, cx)?;
        let path = scope.absolute(path)?;
        for lock in self.locks(cx).iter().filter(|it| it.path.within(&path).is_some()) {
            cx.remove::<Locks>(&lock.token);
        }
        Ok(())
    }

    /// Ends the locks that a member has in a folder.
    pub(super) fn unlock_member(&self, folder: EntryId, user: UserId, cx: &mut Cx<'_>) {
        let Some(folder) = locate(folder, ROOT, cx) else { return };
        for lock in self.locks(cx) {
            if lock.user == user && lock.path.within(&folder.path).is_some() {
                cx.remove::<Locks>(&lock.token);
            }
        }
    }

    /// Saves a lock that lasts from now on.
    fn hold(
        &mut self,
        scope: &DriveScope,
        lock: DavLock,
        seconds: u32,
        cx: &mut Cx<'_>,
    ) -> DavLock {
        let until = cx.now() + Duration::from_secs(seconds.into()).min(LOCK_TTL_MAX);
        let lock = DavLock { until, ..lock };
        self.locked_until = self.locked_until.max(until);
        cx.put::<Locks>(&lock.token, &lock);
        cx.wake_at(until, &ExpireLocks {});
        lock.seen_from(scope).expect("it covers a path of the scope")
    }

    fn find_lock(
        &self,
        scope: &DriveScope,
        path: &DrivePath,
        token: Id,
        cx: &Cx<'_>,
    ) -> Result<DavLock, DriveError> {
        let path = scope.absolute(path)?;
        let lock = self.locks(cx).into_iter().find(|it| it.token == token && it.covers(&path));
        let is_allowed = |it: &DavLock| it.user == scope.user || scope.role == Role::Owner;
        Some(lock.ok_or(DriveError::LockUnknown)?).filter(is_allowed).ok_or(DriveError::Role)
    }
}

// Saves by renaming over `WebDAV`: when a new file continues an old one, with its revisions, links and members.
//
// The protocol does not say whether a program is saving or a person is replacing one document by another. So the links and
// members are pinned to the old revision.

/// Longest time between two steps of a save.
const SAVING_MAX: Duration = Duration::from_mins(1);

/// Whether a file becomes the next revision of the file that it is moved over.
fn continues(source: &DriveNode, target: &DriveNode, cx: &Cx<'_>) -> bool {
    !source.is_folder()
        && !target.is_folder()
        && !source.entry.is_shared
        && !backup_names(&source.entry.name).contains(&target.entry.name)
        && is_replaceable(target, cx)
}

/// Vim, Emacs and others rename a file to a backup, and write a new one, or move it there `from` another path. Before that
/// the file gets its name back, and a copy becomes the backup.
fn reclaim_name(
    scope: &DriveScope,
    path: &DrivePath,
    from: Option<&DrivePath>,
    cx: &mut Cx<'_>,
) -> Result<(), DriveError> {
    let source = from.map(|it| scope.find_below(it, cx)).transpose()?;
    let (folder, name) = place(scope, path, cx)?;
    let mut backups = backup_names(name).into_iter().filter_map(|it| child(folder, &it, cx));
    let Some(backup) = backups.find(|it| former_name(it, cx) == Some(name)) else { return Ok(()) };
    let mut old = backup.clone();
    name.clone_into(&mut old.entry.name);
    if !is_replaceable(&old, cx)
        || source.is_some_and(|it| it.id == old.id || !continues(&it, &old, cx))
    {
        return Ok(());
    }

    let file = old.entry.file.expect("only files have a former name");
    backup.clone().detach(cx);
    old.attach(folder, name, cx)?;
    refer(file.content, cx)?;
    let copy = create_file((folder, &backup.entry.name), file, old.entry.mode, cx)?;
    describe(copy, properties(&old, cx), cx)
}

impl Drive {
    /// Office and others save by renaming a file, putting a new one in its place, and deleting the old one. Before that
    /// deletion the two change places, so that the revisions and links stay with the name.
    fn finish_saving(
        &mut self,
        scope: &DriveScope,
        backup: &DrivePath,
        cx: &mut Cx<'_>,
    ) -> Result<(), DriveError> {
        let (mut old, (folder, _)) = (scope.find_below(backup, cx)?, place(scope, backup, cx)?);
        let is_new = |it: &DriveNode| it.id > old.id;
        let new = former_name(&old, cx).and_then(|it| child(folder, it, cx)).filter(is_new);
        let Some((file, mut new)) = new.and_then(|it| Some((it.entry.file?, it))) else {
            return Ok(());
        };
        let (name, other) = (new.entry.name.clone(), old.entry.name.clone());
        let path = backup.split().unwrap_or_default().0.child(&name);
        // Content and `ETag` stay as they are, so the caller's own locks are no obstacle.
        let tokens: Vec<_> = self.locks(cx).iter().map(|it| it.token).collect();
        let is_open =
            self.check_locks(scope, &path, LockConflictScope::Content, &tokens, cx).is_ok();
        if new.entry.is_shared
            || !is_replaceable(&old, cx)
            || !is_open
            || old.entry.file.is_none_or(|it| it.revision >= file.revision)
        {
            return Ok(());
        }

        old.detach(cx);
        new.detach(cx);
        old.attach(folder, &name, cx)?;
        new.attach(folder, &other, cx)?;
        pin_before(&old, file.content, cx)?;
        refer(file.content, cx)?;
        old.entry.mode = FileMode::stricter([old.entry.mode, new.entry.mode]);
        let saved = self.promote(old, file, cx);
        describe(saved, properties(&new, cx), cx)
    }
}

/// The name that a file had a moment ago.
fn former_name<'a>(file: &'a DriveNode, cx: &Cx<'_>) -> Option<&'a str> {
    file.entry.renamed.as_ref().filter(|it| cx.now().since(it.at) < SAVING_MAX).map(|it| &*it.from)
}

/// The names that editors give to their backups of a file.
fn backup_names(name: &str) -> [String; 3] {
    let stem = name.rsplit_once('.').map_or(name, |it| it.0);
    [format!("{name}~"), format!("{name}.bak"), format!("{stem}.bak")]
}
