//! `/v2/drive/archive`: a folder, or some of its entries, as a streamed ZIP archive. The operator's exports use it too.
//!
//! All entries are listed first, so that what can be refused is refused with a status. A later failure breaks the response
//! off before the central directory, without which it is no archive.

use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;

use axum::body::Body;
use axum::http::{HeaderName, Method, header};
use axum::response::{IntoResponse, Response};
use axum::routing::MethodFilter;
use blobs::{ByteStream, FileStorage};
use bytes::{BufMut, Bytes};
use crc_fast::{CrcAlgorithm, Digest};
use drive::drive::api::{
    BlockHash, DriveEntry, DriveError, DrivePath, FileMode, ListDriveEntries, ReadDriveEntry, fold,
};
use entity::{Problem, ProblemClass, Refusal, Time};
use files::media::api::{
    FileId, FileObject, FileState, FileView, LibraryId, ListFiles, PictureSize,
};
use futures::channel::mpsc::{Sender, channel};
use futures::future::try_join_all;
use futures::{SinkExt, StreamExt, TryStreamExt, stream};
use gateway::adapter::{Adapter, AdapterRequest};
use gateway::problem::{INVALID_INPUT, OVERLOADED};
use media::uploads::disposition;
use time::OffsetDateTime;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::content::UNSAFE;
use crate::session::{DriveCredentials, DriveQuery, DriveSession, DriveState};

pub(crate) const ARCHIVE: Adapter =
    Adapter { name: "DownloadDriveArchive", method: MethodFilter::GET, path: "/v2/drive/archive" };

/// Takes the parameters from a form, whose names may be too many for an address.
pub(crate) const SELECTION: Adapter =
    Adapter { name: "DownloadDriveSelection", method: MethodFilter::POST, ..ARCHIVE };

/// The operator's copy of the drive of any account.
pub(crate) const EXPORT: Adapter =
    Adapter { name: "ExportDrive", path: "/v2/operator/accounts/{handle}/drive", ..ARCHIVE };

/// The operator's copy of the uploaded files of any account.
pub(crate) const EXPORT_FILES: Adapter =
    Adapter { name: "ExportFiles", path: "/v2/operator/accounts/{handle}/files", ..ARCHIVE };

/// The list of entries needs more than [`LIST_BYTES_MAX`].
pub(crate) const TOO_MANY: ProblemClass = ProblemClass { status: 422, code: "drive_archive_size" };

/// Most memory for the entries of an archive, in bytes: 200,000 with paths of 70 bytes.
const LIST_BYTES_MAX: usize = 32 << 20;

/// The unit in which lists take memory from the node's budget, in bytes.
const UNIT_BYTES: usize = 1 << 20;

/// The budget of a node for the lists of all archives, in units.
pub(crate) const UNITS_MAX: usize = 128;

/// Most attempts to list a folder while its entries are moved or deleted.
const LISTINGS_MAX: usize = 4;

/// Uploaded files that are listed at once: the largest page.
const PAGE_FILES: u32 = 100;

/// The note in place of an uploaded file that its owner cannot download either.
const WITHHELD: &str = "This file is not processed yet, refused, or taken down. The export of the account has its state and the reason.";

/// Files that are opened at once.
const BATCH_FILES: usize = 8;

/// Largest file that is read when it is opened, in bytes.
const SMALL_BYTES_MAX: u64 = 256 << 10;

/// An archive that is being listed or written.
struct ZipDownload {
    session: Arc<DriveSession>,
    items: Vec<ArchiveItem>,
    list_bytes: usize,
    budget: Arc<Semaphore>,
    units: Vec<OwnedSemaphorePermit>,
}

struct ArchiveItem {
    member: ZipMember,
    content: ArchiveContent,
}

#[derive(Clone, Copy)]
enum ArchiveContent {
    Drive(BlockHash),
    /// An uploaded file. Its size is known once it is opened.
    Upload(FileId, FileObject),
    /// See [`WITHHELD`].
    Withheld,
}

pub(crate) async fn serve(
    stores: Arc<DriveState>,
    request: AdapterRequest,
    body: Body,
) -> Result<Response, Problem> {
    let form =
        if request.head.method == Method::POST { request.read(body).await? } else { Bytes::new() };
    let query = request.head.uri.query().unwrap_or_default();
    let fields = format!("{query}&{}", String::from_utf8_lossy(&form));
    let given = DriveQuery::parse(&fields, &["names", "path", "share"])?;
    let session = DriveSession::enter(&stores, &request, given.get("share")?).await?;
    respond(&stores, session, &given, request).await
}

