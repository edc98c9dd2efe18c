//! Ids, limits, events, replies and refusals of uploaded files.

use base::accounts::api::UserId;
use base::jobs::api::QueueId;
use entity::builtin::prelude::*;

event! {
    FileAdded "media.added"
    FileReady "media.ready"
    VideoUploaded "media.video"
    FileRefused "media.refused"
    FileDeleted "media.deleted"
}

/// A user has uploaded a file. It waits for being processed.
#[data(json)]
pub struct FileAdded {
    /// Whose file it is.
    pub owner: UserId,
    /// Which one.
    pub file: FileId,
}

/// A file can be shown.
#[data(json)]
pub struct FileReady {
    /// Whose file it is.
    pub owner: UserId,
    /// Which one.
    pub file: FileId,
    /// What it shows, if it is a picture.
    pub picture: Option<Picture>,
}

/// A file is a video. Its original can be downloaded; what players need is still to be made.
#[data(json)]
#[derive(Copy)]
pub struct VideoUploaded {
    /// Whose file it is.
    pub owner: UserId,
    /// Which one.
    pub file: FileId,
}

/// A file is not shown. Its bytes are deleted, unless it is only unreadable.
#[data(json)]
pub struct FileRefused {
    /// Whose file it is.
    pub owner: UserId,
    /// Which one.
    pub file: FileId,
    /// Why.
    pub state: FileState,
}

/// A user has deleted a file. If it is retained as the evidence of a report, this is published when that ends.
#[data(json)]
pub struct FileDeleted {
    /// Whose file it was.
    pub owner: UserId,
    /// Which one.
    pub file: FileId,
}

/// Names a user as the owner of uploaded files. Colocated with the user's account.
#[data]
#[derive(Copy, Ord, PartialOrd)]
pub struct LibraryId(pub UserId);

/// Names a file. Later files have larger ids. It cannot be guessed.
#[data(json)]
#[derive(Copy, Ord, PartialOrd)]
#[schemars(inline)]
pub struct FileId(pub Id);

entity::key! { LibraryId(UserId) FileId(Id) }

impl FileId {
    /// Behind every file that there is.
    pub const MAX: Self = Self(Id::MAX);
}

/// Bucket of the owner's storage that has the bytes. The dot keeps it out of S3.
pub const BUCKET: &str = ".media";

/// Largest file, in bytes: a long video of a phone.
pub const FILE_BYTES_MAX: u64 = 1 << 30;

/// Most files of an account. Their rows take about 40 MB then.
pub const FILES_MAX: u32 = 100_000;

/// Most files of an account that wait for being processed. Bounds how long one account keeps others waiting.
pub const WAITING_MAX: u32 = 100;

/// Longest name of a file, in characters. Source: the longest that file systems take.
pub const NAME_CHARS_MAX: usize = 255;

/// Longest media type of a file, in bytes. The registered ones are shorter.
pub const CONTENT_TYPE_BYTES_MAX: usize = 100;

/// Longest description of a file, in characters.
pub const DESCRIPTION_CHARS_MAX: usize = 1_500;

/// Longest reason why a file is refused, in bytes. The rest is cut off.
pub const REASON_BYTES_MAX: usize = 200;

/// The tag under which edge caches keep the bytes of a file in all sizes.
pub fn cache_tag(file: FileId) -> String {
    format!("media/{file}")
}

/// The queue of [`MediaJob`]s. Those of one file are a group: they run one after the other.
pub fn queue() -> QueueId {
    QueueId::system("media.process")
}

/// Something to be done with the bytes of a file.
#[data(json)]
#[derive(Copy)]
pub struct MediaJob {
    /// Whose file it is.
    pub owner: UserId,
    pub file: FileId,
    /// What is to be done.
    pub task: MediaTask,
}

/// What is to be done with the bytes of a file.
#[data(json)]
#[derive(Copy)]
pub enum MediaTask {
    /// Scan it, make its sizes, and report with `NoteProcessed`.
    Process,
    /// Delete it with all sizes.
    Delete,
}

/// The result of processing a file.
#[data(json)]
pub enum FileProcessingOutcome {
    /// The file can be shown. For a picture, this describes it, and its sizes are stored.
    Ready(Option<Picture>),
    /// It is a video: it can be downloaded, and is about to be made watchable.
    Video,
    /// The file has a virus. Holds the scanner's name for it: at most [`REASON_BYTES_MAX`].
    Infected(String),
    /// It is larger than what the virus scanner takes.
    TooLargeToScan,
    /// It begins like a picture and cannot be shown, for this reason: at most [`REASON_BYTES_MAX`].
    Unreadable(String),
}

