//! Saves by renaming over `WebDAV`: when a new file continues an old one, with its revisions, links and members.
//!
//! The protocol does not say whether a program is saving or a person is replacing one document by another. So the links and
//! members are [pinned](crate::drive::pins) to the old revision.

use std::time::Duration;

use crate::drive::access::DriveScope;
use crate::drive::api::{DriveError, DrivePath, FileMode};
use crate::drive::blocks::refer;
use crate::drive::guarded::{describe, place, properties};
use crate::drive::locks::LockReach;
use crate::drive::pins::{is_replaceable, pin_before};
use crate::drive::revisions::create_file;
use crate::drive::state::{Cx, Drive};
use crate::drive::tree::{DriveNode, child};

/// Longest time between two steps of a save.
const SAVING_MAX: Duration = Duration::from_mins(1);

/// Whether a file becomes the next revision of the file that it is moved over.
pub(super) fn continues(source: &DriveNode, target: &DriveNode, cx: &Cx<'_>) -> bool {
    !source.is_folder()
        && !target.is_folder()
        && !source.entry.is_shared
        && !backup_names(&source.entry.name).contains(&target.entry.name)
        && is_replaceable(target, cx)
}

/// Vim, Emacs and others rename a file to a backup, and write a new one, or move it there `from` another path. Before that
/// the file gets its name back, and a copy becomes the backup.
pub(super) fn reclaim_name(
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
    pub(super) fn finish_saving(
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
        let is_open = self.check_locks(scope, &path, LockReach::Content, &tokens, cx).is_ok();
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
