//! The node's end of a child process: its start, and limits on its time and output.

use std::ffi::OsStr;
use std::io::{self, ErrorKind};
use std::process::{Output, Stdio};
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncReadExt, AsyncWriteExt};
use tokio::process::{Child, Command};

/// A command with three pipes, and without the node's environment, which may hold secrets. Dropping its child kills it.
pub fn command(program: impl AsRef<OsStr>) -> Command {
    let mut command = Command::new(program);
    command.env_clear().kill_on_drop(true);
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    command
}

/// Gives a child its input, and waits for its end.
///
/// # Errors
///
/// [`ErrorKind::FileTooLarge`] if it writes more than `bytes_max` to a pipe, and [`ErrorKind::TimedOut`] after `time_max`.
pub async fn output(
    mut child: Child,
    input: &[u8],
    bytes_max: usize,
    time_max: Duration,
) -> io::Result<Output> {
    let (stdin, stdout, stderr) = (child.stdin.take(), child.stdout.take(), child.stderr.take());
    // A child that stops reading has failed, and its exit status reports that.
    let write = async move { stdin?.write_all(input).await.ok() };
    let ended = async {
        let write = async { Ok(write.await) };
        let (_, stdout, stderr) =
            tokio::try_join!(write, read(stdout, bytes_max), read(stderr, bytes_max))?;
        Ok(Output { status: child.wait().await?, stdout, stderr })
    };
    tokio::time::timeout(time_max, ended).await?
}

async fn read(pipe: Option<impl AsyncRead + Unpin>, bytes_max: usize) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    if let Some(pipe) = pipe {
        pipe.take(bytes_max as u64 + 1).read_to_end(&mut bytes).await?;
    }
    if bytes.len() > bytes_max { Err(ErrorKind::FileTooLarge.into()) } else { Ok(bytes) }
}
