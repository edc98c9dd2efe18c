//! Library entity: the uploaded files of one user.

use base::closing::go_on;
use base::jobs::api::{JobId, NewJob};
use base::page::page;
use base::text::is_blank;
use entity::registry::Rows;
use entity::search::{Document, Readers, Related};
use entity::{Answer, Context, Entity, Handle, Never, Table, Time, data};

use crate::media::api::{
    AddFile, AddFileError, AnySize, CONTENT_TYPE_BYTES_MAX, CheckUpload, DESCRIPTION_CHARS_MAX,
    DeleteAllFiles, DeleteFile, DescribeFile, DescribeFileError, FILE_BYTES_MAX, FILES_MAX,
    FileAdded, FileDeleted, FileId, FileList, FileObject, FileReady, FileRefused, FileState,
    FileView, FindFileError, Libraries, LibraryId, ListFiles, LocateFile, Located, MediaJob,
    NAME_CHARS_MAX, NoteProcessed, Outcome, Picture, REASON_BYTES_MAX, ReadFile, Size, Task,
    UnknownFileError, VideoUploaded, WAITING_MAX, queue,
};
use crate::media::retention::{
    DeletedFiles, Retentions, is_retained, keep_if_retained, listed_or_retained,
};
use crate::media::uses::{FileUses, Uses};

/// Most files deleted by one command.
const PAGE: usize = 100;

/// Media type of a file whose type is unknown.
const BYTES: &str = "application/octet-stream";

/// The files of a user.
#[data]
#[derive(Default)]
pub struct Library {
    /// How many there are.
    files: u32,
    /// How many of them wait for being processed.
    waiting: u32,
}

impl Entity for Library {
    type Kind = Libraries;
    type Tables = (Rows<Files>, Rows<Uses>, Rows<Retentions>, Rows<DeletedFiles>);
}

/// The files.
pub enum Files {}

impl Table for Files {
    const NAME: &'static str = "files";
    const TAG: u8 = 1;
    type Key = FileId;
    type Row = StoredFile;
}

/// A file.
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

pub(super) type Cx<'a> = Context<'a, Library>;

impl Handle<AddFile> for Library {
    fn handle(&mut self, add: AddFile, cx: &mut Cx<'_>) -> Result<FileView, AddFileError> {
        let AddFile { file, name, content_type, bytes } = add;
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
            enqueue(file, Task::Process, cx);
        }
        cx.publish(&FileAdded { owner: cx.key().0, file });
        Ok(view(file, stored, cx))
    }
}

