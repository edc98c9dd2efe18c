//! File contents: uploads that are cut into blocks, and downloads. No byte is served before the virus scanner has seen the
//! content.

use std::collections::BTreeMap;
use std::io;
use std::ops::Range;
use std::sync::Arc;

use axum::body::Body;
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderValue, Method, StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::MethodFilter;
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use blobs::ByteStream;
use blobs::client::CONTENT_INCOMPLETE;
use bytes::{Bytes, BytesMut};
use drive::drive::api::{
    AddDriveLists, BLOCK_BYTES_MAX, BlobRange, BlockHash, DriveEntry, DriveError, DrivePath,
    FILE_BYTES_MAX, FindMissingBlocks, FindRevision, HASHES_MAX, Inspect, LIST_HASHES_MAX,
    LocateContent, NewFile, NoteScanned, PutFile, Revision, Role, ScanVerdict, block_length,
    content_of, hold_blocks,
};
use entity::digest::hex;
use entity::{Problem, ProblemClass, Refusal, Time};
use files::objects::api::{NewPack, PackedBlock};
use futures::{Stream, StreamExt, TryStreamExt, stream};
use gateway::adapter::{Adapter, AdapterRequest};
use gateway::middleware::SANDBOX;
use gateway::problem::INVALID_INPUT;
use gateway::query::parameters;
use gateway::replay::RetriableWrite;
use md5::digest::DynDigest;
use md5::{Digest, Md5};
use media::clamd::ClamdVerdict;
use media::uploads::access::REVALIDATED;
use media::uploads::{ObjectBytes, ascii, disposition};
use sha1::Sha1;
use sha2::Sha256;

use crate::session::{BAD_REQUEST, DriveQuery, DriveSession, DriveState};

pub(crate) const UPLOAD: Adapter =
    Adapter { name: "UploadDriveFile", method: MethodFilter::PUT, path: "/v2/drive/content" };

pub(crate) const DOWNLOAD: Adapter =
    Adapter { name: "DownloadDriveFile", method: MethodFilter::GET, path: "/v2/drive/content" };

pub(crate) const DOWNLOAD_FILE: Adapter =
    Adapter { name: "DownloadFile", method: MethodFilter::GET, path: "/files/download" };

/// Whether it is `POST /files/upload` with a path. Without one it uploads a file for posts and messages.
pub(crate) fn is_upload_to_path(head: &Parts) -> bool {
    head.method == Method::POST
        && head.uri.path() == "/files/upload"
        && parameters(head.uri.query().unwrap_or_default()).is_ok_and(|it| it.contains_key("path"))
}

pub(crate) async fn upload(
    stores: Arc<DriveState>,
    request: AdapterRequest,
    body: Body,
) -> Result<Response, Problem> {
    let names = ["base", "folder", "mode", "modified_at", "path", "share"];
    let (session, given) = DriveSession::enter_account(&stores, &request, &names).await?;
    let (share, headers) = (session.share, &request.head.headers);
    let path: DrivePath = given.need("path")?;
    let (base, mode, modified_at) =
        (given.get("base")?, given.get("mode")?, given.get("modified_at")?);
    let folder = given.get("folder")?;
    check_whole(headers)?;
    if headers.contains_key(header::IF_MATCH) || headers.contains_key(header::IF_NONE_MATCH) {
        return Err(
            INVALID_INPUT.because("Name the revision that was edited in the parameter `base`.")
        );
    }
    if session.ask(&Inspect { share, path: path.clone() }).await?.role < Role::Editor {
        return Err(DriveError::Role.problem());
    }

    let (content, _) = session.receive(headers, body).await?;
    session.verify_after_upload(&request).await?;
    let digest = serde_json::to_vec(&content).expect("plain data has a JSON form");
    let put = PutFile { share, file: NewFile { path, content, base, modified_at, mode, folder } };
    let write = async {
        Ok(serde_json::to_string(&session.call(&put).await?).expect("plain data has a JSON form"))
    };
    let entry =
        RetriableWrite::of(&request, &session.pass, &digest).await?.once(Box::pin(write)).await?;
    Ok((StatusCode::CREATED, [(header::CONTENT_TYPE, "application/json")], entry).into_response())
}

