//! Shared types of the drive: ids, limits, replies and refusals.

use std::time::Duration;

use base::accounts::api::UserId;
use entity::builtin::prelude::*;

use crate::drive::old_layouts::DriveEntryV1;

/// Names the drive of an account. Lives where the account lives.
#[data(json)]
#[derive(Copy, Ord, PartialOrd)]
pub struct DriveId(pub UserId);

/// Names a file or folder, wherever it is moved.
#[data(json)]
#[derive(Copy, Ord, PartialOrd)]
#[schemars(inline)]
pub struct EntryId(pub Id);

/// Names a revision of a file. Later ones have larger ids.
#[data(json)]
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
#[data(json, version = 2, previous = DriveEntryV1)]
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
#[data(json)]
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
    #[json]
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
