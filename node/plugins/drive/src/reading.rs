//! Reading: content as a stream or as a response. No byte leaves before the virus scanner has seen the content.

use std::io;
use std::ops::Range;
use std::sync::Arc;

use axum::http::{HeaderMap, HeaderValue, header};
use axum::response::Response;
use blobs::ByteStream;
use bytes::Bytes;
use drive::drive::api::{
    BlockHash, DriveEntry, LocateContent, NoteScanned, Piece, Revision, ScanVerdict,
};
use entity::{Problem, ProblemClass, Time};
use futures::{Stream, StreamExt, TryStreamExt, stream};
use gateway::middleware::SANDBOX;
use media::clamd::ClamdVerdict;
use media::uploads::access::REVALIDATED;
use media::uploads::{ObjectBytes, ascii, disposition};

use crate::session::DriveSession;

/// The virus scanner has found something, or cannot take a file that a link would hand to anyone.
pub(crate) const UNSAFE: ProblemClass = ProblemClass { status: 403, code: "drive_file_unsafe" };

/// The virus scanner does not answer.
pub(crate) const SCAN_FAILED: ProblemClass =
    ProblemClass { status: 503, code: "drive_scan_failed" };

/// Pieces of a download that are read at once. Each is a block or a blob of small ones.
const READS_AHEAD: usize = 3;

/// What is no type that browsers show without running anything.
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

    /// Refuses content that is not safe to hand out. Content is scanned before its first download.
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
        pieces: impl Stream<Item = io::Result<Piece>> + Send + 'static,
    ) -> ByteStream {
        let session = Arc::clone(self);
        let read = move |it: Piece| {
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