pub(crate) async fn download(
    stores: Arc<DriveState>,
    request: AdapterRequest,
    _: Body,
) -> Result<Response, Problem> {
    let given = DriveQuery::of(&request, &["path", "revision", "share"])?;
    let (session, entry) = find_file(&stores, &request, &given).await?;
    session.download(&entry, &request.head.headers).await
}

/// Admits a request, and finds the file that its `share`, `path` and `revision` name.
pub(crate) async fn find_file(
    stores: &DriveState,
    request: &AdapterRequest,
    given: &DriveQuery,
) -> Result<(Arc<DriveSession>, DriveEntry), Problem> {
    let (share, path, revision) =
        (given.get("share")?, given.get("path")?.unwrap_or_default(), given.get("revision")?);
    let session = DriveSession::enter(stores, request, share).await?;
    let entry = session.ask(&FindRevision { share, path, revision }).await?;
    Ok((session, entry))
}

/// Refuses a body that is a part of a file, or encoded.
pub(crate) fn check_whole(headers: &HeaderMap) -> Result<(), Problem> {
    let is_encoded = headers.get(header::CONTENT_ENCODING).is_some_and(|it| it != "identity");
    if is_encoded || headers.contains_key(header::CONTENT_RANGE) {
        return Err(
            BAD_REQUEST.because("Send the whole file, without Content-Range or Content-Encoding.")
        );
    }
    Ok(())
}

// Reading: content as a stream or as a response. No byte leaves before the virus scanner has seen the content.

/// The virus scanner has found malware, or cannot scan a file that a link would make public.
pub(crate) const UNSAFE: ProblemClass = ProblemClass { status: 403, code: "drive_file_unsafe" };

/// The virus scanner does not answer.
pub(crate) const SCAN_FAILED: ProblemClass =
    ProblemClass { status: 503, code: "drive_scan_failed" };

/// Pieces of a download that are read at once. Each is a block or a blob of small ones.
const READS_AHEAD: usize = 3;

/// The content type for anything that browsers cannot display without running code.
const BYTES: &str = "application/octet-stream";

const PDF: &str = "application/pdf";

/// `Content-Security-Policy` of a PDF. The viewers of browsers isolate it themselves, and do not start in a sandbox.
const PDF_POLICY: HeaderValue = HeaderValue::from_static(
    "default-src 'none'; object-src 'self'; style-src 'unsafe-inline'; frame-ancestors 'self'",
);

/// Media types by extension.
const TYPES: [(&str, &str); 13] = [
    ("avif", "image/avif"),
    ("flac", "audio/flac"),
    ("gif", "image/gif"),
    ("jpeg jpg", "image/jpeg"),
    ("m4a", "audio/mp4"),
    ("m4v mov mp4", "video/mp4"),
    ("md txt", "text/plain; charset=utf-8"),
    ("mp3", "audio/mpeg"),
    ("oga ogg opus", "audio/ogg"),
    ("pdf", PDF),
    ("png", "image/png"),
    ("webm", "video/webm"),
    ("webp", "image/webp"),
];

