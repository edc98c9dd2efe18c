//! Library entity: the uploaded files of one user, with their uses, retention and take-down.

use std::time::Duration;

use base::accounts::api::UserId;
use base::closing::go_on;
use base::jobs::api::{JobId, NewJob};
use base::page::PageLimit;
use base::text::is_blank;
use entity::builtin::prelude::*;
use entity::search::{Document, DocumentReaders, RelatedRows};

use crate::media::size::{AnySize, FileObject, PictureSize};
use crate::media::types::{
    AddFileError, CONTENT_TYPE_BYTES_MAX, DESCRIPTION_CHARS_MAX, DescribeFileError, FILE_BYTES_MAX,
    FILES_MAX, FileAdded, FileDeleted, FileId, FileList, FileLocation, FileProcessingOutcome,
    FileReady, FileRefused, FileState, FileView, FindFileError, LibraryId, MediaJob, MediaTask,
    NAME_CHARS_MAX, Picture, REASON_BYTES_MAX, UnknownFileError, VideoUploaded, WAITING_MAX,
    cache_tag, queue,
};
use crate::objects::api::{RetainObjects, StorageId};
use crate::purges::api::{OrderPurge, PurgeLogId};
use crate::videos::api::{RetainVideo, VideoId};

/// Most files deleted by one command.
const PAGE: usize = 100;

/// Media type of a file whose type is unknown.
const BYTES: &str = "application/octet-stream";

/// The files of a user.
#[data(json)]
#[derive(Default)]
pub struct MediaLibrary {
    /// How many there are.
    files: u32,
    /// How many of them wait for being processed.
    waiting: u32,
}

tables! {
    1: pub Files "files": FileId => StoredFile;
    /// When each retention of a file ends.
    3: pub Retentions "retentions": (FileId, Id) => Time;
    /// The retained files that their owner has deleted.
    4: pub DeletedFiles "deleted_files": FileId => StoredFile;
    /// The uses of files. A file without a row is older than this table, and no use of it was found.
    2: pub Uses "uses": FileId => FileUses;
}

#[data]
pub struct StoredFile {
    name: String,
    content_type: String,
    bytes: u64,
    pub(super) state: FileState,
    /// Why it is refused, or else that it is taken down.
    pub(super) reason: Option<String>,
    picture: Option<Picture>,
    pub(super) is_video: bool,
    description: Option<String>,
    created_at: Time,
}

pub(super) type Cx<'a> = Context<'a, MediaLibrary>;

#[actor(
    "media.library", key = LibraryId, tables(Files, Uses, Retentions, DeletedFiles),
    handlers(migration)
)]
impl MediaLibrary {
    /// Adds a file whose bytes are stored already. It waits for being processed. A repeat changes nothing.
    #[command(1)]
    fn add_file(
        &mut self,
        cx: &mut Context,
        /// Its id, which nothing else has.
        file: FileId,
        /// At most 255 characters, one of them visible at least.
        name: String,
        /// Its media type, as the client declares it: at most 100 bytes.
        content_type: String,
        bytes: u64,
    ) -> Result<FileView, AddFileError> {
        if let Some(stored) = listed_or_retained(file, cx) {
            return Ok(view(file, stored, cx));
        }
        // An empty file is refused before its upload, where the protocol has none.
        self.check(&name, Some(bytes).filter(|it| *it > 0))?;

        let (reason, picture, description) = Default::default();
        let (state, created_at) = (FileState::Waiting, cx.now());
        let content_type = media_type(&content_type);
        let stored = StoredFile {
            name,
            content_type,
            bytes,
            state,
            reason,
            picture,
            is_video: false,
            description,
            created_at,
        };
        cx.put::<Files>(&file, &stored);
        cx.put::<Uses>(&file, &FileUses::Unattached);
        self.files += 1;
        self.waiting += 1;

        if !probe::mutant!(FileForgotten) {
            enqueue(file, MediaTask::Process, cx);
        }
        cx.publish(&FileAdded { owner: cx.key().0, file });
        Ok(view(file, stored, cx))
    }

