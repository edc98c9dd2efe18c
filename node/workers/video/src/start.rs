//! Start of the worker: a node serves the queue of videos if `media-worker` works there.

use std::io;
use std::num::NonZero;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::thread::available_parallelism;
use std::time::Duration;

use blobs::FileStorage;
use pool::Worker;
use tokio::process::Command;
use tokio::time::timeout;
use transcode::{CHECK, Checked};

use crate::copies::Copies;
use crate::settings::Settings;
use crate::worker::{VideoWorker, worker};

/// How long `media-worker` may take to say whether it works.
const CHECKED_MAX: Duration = Duration::from_secs(30);

/// Where copies of uploaded files are.
#[derive(Clone, Debug)]
pub struct Scratch {
    /// A folder that nothing else uses. What is there is removed.
    pub folder: PathBuf,
    /// What is left free on its disk, in bytes.
    pub free_bytes_min: u64,
}

/// The worker of videos. None if `media-worker` is missing or does not work here, which is logged: other nodes serve the
/// queue then.
///
/// # Errors
///
/// The folder cannot be used.
pub async fn open(
    settings: &Settings,
    program: Option<PathBuf>,
    scratch: Scratch,
    storage: FileStorage,
) -> io::Result<Option<Worker>> {
    let copies = Copies::open(scratch.folder, scratch.free_bytes_min)?;
    let Some(program) = settings.worker.clone().or(program) else {
        tracing::info!(
            "no media-worker beside roost or in the PATH; this node processes no videos"
        );
        return Ok(None);
    };
    match check(&program).await {
        Ok(Checked { version, unconfined, .. }) => {
            tracing::info!(version, ?unconfined, "media-worker found; this node processes videos");
        }
        Err(why) => {
            let program = program.display();
            tracing::warn!(%program, why, "media-worker does not work; this node processes no videos");
            return Ok(None);
        }
    }
    let processors = available_parallelism().map_or(1, NonZero::get);
    let at_once = settings.processes.unwrap_or(u32::try_from(processors).unwrap_or(u32::MAX));
    Ok(Some(worker(VideoWorker { program, copies, storage }, at_once)))
}

/// Asks a program whether it can work here. An error says why not.
async fn check(program: &Path) -> Result<Checked, String> {
    let mut command = Command::new(program);
    command.arg(CHECK).env_clear().stdin(Stdio::null()).kill_on_drop(true);
    let output = timeout(CHECKED_MAX, command.output()).await;
    let output = output.map_err(|_late| format!("no answer within {CHECKED_MAX:?}"))?;
    let output = output.map_err(|error| error.to_string())?;
    let checked = serde_json::from_slice::<Checked>(&output.stdout);
    let checked = checked.map_err(|_other| format!("no media-worker: {}", output.status))?;
    match checked.missing {
        Some(missing) => Err(missing),
        None => Ok(checked),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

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