impl DriveSession {
    /// The response with a file, for a request with these headers.
    pub(crate) async fn download(
        self: &Arc<Self>,
        entry: &DriveEntry,
        asked: &HeaderMap,
    ) -> Result<Response, Problem> {
        let Revision { revision, content, size, modified_at, .. } =
            entry.file.expect("it is a file");
        self.check_safe(content).await?;
        let media_type = media_type(&entry.name);
        let how = if media_type == BYTES { "attachment" } else { "inline" };
        let described = HeaderMap::from_iter([
            (header::CACHE_CONTROL, REVALIDATED),
            (header::CONTENT_DISPOSITION, ascii(&disposition(how, &entry.name))),
            (header::CONTENT_SECURITY_POLICY, if media_type == PDF { PDF_POLICY } else { SANDBOX }),
            (header::CONTENT_TYPE, HeaderValue::from_static(media_type)),
            (header::LAST_MODIFIED, ascii(&http_date(modified_at))),
        ]);
        let session = Arc::clone(self);
        let read = move |range| session.read(content, range);
        ObjectBytes::new(size, revision.to_string(), read, described)
            .respond(asked, self.pass.trace())
            .await
    }

    /// Refuses content that is unsafe to serve. Content is scanned before its first download.
    pub(crate) async fn check_safe(self: &Arc<Self>, content: BlockHash) -> Result<(), Problem> {
        if self.scanner.is_none() {
            return Ok(());
        }
        let found = self.ask(&LocateContent { content, from: 0, to: 0 }).await?;
        self.check_scanned(content, found.size, found.verdict).await
    }

    /// As [`DriveSession::check_safe`], for content that is located already.
    pub(crate) async fn check_scanned(
        self: &Arc<Self>,
        content: BlockHash,
        size: u64,
        mut verdict: Option<ScanVerdict>,
    ) -> Result<(), Problem> {
        let Some(scanner) = &self.scanner else { return Ok(()) };
        if verdict.is_none() {
            let failed = |error| {
                SCAN_FAILED.because(format!("The file cannot be scanned now: {error}. Try again."))
            };
            let found = match scanner.scan(self.read(content, 0..size)).await.map_err(failed)? {
                ClamdVerdict::Clean => ScanVerdict::Clean,
                ClamdVerdict::Infected(_) => ScanVerdict::Infected,
                ClamdVerdict::TooLarge => ScanVerdict::TooLarge,
            };
            self.call(&NoteScanned { content, verdict: found }).await?;
            verdict = Some(found);
        }
        match verdict {
            Some(ScanVerdict::Infected) => Err(UNSAFE.because("The file has a virus.")),
            Some(ScanVerdict::TooLarge) if self.share.is_some_and(|it| it.link.is_some()) => {
                Err(UNSAFE.because(
                    "The file is too large for the virus scanner, so links do not hand it out.",
                ))
            }
            Some(ScanVerdict::Clean | ScanVerdict::TooLarge) | None => Ok(()),
        }
    }

    /// Reads a range of some content. It begins with the first poll.
    pub(crate) fn read(self: &Arc<Self>, content: BlockHash, range: Range<u64>) -> ByteStream {
        let pages = stream::try_unfold(
            (Arc::clone(self), range.start),
            move |(session, from)| async move {
                if from >= range.end {
                    return Ok(None);
                }
                let located = session.ask(&LocateContent { content, from, to: range.end }).await;
                let pieces = located.map_err(|it| io::Error::other(it.detail))?.pieces;
                let next = from + pieces.iter().map(|it| it.to - it.from).sum::<u64>();
                io::Result::Ok(Some((stream::iter(pieces).map(Ok), (session, next))))
            },
        );
        self.read_pieces(pages.try_flatten())
    }

    pub(crate) fn read_pieces(
        self: &Arc<Self>,
        pieces: impl Stream<Item = io::Result<BlobRange>> + Send + 'static,
    ) -> ByteStream {
        let session = Arc::clone(self);
        let read = move |it: BlobRange| {
            session
                .objects
                .read_blob(session.storage(), it.blob, it.from..it.to)
                .try_collect::<Vec<Bytes>>()
        };
        pieces
            .map_ok(read)
            .try_buffered(READS_AHEAD)
            .map_ok(|it| stream::iter(it).map(Ok))
            .try_flatten()
            .boxed()
    }
}