    /// Reports what became of a file. Only the first report of a file that waits counts.
    #[command(2)]
    fn note_processed(&mut self, cx: &mut Context, file: FileId, outcome: FileProcessingOutcome) {
        let Some(mut stored) = cx.get::<Files>(&file) else { return };
        if stored.state != FileState::Waiting {
            return;
        }

        stored.is_video = outcome == FileProcessingOutcome::Video;
        (stored.state, stored.reason, stored.picture) = match outcome {
            FileProcessingOutcome::Video => (FileState::Ready, stored.reason, None),
            FileProcessingOutcome::Ready(picture) => (FileState::Ready, stored.reason, picture),
            FileProcessingOutcome::Infected(signature) => {
                (FileState::Infected, Some(cut(signature)), None)
            }
            FileProcessingOutcome::TooLargeToScan => (FileState::TooLargeToScan, None, None),
            FileProcessingOutcome::Unreadable(reason) => {
                (FileState::Unreadable, Some(cut(reason)), None)
            }
        };
        cx.put::<Files>(&file, &stored);
        self.waiting -= 1;

        let owner = cx.key().0;
        if stored.is_video {
            cx.publish(&VideoUploaded { owner, file });
        }
        if stored.state == FileState::Ready {
            cx.publish(&FileReady { owner, file, picture: stored.picture });
        } else {
            cx.publish(&FileRefused { owner, file, state: stored.state });
        }
    }

    /// Sets the text for those who cannot see a file.
    #[command(3, json)]
    fn describe_file(
        &mut self,
        cx: &mut Context,
        /// Which one.
        file: FileId,
        /// The text, at most 1,500 characters. An empty one removes it.
        #[schemars(length(max = DESCRIPTION_CHARS_MAX))]
        description: String,
    ) -> Result<FileView, DescribeFileError> {
        let mut stored = cx.get::<Files>(&file).ok_or(DescribeFileError::Unknown)?;
        let chars = description.chars().count();
        if chars > DESCRIPTION_CHARS_MAX {
            return Err(DescribeFileError::Size { chars: chars as u64 });
        }

        stored.description = (!is_blank(&description)).then(|| description.trim().to_owned());
        cx.put::<Files>(&file, &stored);
        Ok(view(file, stored, cx))
    }

    /// Deletes a file with all sizes. Posts that show it keep an empty place.
    #[command(4, frees_space, json)]
    fn delete_file(
        &mut self,
        cx: &mut Context,
        /// Which one.
        file: FileId,
    ) -> Result<(), UnknownFileError> {
        let stored = cx.get::<Files>(&file).ok_or(UnknownFileError::Unknown)?;
        self.remove(file, &stored, cx);
        if !keep_if_retained(file, &stored, cx) {
            destroy(file, cx);
        }
        Ok(())
    }

    /// Deletes all files, page by page, because the account was deleted. Their bytes go with the storage of the account.
    #[command(5, frees_space)]
    #[derive(Copy)]
    fn delete_all_files(
        &mut self,
        cx: &mut Context,
        /// Whether this is the final pass, which catches uploads that were under way during the first.
        is_last: bool,
    ) {
        let files = cx.scan_all::<Files>(PAGE);
        for (file, stored) in &files {
            self.remove(*file, stored, cx);
            if !keep_if_retained(*file, stored, cx) {
                cx.publish(&FileDeleted { owner: cx.key().0, file: *file });
            }
        }

        go_on(!files.is_empty(), is_last, |is_last| DeleteAllFiles { is_last }, cx);
    }

    /// Checks whether a file could be added, before its bytes are sent.
    #[query(1)]
    fn check_upload(
        &self,
        _: &Context,
        /// At most 255 characters, one of them visible at least.
        name: String,
        /// Its size, if the client declares it.
        bytes: Option<u64>,
    ) -> Result<(), AddFileError> {
        self.check(&name, bytes)
    }

    /// Asks for a file of one's own.
    #[query(2, json)]
    #[derive(Copy)]
    fn read_file(
        &self,
        cx: &Context,
        /// Which one.
        file: FileId,
    ) -> Result<FileView, UnknownFileError> {
        let stored = cx.get::<Files>(&file).ok_or(UnknownFileError::Unknown)?;
        Ok(view(file, stored, cx))
    }

    /// Asks for one's own files, the latest first.
    #[query(3, json)]
    fn list_files(
        &self,
        cx: &Context,
        /// The `next` of the page before; the first page when not given.
        #[serde(default)]
        cursor: Option<FileId>,
        /// Most files wanted: 1 to 100, 20 when not given.
        #[serde(default)]
        limit: PageLimit,
    ) -> FileList {
        let (before, items_max) = (cursor.unwrap_or(FileId::MAX), limit.items());
        let page = Page::of_rows(cx.scan_back::<Files>(&before, items_max + 1), items_max);
        let Page { items: files, next } = page.map(|(file, stored)| view(file, stored, cx));
        FileList { files, next }
    }

