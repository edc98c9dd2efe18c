//! Worker of the queue `media.process`.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use base::jobs::api::{JobBackoff, QueueSettings};
use blobs::ByteStream;
use blobs::file_storage::{FileName, FileStorage, is_quota};
use bytes::{Bytes, BytesMut};
use config::{Config, Section, SettingError};
use entity::Problem;
use files::media::api::{
    FileObject, FileProcessingOutcome, FileState, FileView, LibraryId, MediaJob, MediaTask,
    NoteProcessed, ReadFile, UnknownFileError, queue,
};
use futures::{StreamExt, stream};
use gateway::Plugin;
use gateway::job_runner::{Failure, Job, JobHandle, Worker, run_bulk};
use gateway::part::{Mount, OpenError, Part};
use gateway::picture_memory::PictureMemory;
use images::error::FILE_BYTES_MAX;
use images::{ImageError, InputFormat, decoding_bytes, second_try};
use runtime::client::Client;
use serde::Deserialize;
use tokio::sync::Semaphore;
use tokio::time::Instant;

use crate::clamd::{Clamd, ClamdVerdict};
use crate::image_sizes::{OfferedFormats, PictureDecoder, RenderedSizes, make, make_decoded};

/// Files that a node works on at once: most of the time it waits for the scanner and the storage.
const AT_ONCE: u32 = 4;

/// Pictures that a node decodes at once. Each takes a processor, and up to hundreds of megabytes.
const DECODED_AT_ONCE: usize = 1;

/// Limit of each step of decoding a picture. So many steps as there are files at once stay within [`TIMEOUT`].
const DECODING_MAX: Duration = Duration::from_mins(3);

/// How long an attempt may take: longer than clamd may take for a file.
const TIMEOUT: Duration = Duration::from_mins(15);

/// Attempts at a file before its job is a dead letter. They take more than an hour: clamd may be down for
/// that long.
const ATTEMPTS_MAX: u32 = 12;

/// The worker of uploaded files. Without a scanner every file counts as clean. Without a decoder, pictures in the formats
/// that need it are plain files.
pub(crate) fn worker(
    storage: FileStorage,
    scanner: Option<Clamd>,
    decoder: Option<PictureDecoder>,
    memory: PictureMemory,
) -> Worker {
    let decoding = Semaphore::new(DECODED_AT_ONCE);
    let files = Arc::new(FileWorker { storage, scanner, decoder, decoding, memory });
    let run = move |job: Job, handle: JobHandle| {
        let files = Arc::clone(&files);
        async move { files.run(job.read()?, handle.client()).await }
    };
    let backoff = JobBackoff { first_seconds: 5, max_seconds: 3_600 };
    let attempts_max = Some(ATTEMPTS_MAX);
    let settings = QueueSettings { attempts_max, backoff, ..QueueSettings::default() };
    let mut worker = Worker::new(queue(), run);
    (worker.settings, worker.at_once, worker.timeout) = (settings, AT_ONCE, TIMEOUT);
    worker
}

struct FileWorker {
    storage: FileStorage,
    scanner: Option<Clamd>,
    decoder: Option<PictureDecoder>,
    /// Held while a picture is in memory.
    decoding: Semaphore,
    memory: PictureMemory,
}

impl FileWorker {
    async fn run(&self, job: MediaJob, client: &Client) -> Result<(), Failure> {
        match job.task {
            MediaTask::Process => self.process(job, client).await,
            MediaTask::Delete => self.delete(job, FileObject::all().collect()).await,
        }
    }

    /// Processes a file, unless an attempt before has reported it, and removes what is not shown of it.
    async fn process(&self, job: MediaJob, client: &Client) -> Result<(), Failure> {
        let (cx, library, file) = (client.context(), LibraryId(job.owner), job.file);
        let find = async || cx.try_ask(&library, &ReadFile { file }).await;
        if find().await?.is_ok_and(|it| it.state == FileState::Waiting) {
            let note = NoteProcessed { file, outcome: self.judge(job, client).await? };
            cx.call(&library, &note).await?;
        }
        match find().await? {
            Ok(found) => self.delete(job, needless(&found)).await,
            Err(UnknownFileError::Unknown) => self.delete(job, FileObject::all().collect()).await,
        }
    }

