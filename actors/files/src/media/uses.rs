//! Library entity: the posts and messages that show each file. The access rule for files asks these for their readers.

use base::accounts::api::UserId;
use entity::{Answer, Context, Entity, Handle, Id, Never, Release, Table, data};

use crate::media::api::{FileId, FindFileError, LibraryId};
use crate::media::library::{Cx, Files, Library};

/// Most uses of one file that are kept; the oldest are forgotten. Bounds the questions of one download.
pub const USES_MAX: usize = 500;

/// The first release in which all nodes report uses.
const TRACKED_SINCE: Release = Release(3);

/// The uses of files. A file without a row was uploaded before [`TRACKED_SINCE`].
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
    /// It was uploaded before uses were recorded, so any post or message may show it.
    Untracked,
    /// It was never attached.
    Unattached,
    /// It was attached, and these show it now: at most [`USES_MAX`], the oldest first.
    Attached(Vec<FileUse>),
}

/// The audience of a file that the caller may fetch.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum FileAudience {
    /// Everyone: a public post or a profile shows it.
    Public,
    /// Everyone who has its address: it was never attached.
    Unlisted,
    /// Everyone who has its address: its uses are not known.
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
    if !files.is_empty() && is_tracking(cx.release()) {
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
    if !files.is_empty() && is_tracking(cx.release()) {
        cx.send(&LibraryId(owner), &DetachFiles { files, by });
    }
}

/// Begins to record the uses of a new file, unless an older node could attach it without a report.
pub(super) fn track(file: FileId, cx: &mut Cx<'_>) {
    if is_tracking(cx.release()) {
        cx.put::<Uses>(&file, &FileUses::Unattached);
    }
}

fn is_tracking(release: Release) -> bool {
    release >= TRACKED_SINCE
}

impl Handle<AttachFiles> for Library {
    fn handle(&mut self, attach: AttachFiles, cx: &mut Cx<'_>) -> Result<(), Never> {
        for file in attach.files {
            let mut uses = match cx.get::<Uses>(&file) {
                None | Some(FileUses::Untracked) => continue,
                Some(FileUses::Unattached) => Vec::new(),
                Some(FileUses::Attached(uses)) => uses,
            };
            if !uses.contains(&attach.by) {
                uses.push(attach.by);
                uses.drain(..uses.len().saturating_sub(USES_MAX));
                cx.put::<Uses>(&file, &FileUses::Attached(uses));
            }
        }
        Ok(())
    }
}

impl Handle<DetachFiles> for Library {
    fn handle(&mut self, detach: DetachFiles, cx: &mut Cx<'_>) -> Result<(), Never> {
        for file in detach.files {
            if let Some(FileUses::Attached(mut uses)) = cx.get::<Uses>(&file) {
                uses.retain(|it| *it != detach.by);
                cx.put::<Uses>(&file, &FileUses::Attached(uses));
            }
        }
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
