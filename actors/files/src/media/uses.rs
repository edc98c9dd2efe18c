//! Library entity: the posts and messages that show each file. The access rule for files asks these for their readers.

use base::accounts::api::UserId;
use entity::{Answer, Context, Entity, Handle, Id, Never, Table, data};

use crate::media::api::{FileId, FindFileError, LibraryId};
use crate::media::library::{Cx, Files, Library};

/// Most uses of one file that are kept; the oldest are forgotten. Bounds the questions of one download.
pub const USES_MAX: usize = 500;

/// The uses of files. A file without a row is older than this table, and no use of it was found.
pub enum Uses {}

impl Table for Uses {
    const NAME: &'static str = "uses";
    const TAG: u8 = 2;
    type Key = FileId;
    type Row = FileUses;
}

/// A post or a message of the owner that shows a file.
#[data]
#[derive(Copy)]
pub enum FileUse {
    /// The post with this id.
    Post(Id),
    /// A chat message.
    Message {
        /// Its conversation.
        conversation: Id,
        /// Its number there.
        seq: u64,
    },
}

/// The known uses of a file.
#[data]
pub enum FileUses {
    /// It was uploaded before uses were recorded, and none is known.
    Untracked,
    /// It was never attached.
    Unattached,
    /// It was attached, and these show it now: at most [`USES_MAX`], the oldest first.
    Attached(Vec<FileUse>),
    /// As `Attached`, but it was uploaded before uses were recorded: some are missing until the backfill is complete.
    Backfilled(Vec<FileUse>),
}

/// The audience of a file that the caller may fetch.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum FileAudience {
    /// Everyone: a public post or a profile shows it.
    Public,
    /// As `Public`, for a file that was uploaded before uses were recorded.
    PublicBackfilled,
    /// Everyone who has its address: the backfill of its uses is not complete.
    Untracked,
    /// Its owner, and the readers of a post or message that shows it.
    Readers,
}

/// Records a use of files. A repeat changes nothing.
#[data]
pub struct AttachFiles {
    /// The files of one post or message.
    pub files: Vec<FileId>,
    /// What shows them.
    pub by: FileUse,
}

/// Removes a use of files. The files stay in the library. A repeat changes nothing.
#[data]
pub struct DetachFiles {
    /// The files of one post or message.
    pub files: Vec<FileId>,
    /// What showed them.
    pub by: FileUse,
}

/// Asks for the uses of a file. Refuses a file that is taken down.
#[data]
#[derive(Copy)]
pub struct ReadUses {
    /// Which one.
    pub file: FileId,
}

/// Tells the library of `owner` that a new post or message shows `files`.
pub fn attach_files<E: Entity>(
    owner: UserId,
    files: Vec<FileId>,
    by: FileUse,
    cx: &mut Context<'_, E>,
) {
    if !files.is_empty() {
        cx.send(&LibraryId(owner), &AttachFiles { files, by });
    }
}

/// Tells the library of `owner` that a post or message with `files` was deleted.
pub fn detach_files<E: Entity>(
    owner: UserId,
    files: Vec<FileId>,
    by: FileUse,
    cx: &mut Context<'_, E>,
) {
    if !files.is_empty() {
        cx.send(&LibraryId(owner), &DetachFiles { files, by });
    }
}

/// Changes the uses of those `files` that still exist.
pub(super) fn update(files: &[FileId], change: impl Fn(&mut Vec<FileUse>), cx: &mut Cx<'_>) {
    for file in files {
        let before = cx.get::<Uses>(file);
        let (mut uses, row): (_, fn(_) -> _) = match before.clone() {
            None if cx.get::<Files>(file).is_none() => continue,
            None | Some(FileUses::Untracked) => (Vec::new(), FileUses::Backfilled),
            Some(FileUses::Backfilled(uses)) => (uses, FileUses::Backfilled),
            Some(FileUses::Unattached) => (Vec::new(), FileUses::Attached),
            Some(FileUses::Attached(uses)) => (uses, FileUses::Attached),
        };
        change(&mut uses);
        uses.drain(..uses.len().saturating_sub(USES_MAX));
        let after = row(uses);
        if before.as_ref() != Some(&after) {
            cx.put::<Uses>(file, &after);
        }
    }
}

impl Handle<AttachFiles> for Library {
    fn handle(&mut self, attach: AttachFiles, cx: &mut Cx<'_>) -> Result<(), Never> {
        let add = |uses: &mut Vec<FileUse>| {
            if !uses.contains(&attach.by) {
                uses.push(attach.by);
            }
        };
        update(&attach.files, add, cx);
        Ok(())
    }
}

impl Handle<DetachFiles> for Library {
    fn handle(&mut self, detach: DetachFiles, cx: &mut Cx<'_>) -> Result<(), Never> {
        update(&detach.files, |uses| uses.retain(|it| *it != detach.by), cx);
        Ok(())
    }
}

impl Answer<ReadUses> for Library {
    fn answer(&self, asked: ReadUses, cx: &Cx<'_>) -> Result<FileUses, FindFileError> {
        let stored = cx.get::<Files>(&asked.file).ok_or(FindFileError::Unknown)?;
        if stored.is_taken_down() {
            return Err(FindFileError::Refused);
        }
        Ok(cx.get::<Uses>(&asked.file).unwrap_or(FileUses::Untracked))
    }
}