    /// Scans a file, and makes its sizes if it is a picture.
    async fn judge(
        &self,
        job: MediaJob,
        client: &Client,
    ) -> Result<FileProcessingOutcome, Failure> {
        if let Some(scanner) = &self.scanner {
            match scanner.scan(self.read(job).await?).await? {
                ClamdVerdict::Clean => {}
                ClamdVerdict::Infected(signature) => {
                    return Ok(FileProcessingOutcome::Infected(signature));
                }
                ClamdVerdict::TooLarge => return Ok(FileProcessingOutcome::TooLargeToScan),
            }
        }
        let _turn = self.decoding.acquire().await?;
        let picture = match recognise(self.read(job).await?).await? {
            SniffedType::Picture(picture) => picture,
            SniffedType::Video => return Ok(FileProcessingOutcome::Video),
            SniffedType::Other => return Ok(FileProcessingOutcome::Ready(None)),
        };
        let RenderedSizes { picture, objects } = match self.make(job, client, picture).await? {
            Ok(made) => made,
            Err(outcome) => return Ok(outcome),
        };
        for (stored, bytes) in objects {
            let mut bytes = stream::iter([Ok(bytes)]);
            match self.storage.write(name(job), stored, &mut bytes).await {
                Ok(_) => {}
                // Its owner has to delete something first, so another attempt would not help.
                Err(problem) if is_quota(&problem) => {
                    return Ok(FileProcessingOutcome::Unreadable(problem.detail));
                }
                Err(problem) => return Err(retry(&problem)),
            }
        }
        Ok(FileProcessingOutcome::Ready(Some(picture)))
    }

    /// Makes the sizes of a picture, or says what the file is instead. `media-worker` gets the second try.
    async fn make(
        &self,
        job: MediaJob,
        client: &Client,
        file: Bytes,
    ) -> io::Result<Result<RenderedSizes, FileProcessingOutcome>> {
        let is_foreign = InputFormat::of(&file).is_some_and(InputFormat::is_foreign);
        if is_foreign && self.decoder.is_none() {
            return Ok(Err(FileProcessingOutcome::Ready(None)));
        }
        let _reserved = match self.memory.reserve(file.clone(), decoding_bytes).await {
            Ok(reserved) => reserved,
            Err(error) => return Ok(Err(FileProcessingOutcome::Unreadable(error.to_string()))),
        };
        let bytes = file.clone();
        let error = match compute(job, client, move |deadline| make(&bytes, deadline)).await {
            Ok(made) => return Ok(Ok(made)),
            Err(error) => error,
        };
        let unreadable = |error: ImageError| FileProcessingOutcome::Unreadable(error.to_string());
        let Some(decoder) = self.decoder.as_ref().filter(|_| second_try(&file, &error)) else {
            return Ok(Err(if is_foreign {
                FileProcessingOutcome::Ready(None)
            } else {
                unreadable(error)
            }));
        };
        Ok(match decoder.0(file.clone(), DECODING_MAX).await? {
            Ok(it) => compute(job, client, move |deadline| make_decoded(&file, it, deadline))
                .await
                .map_err(unreadable),
            Err(reason) => Err(FileProcessingOutcome::Unreadable(reason)),
        })
    }

    async fn read(&self, job: MediaJob) -> Result<ByteStream, Failure> {
        let key = FileObject::Upload.key(job.file);
        let found = self.storage.find(job.owner, key).await.map_err(|it| retry(&it))?;
        let found = found.ok_or_else(|| Failure::retry("the uploaded bytes are not there"))?;
        Ok(self.storage.read(&found, 0..found.size()))
    }

    async fn delete(&self, job: MediaJob, objects: Vec<FileObject>) -> Result<(), Failure> {
        if objects.is_empty() {
            return Ok(());
        }
        self.storage.delete(name(job), objects).await.map_err(|it| retry(&it))
    }
}

/// Makes sizes on a bulk thread, with a deadline that leaves out the wait for it.
/// A decoder that panics has met a file that it does not know.
async fn compute(
    job: MediaJob,
    client: &Client,
    make: impl FnOnce(Instant) -> Result<RenderedSizes, ImageError> + Send + 'static,
) -> Result<RenderedSizes, ImageError> {
    run_bulk(client, || make(Instant::now() + DECODING_MAX)).await.unwrap_or_else(|error| {
        tracing::warn!(file = %job.file, %error, "decoding a picture failed");
        Err(ImageError::Damaged { reason: "the decoder has failed".to_owned() })
    })
}