/// Files of a user.
#[data(json)]
pub struct FileList {
    /// At most as many as were wanted.
    #[serde(rename = "items")]
    pub files: Vec<FileView>,
    /// The cursor of the next page, if there is one.
    pub next: Option<FileId>,
}

/// A file as its owner sees it.
#[data(json)]
pub struct FileView {
    /// Which one.
    pub file: FileId,
    /// Whose file it is.
    pub owner: UserId,
    /// What it is called, at most 255 characters.
    pub name: String,
    /// Its media type as the client has said it, at most 100 bytes. Pictures are recognised by their content.
    pub content_type: String,
    /// Its size as it was uploaded.
    pub bytes: u64,
    /// How far it is.
    pub state: FileState,
    /// Why it is not shown, at most 200 bytes. A file that is `ready` has a reason while it is taken down.
    pub reason: Option<String>,
    /// What it shows, if it is a picture.
    pub picture: Option<Picture>,
    /// Whether it is a video: `/v2/videos/{file}` says how far that is.
    pub is_video: bool,
    /// The text for those who cannot see it, at most 1,500 characters.
    pub description: Option<String>,
    /// When it was uploaded.
    pub created_at: Time,
}

impl FileView {
    /// Whether it is ready and not taken down. Only such a file can be attached.
    pub fn is_shown(&self) -> bool {
        self.state == FileState::Ready && self.reason.is_none()
    }
}

/// How far a file is.
#[data(json)]
#[derive(Copy)]
pub enum FileState {
    /// It is about to be scanned, and to get its sizes.
    Waiting,
    /// It can be shown.
    Ready,
    /// It has a virus.
    Infected,
    /// It is larger than what the virus scanner takes.
    TooLargeToScan,
    /// It begins like a picture and cannot be shown. Its owner can still download it.
    Unreadable,
}

/// What is known of a picture.
#[data(json)]
pub struct Picture {
    /// Width of the original, in pixels.
    pub width: u32,
    /// Height of the original, in pixels.
    pub height: u32,
    /// Blurred preview until it is loaded (<https://blurha.sh>), at most 30 bytes.
    pub blurhash: String,
    /// Whether it moves.
    pub is_animated: bool,
    /// Whether nothing of it is transparent.
    pub is_opaque: bool,
}

/// Where the bytes of a file are, and how they are served.
#[data(json)]
pub struct FileLocation {
    /// Key of the object in [`BUCKET`], at most 50 bytes. A size that is made on request is made of it.
    pub key: String,
    /// Media type, at most 100 bytes.
    pub content_type: String,
    /// What it is called, at most 255 characters.
    pub name: String,
    /// What it shows, if it is a picture. Whatever else users upload is not opened by browsers, but saved.
    pub picture: Option<Picture>,
}

refusals! {
    /// Why a file is not added.
    pub AddFileError {
        Empty => 422 "file_empty" "The file is empty.",
        FileSize { bytes: u64 } => 413 "file_size" "The file has {bytes} bytes; upload at most {FILE_BYTES_MAX}.",
        Name { chars: u64 } => 422 "file_name" "The name has {chars} characters; use 1 to {NAME_CHARS_MAX}, without line breaks and other control characters.",
        TooMany => 409 "file_count" "You have {FILES_MAX} files; delete some.",
        TooManyWaiting => 429 "files_waiting" "{WAITING_MAX} of your files are still being processed; wait a moment.",
    }

    /// Why a file is not described.
    pub DescribeFileError {
        Unknown => 404 "file_unknown" "You have no such file; it may have been deleted.",
        Size { chars: u64 } => 422 "file_description_size" "The description has {chars} characters; use at most {DESCRIPTION_CHARS_MAX}.",
    }

    /// Why there is nothing to do with a file.
    pub UnknownFileError {
        Unknown => 404 "file_unknown" "You have no such file; it may have been deleted.",
    }

    /// Why a file is not shown.
    pub FindFileError {
        Unknown => 404 "file_unknown" "There is no such file; it may have been deleted.",
        Waiting => 404 "file_waiting" "The file is still being processed; try again in a moment.",
        Refused => 404 "file_refused" "The file cannot be shown; its owner can read why.",
        NoPicture => 404 "file_no_picture" "The file is no picture: it has no other size than `original`.",
    }
}
