//! AVIF by `media-worker`: it is a frame of AV1, for which `FFmpeg` has an encoder.

use std::fs::File;
use std::io::{self, Seek, Write};
use std::path::Path;
use std::time::Duration;

use rustix::fs::{MemfdFlags, memfd_create};
use sizes::Pixels;
use transcode::{Frame, Order, Report};

use crate::process::{Process, ProcessError};

/// Largest encoded picture, in bytes.
const ENCODED_BYTES_MAX: usize = 16 << 20;

/// Has a process of this program encode a picture.
///
/// # Errors
///
/// The process does not start, fails, or takes longer than it may.
pub(crate) async fn encode(
    program: &Path,
    pixels: &Pixels,
    timeout: Duration,
) -> io::Result<Vec<u8>> {
    let mut file = File::from(memfd_create("pixels", MemfdFlags::CLOEXEC)?);
    file.write_all(&pixels.rgb)?;
    file.rewind()?;
    let order = Order::Avif { width: pixels.width, height: pixels.height };
    let mut process = Process::start(program, &serde_json::to_string(&order)?, file, timeout)?;
    let encoded = read(&mut process).await;
    encoded.map_err(|error| io::Error::other(format!("{error}; it said {:?}", process.said())))
}

async fn read(process: &mut Process) -> Result<Vec<u8>, ProcessError> {
    let mut encoded = Vec::new();
    while encoded.len() <= ENCODED_BYTES_MAX {
        match process.next().await? {
            Frame::Progress(_) => {}
            Frame::Data(data) => encoded.extend(data),
            Frame::Report(Report::Avif) => return Ok(encoded),
            Frame::Report(other) => return Err(ProcessError::Protocol(format!("{other:?}"))),
        }
    }
    Err(ProcessError::Protocol(format!("more than {ENCODED_BYTES_MAX} bytes")))
}
