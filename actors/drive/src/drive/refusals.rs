//! Refusals of the drive.

use entity::refusals;

use crate::drive::api::{
    BLOCK_BYTES_MIN, DEPTH_MAX, FILE_BYTES_MAX, LINKS_MAX, LIST_HASHES_MAX, LISTED_MAX, LOCKS_MAX,
    MEMBER_LOCKS_MAX, MEMBERS_MAX, PATH_BYTES_MAX, PROPERTIES_BYTES_MAX,
};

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