/// The objects that a reported file does not need.
fn needless(file: &FileView) -> Vec<FileObject> {
    match file.state {
        FileState::Waiting | FileState::Ready => Vec::new(),
        // Its owner may have no other copy.
        FileState::Unreadable => FileObject::all().filter(|it| *it != FileObject::Upload).collect(),
        FileState::Infected | FileState::TooLargeToScan => FileObject::all().collect(),
    }
}

fn name(MediaJob { owner, file, .. }: MediaJob) -> FileName {
    FileName { owner, file }
}

fn retry(problem: &Problem) -> Failure {
    Failure::retry(format!("{}: {}", problem.class.code, problem.detail))
}

/// Type of a file, recognised from its beginning.
enum SniffedType {
    /// A picture, up to the first byte that is too much.
    Picture(Bytes),
    Video,
    Other,
}

/// Reads the beginning of a file, and all of it if that is how a picture begins.
async fn recognise(mut file: ByteStream) -> io::Result<SniffedType> {
    let mut read = BytesMut::new();
    while let Some(piece) = file.next().await.transpose()? {
        read.extend_from_slice(&piece);
        if read.len() >= START_BYTES && InputFormat::of(&read).is_none() {
            break;
        }
        if read.len() > FILE_BYTES_MAX {
            break;
        }
    }
    Ok(match InputFormat::of(&read) {
        Some(_) => SniffedType::Picture(read.freeze()),
        None if is_video(&read) => SniffedType::Video,
        None => SniffedType::Other,
    })
}

/// Bytes needed to recognise a video: the header of an ASF file, with its cover.
pub(crate) const START_BYTES: usize = 256 << 10;

/// Length of a packet of an MPEG transport stream. Camcorders write four more bytes before each.
const PACKET_BYTES: usize = 188;

/// How every packet of an MPEG transport stream begins.
const PACKET_START: u8 = 0x47;

/// Formats that are meant for video: an offset, and the bytes there.
const SIGNATURES: [(usize, &[u8]); 9] = [
    // Matroska and WebM, AVI, MPEG program stream, MXF, DV
    (0, b"\x1A\x45\xDF\xA3"),
    (8, b"AVI LIST"),
    (0, b"\0\0\x01\xBA"),
    (0, b"\x06\x0E\x2B\x34\x02\x05\x01\x01\x0D\x01\x02"),
    (0, b"\x1F\x07\0\x3F"),
    (0, b"\x1F\x07\0\xBF"),
    // FLV without and with sound
    (0, b"FLV\x01\x01"),
    (0, b"FLV\x01\x05"),
    // QuickTime with a preview
    (0, b"\0\0\0\x14pnot"),
];

/// Formats that often have sound only: how they begin, and what their header has if there is a picture.
const MIXED: [(&[u8], &[u8]); 3] = [
    // ASF
    (b"\x30\x26\xB2\x75", b"\xC0\xEF\x19\xBC\x4D\x5B\xCF\x11"),
    (b".RMF", b"VIDORV"),
    (b"OggS", b"\x80theora"),
];

/// Brands of MP4 files that are no still pictures, and no videos: series of pictures, raw photos, sound.
const OTHER_BRANDS: [&[u8; 4]; 6] = [b"avis", b"hevc", b"msf1", b"crx ", b"M4A ", b"M4B "];

/// Boxes that files of `QuickTime` begin with when they have no brand.
const QUICKTIME: [&[u8; 4]; 4] = [b"moov", b"mdat", b"wide", b"free"];

/// Whether a file with this prefix, which is no picture, may be a video. Only decoding finds out for sure.
fn is_video(start: &[u8]) -> bool {
    let has = |at: usize, bytes: &[u8]| start.get(at..).is_some_and(|it| it.starts_with(bytes));
    let is_stream = |before: usize| {
        (0..3).all(|it| has(before + it * (before + PACKET_BYTES), &[PACKET_START]))
    };
    let has_picture = |(begin, picture): &(&[u8], &[u8])| {
        has(0, begin) && (0..start.len().min(START_BYTES)).any(|at| has(at, picture))
    };
    let is_listed = SIGNATURES.iter().any(|(at, bytes)| has(*at, bytes));
    if is_listed || is_stream(0) || is_stream(4) || MIXED.iter().any(has_picture) {
        return true;
    }
    match (start.get(4..8), start.get(8..12)) {
        (Some(b"ftyp"), Some(brand)) => !OTHER_BRANDS.iter().any(|it| brand == *it),
        (Some(kind), _) => QUICKTIME.iter().any(|it| kind == *it),
        _ => false,
    }
}

