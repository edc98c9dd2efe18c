//! The real `media-worker`, for tests that process videos.

use std::path::{Path, PathBuf};
use std::process::Command;

use testkit::skip;

/// Returns the path of the program. Skips the test where it is not built, or `ffmpeg` is missing.
pub(crate) fn media_worker() -> Option<PathBuf> {
    let worker = Path::new(env!("CARGO_BIN_EXE_roost")).with_file_name("media-worker");
    if !worker.is_file() || Command::new("ffmpeg").arg("-version").output().is_err() {
        skip("media-worker is not built, or there is no ffmpeg");
        return None;
    }
    Some(worker)
}