    /// Returns which object has the bytes of a file in a size.
    #[query(4)]
    #[derive(Copy)]
    fn locate_file(
        &self,
        cx: &Context,
        file: FileId,
        /// Files that are no pictures have their original only.
        size: AnySize,
        /// Whether the client takes WebP.
        takes_webp: bool,
    ) -> Result<FileLocation, FindFileError> {
        let stored = listed_or_retained(file, cx).ok_or(FindFileError::Unknown)?;
        match stored.state {
            // The access rule gives evidence to moderators only.
            _ if stored.is_taken_down() && !is_retained(file, cx) => {
                return Err(FindFileError::Refused);
            }
            FileState::Ready => {}
            FileState::Waiting => return Err(FindFileError::Waiting),
            FileState::Infected | FileState::TooLargeToScan | FileState::Unreadable => {
                return Err(FindFileError::Refused);
            }
        }
        let StoredFile { name, content_type, picture, .. } = stored;
        let (object, content_type) = match (&picture, size) {
            (Some(picture), AnySize::Named(size)) => {
                let object = FileObject::of_picture(picture, size, takes_webp);
                (object, picture_type(matches!(object, FileObject::Webp(_))))
            }
            (Some(picture), AnySize::Custom(size)) => {
                let source = FileObject::of_picture(picture, size.source(picture), takes_webp);
                (source, picture_type(takes_webp))
            }
            (None, AnySize::Named(PictureSize::Original)) => (FileObject::Upload, content_type),
            (None, _) => return Err(FindFileError::NoPicture),
        };
        Ok(FileLocation { key: object.key(file), content_type, name, picture })
    }

    /// Keeps the bytes of files for a time, even if their owner deletes them. A repeat sets the time anew.
    #[command(11)]
    fn retain_files(
        &mut self,
        cx: &mut Context,
        /// At most as many as a post or message has.
        mut files: Vec<FileId>,
        /// Names the retention. A file may have several.
        retention: Id,
        /// Its duration from now on. Zero ends it.
        seconds: u64,
    ) -> RetainedFiles {
        files.retain(|file| {
            cx.get::<Retentions>(&(*file, retention)).is_some()
                || cx.get::<Files>(file).is_some_and(|it| it.state == FileState::Ready)
        });

        let until = cx.now() + Duration::from_secs(seconds);
        for &file in &files {
            cx.put::<Retentions>(&(file, retention), &until);
            cx.wake_at(until, &ExpireRetention { file, retention });
            announce(file, cx);
        }
        RetainedFiles { files }
    }

    /// Ends a retention whose time is over. The library sends this to itself.
    #[command(12, frees_space)]
    fn expire_retention(&mut self, cx: &mut Context, file: FileId, retention: Id) {
        if cx.get::<Retentions>(&(file, retention)).is_none_or(|until| until > cx.now()) {
            return;
        }

        cx.remove::<Retentions>(&(file, retention));
        announce(file, cx);
        if !is_retained(file, cx) && cx.get::<DeletedFiles>(&file).is_some() {
            cx.remove::<DeletedFiles>(&file);
            destroy(file, cx);
        }
    }

    /// Stops serving a file in all its forms, except as evidence, and refuses to attach it. A repeat changes nothing.
    #[command(6, frees_space)]
    #[derive(Copy)]
    fn take_down_file(&mut self, cx: &mut Context, file: FileId) -> Result<(), UnknownFileError> {
        let mut stored = cx.get::<Files>(&file).ok_or(UnknownFileError::Unknown)?;
        if stored.is_refused() || stored.is_taken_down() {
            return Ok(());
        }

        stored.reason = Some(REASON.to_owned());
        cx.put::<Files>(&file, &stored);
        cx.send(&PurgeLogId::ONLY, &OrderPurge::tag(cache_tag(file)));
        Ok(())
    }

    /// Undoes [`TakeDownFile`]. A repeat changes nothing.
    #[command(7)]
    #[derive(Copy)]
    fn restore_file(&mut self, cx: &mut Context, file: FileId) -> Result<(), UnknownFileError> {
        let mut stored = cx.get::<Files>(&file).ok_or(UnknownFileError::Unknown)?;
        if stored.is_taken_down() {
            stored.reason = None;
            cx.put::<Files>(&file, &stored);
        }
        Ok(())
    }

    /// Reads a file on behalf of a moderator.
    #[query(5)]
    #[derive(Copy)]
    fn inspect_file(&self, cx: &Context, file: FileId) -> Result<InspectedFile, UnknownFileError> {
        let stored = cx.get::<Files>(&file).ok_or(UnknownFileError::Unknown)?;
        let is_taken_down = stored.is_taken_down();
        Ok(InspectedFile { file: view(file, stored, cx), is_taken_down })
    }