pub(crate) async fn export(
    stores: Arc<DriveState>,
    request: AdapterRequest,
    _: Body,
) -> Result<Response, Problem> {
    let pass = request.enter_for_export(EXPORT).await?;
    let given = DriveQuery::of(&request, &["path"])?;
    let session = DriveSession::open(&stores, DriveCredentials::Headers, pass, None).await?;
    respond(&stores, session, &given, request).await
}

pub(crate) async fn export_files(
    stores: Arc<DriveState>,
    request: AdapterRequest,
    _: Body,
) -> Result<Response, Problem> {
    let pass = request.enter_for_export(EXPORT_FILES).await?;
    DriveQuery::of(&request, &[])?;
    let mut archive = ZipDownload::new(
        &stores,
        DriveSession::open(&stores, DriveCredentials::Headers, pass, None).await?,
    );
    archive.add_uploads().await?;
    Ok((headers("Uploads"), archive.into_body(request)).into_response())
}

async fn respond(
    stores: &DriveState,
    session: Arc<DriveSession>,
    given: &DriveQuery,
    request: AdapterRequest,
) -> Result<Response, Problem> {
    let (share, path) = (session.share, given.get("path")?.unwrap_or_default());
    let top = session.ask(&ReadDriveEntry { share, path }).await?;

    let mut archive = ZipDownload::new(stores, session);
    match given.get::<String>("names")? {
        Some(names) => archive.add_selected(&top.path, &names).await?,
        None => archive.add_tree(&top).await?,
    }
    let name = if top.name.is_empty() { "Drive" } else { &top.name };
    // With a scanner the length is unknown, since it may exclude files.
    let length = stores.scanner.is_none().then(|| [(header::CONTENT_LENGTH, archive.length())]);
    Ok((headers(name), length, archive.into_body(request)).into_response())
}

fn headers(name: &str) -> [(HeaderName, String); 2] {
    [
        (header::CONTENT_DISPOSITION, disposition("attachment", &format!("{name}.zip"))),
        (header::CONTENT_TYPE, "application/zip".to_owned()),
    ]
}

impl ZipDownload {
    fn new(stores: &DriveState, session: Arc<DriveSession>) -> Self {
        let budget = Arc::clone(&stores.archive_budget);
        Self { session, items: Vec::new(), list_bytes: 0, budget, units: Vec::new() }
    }

    async fn add_uploads(&mut self) -> Result<(), Problem> {
        let library = LibraryId(self.session.drive.0);
        let storage = FileStorage::new(self.session.objects.clone());
        let mut list =
            ListFiles { cursor: None, limit: PAGE_FILES.try_into().expect("it is a page") };
        loop {
            let page = self.session.pass.run_anew(async |cx| cx.ask(&library, &list).await).await?;
            for file in &page.files {
                let mut stored = original(file);
                if stored.is_some_and(|it| it != FileObject::Upload) {
                    let upload = storage.find(library.0, FileObject::Upload.key(file.file)).await?;
                    stored = upload.map(|_| FileObject::Upload).or(stored);
                }
                let name = member_name(file.file, &file.name, stored);
                self.reserve(size_of::<ArchiveItem>() + name.len())?;
                let member =
                    ZipMember { name, size: 0, modified_at: file.created_at, mode: 0o644, crc: 0 };
                let content = stored
                    .map_or(ArchiveContent::Withheld, |it| ArchiveContent::Upload(file.file, it));
                self.items.push(ArchiveItem { member, content });
            }
            if page.next.is_none() {
                return Ok(());
            }
            list.cursor = page.next;
        }
    }

    async fn add_selected(&mut self, folder: &DrivePath, names: &str) -> Result<(), Problem> {
        let (share, mut seen) = (self.session.share, BTreeSet::new());
        for name in names.split('/') {
            let wrong = |it| INVALID_INPUT.because(format!("Invalid parameter \"names\": {it}."));
            let path = folder.join(name).map_err(wrong)?;
            if seen.insert(fold(name)) {
                let entry = self.session.ask(&ReadDriveEntry { share, path }).await?;
                self.add_tree(&entry).await?;
            }
        }
        Ok(())
    }

