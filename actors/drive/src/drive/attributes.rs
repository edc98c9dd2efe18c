//! Attributes that change without the content: the mode of an entry, and the time of a file.

use std::fmt;
use std::str::FromStr;

use entity::{Handle, Time, data};

use crate::drive::access::DriveScope;
use crate::drive::api::{COMMITTED_MAX, DriveError, EntryId, RevisionId, Role, ShareKey};
use crate::drive::blocks::check_batch;
use crate::drive::locks::LockReach;
use crate::drive::revisions::put_current;
use crate::drive::state::{Cx, Drive};
use crate::drive::tree::{DriveNode, locate};

/// The bits of a mode that travel. Set-user-id and its like do not.
const PERMISSIONS: u32 = 0o777;

/// Unix permissions as a decimal number: 420 is `rw-r--r--`. Devices apply them; they grant nothing in the drive.
#[data]
#[derive(Copy)]
#[serde(try_from = "u32", into = "u32")]
#[schemars(inline, extend("minimum" = 0, "maximum" = PERMISSIONS))]
pub struct FileMode(u32);

/// The number is no mode.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct NoFileMode;

/// Sets modes and times without a new revision: all of them or none. A repeat changes nothing.
#[data]
pub struct SetDriveAttributes {
    /// A shared folder or file, if it is not about one's own drive.
    pub share: Option<ShareKey>,
    /// At most 100.
    pub entries: Vec<EntryAttributes>,
}

/// New attributes of a file or folder. Those that are not given stay.
#[data]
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

impl Handle<SetDriveAttributes> for Drive {
    fn handle(&mut self, set: SetDriveAttributes, cx: &mut Cx<'_>) -> Result<(), DriveError> {
        check_batch(set.entries.len(), COMMITTED_MAX)?;
        let scope = DriveScope::open(set.share, Role::Editor, cx)?;
        for EntryAttributes { entry, base, mode, modified_at } in set.entries {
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