    /// Records a use of files. A repeat changes nothing.
    #[command(8)]
    fn attach_files(
        &mut self,
        cx: &mut Context,
        /// At most as many as a post or message has.
        files: Vec<FileId>,
        by: FileUse,
    ) {
        let add = |uses: &mut Vec<FileUse>| {
            if !uses.contains(&by) {
                uses.push(by);
            }
        };
        update(&files, add, cx);
    }

    /// Removes a use of files. The files stay in the library. A repeat changes nothing.
    #[command(9, frees_space)]
    fn detach_files(
        &mut self,
        cx: &mut Context,
        /// At most as many as a post or message has.
        files: Vec<FileId>,
        by: FileUse,
    ) {
        update(&files, |uses| uses.retain(|it| *it != by), cx);
    }

    /// Reads the uses of a file. Refuses a file that is taken down.
    #[query(6)]
    #[derive(Copy)]
    fn read_uses(&self, cx: &Context, file: FileId) -> Result<FileUses, FindFileError> {
        let stored = cx.get::<Files>(&file).ok_or(FindFileError::Unknown)?;
        if stored.is_taken_down() {
            return Err(FindFileError::Refused);
        }
        Ok(cx.get::<Uses>(&file).unwrap_or(FileUses::Untracked))
    }
}

/// Asks which object has the bytes of a file in a size. Its caller has checked access.
#[operation(errors(FindFileError))]
#[derive(Copy)]
async fn find_file(
    cx: &RequestContext,
    /// Whose file it is.
    owner: UserId,
    /// Which one.
    file: FileId,
    /// In which size.
    size: AnySize,
    /// Whether the client takes WebP.
    takes_webp: bool,
) -> Result<FileLocation, Problem> {
    cx.ask(&LibraryId(owner), &LocateFile { file, size, takes_webp }).await
}

impl MediaLibrary {
    fn check(&self, name: &str, bytes: Option<u64>) -> Result<(), AddFileError> {
        let chars = name.chars().count();
        let is_name =
            chars <= NAME_CHARS_MAX && !is_blank(name) && !name.contains(char::is_control);
        match bytes {
            _ if !is_name => Err(AddFileError::Name { chars: chars as u64 }),
            Some(0) => Err(AddFileError::Empty),
            Some(bytes) if bytes > FILE_BYTES_MAX => Err(AddFileError::FileSize { bytes }),
            _ if self.files >= FILES_MAX => Err(AddFileError::TooMany),
            _ if self.waiting >= WAITING_MAX => Err(AddFileError::TooManyWaiting),
            _ => Ok(()),
        }
    }

    fn remove(&mut self, file: FileId, stored: &StoredFile, cx: &mut Cx<'_>) {
        cx.remove::<Files>(&file);
        cx.remove::<Uses>(&file);
        self.files -= 1;
        if stored.state == FileState::Waiting {
            self.waiting -= 1;
        }
    }
}

/// Publishes the deletion of a file, and enqueues the removal of its bytes in all sizes.
fn destroy(file: FileId, cx: &mut Cx<'_>) {
    cx.publish(&FileDeleted { owner: cx.key().0, file });
    enqueue(file, MediaTask::Delete, cx);
}

/// Enqueues a task for a file, after its earlier tasks.
fn enqueue(file: FileId, task: MediaTask, cx: &mut Cx<'_>) {
    let id = match task {
        MediaTask::Process => file.0,
        MediaTask::Delete => cx.id(),
    };
    let job = NewJob::new(JobId(id), &MediaJob { owner: cx.key().0, file, task });
    NewJob { group: Some(file.0.to_string()), ..job }.enqueue(cx, &queue());
}

fn picture_type(is_webp: bool) -> String {
    if is_webp { "image/webp" } else { "image/jpeg" }.to_owned()
}

pub(super) fn view(file: FileId, stored: StoredFile, cx: &Cx<'_>) -> FileView {
    let StoredFile { name, content_type, bytes, .. } = stored;
    let StoredFile { state, reason, picture, is_video, description, created_at, .. } = stored;
    FileView {
        file,
        owner: cx.key().0,
        name,
        content_type,
        bytes,
        state,
        reason,
        picture,
        is_video,
        description,
        created_at,
    }
}

