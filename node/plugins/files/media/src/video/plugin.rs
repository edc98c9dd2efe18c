//! The video plugin: a node serves the video queue and converts still pictures if `media-worker` works there.

use std::fs::File;
use std::io::{self, Seek, Write};
use std::num::NonZero;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::Arc;
use std::thread::available_parallelism;
use std::time::Duration;

use blobs::FileStorage;
use config::{Config, Section, SettingError, find_program};
use gateway::Plugin;
use gateway::part::{Mount, OpenError, Part};
use images::error::{SHOWN_PIXELS_MAX, SIDE_MAX};
use images::{DecodedImage, ImageError, InputFormat, Pixels};
use rustix::fs::{MemfdFlags, memfd_create};
use serde::Deserialize;
use tokio::runtime::Handle;
use transcode::frame::FRAME_BYTES_MAX;
use transcode::{
    CHECK, DecodedStill, OutputFrameMessage, PROGRAM, SelfCheck, StillFormat, StillOrder,
    TranscodeOrder, TranscodeReport,
};

use crate::image_sizes::{AvifEncoder, PictureDecoder};
use crate::video::copies::SourceCache;
use crate::video::process::{MediaWorkerProcess, ProcessError};
use crate::video::worker::{ActiveChunks, VideoWorker, worker};

/// Adds the worker that transcodes videos with `media-worker`.
pub fn plugin() -> Plugin {
    Plugin::new("video").with(blob_maintenance::plugin()).part::<VideoWorkerPart>()
}

/// How long `media-worker` may take to say whether it works.
const CHECKED_MAX: Duration = Duration::from_secs(30);

const SECTION: Section = Section::table("video");

/// The worker of videos, with the section `[video]`. It needs the [`ObjectClient`](blobs::ObjectClient), and provides an
/// [`AvifEncoder`] and a [`PictureDecoder`] if there is a `media-worker`.
#[derive(Debug, Default, Deserialize, Eq, PartialEq)]
#[serde(default, deny_unknown_fields)]
pub struct VideoWorkerPart {
    /// The program `media-worker`. None: it is looked for.
    worker: Option<PathBuf>,
    /// How many of its processes run at once. 0: one per processor, as far as the memory budget allows.
    processes: u32,
}

impl Part for VideoWorkerPart {
    const SECTIONS: &[Section] = &[SECTION];

    fn read(config: &Config) -> Result<Self, SettingError> {
        SECTION.read(config)
    }

    /// Without a `media-worker` that works it only logs that: other nodes serve the queue.
    fn open(self, node: &mut Mount<'_>) -> Result<(), OpenError> {
        let folder = node.config.data.join("videos");
        let copies = SourceCache::open(folder.clone(), node.config.disk_free_min_mib << 20);
        let copies = copies.map_err(|error| OpenError::Io(folder.display().to_string(), error))?;
        let Some(program) = self.worker.or_else(|| find_program(PROGRAM)) else {
            tracing::info!(
                "no media-worker beside roost or in the PATH; this node processes no videos"
            );
            return Ok(());
        };
        node.provide(avif_encoder(program.clone()));
        if Handle::current().block_on(works(&program)) {
            // A header can understate its picture. Estimates may reach a third of the budget; half leaves room for their error.
            let memory_bytes_max = node.config.memory_mib.map(|it| (it << 20) / 2);
            node.provide(picture_decoder(program.clone(), memory_bytes_max));
            let processors = available_parallelism().map_or(1, NonZero::get);
            let fitting = processors.min(node.config.memory_shares().video_processes_max);
            let fitting = u32::try_from(fitting).unwrap_or(u32::MAX);
            let at_once = if self.processes == 0 { fitting } else { self.processes };
            let storage = FileStorage::new(node.need());
            let videos = VideoWorker { program, copies, storage, chunks: ActiveChunks::default() };
            node.workers.push(worker(videos, at_once));
        }
        Ok(())
    }
}

impl VideoWorkerPart {
    /// Checks that a node with these settings processes videos on this machine.
    pub async fn check_worker(self) -> Result<(), String> {
        let program = self.worker.or_else(|| find_program(PROGRAM));
        let program = program.ok_or("no media-worker beside roost or in the PATH")?;
        let checked = check(&program).await;
        checked.map(drop).map_err(|why| format!("{} does not work: {why}", program.display()))
    }
}

fn avif_encoder(program: PathBuf) -> AvifEncoder {
    AvifEncoder(Arc::new(move |pixels, timeout| {
        let program = program.clone();
        Box::pin(async move { encode(&program, &pixels, timeout).await })
    }))
}

fn picture_decoder(program: PathBuf, memory_bytes_max: Option<u64>) -> PictureDecoder {
    PictureDecoder(Arc::new(move |file, timeout| {
        let program = program.clone();
        Box::pin(async move { decode(&program, &file, memory_bytes_max, timeout).await })
    }))
}

/// Checks a program, and logs the result.
async fn works(program: &Path) -> bool {
    match check(program).await {
        Ok(SelfCheck { version, unconfined, .. }) => {
            tracing::info!(version, ?unconfined, "media-worker found; this node processes videos");
            true
        }
        Err(why) => {
            let program = program.display();
            tracing::warn!(%program, why, "media-worker does not work; this node processes no videos");
            false
        }
    }
}

/// Runs the self-check of a program. The error has the reason why it cannot work here.
async fn check(program: &Path) -> Result<SelfCheck, String> {
    let child = confine::command(program).arg(CHECK).stdin(Stdio::null()).spawn();
    let output = async { confine::output(child?, &[], FRAME_BYTES_MAX, CHECKED_MAX).await }.await;
    let output = output.map_err(|error| error.to_string())?;
    let checked = serde_json::from_slice::<SelfCheck>(&output.stdout);
    let checked = checked.map_err(|_other| format!("no media-worker: {}", output.status))?;
    match checked.missing {
        Some(missing) => Err(missing),
        None => Ok(checked),
    }
}

