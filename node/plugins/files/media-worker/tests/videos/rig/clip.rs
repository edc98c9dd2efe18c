//! Clips, made with the command `ffmpeg`.

use std::ffi::OsStr;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// A file that is removed when its test ends.
pub(crate) struct Clip {
    pub(crate) path: PathBuf,
}

/// An input of `ffmpeg` whose pictures show their numbers, as ten digits side by side that are black or
/// white: 160 by 96 pixels, at `rate` frames per second for `seconds`.
pub(crate) fn numbered(rate: &str, seconds: u32) -> String {
    format!(
        "-f lavfi -i nullsrc=s=10x1:r={rate}:d={seconds},format=gray,\
         geq=lum='if(mod(floor(N/pow(2,X)),2),220,30)',scale=160:96:flags=neighbor,setsar=1,format=yuv420p"
    )
}

impl Clip {
    /// Runs `ffmpeg` with `arguments`, behind which the name of the file comes. None, with a reason, if there is no `ffmpeg`.
    pub(crate) fn make(name: &str, arguments: &str) -> Option<Self> {
        let clip = Self { path: PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(name) };
        let arguments = arguments.split_whitespace().map(OsStr::new);
        output("ffmpeg", arguments.chain([OsStr::new("-y"), clip.path.as_os_str()]))?;
        Some(clip)
    }

    /// A file with these bytes.
    pub(crate) fn of_bytes(name: &str, bytes: &[u8]) -> Self {
        let path = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(name);
        fs::write(&path, bytes).unwrap();
        Self { path }
    }

    pub(crate) fn bytes(&self) -> Vec<u8> {
        fs::read(&self.path).unwrap()
    }
}

impl Drop for Clip {
    fn drop(&mut self) {
        fs::remove_file(&self.path).ok();
    }
}

/// The output of `ffmpeg` for a file with `arguments`, which end with a format.
pub(crate) fn decode(file: &Path, arguments: &str) -> Vec<u8> {
    let before = [OsStr::new("-i"), file.as_os_str()].into_iter();
    let after = arguments.split_whitespace().chain(["-"]).map(OsStr::new);
    output("ffmpeg", before.chain(after)).unwrap()
}

/// The output of a program of `FFmpeg`. None, with a reason, if it is not installed.
pub(crate) fn output<'a>(
    program: &str,
    arguments: impl Iterator<Item = &'a OsStr>,
) -> Option<Vec<u8>> {
    let mut command = Command::new(program);
    command.args(["-v", "error"]).args(arguments).stdin(Stdio::null());
    let Ok(output) = command.output() else {
        testkit::skip(&format!("{program} is not installed"));
        return None;
    };
    assert!(output.status.success(), "{command:?}: {}", String::from_utf8_lossy(&output.stderr));
    Some(output.stdout)
}