/// Adds the worker that checks uploaded files and resizes pictures.
pub fn plugin() -> Plugin {
    Plugin::new("pictures").with(blob_maintenance::plugin()).after("video").part::<Pictures>()
}

const SECTION: Section = Section::table("media");

/// The worker of uploaded files. It needs the [`ObjectClient`](blobs::ObjectClient), and provides [`OfferedFormats`] and the
/// [`Clamd`], if there is one.
#[derive(Debug, Default, Eq, PartialEq)]
pub struct Pictures {
    /// Whether clients that accept AVIF get it.
    avif: bool,
    /// The virus scanner. Without one, files are not scanned.
    clamd: Option<Clamd>,
}

/// The section as it is written.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct MediaSection {
    avif: bool,
    clamd: String,
}

impl Part for Pictures {
    const SECTIONS: &[Section] = &[SECTION];

    fn read(config: &Config) -> Result<Self, SettingError> {
        let MediaSection { avif, clamd } = SECTION.read(config)?;
        Ok(Self { avif, clamd: Clamd::read(&clamd).map_err(|error| SECTION.refuse(error))? })
    }

    fn open(self, node: &mut Mount<'_>) -> Result<(), OpenError> {
        self.clamd.iter().for_each(|it| node.provide(it.clone()));
        let memory = PictureMemory::of(node);
        node.workers.push(worker(FileStorage::new(node.need()), self.clamd, node.find(), memory));
        let avif = node.find().filter(|_| self.avif);
        if self.avif && avif.is_none() {
            tracing::warn!("no media-worker beside roost or in the PATH; this node serves no AVIF");
        }
        node.provide(OfferedFormats { avif });
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn videos_are_recognised_by_how_they_begin() {
        let packets = |before: usize| {
            [&vec![0; before][..], &[PACKET_START], &[0; PACKET_BYTES - 1]].concat().repeat(3)
        };
        let cases: [(&[u8], bool); 14] = [
            (&packets(4), true),
            (b"RIFF\0\0\0\0AVI LIST", true),
            (b".RMF and then VIDORV40", true),
            (b".RMF and only sound", false),
            (b"\x30\x26\xB2\x75 and only sound", false),
            (b"\0\0\0\x20ftypisom\0\0\x02\0", true),
            (b"\0\0\0\x14ftypqt  \0\0\0\0", true),
            (b"\0\0\0\x08wide\0\0\0\0mdat", true),
            (b"\x1A\x45\xDF\xA3\x01\0\0\0", true),
            (&packets(0), true),
            (b"\0\0\0\x1cftypcrx \0\0\0\0", false),
            (b"\0\0\0\x20ftypM4A \0\0\0\0", false),
            (b"GIF89a and so on", false),
            (b"", false),
        ];
        for (start, expected) in cases {
            assert_eq!(is_video(start), expected, "{:?}", &start[..start.len().min(12)]);
        }
    }

    #[test]
    fn settings_are_checked() {
        let read = |name: &str, text: &str| {
            Pictures::read(&Config::default().with("media", name, text))
                .map_err(|error| error.to_string())
        };
        assert_eq!(read("clamd", ""), Ok(Pictures::default()));
        assert!(read("clamd", "127.0.0.1:3310").is_ok_and(|it| it.clamd.is_some()));
        assert_eq!(read("avif", "true").map(|it| it.avif), Ok(true));
        let wrong = [
            (
                "clamd",
                "a",
                "[media] clamd is \"a\"; expected host:port, or the path of a Unix socket",
            ),
            ("clam", "", "[media] unknown field `clam`, expected `avif` or `clamd`"),
            ("avif", "1", "[media] avif is \"1\"; expected true or false"),
        ];
        for (name, text, expected) in wrong {
            assert_eq!(read(name, text), Err(format!("setting_invalid: {expected}")));
        }
    }
}