    /// Adds an entry under its name, with all that is below it. An entry that is moved between two pages of a listing
    /// may be in neither, so a long listing is repeated until it has the same entries twice.
    async fn add_tree(&mut self, top: &DriveEntry) -> Result<(), Problem> {
        self.add(top, top)?;
        if top.file.is_some() {
            return Ok(());
        }
        let (count, list_bytes) = (self.items.len(), self.list_bytes);
        let (began, mut before) = (self.session.objects.client().now(), None);
        for _ in 0..LISTINGS_MAX {
            let checksum = self.add_below(top, began).await?;
            if checksum.is_none() || checksum == before {
                return Ok(());
            }
            self.items.truncate(count);
            (self.list_bytes, before) = (list_bytes, checksum);
        }
        Err(DriveError::Changed.problem())
    }

    /// Lists a folder. If that takes several pages, it returns a checksum of the entries that are older than `began`.
    async fn add_below(&mut self, top: &DriveEntry, began: Time) -> Result<Option<u128>, Problem> {
        let (share, path, mut checksum) = (self.session.share, top.path.clone(), 0);
        let mut list =
            ListDriveEntries { share, path, is_recursive: true, cursor: None, limit: None };
        loop {
            let page = self.session.ask(&list).await?;
            for entry in &page.entries {
                self.add(top, entry)?;
                if entry.created_at < began {
                    checksum = entry.entry.0.0.wrapping_add(checksum);
                }
            }
            if page.next.is_none() {
                return Ok(list.cursor.map(|_| checksum));
            }
            list.cursor = page.next;
        }
    }

    /// Counts more memory for the list, within the limits of the archive and of the node.
    fn reserve(&mut self, bytes: usize) -> Result<(), Problem> {
        self.list_bytes += bytes;
        if self.list_bytes > LIST_BYTES_MAX {
            return Err(TOO_MANY
                .because("There are too many files for one archive; download fewer at a time."));
        }
        // The first unit is free, so that large archives do not keep small ones out.
        if self.list_bytes / UNIT_BYTES > self.units.len() {
            let busy =
                |_none| OVERLOADED.because("Too many large archives are being sent. Try again.");
            self.units.push(Arc::clone(&self.budget).try_acquire_owned().map_err(busy)?);
        }
        Ok(())
    }

    fn add(&mut self, top: &DriveEntry, entry: &DriveEntry) -> Result<(), Problem> {
        // The root of a drive has no name.
        let first = Some(&*top.name).filter(|it| !it.is_empty());
        let names = first.into_iter().chain(entry.path.names().skip(top.path.names().count()));
        let name = names.map(portable).collect::<Vec<_>>().join("/");
        self.reserve(size_of::<ArchiveItem>() + name.len())?;
        let (name, content, size, modified_at, mode) = match entry.file {
            Some(it) => (name, it.content, it.size, it.modified_at, 0o644),
            None if name.is_empty() => return Ok(()),
            None => (name + "/", BlockHash::empty(), 0, entry.created_at, 0o755),
        };
        let (mode, content) =
            (entry.mode.map_or(mode, FileMode::bits), ArchiveContent::Drive(content));
        self.items.push(ArchiveItem {
            member: ZipMember { name, size, modified_at, mode, crc: 0 },
            content,
        });
        Ok(())
    }

    fn length(&self) -> u64 {
        let mut directory = CentralDirectory::default();
        for item in &self.items {
            directory.add(&item.member);
        }
        directory.archive_bytes()
    }

    /// The body drives the writer, which so keeps the pace of the client, and ends with it.
    fn into_body(self, request: AdapterRequest) -> Body {
        let (sender, pieces) = channel(1);
        let writing = stream::once(async move {
            let failure = self.write(&request, sender).await.err();
            if let Some(error) = &failure {
                tracing::warn!(trace = %request.arrival.trace, %error, "a ZIP download broke off");
            }
            stream::iter(failure.map(Err::<Bytes, _>))
        });
        Body::from_stream(stream::select(pieces.map(Ok), writing.flatten()))
    }

    async fn write(mut self, request: &AdapterRequest, mut to: Sender<Bytes>) -> io::Result<()> {
        let session = &self.session;
        let root = ReadDriveEntry { share: session.share, path: DrivePath::default() };
        for batch in self.items.chunks_mut(BATCH_FILES) {
            // The login, link or membership may have ended meanwhile.
            session.verify_login(request).await.map_err(failed)?;
            session.ask(&root).await.map_err(failed)?;
            let opening: Vec<_> = batch.iter_mut().map(|it| it.open(session)).collect();
            let contents = try_join_all(opening).await?;
            for (ArchiveItem { member, .. }, mut content) in batch.iter_mut().zip(contents) {
                send(&mut to, member.header()).await?;
                let mut crc = Digest::new(CrcAlgorithm::Crc32IsoHdlc);
                while let Some(piece) = content.try_next().await? {
                    crc.update(&piece);
                    send(&mut to, piece).await?;
                }
                member.crc = u32::try_from(crc.finalize()).expect("it has 32 bits");
                send(&mut to, member.descriptor()).await?;
            }
        }
        let mut directory = CentralDirectory::default();
        for item in &self.items {
            send(&mut to, directory.add(&item.member)).await?;
        }
        send(&mut to, directory.end()).await
    }
}