impl Handle<NoteProcessed> for Library {
    fn handle(&mut self, note: NoteProcessed, cx: &mut Cx<'_>) -> Result<(), Never> {
        let NoteProcessed { file, outcome } = note;
        let Some(mut stored) = cx.get::<Files>(&file) else { return Ok(()) };
        if stored.state != FileState::Waiting {
            return Ok(());
        }

        stored.is_video = outcome == Outcome::Video;
        (stored.state, stored.reason, stored.picture) = match outcome {
            Outcome::Video => (FileState::Ready, stored.reason, None),
            Outcome::Ready(picture) => (FileState::Ready, stored.reason, picture),
            Outcome::Infected(signature) => (FileState::Infected, Some(cut(signature)), None),
            Outcome::TooLargeToScan => (FileState::TooLargeToScan, None, None),
            Outcome::Unreadable(reason) => (FileState::Unreadable, Some(cut(reason)), None),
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
        Ok(())
    }
}

impl Handle<DescribeFile> for Library {
    fn handle(
        &mut self,
        describe: DescribeFile,
        cx: &mut Cx<'_>,
    ) -> Result<FileView, DescribeFileError> {
        let DescribeFile { file, description } = describe;
        let mut stored = cx.get::<Files>(&file).ok_or(DescribeFileError::Unknown)?;
        let chars = description.chars().count();
        if chars > DESCRIPTION_CHARS_MAX {
            return Err(DescribeFileError::Size { chars: chars as u64 });
        }

        stored.description = (!is_blank(&description)).then(|| description.trim().to_owned());
        cx.put::<Files>(&file, &stored);
        Ok(view(file, stored, cx))
    }
}

impl Handle<DeleteFile> for Library {
    fn handle(&mut self, delete: DeleteFile, cx: &mut Cx<'_>) -> Result<(), UnknownFileError> {
        let file = delete.file;
        let stored = cx.get::<Files>(&file).ok_or(UnknownFileError::Unknown)?;
        self.remove(file, &stored, cx);
        if !keep_if_retained(file, &stored, cx) {
            destroy(file, cx);
        }
        Ok(())
    }
}

impl Handle<DeleteAllFiles> for Library {
    fn handle(&mut self, all: DeleteAllFiles, cx: &mut Cx<'_>) -> Result<(), Never> {
        let files = cx.scan_all::<Files>(PAGE);
        for (file, stored) in &files {
            self.remove(*file, stored, cx);
            if !keep_if_retained(*file, stored, cx) {
                cx.publish(&FileDeleted { owner: cx.key().0, file: *file });
            }
        }

        go_on(!files.is_empty(), all.is_last, |is_last| DeleteAllFiles { is_last }, cx);
        Ok(())
    }
}

impl Library {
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

impl Answer<CheckUpload> for Library {
    fn answer(&self, asked: CheckUpload, _: &Cx<'_>) -> Result<(), AddFileError> {
        self.check(&asked.name, asked.bytes)
    }
}

impl Answer<ReadFile> for Library {
    fn answer(&self, asked: ReadFile, cx: &Cx<'_>) -> Result<FileView, UnknownFileError> {
        let stored = cx.get::<Files>(&asked.file).ok_or(UnknownFileError::Unknown)?;
        Ok(view(asked.file, stored, cx))
    }
}

impl Answer<ListFiles> for Library {
    fn answer(&self, asked: ListFiles, cx: &Cx<'_>) -> Result<FileList, Never> {
        let (before, items_max) = (asked.cursor.unwrap_or(FileId::MAX), asked.limit.items());
        let (rows, next) = page(cx.scan_back::<Files>(&before, items_max + 1), items_max);
        let files = rows.into_iter().map(|(file, stored)| view(file, stored, cx)).collect();
        Ok(FileList { files, next })
    }
}

impl Answer<LocateFile> for Library {
    fn answer(&self, asked: LocateFile, cx: &Cx<'_>) -> Result<Located, FindFileError> {
        let LocateFile { file, size, takes_webp } = asked;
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
            (None, AnySize::Named(Size::Original)) => (FileObject::Upload, content_type),
            (None, _) => return Err(FindFileError::NoPicture),
        };
        Ok(Located { key: object.key(file), content_type, name, picture })
    }
}

/// Has the bytes of a deleted file removed, with all that was made of them.
pub(super) fn destroy(file: FileId, cx: &mut Cx<'_>) {
    cx.publish(&FileDeleted { owner: cx.key().0, file });
    enqueue(file, Task::Delete, cx);
}

/// Enqueues what is to be done with a file, behind all that is to be done with it already.
fn enqueue(file: FileId, task: Task, cx: &mut Cx<'_>) {
    let id = match task {
        Task::Process => file.0,
        Task::Delete => cx.id(),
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
    _: &Related,
) -> Option<Document> {
    Some(Document {
        kind: "file",
        at: stored.created_at,
        author: Some(owner.0),
        audience: Some(vec![Readers::Account(owner.0)]),
        text: format!("{}\n{}", stored.name, stored.description.unwrap_or_default()),
        ..Document::default()
    })
}

/// The media type that a client has named, without its parameters. What is none is `BYTES`.
pub fn media_type(said: &str) -> String {
    let plain = said.split(';').next().unwrap_or(said).trim().to_ascii_lowercase();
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