/// Largest encoded picture, and largest ICC profile, in bytes.
const ENCODED_BYTES_MAX: usize = 16 << 20;

/// Bytes of a decoded pixel.
const PIXEL_BYTES: usize = 4;

/// Has a process of this program encode a picture as AVIF.
pub(crate) async fn encode(
    program: &Path,
    pixels: &Pixels,
    timeout: Duration,
) -> io::Result<Vec<u8>> {
    let order = TranscodeOrder::Avif { width: pixels.width, height: pixels.height };
    let mut process = start(program, &order, &pixels.rgb, timeout)?;
    let error = match read(&mut process, ENCODED_BYTES_MAX).await {
        Ok((encoded, TranscodeReport::Avif)) => return Ok(encoded),
        Ok((_, other)) => ProcessError::Protocol(format!("{other:?}")),
        Err(error) => error,
    };
    Err(io::Error::other(format!("{error}; it said {:?}", process.stderr_tail())))
}

/// Has a process of this program decode a picture. The inner error is the message for a file that cannot be read.
///
/// # Errors
///
/// The system does not run the process.
pub(crate) async fn decode(
    program: &Path,
    file: &[u8],
    memory_bytes_max: Option<u64>,
    timeout: Duration,
) -> io::Result<Result<DecodedImage, String>> {
    let format = match InputFormat::of(file) {
        Some(InputFormat::Bmp) => StillFormat::Bmp,
        Some(InputFormat::Heif) => StillFormat::Heif,
        Some(InputFormat::Jpeg) => StillFormat::Jpeg,
        Some(InputFormat::Png) => StillFormat::Png,
        Some(InputFormat::Tiff) => StillFormat::Tiff,
        Some(InputFormat::Gif | InputFormat::Webp) | None => {
            return Ok(Err(ImageError::Format.to_string()));
        }
    };
    let pixels_max = u32::try_from(SHOWN_PIXELS_MAX).expect("it is some millions");
    let order = TranscodeOrder::Still(StillOrder {
        format,
        pixels_max,
        side_max: SIDE_MAX,
        memory_bytes_max,
    });
    let mut process = start(program, &order, file, timeout)?;
    let bytes_max = pixels_max as usize * PIXEL_BYTES + ENCODED_BYTES_MAX;
    let error = match read(&mut process, bytes_max).await {
        Ok((_, TranscodeReport::Refused(refused))) => return Ok(Err(refused.reason)),
        Ok((data, TranscodeReport::Still(made))) => match decoded(made, data) {
            Some(decoded) => return Ok(Ok(decoded)),
            None => ProcessError::Protocol(format!("too few bytes for {made:?}")),
        },
        Ok((_, other)) => ProcessError::Protocol(format!("{other:?}")),
        Err(ProcessError::System(error)) => return Err(error),
        Err(ProcessError::Late) => return Ok(Err(ImageError::Late.to_string())),
        Err(error) => error,
    };
    tracing::warn!(%error, said = process.stderr_tail(), "decoding a picture failed");
    Ok(Err("The picture cannot be decoded; it may be damaged.".to_owned()))
}

fn decoded(made: DecodedStill, mut rgba: Vec<u8>) -> Option<DecodedImage> {
    let DecodedStill { width, height, primaries } = made;
    let bytes = (width as usize).checked_mul(height as usize)?.checked_mul(PIXEL_BYTES)?;
    let profile = rgba.get(bytes..)?.to_vec();
    rgba.truncate(bytes);
    Some(DecodedImage { width, height, rgba, profile, primaries })
}

fn start(
    program: &Path,
    order: &TranscodeOrder,
    input: &[u8],
    timeout: Duration,
) -> io::Result<MediaWorkerProcess> {
    let mut file = File::from(memfd_create("picture", MemfdFlags::CLOEXEC)?);
    file.write_all(input)?;
    file.rewind()?;
    MediaWorkerProcess::start(program, &serde_json::to_string(order)?, file, timeout)
}

/// All that a process writes, and its report.
async fn read(
    process: &mut MediaWorkerProcess,
    bytes_max: usize,
) -> Result<(Vec<u8>, TranscodeReport), ProcessError> {
    let mut written = Vec::new();
    while written.len() <= bytes_max {
        match process.next().await? {
            OutputFrameMessage::Progress(_) => {}
            OutputFrameMessage::Data(data) => written.extend(data),
            OutputFrameMessage::Report(report) => return Ok((written, report)),
        }
    }
    Err(ProcessError::Protocol(format!("more than {bytes_max} bytes")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn settings_are_checked() {
        let read = |name: &str, text: &str| {
            VideoWorkerPart::read(&Config::default().with("video", name, text))
        };
        assert_eq!(read("worker", ""), Ok(VideoWorkerPart::default()));
        assert_eq!(read("processes", "3").map(|it| it.processes), Ok(3));
        assert_eq!(read("worker", "/opt/a").map(|it| it.worker), Ok(Some("/opt/a".into())));
        assert!(read("processes", "-1").is_err() && read("ffmpeg", "").is_err());
    }

    #[tokio::test]
    async fn programs_are_asked_whether_they_work() {
        let fake = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/media-worker.sh");
        for (program, expected) in [
            (fake, "none"),
            ("/bin/true", "no media-worker: exit status: 0"),
            ("/no/such/program", "No such file or directory (os error 2)"),
        ] {
            let checked = check(Path::new(program)).await.map(|it| it.version);
            assert_eq!(checked.unwrap_or_else(|why| why), expected, "{program}");
        }
    }
}
