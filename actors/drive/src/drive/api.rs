//! Contract of the drive: commands, queries, and limits. Each of them is declared beside its handler.

use std::time::Duration;

use base::accounts::api::UserId;
use entity::{Id, Time, contract, data, refusals};

pub use crate::drive::access::{Role, open_drive};
pub use crate::drive::blocks::{
    AddDriveLists, CheckedBlocks, ContentBlock, ContentBlocks, DiscardUnused, FindMissingBlocks,
    ListContentBlocks, LocateContent, Located, NoteBlocks, NoteScanned, Piece, ScanVerdict,
    SweepBlocks, hold_blocks,
};
pub use crate::drive::changes::{
    ChangeCursor, ChangeLog, CheckDriveHistory, DriveChange, DriveChanges, DriveHistory,
    ListDriveChanges, NoChangeCursor, Touch,
};
pub use crate::drive::content::{
    BLOCK_BYTES_MAX, BLOCK_BYTES_MIN, BlockHash, BlockHasher, LIST_HASHES_MAX, NoBlockHash,
    block_length, content_of,
};
use crate::drive::old_layouts::DriveEntryV1;
pub use crate::drive::old_layouts::TouchV1;
pub use crate::drive::path::{
    DEPTH_MAX, DrivePath, NAME_CHARS_MAX, NoDrivePath, PATH_BYTES_MAX, fold,
};
pub use crate::drive::revisions::{
    DriveRevisions, FindRevision, ListDriveRevisions, RestoreDriveRevision, ThinRevisions,
};
pub use crate::drive::searchable::{
    FindEntry, FoundEntry, LabelEntries, LabelShares, ReadableShares, ShareIds,
};
pub use crate::drive::sharing::{
    AddLink, DeleteDriveLink, DeleteDrivePin, DriveLink, DriveLinks, DriveMember, DriveMembers,
    DrivePin, DrivePins, ForgetMember, LinkSecrets, ListDriveLinks, ListDriveMembers,
    ListDrivePins, NoShareKey, NoteShare, PageShares, PinDriveFiles, ReadLinkSecrets, ReadShare,
    ShareDriveFolder, ShareKey, SharePage, SharedFolder, UnshareDriveFolder,
};
pub use crate::drive::trash::{
    DeleteDriveEntry, EmptyDriveTrash, ExpireTrash, ListDriveTrash, Purge, PurgeDriveTrash,
    RestoreDriveTrash, TrashItem, TrashPage,
};
pub use crate::drive::tree::{
    CloseDrive, CommitDriveFiles, Committed, CommittedFile, CreateDriveFolder, DriveEntries,
    EntryAttributes, EntryPage, FileMode, ListDriveEntries, MoveDriveEntry, NewFile, NoFileMode,
    PageEntries, PutFile, ReadDriveEntry, SetDriveAttributes,
};
pub use crate::drive::webdav::{
    Change, ChangeGuarded, Changed, DESCRIBED_MAX, DeleteGuarded, EntryProperties, Expected,
    ExpireLocks, FoundProperties, Inspect, Inspected, Lock, LockPath, Property, ReadProperties,
    RefreshLock, Unlock,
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

refusals! {
    /// Why a drive refuses. Nearly every request resolves a share and a path, so all have these in common.
    pub DriveError {
        ShareUnknown => 404 "drive_share_unknown" "There is no such shared folder or link.",
        LinkExpired => 410 "drive_link_expired" "The link has expired; ask for a new one.",
        LinkPassword => 403 "drive_link_password" "The link needs its password, or that is wrong.",
        Role => 403 "drive_role" "Your role does not allow this; ask the owner.",
        Unknown => 404 "drive_path_unknown" "There is nothing at this path.",
        Root => 403 "drive_root" "The root cannot be changed or shared; name something in it.",
        Exists => 409 "drive_path_taken" "There is something at this path already; letter case makes no difference.",
        LetterCase => 409 "drive_letter_case" "A name of the path is stored in another letter case; spell it so, or rename it first.",
        NotFolder => 409 "drive_not_folder" "The path needs a folder where there is a file, or nothing.",
        NotFile => 409 "drive_not_file" "The path names a folder; name a file.",
        IntoItself => 409 "drive_into_itself" "Source and destination must not contain each other.",
        PathSize => 422 "drive_path_size" "A path would have more than {PATH_BYTES_MAX} bytes or {DEPTH_MAX} names.",
        Changed => 412 "drive_changed" "It has changed since you read it; read it again.",
        Locked => 423 "drive_locked" "Another program has locked it; try again later.",
        RevisionUnknown => 404 "drive_revision_unknown" "The file has no such revision.",
        TrashUnknown => 404 "drive_trash_unknown" "There is no such item in the trash.",
        CursorExpired => 410 "drive_cursor_expired" "The changes since this cursor are not kept; list the folder again.",
        BlocksMissing => 409 "drive_blocks_missing" "The drive lacks some of the content; send the missing blocks and lists.",
        BlocksLate => 503 "drive_blocks_late" "The drive has not taken the blocks in time; send them again.",
        Limit => 422 "invalid_input" "A page has 1 to {LISTED_MAX} items.",
        List => 422 "drive_list" "A list has 1 to {LIST_HASHES_MAX} hashes, all but the last of {BLOCK_BYTES_MIN} bytes or more, and {FILE_BYTES_MAX} bytes at most.",
        Batch { most: u64 } => 422 "drive_batch_size" "There are too many items; send at most {most} at once.",
        Member => 422 "drive_member" "A member is a viewer or an editor, and not the owner; a folder has at most {MEMBERS_MAX}.",
        LinksFull => 409 "drive_links_full" "A file or folder has at most {LINKS_MAX} links; delete one.",
        Expiry => 422 "drive_link_expiry" "The link would have expired already; give a time in the future.",
        LockUnknown => 409 "drive_lock_unknown" "The path has no lock with this token.",
        Full => 507 "drive_webdav_full" "A drive has at most {LOCKS_MAX} locks, {MEMBER_LOCKS_MAX} of them of members, and an entry {PROPERTIES_BYTES_MAX} bytes of properties.",
        NotFinalized => 409 "cluster_not_finalized" "Pins work once the upgrade of the cluster is finalized with `roost finalize`.",
    }
}