impl ArchiveItem {
    /// Returns the member's content. A file that is unsafe or not served becomes a note with the reason.
    async fn open(&mut self, session: &Arc<DriveSession>) -> io::Result<ByteStream> {
        let member = &mut self.member;
        let note = match self.content {
            ArchiveContent::Drive(hash) => match session.check_safe(hash).await {
                Ok(()) if member.size > SMALL_BYTES_MAX => {
                    return Ok(session.read(hash, 0..member.size));
                }
                Ok(()) => {
                    let pieces: Vec<Bytes> =
                        session.read(hash, 0..member.size).try_collect().await?;
                    return Ok(stream::iter(pieces).map(Ok).boxed());
                }
                Err(problem) if problem.class == UNSAFE => problem.detail,
                Err(problem) => return Err(failed(problem)),
            },
            ArchiveContent::Upload(file, stored) => {
                let storage = FileStorage::new(session.objects.clone());
                let found = storage.find(session.drive.0, stored.key(file)).await;
                if let Some(found) = found.map_err(failed)? {
                    member.size = found.size();
                    return Ok(storage.read(&found, 0..member.size));
                }
                "This file is no longer stored.".to_owned()
            }
            ArchiveContent::Withheld => WITHHELD.to_owned(),
        };
        member.name += " (left out).txt";
        member.size = note.len() as u64;
        Ok(stream::iter([Bytes::from(note)]).map(Ok).boxed())
    }
}

async fn send(to: &mut Sender<Bytes>, piece: impl Into<Bytes>) -> io::Result<()> {
    let piece: Bytes = piece.into();
    if piece.is_empty() { Ok(()) } else { to.feed(piece).await.map_err(io::Error::other) }
}

fn failed(problem: Problem) -> io::Error {
    io::Error::other(problem.detail)
}

/// Most bytes that are kept of the end of a name. With id and suffixes it fits the 255 of file systems, and the list of a
/// full library fits one archive.
const NAME_BYTES_MAX: usize = 180;

/// The object that is exported if the upload is not stored: releases up to 4 have deleted that of a picture. None if the
/// owner cannot download the file.
fn original(file: &FileView) -> Option<FileObject> {
    let stored = file.picture.as_ref().map_or(FileObject::Upload, |it| {
        FileObject::of_picture(it, PictureSize::Original, it.is_animated || !it.is_opaque)
    });
    (file.is_shown() || file.state == FileState::Unreadable).then_some(stored)
}

/// The name in the archive. The id makes it unique, and a picture ends as its stored format does.
fn member_name(file: FileId, name: &str, stored: Option<FileObject>) -> String {
    let mut name = name.replace(|it: char| it == '/' || it.is_control(), "_");
    while name.len() > NAME_BYTES_MAX {
        name.remove(0);
    }
    let suffix = match stored {
        Some(FileObject::Jpeg(_)) => ".jpg",
        Some(FileObject::Webp(_)) => ".webp",
        Some(FileObject::Upload) | None => "",
    };
    portable(&format!("{file}-{}{suffix}", name.strip_suffix(suffix).unwrap_or(&name)))
}

// The ZIP format, for an archive that is written front to back without compression. Source: APPNOTE.TXT of PKWARE.
//
// ZIP64 is used only for numbers that need it, because some programs do not read it.

/// Versions of the format that a reader needs.
const VERSION: u16 = 20;
const VERSION_ZIP64: u16 = 45;

/// The writer is Unix, so the attributes of members are modes.
const MADE_BY: u16 = (3 << 8) | VERSION_ZIP64;

/// Flags of a member: its checksum follows its content, and its name is UTF-8.
const HAS_DESCRIPTOR: u16 = 1 << 3;
const IS_UTF8: u16 = 1 << 11;

/// The attribute of folders in MS-DOS.
const DOS_FOLDER: u32 = 0x10;

/// The earliest time of MS-DOS, the year 1980, in seconds since 1970.
const DOS_SECONDS_MIN: u32 = 315_532_800;

