//! Still pictures by `media-worker`: it encodes AVIF, and decodes what a node cannot.

use std::fs::File;
use std::io::{self, Seek, Write};
use std::path::Path;
use std::time::Duration;

use images::limits::{SHOWN_PIXELS_MAX, SIDE_MAX};
use images::{DecodedImage, ImageError, InputFormat, Pixels};
use rustix::fs::{MemfdFlags, memfd_create};
use transcode::{MadeStill, Order, OutputFrameMessage, Report, StillFormat, StillOrder};

use crate::video::process::{MediaWorkerProcess, ProcessError};

/// Largest encoded picture, and largest ICC profile, in bytes.
const ENCODED_BYTES_MAX: usize = 16 << 20;

/// Bytes of a decoded pixel.
const PIXEL_BYTES: usize = 4;

/// Has a process of this program encode a picture as AVIF.
///
/// # Errors
///
/// The process does not start, fails, or takes longer than it may.
pub(crate) async fn encode(
    program: &Path,
    pixels: &Pixels,
    timeout: Duration,
) -> io::Result<Vec<u8>> {
    let order = Order::Avif { width: pixels.width, height: pixels.height };
    let mut process = start(program, &order, &pixels.rgb, timeout)?;
    let error = match read(&mut process, ENCODED_BYTES_MAX).await {
        Ok((encoded, Report::Avif)) => return Ok(encoded),
        Ok((_, other)) => ProcessError::Protocol(format!("{other:?}")),
        Err(error) => error,
    };
    Err(io::Error::other(format!("{error}; it said {:?}", process.said())))
}

/// Has a process of this program decode a picture. The inner error tells people why the file cannot be read.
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
    let order =
        Order::Still(StillOrder { format, pixels_max, side_max: SIDE_MAX, memory_bytes_max });
    let mut process = start(program, &order, file, timeout)?;
    let bytes_max = pixels_max as usize * PIXEL_BYTES + ENCODED_BYTES_MAX;
    let error = match read(&mut process, bytes_max).await {
        Ok((_, Report::Refused(refused))) => return Ok(Err(refused.reason)),
        Ok((data, Report::Still(made))) => match decoded(made, data) {
            Some(decoded) => return Ok(Ok(decoded)),
            None => ProcessError::Protocol(format!("too few bytes for {made:?}")),
        },
        Ok((_, other)) => ProcessError::Protocol(format!("{other:?}")),
        Err(ProcessError::System(error)) => return Err(error),
        Err(ProcessError::Late) => return Ok(Err(ImageError::Late.to_string())),
        Err(error) => error,
    };
    tracing::warn!(%error, said = process.said(), "decoding a picture failed");
    Ok(Err("The picture cannot be decoded; it may be damaged.".to_owned()))
}

fn decoded(made: MadeStill, mut rgba: Vec<u8>) -> Option<DecodedImage> {
    let MadeStill { width, height, primaries } = made;
    let bytes = (width as usize).checked_mul(height as usize)?.checked_mul(PIXEL_BYTES)?;
    let profile = rgba.get(bytes..)?.to_vec();
    rgba.truncate(bytes);
    Some(DecodedImage { width, height, rgba, profile, primaries })
}

fn start(
    program: &Path,
    order: &Order,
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
) -> Result<(Vec<u8>, Report), ProcessError> {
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