/// A file in the search index. Only its owner finds it; others find the posts and messages that show it.
#[expect(clippy::unnecessary_wraps, reason = "it has the signature of all mappings")]
pub(super) fn document(
    LibraryId(owner): LibraryId,
    _: FileId,
    stored: StoredFile,
    _: &RelatedRows,
) -> Option<Document> {
    Some(Document {
        kind: "file",
        at: stored.created_at,
        author: Some(owner.0),
        audience: Some(vec![DocumentReaders::Account(owner.0)]),
        text: format!("{}\n{}", stored.name, stored.description.unwrap_or_default()),
        ..Document::default()
    })
}

/// The media type that a client has named, without its parameters. An invalid one becomes `BYTES`.
pub fn media_type(declared: &str) -> String {
    let plain = declared.split(';').next().unwrap_or(declared).trim().to_ascii_lowercase();
    let is_token = |it: &str| {
        !it.is_empty()
            && it.bytes().all(|it| it.is_ascii_alphanumeric() || b"!#$&-^_.+".contains(&it))
    };
    let is_type = plain.split_once('/').is_some_and(|(of, name)| is_token(of) && is_token(name));
    if is_type && plain.len() <= CONTENT_TYPE_BYTES_MAX { plain } else { BYTES.to_owned() }
}

fn cut(mut reason: String) -> String {
    reason.truncate(reason.floor_char_boundary(REASON_BYTES_MAX));
    reason
}

// Files that are retained as the evidence of a report.
//
// The owner can delete a retained file, or the account. The file then leaves the library, and only `LocateFile` finds it, which callers reach
// through the access rule. Its bytes are deleted when its last retention ends.

/// The files that a retention includes.
#[data]
pub struct RetainedFiles {
    /// At most the requested files: files that are deleted or not ready are left out.
    pub files: Vec<FileId>,
}

/// Sets a deleted file aside if it is retained, and returns whether it is.
fn keep_if_retained(file: FileId, stored: &StoredFile, cx: &mut Cx<'_>) -> bool {
    let is_kept = is_retained(file, cx);
    if is_kept {
        cx.put::<DeletedFiles>(&file, stored);
        cx.send(&PurgeLogId::ONLY, &OrderPurge::tag(cache_tag(file)));
    }
    is_kept
}

/// Notifies the storage and the video of a file whether it is retained.
fn announce(file: FileId, cx: &mut Cx<'_>) {
    let is_retained = is_retained(file, cx);
    cx.send(&StorageId(cx.key().0), &RetainObjects { files: vec![file], is_retained });
    if listed_or_retained(file, cx).is_some_and(|it| it.is_video) {
        cx.send(&VideoId(file), &RetainVideo { is_retained });
    }
}

pub(super) fn is_retained(file: FileId, cx: &Cx<'_>) -> bool {
    cx.scan::<Retentions>(&(file, Id::MIN), 1).iter().any(|((it, _), _)| *it == file)
}

/// A file that is in the library, or deleted and retained.
fn listed_or_retained(file: FileId, cx: &Cx<'_>) -> Option<StoredFile> {
    cx.get::<Files>(&file).or_else(|| cx.get::<DeletedFiles>(&file))
}

// Take-down of a file by a moderator, and its undoing. The bytes stay stored.
//
// The library does not check the caller: the operation that sends these commands does.

/// The `reason` of the file, as its owner sees it.
const REASON: &str = "A moderator has taken this file down.";

/// A file as a moderator sees it.
#[data]
pub struct InspectedFile {
    pub file: FileView,
    /// Whether it is taken down.
    pub is_taken_down: bool,
}

impl StoredFile {
    /// A take-down is a reason without a refusal: the stored layout has no state for it.
    fn is_taken_down(&self) -> bool {
        self.reason.is_some() && !self.is_refused()
    }

    fn is_refused(&self) -> bool {
        match self.state {
            FileState::Waiting | FileState::Ready => false,
            FileState::Infected | FileState::TooLargeToScan | FileState::Unreadable => true,
        }
    }
}

// The posts and messages that show each file. The access rule for files checks who may read these.

/// Most uses of one file that are kept; the oldest are forgotten. Bounds the queries of one download.
pub const USES_MAX: usize = 500;

/// A post or a message of the owner that shows a file.
#[data]
#[derive(Copy)]
pub enum FileUse {
    /// The post with this id.
    Post(Id),
    Message {
        conversation: Id,
        /// Its sequence number in the conversation.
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
    /// At most [`USES_MAX`].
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

/// Notifies the library of `owner` that a new post or message shows `files`.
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

/// Notifies the library of `owner` that a post or message with `files` was deleted.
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
