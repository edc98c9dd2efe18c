//! Change log of a drive: cursors, their validation, and the live channel.
//!
//! The log names places, and a query says what is there now. So a device can apply a page twice, and a folder that moves
//! is one item, however much is below it.

use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;

use base::text::text;
use entity::builtin::prelude::*;

use crate::drive::access::DriveScope;
use crate::drive::path::{DrivePath, fold};
use crate::drive::tables::{
    ChangeLog, Cx, Drive, Marks, NameChange, ROW_MARKS, RelativeLocation, child, locate,
};
use crate::drive::types::{DriveEntry, DriveError, PAGE_PATH_BYTES, Role, ShareKey, page_size};

/// Some changes.
#[data(json, version = 2)]
pub struct DriveChanges {
    /// At most as many as wanted.
    #[serde(rename = "items")]
    pub changes: Vec<DriveChange>,
    /// Where to go on (`cursor`), now or later.
    pub next: ChangeCursor,
    /// Whether more have happened already.
    pub has_more: bool,
    /// Behind the last change of the drive: the moment that the entries show.
    pub latest: Option<ChangeCursor>,
}

/// A path that has changed.
#[data(json)]
pub struct DriveChange {
    pub path: DrivePath,
    /// What is there now; none if it is gone with all that was below it.
    pub entry: Option<DriveEntry>,
    /// Whether it is a folder whose contents are not among the changes: list them.
    pub is_tree: bool,
}

#[handlers(changes)]
impl Drive {
    /// Returns what has changed below a folder.
    #[query(3)]
    pub(super) fn list_drive_changes(
        &self,
        cx: &Context,
        /// A shared folder, if it is not about one's own drive.
        share: Option<ShareKey>,
        /// The folder; the root when not given.
        #[serde(default)]
        path: DrivePath,
        /// The `changes` of a listing, or the `next` of the changes before.
        cursor: ChangeCursor,
        /// Most changes wanted: 1 to 1,000, all of these when not given.
        #[schemars(range(min = 1, max = crate::drive::types::LISTED_MAX))]
        limit: Option<u16>,
    ) -> Result<DriveChanges, DriveError> {
        let (scope, limit) = (DriveScope::open(share, Role::Viewer, cx)?, page_size(limit)?);
        let folder = scope.find(&path, cx)?;
        let RelativeLocation { path, placed } =
            locate(folder.id, scope.root.id, cx).expect("it was found here");
        if !folder.is_folder() {
            return Err(DriveError::NotFolder);
        }
        if cursor.offset < scope.since || !cursor.is_kept(cx) {
            return Err(DriveError::CursorExpired);
        }
        if placed > cursor.offset {
            let change = DriveChange { entry: Some(scope.show(&folder, cx)), path, is_tree: true };
            let next = ChangeCursor::latest(cx);
            return Ok(DriveChanges {
                changes: vec![change],
                next,
                has_more: false,
                latest: Some(next),
            });
        }

        let (mut changes, mut next, mut bytes) = (Vec::<DriveChange>::new(), cursor, 0);
        let (mut folders, mut seen) = (BTreeMap::new(), BTreeMap::new());
        for (offset, touch) in cx.read::<ChangeLog>(Offset(next.offset.0 + 1), limit) {
            if bytes > PAGE_PATH_BYTES {
                break;
            }
            next = ChangeCursor { offset, mark: touch.mark };
            let place =
                folders.entry(touch.folder).or_insert_with(|| locate(touch.folder, folder.id, cx));
            // A later change has the whole folder. Before that it may have been private.
            let Some(place) = place.as_ref().filter(|it| it.placed < offset) else { continue };
            let at = *seen.entry((touch.folder, fold(&touch.name))).or_insert(changes.len());
            if at == changes.len() {
                let node = child(touch.folder, &touch.name, cx);
                let name = node.as_ref().map_or(&touch.name, |it| &it.entry.name);
                let path =
                    place.path.names().chain([&**name]).fold(path.clone(), |to, it| to.child(it));
                bytes += path.as_str().len();
                let entry = node.map(|it| scope.show_at(&it, path.clone()));
                changes.push(DriveChange { path, entry, is_tree: false });
            }
            let is_folder = changes[at].entry.as_ref().is_some_and(|it| it.file.is_none());
            changes[at].is_tree |= touch.is_tree && is_folder;
        }
        let latest = ChangeCursor::latest(cx);
        Ok(DriveChanges {
            changes,
            next,
            has_more: next.offset < latest.offset,
            latest: Some(latest),
        })
    }