/// Characters that separate folders, drives or streams on Windows, or that it forbids.
const FORBIDDEN: [char; 8] = ['\\', ':', '*', '?', '"', '<', '>', '|'];

/// A file or folder in an archive.
pub(crate) struct ZipMember {
    /// The path, made of [`portable`] names. A folder's ends with a slash.
    pub(crate) name: String,
    pub(crate) size: u64,
    pub(crate) modified_at: Time,
    /// Unix permission bits.
    pub(crate) mode: u32,
    /// The CRC-32 of the content; 0 until the content is written.
    pub(crate) crc: u32,
}

impl ZipMember {
    /// The local header, which precedes its content.
    pub(crate) fn header(&self) -> Vec<u8> {
        let extra = self.extra(0);
        [b"PK\x03\x04", &self.fields(0, &extra)[..], self.name.as_bytes(), &extra].concat()
    }

    /// The data descriptor, which follows its content if it has any.
    fn descriptor(&self) -> Vec<u8> {
        if self.size == 0 {
            return Vec::new();
        }
        let size = &self.size.to_le_bytes()[..if is_wide(self.size) { 8 } else { 4 }];
        [b"PK\x07\x08", &self.crc.to_le_bytes()[..], size, size].concat()
    }

    /// The member's record in the central directory. Its local header is at `offset`.
    fn record(&self, offset: u64) -> Vec<u8> {
        let (kind, dos) =
            if self.name.ends_with('/') { (0o040_000, DOS_FOLDER) } else { (0o100_000, 0) };
        let (mut bytes, extra) = (b"PK\x01\x02".to_vec(), self.extra(offset));
        bytes.put_u16_le(MADE_BY);
        bytes.extend(self.fields(offset, &extra));
        // It has no comment, is on the first disk, and is not marked as text.
        bytes.put_bytes(0, 6);
        bytes.put_u32_le(((kind | (self.mode & 0o777)) << 16) | dos);
        bytes.put_u32_le(narrow(offset));
        [&bytes[..], self.name.as_bytes(), &extra].concat()
    }

    /// The fields that header and record have in common.
    fn fields(&self, offset: u64, extra: &[u8]) -> Vec<u8> {
        let mut bytes = Vec::new();
        bytes.put_u16_le(if is_wide(self.size.max(offset)) { VERSION_ZIP64 } else { VERSION });
        bytes.put_u16_le(if self.size == 0 { IS_UTF8 } else { IS_UTF8 | HAS_DESCRIPTOR });
        // The method is "stored".
        bytes.put_u16_le(0);
        for number in [dos_time(self.seconds()), self.crc, narrow(self.size), narrow(self.size)] {
            bytes.put_u32_le(number);
        }
        bytes.put_u16_le(short(self.name.len()));
        bytes.put_u16_le(short(extra.len()));
        bytes
    }

    /// The extra fields: the numbers of ZIP64, and the time in UTC.
    fn extra(&self, offset: u64) -> Vec<u8> {
        let wide = [self.size, self.size, offset].into_iter().filter(|it| is_wide(*it));
        let (mut bytes, wide) = (Vec::new(), wide.flat_map(u64::to_le_bytes).collect::<Vec<_>>());
        if !wide.is_empty() {
            bytes.put_u16_le(1);
            bytes.put_u16_le(short(wide.len()));
            bytes.extend(wide);
        }
        bytes.put_slice(b"UT\x05\x00\x01");
        bytes.put_u32_le(self.seconds());
        bytes
    }

    fn seconds(&self) -> u32 {
        narrow(self.modified_at.since(Time(0)).as_secs())
    }
}

/// The central directory, which follows all members.
#[derive(Default)]
pub(crate) struct CentralDirectory {
    count: usize,
    members_bytes: u64,
    records_bytes: u64,
}

impl CentralDirectory {
    /// Returns the record of the next member.
    pub(crate) fn add(&mut self, member: &ZipMember) -> Vec<u8> {
        let record = member.record(self.members_bytes);
        self.count += 1;
        self.members_bytes +=
            (member.header().len() + member.descriptor().len()) as u64 + member.size;
        self.records_bytes += record.len() as u64;
        record
    }