pub(crate) fn media_type(name: &str) -> &'static str {
    TYPES.iter().find(|it| has_extension(name, it.0)).map_or(BYTES, |it| it.1)
}

/// Whether a name has one of some extensions, which spaces separate.
pub(crate) fn has_extension(name: &str, extensions: &str) -> bool {
    let extension = name.rsplit_once('.').unwrap_or_default().1;
    extensions.split(' ').any(|it| it.eq_ignore_ascii_case(extension))
}

pub(crate) fn http_date(at: Time) -> String {
    httpdate::fmt_http_date(std::time::UNIX_EPOCH + at.min(Time::MAX).since(Time(0)))
}

// Storing: bytes are cut into blocks, and those that the drive lacks are written as blobs.

/// Small blocks of one request share a blob of at most this many bytes, because each blob costs a sync on every disk.
/// Its quota is free again when all of them are gone.
const PACK_BYTES_MAX: usize = 256 << 10;

/// Blocks of a stream that are stored together.
const BATCH_BLOCKS: usize = 4;

/// Batches of a stream that are stored at once. An upload takes their memory: 10 MiB as a rule, 40 at most.
const BATCHES_AHEAD: usize = 2;

/// Blobs of a batch that are written at once.
const WRITES_AHEAD: usize = 8;

impl DriveSession {
    /// Stores a body, and returns its content hash and its size. A file has to name it within two days.
    pub(crate) async fn receive(
        &self,
        headers: &HeaderMap,
        body: Body,
    ) -> Result<(BlockHash, u64), Problem> {
        let mut checksums = PendingChecksums::of(headers)?;
        let pieces =
            media::uploads::pieces(body, FILE_BYTES_MAX).inspect_ok(|it| checksums.update(it));
        let blocks = cut(pieces).try_chunks(BATCH_BLOCKS).map_err(|it| incomplete(&it.1));
        let stored = blocks.map_ok(|it| self.store(it)).try_buffered(BATCHES_AHEAD);
        let stored: Vec<_> = stored.try_concat().await?;
        checksums.verify()?;
        let (content, lists) = content_of(&stored.iter().map(|it| it.0).collect::<Vec<_>>());
        for lists in lists.chunks(HASHES_MAX / LIST_HASHES_MAX) {
            self.call(&AddDriveLists { lists: lists.to_vec() }).await?;
        }
        Ok((content, stored.iter().map(|it| it.1).sum()))
    }

    /// Stores the blocks that the drive lacks, and returns the hash and size of every block.
    pub(crate) async fn store(&self, blocks: Vec<Bytes>) -> Result<Vec<(BlockHash, u64)>, Problem> {
        let all: Vec<_> = blocks.iter().map(|it| (BlockHash::of(it), it.len() as u64)).collect();
        let hashes: Vec<_> = all.iter().map(|it| it.0).collect();
        let mut by_hash: BTreeMap<_, _> = hashes.iter().copied().zip(blocks).collect();
        let missing = self.ask(&FindMissingBlocks { hashes }).await?.missing;
        let missing = missing.into_iter().filter_map(|it| by_hash.remove_entry(&it));
        let writing = stream::iter(packs(missing)).map(|it| self.write(it)).buffered(WRITES_AHEAD);
        let packs: Vec<_> = writing.try_collect().await?;
        if packs.is_empty() {
            return Ok(all);
        }

        // Blobs that are never registered with the storage are removed by its daily check.
        let Err(refusal) =
            self.pass.run_anew(async |cx| hold_blocks(self.drive, &packs, &cx).await).await?
        else {
            return Ok(all);
        };
        for pack in packs {
            self.objects.discard(self.storage(), pack.stored).await;
        }
        Err(refusal.problem())
    }

