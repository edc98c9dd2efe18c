//! A process of `media-worker`: started for one task, read frame by frame, killed together with all that it has started.

use std::io;
use std::os::unix::process::ExitStatusExt;
use std::path::Path;
use std::pin::{Pin, pin};
use std::process::{ExitStatus, Stdio};
use std::time::Duration;

use rustix::process::{Pid, Signal, getpriority_process, kill_process_group, setpriority_process};
use tokio::io::{AsyncRead, AsyncReadExt, BufReader};
use tokio::process::{Child, ChildStderr, ChildStdout};
use tokio::time::{Sleep, sleep};
use transcode::OutputFrameMessage;
use transcode::frame::{FRAME_BYTES_MAX, decode};

/// How much a process gives way to the node, as `nice` counts it: 0 is not at all, 19 is most.
pub const NICENESS: i32 = 10;

/// What is kept of its standard error, in bytes: the end.
const SAID_BYTES_MAX: usize = 2_000;

/// A process that runs. Dropped, it is killed.
pub(crate) struct MediaWorkerProcess {
    // Before the child: its id is its own until it has been waited for.
    group: ProcessGroup,
    child: Child,
    output: BufReader<ChildStdout>,
    said: StderrTail,
    deadline: Pin<Box<Sleep>>,
}

/// Why a process has not carried out its order.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ProcessError {
    /// The system does not start it, stops it from outside, or does not say how it has ended.
    #[error("running media-worker failed: {0}")]
    System(io::Error),
    /// It took too long.
    #[error("media-worker took too long and was killed")]
    Late,
    /// It has ended without a report.
    #[error("media-worker ended without a report: {0}")]
    Died(ExitStatus),
    /// It does not keep to the protocol, and how.
    #[error("media-worker broke the protocol: {0}")]
    Protocol(String),
}

impl MediaWorkerProcess {
    /// Starts a program with an argument, an empty environment, a file as standard input, and a timeout.
    ///
    /// `media-worker` ends with the thread that has started it: call this from a task, not from a blocking thread.
    pub(crate) fn start(
        program: &Path,
        argument: &str,
        file: impl Into<Stdio>,
        timeout: Duration,
    ) -> io::Result<Self> {
        let mut child =
            confine::command(program).arg(argument).stdin(file).process_group(0).spawn()?;
        let group = ProcessGroup(child.id().and_then(|it| Pid::from_raw(it.cast_signed())));
        // Threads that it starts later inherit it. A node that is nicer still may not ask for less.
        setpriority_process(group.0, getpriority_process(None)?.max(NICENESS))?;
        let output = BufReader::new(child.stdout.take().expect("it is piped"));
        let said = StderrTail { from: child.stderr.take(), last: Vec::new() };
        Ok(Self { group, child, output, said, deadline: Box::pin(sleep(timeout)) })
    }

    /// Reads the next frame.
    pub(crate) async fn next(&mut self) -> Result<OutputFrameMessage, ProcessError> {
        match self.read().await? {
            Ok(frame) => Ok(frame),
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => Err(self.end().await),
            Err(error) => Err(ProcessError::Protocol(error.to_string())),
        }
    }

    /// Reads the next frame, as far as there is one in time.
    async fn read(&mut self) -> Result<io::Result<OutputFrameMessage>, ProcessError> {
        let Self { output, said, deadline, .. } = self;
        let mut frame = pin!(read_frame(output));
        loop {
            tokio::select! {
                biased;
                () = deadline.as_mut() => return Err(ProcessError::Late),
                read = &mut frame => return Ok(read),
                () = said.listen() => {}
            }
        }
    }

    /// What it has written last to standard error, for the log.
    pub(crate) fn said(&self) -> String {
        String::from_utf8_lossy(&self.said.last).trim().to_owned()
    }

    /// Waits for the end of a process that writes no more.
    async fn end(&mut self) -> ProcessError {
        let Self { child, said, deadline, .. } = self;
        let status = async {
            while said.from.is_some() {
                said.read().await;
            }
            child.wait().await
        };
        let status = tokio::select! {
            biased;
            () = deadline.as_mut() => return ProcessError::Late,
            status = status => status,
        };
        // From now on its id may be that of another process.
        self.group.0 = None;
        match status {
            Ok(status) if is_stopped_from_outside(status) => {
                ProcessError::System(io::Error::other(status.to_string()))
            }
            Ok(status) => ProcessError::Died(status),
            Err(error) => ProcessError::System(error),
        }
    }
}

/// Whether a service manager, an operator or a lack of memory on the machine has ended a process. Its file is not to blame.
fn is_stopped_from_outside(status: ExitStatus) -> bool {
    let signal = status.signal().and_then(Signal::from_named_raw);
    [Signal::HUP, Signal::INT, Signal::KILL, Signal::TERM].map(Some).contains(&signal)
}

/// The process group that a child leads. Dropped, all of its processes are killed.
struct ProcessGroup(Option<Pid>);

impl Drop for ProcessGroup {
    fn drop(&mut self) {
        if let Some(leader) = self.0 {
            // One that has ended by itself needs no signal.
            kill_process_group(leader, Signal::KILL).ok();
        }
    }
}

/// Standard error of a process.
struct StderrTail {
    /// None once it is closed.
    from: Option<ChildStderr>,
    last: Vec<u8>,
}

impl StderrTail {
    /// Keeps what comes next. Waits for ever when nothing can come any more.
    async fn listen(&mut self) {
        if self.from.is_none() {
            std::future::pending::<()>().await;
        }
        self.read().await;
    }

    async fn read(&mut self) {
        let Some(from) = &mut self.from else { return };
        let mut piece = [0; SAID_BYTES_MAX];
        match from.read(&mut piece).await {
            Ok(0) | Err(_) => self.from = None,
            Ok(length) => {
                self.last.extend_from_slice(&piece[..length]);
                let too_many = self.last.len().saturating_sub(SAID_BYTES_MAX);
                self.last.drain(..too_many);
            }
        }
    }
}

async fn read_frame(from: &mut (impl AsyncRead + Unpin)) -> io::Result<OutputFrameMessage> {
    let kind = from.read_u8().await?;
    let length = from.read_u32().await? as usize;
    if length > FRAME_BYTES_MAX {
        let what = format!("a frame of {length} bytes");
        return Err(io::Error::new(io::ErrorKind::InvalidData, what));
    }
    let mut content = vec![0; length];
    from.read_exact(&mut content).await?;
    decode(kind, content)
}
