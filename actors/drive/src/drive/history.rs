//! History of a drive: cursors, and the check that the drive has gone through one.
//!
//! A cluster that is put back from a copy uses offsets again, and with a wrong clock also times and ids. So each change has
//! a random mark, which its cursor repeats. Marks are kept much longer than changes.

use std::fmt;
use std::str::FromStr;

use base::text::text;
use entity::{Answer, Offset, Table, data};

use crate::drive::access::DriveScope;
use crate::drive::api::{
    CHANGES_MAX, ChangeLog, DriveError, EntryId, MARKS_MAX, Role, ShareKey, Touch,
};
use crate::drive::state::{Cx, Drive};

/// Marks in one row.
const ROW_MARKS: u16 = 500;

/// Bits of a mark: what a number in JavaScript holds.
const MARK_BITS: u32 = 53;

/// The marks of changes that have left the log, by the offset before the first of them.
pub(super) enum Marks {}

impl Table for Marks {
    const NAME: &'static str = "marks";
    const TAG: u8 = 14;
    type Key = u64;
    type Row = ChangeMarks;
}

#[data]
pub(super) struct ChangeMarks(Vec<u64>);

/// A place in the changes of a drive.
#[data]
#[derive(Copy, Default)]
#[serde(try_from = "String", into = "String")]
#[schemars(inline, extend("pattern" = "^[0-9]{1,18}\\.[0-9]{1,18}$", "examples" = ["7.1767225600000000"]))]
pub struct ChangeCursor {
    pub(super) offset: Offset,
    /// [`Touch::mark`]
    pub(super) mark: u64,
}

/// The text is no cursor.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct NoChangeCursor;

/// Asks whether a cursor is part of the drive's history. That tells an old cursor from one whose changes were lost when the
/// cluster was put back from a copy or a backup.
#[data]
#[derive(Copy)]
pub struct CheckDriveHistory {
    /// A shared folder, if it is not about one's own drive.
    pub share: Option<ShareKey>,
    /// The cursor.
    pub cursor: ChangeCursor,
}

/// What a drive knows of a cursor.
#[data]
#[derive(Copy)]
pub struct DriveHistory {
    /// Whether the drive has gone through it. If not, a file that the drive lacks may never have been deleted.
    pub is_known: bool,
}

impl ChangeCursor {
    /// Behind all changes.
    pub(super) fn latest(cx: &Cx<'_>) -> Self {
        Self::first_from(cx.last::<ChangeLog>(), cx).unwrap_or_default()
    }

    /// Whether the log has it, and every change behind it.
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

impl Answer<CheckDriveHistory> for Drive {
    fn answer(&self, check: CheckDriveHistory, cx: &Cx<'_>) -> Result<DriveHistory, DriveError> {
        let CheckDriveHistory { share, cursor } = check;
        DriveScope::open(share, Role::Viewer, cx)?;
        let before = cursor.offset.0.saturating_sub(1);
        let row = cx.get::<Marks>(&(before - before % u64::from(ROW_MARKS)));
        let is_known = cursor == ChangeCursor::default()
            || cursor.is_kept(cx)
            || row.is_some_and(|it| it.0.contains(&cursor.mark));
        Ok(DriveHistory { is_known })
    }
}

/// Appends a change to the log, and saves the marks of those that will leave it next.
pub(super) fn record(folder: EntryId, name: String, is_tree: bool, cx: &mut Cx<'_>) -> Offset {
    let (at, mark) = (cx.now(), cx.entropy() >> (u64::BITS - MARK_BITS));
    let offset = cx.append::<ChangeLog>(&Touch { folder, name, is_tree, at, mark });
    let leaving = (offset.0 + u64::from(ROW_MARKS)).checked_sub(CHANGES_MAX);
    if let Some(before) = leaving.filter(|it| it.is_multiple_of(ROW_MARKS.into())) {
        let changes = cx.read::<ChangeLog>(Offset(before + 1), ROW_MARKS.into());
        cx.put::<Marks>(&before, &ChangeMarks(changes.iter().map(|it| it.1.mark).collect()));
        if let Some(oldest) = before.checked_sub(MARKS_MAX) {
            cx.remove::<Marks>(&oldest);
        }
    }
    offset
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