    /// The end-of-archive records. The zeros are disk numbers, and the length of a comment.
    pub(crate) fn end(&self) -> Vec<u8> {
        let (mut bytes, at) = (Vec::new(), self.members_bytes + self.records_bytes);
        if short(self.count) == u16::MAX || is_wide(at) {
            let count = self.count as u64;
            bytes.put_slice(b"PK\x06\x06");
            // The length of the rest of this record, in bytes.
            bytes.put_u64_le(44);
            bytes.put_u16_le(MADE_BY);
            bytes.put_u16_le(VERSION_ZIP64);
            for number in [0, count, count, self.records_bytes, self.members_bytes] {
                bytes.put_u64_le(number);
            }
            bytes.put_slice(b"PK\x06\x07\0\0\0\0");
            bytes.put_u64_le(at);
            bytes.put_u32_le(1);
        }
        bytes.put_slice(b"PK\x05\x06\0\0\0\0");
        bytes.extend(short(self.count).to_le_bytes().repeat(2));
        bytes.put_u32_le(narrow(self.records_bytes));
        bytes.put_u32_le(narrow(self.members_bytes));
        bytes.put_u16_le(0);
        bytes
    }

    /// The length of the whole archive.
    fn archive_bytes(&self) -> u64 {
        self.members_bytes + self.records_bytes + self.end().len() as u64
    }
}

/// Makes of a name in a drive one that every system takes for one plain name. A changed name gets a hash of the original, so
/// that it differs from its neighbours.
fn portable(name: &str) -> String {
    // Windows drops dots and spaces at the end, so `.. ` is the parent folder there.
    let mut plain = name.trim_end_matches(['.', ' ']).replace(FORBIDDEN, "_");
    let first = plain.split('.').next().unwrap_or_default().trim_end().to_ascii_lowercase();
    if matches!(&*first, "aux" | "con" | "conin$" | "conout$" | "nul" | "prn")
        || matches!(first.strip_suffix(char::is_numeric), Some("com" | "lpt"))
        || plain.is_empty()
    {
        plain.insert(0, '_');
    }
    if plain != name {
        let dot = plain.rfind('.').filter(|it| *it > 0).unwrap_or(plain.len());
        plain.insert_str(dot, &format!("~{:.8}", BlockHash::of(name.as_bytes()).to_string()));
    }
    plain
}

fn dos_time(seconds: u32) -> u32 {
    let at = OffsetDateTime::from_unix_timestamp(seconds.max(DOS_SECONDS_MIN).into());
    let at = at.expect("32 bits end in the year 2106");
    let fields = [
        (at.month().into(), 4),
        (at.day(), 5),
        (at.hour(), 5),
        (at.minute(), 6),
        (at.second() / 2, 5),
    ];
    let year = at.year().unsigned_abs() - 1980;
    fields.into_iter().fold(year, |all, (field, bits): (u8, u32)| (all << bits) | u32::from(field))
}

/// Whether a number needs ZIP64. The largest one of 32 bits is the sign for that.
fn is_wide(number: u64) -> bool {
    narrow(number) == u32::MAX
}

fn narrow(number: u64) -> u32 {
    u32::try_from(number).unwrap_or(u32::MAX)
}

fn short(number: usize) -> u16 {
    u16::try_from(number).unwrap_or(u16::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_of_uploads_are_flat_and_short_and_tell_the_format() {
        let (long, cut) = ("한".repeat(250) + ".mp4", "한".repeat(58) + ".mp4");
        let cases = [
            ("a.jpg", FileObject::Jpeg(PictureSize::Small), "a.jpg"),
            ("a.gif", FileObject::Webp(PictureSize::Small), "a.gif.webp"),
            ("/../a\n.txt", FileObject::Upload, "_.._a_.txt"),
            (long.as_str(), FileObject::Upload, cut.as_str()),
        ];
        for (name, stored, expected) in cases {
            let file = FileId::MAX;
            assert_eq!(member_name(file, name, Some(stored)), format!("{file}-{expected}"));
        }
    }

    #[test]
    fn names_are_plain_on_windows() {
        for name in ["a.txt", ".profile", "한 글", "console.log", "com10", "..a", "50%"] {
            assert_eq!(portable(name), name);
        }
        let cases = [
            ("..\\..\\a.txt", ".._.._a~.txt"),
            ("C:a", "C_a~"),
            (".. ", "_~"),
            ("a.", "a~"),
            ("NUL .tar.gz", "_NUL .tar~.gz"),
            ("lpt²", "_lpt²~"),
        ];
        for (name, expected) in cases {
            let hash = BlockHash::of(name.as_bytes()).to_string();
            assert_eq!(portable(name).replace(&hash[..8], ""), expected);
        }
        assert_ne!(portable("a:b"), portable("a?b"));
    }
}
