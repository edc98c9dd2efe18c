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
use bytes::Bytes;
use crc_fast::{CrcAlgorithm, Digest};
use drive::drive::api::{
    BlockHash, DriveEntry, DriveError, DrivePath, FileMode, ListDriveEntries, ReadDriveEntry, fold,
};
use entity::{Problem, ProblemClass, Refusal, Time};
use files::media::api::{FileId, FileObject, LibraryId, ListFiles};
use futures::channel::mpsc::{Sender, channel};
use futures::future::try_join_all;
use futures::{SinkExt, StreamExt, TryStreamExt, stream};
use gateway::adapter::{Adapter, AdapterRequest};
use gateway::problem::{INVALID_INPUT, OVERLOADED};
use media::uploads::disposition;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::login::DriveCredentials;
use crate::parameters::DriveQuery;
use crate::part::DriveState;
use crate::reading::UNSAFE;
use crate::session::DriveSession;
use crate::uploaded::{member_name, original};
use crate::zip::{CentralDirectory, ZipMember, portable};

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

/// How often a folder is listed at most while its entries are moved or deleted.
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
    // What a scanner leaves out is not known yet.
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
            let page = self.session.pass.run_anew(|cx| Ok(cx.ask(&library, &list)??)).await?;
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

    /// Adds an entry under its name, with all that is below it. What is moved between two pages of a listing may be in
    /// neither, so a long listing is repeated until it has the same entries twice.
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

    /// Lists a folder. If that takes several pages, it yields a checksum of the entries that are older than `began`.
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
    /// Yields its content. A file that is not safe or not served becomes a note that says why.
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
