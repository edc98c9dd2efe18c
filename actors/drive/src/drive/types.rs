//! Ids, limits, entries, share keys and refusals of the drive.

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use base::accounts::api::UserId;
use base::text::text;
use entity::builtin::prelude::*;

use crate::drive::content::{BLOCK_BYTES_MIN, BlockHash, LIST_HASHES_MAX};
use crate::drive::old_layouts::DriveEntryV1;
use crate::drive::path::{DEPTH_MAX, DrivePath, PATH_BYTES_MAX};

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

/// Most entries that one command of a walk takes. Each may be a folder, which needs a wake-up.
pub(super) const STEP_ENTRIES: usize = 50;

/// Bytes of paths after which a page ends early, so that it fits into an answer.
pub(super) const PAGE_PATH_BYTES: usize = 300_000;

/// Validates the page size that a client requests.
pub(super) fn page_size(limit: Option<u16>) -> Result<usize, DriveError> {
    let size = limit.map_or(LISTED_MAX, usize::from);
    (1..=LISTED_MAX).contains(&size).then_some(size).ok_or(DriveError::Limit)
}

pub(super) fn check_batch(count: usize, most: usize) -> Result<(), DriveError> {
    if count > most { Err(DriveError::Batch { most: most as u64 }) } else { Ok(()) }
}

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

/// What a caller may do. Each role has the rights of those before it.
#[data(json)]
#[derive(Copy, Ord, PartialOrd)]
pub enum Role {
    /// Has a link: lists and downloads what is there now.
    Visitor,
    /// Also sees the changes and revisions since it was shared.
    Viewer,
    /// Also writes, moves and deletes, within the quota of the owner.
    Editor,
    /// Also shares, and has the trash.
    Owner,
}

/// A deleted file, or a deleted folder with all that was in it.
#[data(json)]
pub struct TrashItem {
    /// Names it in the trash.
    pub item: Id,
    /// The file or folder.
    pub entry: EntryId,
    /// Where it was.
    pub path: DrivePath,
    /// The size of a file, in bytes; none for a folder.
    pub size: Option<u64>,
    /// When it was deleted. It goes for good 30 days later.
    pub deleted_at: Time,
}

/// What a virus scanner has found.
#[data(json)]
#[derive(Copy)]
pub enum ScanVerdict {
    /// Nothing.
    Clean,
    /// A virus.
    Infected,
    /// It does not take content of this size.
    TooLarge,
}

/// The properties of an entry.
#[data]
pub struct EntryProperties {
    pub entry: EntryId,
    /// At most 4,096 bytes together.
    pub properties: Vec<DeadProperty>,
}

/// A dead property of `WebDAV`.
#[data(json)]
pub struct DeadProperty {
    /// The XML namespace of its name. Counts towards [`PROPERTIES_BYTES_MAX`].
    pub namespace: String,
    /// Counts towards [`PROPERTIES_BYTES_MAX`].
    pub name: String,
    /// Its whole element; none to remove it. Counts towards [`PROPERTIES_BYTES_MAX`].
    pub xml: Option<String>,
}

#[data]
pub struct DavLock {
    /// Its holder sends this with each change. It counts only from the account that took the lock.
    pub token: Id,
    pub user: UserId,
    pub path: DrivePath,
    /// Whether all that is below is locked too.
    pub is_deep: bool,
    /// Whether others may take shared locks beside it.
    pub is_shared: bool,
    /// The client's description of itself, as XML: at most 1,024 bytes.
    pub owner: String,
    pub until: Time,
}

/// Extent of a change at a path, which decides the locks that it conflicts with.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum LockConflictScope {
    /// The content or properties of the entry.
    Content,
    /// Also the list of its folder, and all that is below it.
    Name,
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

/// The bits of a mode that travel. Set-user-id and its like do not.
const PERMISSIONS: u32 = 0o777;

/// Unix permissions as a decimal number: 420 is `rw-r--r--`. Devices apply them; they grant nothing in the drive.
#[data(json)]
#[derive(Copy)]
#[serde(try_from = "u32", into = "u32")]
#[schemars(inline, extend("minimum" = 0, "maximum" = PERMISSIONS))]
pub struct FileMode(u32);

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

/// The number is no mode.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct NoFileMode;

impl fmt::Display for NoFileMode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "expected permissions as a decimal number from 0 to {PERMISSIONS}")
    }
}

impl std::error::Error for NoFileMode {}

/// Leads into the drive of another account: to a folder that is shared with the caller, or to what a link shows. Paths
/// then begin there.
#[data(json, secret)]
#[derive(Copy)]
#[serde(try_from = "String", into = "String")]
#[schemars(inline, extend(
    "pattern" = "^[0-7][0-9a-hjkmnp-tv-z]{25}(\\.[0-7][0-9a-hjkmnp-tv-z]{25}){1,3}$",
    "examples" = ["0000000000000g000000000001.0000000000000g000000000002"],
))]
pub struct ShareKey {
    /// Whose drive.
    pub owner: UserId,
    /// What is shared.
    pub entry: EntryId,
    /// The secret of a link.
    pub link: Option<Id>,
    /// The secret that the password of the link yields.
    pub proof: Option<Id>,
}

impl ShareKey {
    /// The key of a folder for its members.
    pub fn of(owner: UserId, entry: EntryId) -> Self {
        Self { owner, entry, link: None, proof: None }
    }
}

impl FromStr for ShareKey {
    type Err = NoShareKey;

    fn from_str(text: &str) -> Result<Self, NoShareKey> {
        let ids: Option<Vec<Id>> = text.splitn(4, '.').map(|it| it.parse().ok()).collect();
        let Some([owner, entry, secrets @ ..]) = ids.as_deref() else { return Err(NoShareKey) };
        let (link, proof) = (secrets.first().copied(), secrets.get(1).copied());
        Ok(Self { owner: UserId(*owner), entry: EntryId(*entry), link, proof })
    }
}

impl fmt::Display for ShareKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.owner, self.entry)?;
        self.link.iter().chain(&self.proof).try_for_each(|it| write!(f, ".{it}"))
    }
}

text!(ShareKey);

/// The text is no key.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct NoShareKey;

impl fmt::Display for NoShareKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "expected the `share` of a shared folder or of a link")
    }
}

impl std::error::Error for NoShareKey {}
