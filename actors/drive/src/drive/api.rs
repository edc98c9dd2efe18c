//! Contract of the drive: commands, queries, and limits. Each of them is declared beside its handler.

use std::time::Duration;

use base::accounts::api::UserId;
use entity::{Id, Time, contract, data};

pub use crate::drive::access::{Role, open_drive};
pub use crate::drive::attributes::{EntryAttributes, FileMode, NoFileMode, SetDriveAttributes};
pub use crate::drive::blocks::{
    AddDriveLists, CheckedBlocks, DiscardUnused, FindMissingBlocks, NoteBlocks, NoteScanned,
    ScanVerdict, SweepBlocks, hold_blocks,
};
pub use crate::drive::changes::{ChangeLog, DriveChange, DriveChanges, ListDriveChanges, Touch};
pub use crate::drive::closing::CloseDrive;
pub use crate::drive::content::{
    BLOCK_BYTES_MAX, BLOCK_BYTES_MIN, BlockHash, BlockHasher, LIST_HASHES_MAX, NoBlockHash,
    block_length, content_of,
};
pub use crate::drive::guarded::{
    Change, ChangeGuarded, Changed, DESCRIBED_MAX, DeleteGuarded, EntryProperties, Expected,
    FoundProperties, Inspect, Inspected, Property, ReadProperties,
};
pub use crate::drive::history::{ChangeCursor, CheckDriveHistory, DriveHistory, NoChangeCursor};
pub use crate::drive::links::{
    AddLink, DeleteDriveLink, DriveLink, DriveLinks, LinkSecrets, ListDriveLinks, ReadLinkSecrets,
};
pub use crate::drive::listing::{
    DriveEntries, EntryPage, ListDriveEntries, PageEntries, ReadDriveEntry,
};
pub use crate::drive::locks::{ExpireLocks, Lock, LockPath, RefreshLock, Unlock};
use crate::drive::old_layouts::DriveEntryV1;
pub use crate::drive::old_layouts::TouchV1;
pub use crate::drive::path::{
    DEPTH_MAX, DrivePath, NAME_CHARS_MAX, NoDrivePath, PATH_BYTES_MAX, fold,
};
pub use crate::drive::pins::{DeleteDrivePin, DrivePin, DrivePins, ListDrivePins, PinDriveFiles};
pub use crate::drive::ranges::{
    ContentBlock, ContentBlocks, ListContentBlocks, LocateContent, Located, Piece,
};
pub use crate::drive::refusals::DriveError;
pub use crate::drive::revisions::{
    DriveRevisions, FindRevision, ListDriveRevisions, RestoreDriveRevision, ThinRevisions,
};
pub use crate::drive::searchable::{
    FindEntry, FoundEntry, LabelEntries, LabelShares, ReadableShares, ShareIds,
};
pub use crate::drive::share_key::{NoShareKey, ShareKey};
pub use crate::drive::sharing::{
    DriveMember, DriveMembers, ForgetMember, ListDriveMembers, NoteShare, PageShares, ReadShare,
    ShareDriveFolder, SharePage, SharedFolder, UnshareDriveFolder,
};
pub use crate::drive::trash::{
    DeleteDriveEntry, EmptyDriveTrash, ExpireTrash, ListDriveTrash, Purge, PurgeDriveTrash,
    RestoreDriveTrash, TrashItem, TrashPage,
};
pub use crate::drive::writing::{
    CommitDriveFiles, Committed, CommittedFile, CreateDriveFolder, MoveDriveEntry, NewFile, PutFile,
};

contract! {
    /// The family of drives, one per account.
    pub Drives(DriveId) "drive.drive" {
        commands {
            1: NoteBlocks -> (),
            2: AddDriveLists -> () | DriveError,
            3: CommitDriveFiles -> Committed | DriveError,
            4: PutFile -> DriveEntry | DriveError,
            5: CreateDriveFolder -> DriveEntry | DriveError,
            6: MoveDriveEntry -> DriveEntry | DriveError,
            7: RestoreDriveRevision -> DriveEntry | DriveError,
            #[frees_space]
            8: DeleteDriveEntry -> () | DriveError,
            9: RestoreDriveTrash -> DriveEntry | DriveError,
            #[frees_space]
            10: PurgeDriveTrash -> (),
            #[frees_space]
            11: EmptyDriveTrash -> (),
            #[frees_space]
            12: ExpireTrash -> (),
            #[frees_space]
            13: Purge -> (),
            #[frees_space]
            14: ThinRevisions -> (),
            #[frees_space]
            15: SweepBlocks -> (),
            #[frees_space]
            16: DiscardUnused -> (),
            17: NoteScanned -> (),
            18: ShareDriveFolder -> () | DriveError,
            #[frees_space]
            19: UnshareDriveFolder -> () | DriveError,
            #[frees_space]
            20: ForgetMember -> (),
            21: NoteShare -> (),
            22: AddLink -> DriveLink | DriveError,
            #[frees_space]
            23: DeleteDriveLink -> (),
            24: ChangeGuarded -> Changed | DriveError,
            25: LockPath -> Lock | DriveError,
            26: RefreshLock -> Lock | DriveError,
            #[frees_space]
            27: Unlock -> () | DriveError,
            #[frees_space]
            28: ExpireLocks -> (),
            #[frees_space]
            29: CloseDrive -> (),
            30: SetDriveAttributes -> () | DriveError,
            31: LabelEntries -> (),
            32: LabelShares -> (),
            #[frees_space]
            33: DeleteGuarded -> Changed | DriveError,
            34: PinDriveFiles -> () | DriveError,
            35: DeleteDrivePin -> () | DriveError,
        }
        queries {
            1: ReadDriveEntry -> DriveEntry | DriveError,
            2: ListDriveEntries -> DriveEntries | DriveError,
            3: ListDriveChanges -> DriveChanges | DriveError,
            4: ListDriveRevisions -> DriveRevisions | DriveError,
            5: FindRevision -> DriveEntry | DriveError,
            6: ListDriveTrash -> TrashPage,
            7: FindMissingBlocks -> CheckedBlocks | DriveError,
            8: ListContentBlocks -> ContentBlocks | DriveError,
            9: LocateContent -> Located | DriveError,
            10: ListDriveMembers -> DriveMembers | DriveError,
            11: PageShares -> SharePage,
            12: ReadShare -> SharedFolder | DriveError,
            13: ListDriveLinks -> DriveLinks | DriveError,
            14: ReadLinkSecrets -> LinkSecrets | DriveError,
            15: Inspect -> Inspected | DriveError,
            16: ReadProperties -> FoundProperties | DriveError,
            17: FindEntry -> FoundEntry | DriveError,
            18: PageEntries -> EntryPage,
            19: CheckDriveHistory -> DriveHistory | DriveError,
            20: ReadableShares -> ShareIds,
            21: ListDrivePins -> DrivePins | DriveError,
        }
    }
}

