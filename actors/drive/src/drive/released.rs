//! Layouts of release 3, and the way from each to the one of today.

use base::accounts::api::UserId;
use entity::export::schemars::JsonSchema;
use entity::export::serde::{Deserialize, Serialize};
use entity::{Command, Data, DataError, Offset, Operating, Release, Stop, Time, Upgrade, data};

use crate::drive::api::{
    BlockHash, ChangeCursor, CommitDriveFiles, Committed, CommittedFile, CreateDriveFolder,
    DriveChange, DriveChanges, DriveEntries, DriveEntry, DriveError, DriveId, DrivePath, Drives,
    EntryId, EntryPage, FileMode, FoundEntry, Inspected, Lock, MoveDriveEntry, NewFile, PutFile,
    Revision, RevisionId, Role, ShareKey, SharedFolder, Touch,
};
use crate::drive::state::{Cx, Entry, Renamed};

/// Whether every node reads modes, marks and labels.
pub(super) fn is_finalized(cx: &Cx<'_>) -> bool {
    cx.release() >= Entry::RELEASE
}

/// Refuses a mode that would not be stored.
pub(super) fn check_mode(
    mode: Option<FileMode>,
    cx: &Cx<'_>,
) -> Result<Option<FileMode>, DriveError> {
    (mode.is_none() || is_finalized(cx)).then_some(mode).ok_or(DriveError::NotFinalized)
}

/// Sends a command to a drive whose leader may be a node of release 3.
///
/// # Errors
///
/// The refusal of the command, or [`DriveError::NotFinalized`] if it asks for what that leader does not know.
pub fn call_drive<C: Command<Kind = Drives>>(
    drive: DriveId,
    command: &C,
    cx: &mut Operating<'_>,
) -> Result<C::Reply, Stop> {
    let outcome = cx.if_supported(|cx| cx.call(&drive, &Compatible(command.clone())))?;
    Ok(outcome.ok_or(DriveError::NotFinalized)??)
}

/// A command that is sent in its earlier layout if that loses nothing.
#[derive(Clone, Debug, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
#[serde(crate = "entity::export::serde")]
#[schemars(crate = "entity::export::schemars")]
struct Compatible<C>(C);

impl<C: Command> Command for Compatible<C> {
    type Kind = C::Kind;
    const TAG: u16 = C::TAG;
    type Reply = C::Reply;
    type Error = C::Error;
}

impl<C: Data> Data for Compatible<C> {
    const VERSION: u16 = C::VERSION;
    const RELEASE: Release = Release(u16::MAX);
    type Previous = C::Previous;

    fn write(&self, to: &mut Vec<u8>) {
        self.0.write(to);
    }

    fn read(bytes: &[u8]) -> Result<Self, DataError> {
        C::read(bytes).map(Self)
    }

    fn up(before: C::Previous) -> Self {
        Self(C::up(before))
    }

    fn down(&self) -> Option<C::Previous> {
        self.0.down().filter(|it| C::up(it.clone()) == self.0)
    }
}

/// Converts a field between two of its layouts.
trait Convert<T> {
    fn convert(self) -> T;
}

impl<T: Convert<U>, U> Convert<Option<U>> for Option<T> {
    fn convert(self) -> Option<U> {
        self.map(T::convert)
    }
}

impl<T: Convert<U>, U> Convert<Vec<U>> for Vec<T> {
    fn convert(self) -> Vec<U> {
        self.into_iter().map(T::convert).collect()
    }
}

/// Declares the earlier layouts of structs: their fields, and then the values of those that were added.
macro_rules! earlier {
    ($($public:vis struct $old:ident for $new:ident {
        $($field:ident: $type:ty $(=> $convert:ident)?),+ $(; $added:ident = $value:expr)*
    })+) => { $(
        #[doc = concat!("`", stringify!($new), "` in release 3.")]
        #[data]
        $public struct $old { $($field: $type),+ }

        impl Convert<$new> for $old {
            fn convert(self) -> $new {
                let Self { $($field),+ } = self;
                $($(let $field = $field.$convert();)?)+
                $new { $($field,)+ $($added: $value),* }
            }
        }

        impl Convert<$old> for $new {
            fn convert(self) -> $old {
                $old { $($field: self.$field$(.$convert())?),+ }
            }
        }

        impl Upgrade<$old> for $new {
            fn up(before: $old) -> Self {
                before.convert()
            }

            fn down(&self) -> $old {
                self.clone().convert()
            }
        }
    )+ };
}

earlier! {
    pub struct CommitDriveFilesV1 for CommitDriveFiles { files: Vec<NewFileV1> => convert }
    pub struct CommittedV1 for Committed { files: Vec<CommittedFile>; changes = None }
    pub struct CreateDriveFolderV1 for CreateDriveFolder {
        share: Option<ShareKey>, path: DrivePath; mode = None; folder = None
    }
    struct DriveChangeV1 for DriveChange { path: DrivePath, entry: Option<DriveEntryV1> => convert, is_tree: bool }
    pub struct DriveChangesV1 for DriveChanges {
        changes: Vec<DriveChangeV1> => convert, next: ChangeCursor, has_more: bool; latest = None
    }
    pub struct DriveEntriesV1 for DriveEntries {
        entries: Vec<DriveEntryV1> => convert, next: Option<DrivePath>, role: Role, changes: Option<ChangeCursor>
    }
    pub struct DriveEntryV1 for DriveEntry {
        entry: EntryId, path: DrivePath, name: String, file: Option<Revision>, created_at: Time, is_shared: bool;
        mode = None
    }
    pub(super) struct EntryV1 for Entry {
        parent: Option<EntryId>, name: String, file: Option<Revision>, placed: Offset, below_names: u64,
        below_bytes: u64, is_shared: bool, has_properties: bool, renamed: Option<Renamed>;
        mode = None; shares = Vec::new()
    }
    pub struct EntryPageV1 for EntryPage { entries: Vec<DriveEntryV1> => convert, next: Option<EntryId> }
    pub struct InspectedV1 for Inspected { role: Role, entry: Option<DriveEntryV1> => convert, locks: Vec<Lock> }
    pub struct MoveDriveEntryV1 for MoveDriveEntry {
        share: Option<ShareKey>, from: DrivePath, to: DrivePath, entry: Option<EntryId>; folder = None
    }
    struct NewFileV1 for NewFile {
        path: DrivePath, content: BlockHash, base: Option<RevisionId>, modified_at: Option<Time>;
        mode = None; folder = None
    }
    pub struct PutFileV1 for PutFile { share: Option<ShareKey>, file: NewFileV1 => convert }
    pub struct SharedFolderV1 for SharedFolder {
        share: ShareKey, owner: UserId, name: String, role: Role; is_file = false
    }
    pub struct TouchV1 for Touch { folder: EntryId, name: String, is_tree: bool, at: Time; mark = at.micros() }
}

impl Upgrade<DriveEntryV1> for FoundEntry {
    fn up(before: DriveEntryV1) -> Self {
        Self { entry: before.convert(), share: None }
    }

    fn down(&self) -> DriveEntryV1 {
        self.entry.clone().convert()
    }
}