    /// Asks whether a cursor is part of the drive's history. That tells an old cursor from one whose changes were lost when the
    /// cluster was put back from a copy or a backup.
    #[query(19, json)]
    #[derive(Copy)]
    fn check_drive_history(
        &self,
        cx: &Context,
        /// A shared folder, if it is not about one's own drive.
        share: Option<ShareKey>,
        /// The cursor.
        cursor: ChangeCursor,
    ) -> Result<DriveHistory, DriveError> {
        DriveScope::open(share, Role::Viewer, cx)?;
        let before = cursor.offset.0.saturating_sub(1);
        let row = cx.get::<Marks>(&(before - before % u64::from(ROW_MARKS)));
        let is_known = cursor == ChangeCursor::default()
            || cursor.is_kept(cx)
            || row.is_some_and(|it| it.0.contains(&cursor.mark));
        Ok(DriveHistory { is_known })
    }
}

/// The channel `drive:USER`.
#[derive(Debug)]
pub(super) enum DriveChannel {}

impl Channel for DriveChannel {
    const NAME: &'static str = "drive";
    const KEY: &'static str = "user";
    const ABOUT: &'static str = "The names that change in the drive of a user.";
    const AUDIENCE: Audience = Audience::Owner;
    const VIEW: View = View::Shared;
    type Kind = Drive;
    type Stream = ChangeLog;
    type Shown = NameChange;

    async fn show(items: &[NameChange], _: &RequestContext) -> Result<Vec<NameChange>, Problem> {
        Ok(items.to_vec())
    }
}

// History of a drive: cursors, and the check that the drive has gone through one.
//
// A cluster that is put back from a copy uses offsets again, and with a wrong clock also times and ids. So each change has
// a random mark, which its cursor repeats. Marks are kept much longer than changes.

/// A place in the changes of a drive.
#[data(json)]
#[derive(Copy, Default)]
#[serde(try_from = "String", into = "String")]
#[schemars(inline, extend("pattern" = "^[0-9]{1,18}\\.[0-9]{1,18}$", "examples" = ["7.1767225600000000"]))]
pub struct ChangeCursor {
    pub(super) offset: Offset,
    /// [`NameChange::mark`]
    pub(super) mark: u64,
}

/// The text is no cursor.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct NoChangeCursor;

/// What a drive knows of a cursor.
#[data(json)]
#[derive(Copy)]
pub struct DriveHistory {
    /// Whether the drive has gone through it. If not, a file that the drive lacks may never have been deleted.
    pub is_known: bool,
}

impl ChangeCursor {
    /// The cursor after the last change.
    pub(super) fn latest(cx: &Cx<'_>) -> Self {
        Self::first_from(cx.last::<ChangeLog>(), cx).unwrap_or_default()
    }

    /// Whether the log has it, and every change after it.
    pub(super) fn is_kept(self, cx: &Cx<'_>) -> bool {
        match Self::first_from(self.offset, cx) {
            Some(Self { offset: Offset(1), .. }) | None if self == Self::default() => true,
            found => found == Some(self),
        }
    }

    fn first_from(offset: Offset, cx: &Cx<'_>) -> Option<Self> {
        cx.read::<ChangeLog>(offset, 1).pop().map(|(offset, it)| Self { offset, mark: it.mark })
    }
}

impl FromStr for ChangeCursor {
    type Err = NoChangeCursor;

    fn from_str(text: &str) -> Result<Self, NoChangeCursor> {
        let (offset, mark) = text.split_once('.').ok_or(NoChangeCursor)?;
        let numbers = offset.parse().ok().zip(mark.parse().ok());
        numbers.map(|(offset, mark)| Self { offset, mark }).ok_or(NoChangeCursor)
    }
}

impl fmt::Display for ChangeCursor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.offset, self.mark)
    }
}

impl fmt::Display for NoChangeCursor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "expected the `changes` of a listing, or the `next` of the changes before")
    }
}

impl std::error::Error for NoChangeCursor {}

text!(ChangeCursor);