/// Names the drive of an account. Lives where the account lives.
#[data]
#[derive(Copy, Ord, PartialOrd)]
pub struct DriveId(pub UserId);

/// Names a file or folder, wherever it is moved.
#[data]
#[derive(Copy, Ord, PartialOrd)]
#[schemars(inline)]
pub struct EntryId(pub Id);

/// Names a revision of a file. Later ones have larger ids.
#[data]
#[derive(Copy, Ord, PartialOrd)]
#[schemars(inline)]
pub struct RevisionId(pub Id);

entity::key! { DriveId(UserId) EntryId(Id) RevisionId(Id) }

/// Largest file, in bytes: 1 TiB.
pub const FILE_BYTES_MAX: u64 = 1 << 40;

/// Most files of one commit.
pub const COMMITTED_MAX: usize = 100;

/// Most hashes in one request. As JSON they fit into a body of the default size.
pub const HASHES_MAX: usize = 900;

/// Most entries, changes or blocks in one page.
pub const LISTED_MAX: usize = 1_000;

/// Most changes that are kept. A device that has missed more lists its folder again.
pub const CHANGES_MAX: u64 = 100_000;

/// Most changes before those whose cursors are still recognized. Each takes 8 bytes.
pub const MARKS_MAX: u64 = 2_000_000;

/// Most revisions of a file.
pub const REVISIONS_MAX: usize = 100;

/// For how long every revision is kept after it was replaced.
pub const REVISIONS_KEPT: Duration = Duration::from_hours(7 * 24);

/// For how long the last revision of each day is kept after it was replaced, and what is in the trash.
pub const HISTORY_KEPT: Duration = Duration::from_hours(30 * 24);

/// For how long blocks are kept that no file uses yet: the time that an upload may take.
pub const UNUSED_KEPT: Duration = Duration::from_hours(48);

/// Most members of a shared file or folder.
pub const MEMBERS_MAX: usize = 100;

/// Most links to one file or folder.
pub const LINKS_MAX: usize = 100;

/// Most locks of a drive. While there are any, each write reads them all.
pub const LOCKS_MAX: usize = 150;

/// Most locks of a drive that members hold, so that its owner can always take some.
pub const MEMBER_LOCKS_MAX: usize = 100;

/// Longest description of the owner of a lock, in bytes.
pub const LOCK_OWNER_BYTES_MAX: usize = 1_024;

/// Longest time of a lock without a refresh: a client that has crashed blocks others for no longer.
pub const LOCK_TTL_MAX: Duration = Duration::from_hours(1);

/// Most bytes of all properties of an entry.
pub const PROPERTIES_BYTES_MAX: usize = 4_096;

/// A file or folder.
#[data(version = 2, previous = DriveEntryV1)]
pub struct DriveEntry {
    /// Which one.
    pub entry: EntryId,
    /// Where it is, from the root of the drive or share.
    pub path: DrivePath,
    /// Its name as it was given, at most 255 characters.
    pub name: String,
    /// The current revision of a file; none for a folder.
    pub file: Option<Revision>,
    /// When it was created.
    pub created_at: Time,
    /// Whether it has members or links. Only its owner is told.
    pub is_shared: bool,
    /// Its permissions on devices, if a client has set them.
    pub mode: Option<FileMode>,
}

/// What a file held from some time on.
#[data]
#[derive(Copy)]
pub struct Revision {
    /// Which one.
    pub revision: RevisionId,
    /// Its content.
    pub content: BlockHash,
    /// How long it is, in bytes.
    pub size: u64,
    /// When the content was changed, as its client says. Nothing depends on it.
    pub modified_at: Time,
    /// When it was stored.
    pub created_at: Time,
    /// Who stored it.
    pub author: UserId,
}