    async fn write(&self, pack: Vec<(BlockHash, Bytes)>) -> Result<NewPack, Problem> {
        let size = |it: &Bytes| u32::try_from(it.len()).expect("a block has at most 4 MiB");
        let blocks =
            pack.iter().map(|(hash, it)| PackedBlock { hash: hash.0, size: size(it) }).collect();
        let mut bytes = stream::iter(pack.into_iter().map(|it| Ok(it.1)).collect::<Vec<_>>());
        let stored = self.objects.receive_blob(self.storage(), &mut bytes, &mut |_| {}).await?;
        Ok(NewPack { stored, blocks })
    }
}

/// Groups blocks into blobs.
fn packs(blocks: impl Iterator<Item = (BlockHash, Bytes)>) -> Vec<Vec<(BlockHash, Bytes)>> {
    let (mut packs, mut bytes) = (Vec::<Vec<_>>::new(), 0);
    for block in blocks {
        bytes += block.1.len();
        if let Some(last) = packs.last_mut().filter(|_| bytes <= PACK_BYTES_MAX) {
            last.push(block);
        } else {
            bytes = block.1.len();
            packs.push(vec![block]);
        }
    }
    packs
}

/// Cuts a stream into blocks, at the same places however it arrives.
fn cut(
    pieces: impl Stream<Item = io::Result<Bytes>> + Unpin,
) -> impl Stream<Item = io::Result<Bytes>> {
    stream::try_unfold((pieces.fuse(), BytesMut::new()), |(mut pieces, mut buffer)| async move {
        while buffer.len() < BLOCK_BYTES_MAX
            && let Some(piece) = pieces.try_next().await?
        {
            buffer.extend_from_slice(&piece);
        }
        let block = buffer.split_to(block_length(&buffer)).freeze();
        Ok((!block.is_empty()).then_some((block, (pieces, buffer))))
    })
}

pub(crate) fn incomplete(why: &impl std::fmt::Display) -> Problem {
    CONTENT_INCOMPLETE.because(format!("The content is not whole: {why}. Nothing is stored."))
}

// Checksums that a client sends with a file: `Content-MD5`, and `OC-Checksum` of `ownCloud`.

/// Digests under way, each with the value that the client claims, in hex.
pub(crate) struct PendingChecksums(Vec<(Box<dyn DynDigest + Send>, String)>);

impl PendingChecksums {
    pub(crate) fn of(headers: &HeaderMap) -> Result<Self, Problem> {
        let wrong = || {
            BAD_REQUEST.because(
                "Send Content-MD5 in base64, and OC-Checksum as MD5:, SHA1: or SHA256: with hex.",
            )
        };
        let mut all = Self(Vec::new());
        if let Some(claimed) = headers.get("content-md5") {
            let claimed = BASE64_STANDARD.decode(claimed).map_err(|_no_base64| wrong())?;
            all.0.push((Box::new(Md5::new()), hex(&claimed)));
        }
        if let Some(claimed) = headers.get("oc-checksum") {
            let text = String::from_utf8_lossy(claimed.as_bytes()).to_ascii_lowercase();
            let before = all.0.len();
            // Unknown algorithms in the list are ignored.
            for (name, value) in text.split(' ').filter_map(|it| it.split_once(':')) {
                let digest: Box<dyn DynDigest + Send> = match name {
                    "md5" => Box::new(Md5::new()),
                    "sha1" => Box::new(Sha1::new()),
                    "sha256" => Box::new(Sha256::new()),
                    _ => continue,
                };
                all.0.push((digest, value.to_owned()));
            }
            (all.0.len() > before).then_some(()).ok_or_else(wrong)?;
        }
        Ok(all)
    }

    pub(crate) fn update(&mut self, piece: &[u8]) {
        for (digest, _) in &mut self.0 {
            digest.update(piece);
        }
    }

    pub(crate) fn verify(self) -> Result<(), Problem> {
        let is_right = self.0.into_iter().all(|(it, claimed)| hex(&it.finalize()) == claimed);
        is_right.then_some(()).ok_or_else(|| incomplete(&"it does not have its checksum"))
    }
}
