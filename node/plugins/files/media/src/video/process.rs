//! A process of `media-worker`: started for one task, read frame by frame, killed together with all that it has started.

use std::fs::File;
use std::os::unix::process::ExitStatusExt;
use std::path::Path;
use std::pin::{Pin, pin};
use std::process::{ExitStatus, Stdio};
use std::time::Duration;
use std::{io, vec};

use bytes::Bytes;
use files::videos::api::VideoTaskOutcome;
use futures::Stream;
use futures::stream::unfold;
use rustix::process::{Pid, Signal, getpriority_process, kill_process_group, setpriority_process};
use tokio::io::{AsyncRead, AsyncReadExt, BufReader};
use tokio::process::{Child, ChildStderr, ChildStdout};
use tokio::time::{Sleep, sleep};
use transcode::frame::{FRAME_BYTES_MAX, decode};
use transcode::{OutputFrameMessage, TranscodeOrder};

use crate::video::order::{LimitedOrder, together};
use crate::video::outcome::{HEADER_BYTES_MAX, WrittenOutput, outcome};

/// How much a process gives way to the node, as `nice` counts it: 0 is not at all, 19 is most.
pub const NICENESS: i32 = 10;

/// Bytes that are kept of the end of its standard error.
const STDERR_BYTES_MAX: usize = 2_000;

/// A process that runs. Dropped, it is killed.
pub(crate) struct MediaWorkerProcess {
    // Dropped before the child, whose process id may be reused once it has been waited for.
    group: ProcessGroup,
    child: Child,
    output: BufReader<ChildStdout>,
    stderr: StderrTail,
    deadline: Pin<Box<Sleep>>,
}

/// Why a process has not carried out its order.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ProcessError {
    /// The system does not start it, stops it from outside, or does not say how it has ended.
    #[error("running media-worker failed: {0}")]
    System(io::Error),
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
        // Threads that it starts later inherit it. A node with a higher niceness may not lower it.
        setpriority_process(group.0, getpriority_process(None)?.max(NICENESS))?;
        let output = BufReader::new(child.stdout.take().expect("it is piped"));
        let stderr = StderrTail { from: child.stderr.take(), last: Vec::new() };
        Ok(Self { group, child, output, stderr, deadline: Box::pin(sleep(timeout)) })
    }

    pub(crate) async fn next(&mut self) -> Result<OutputFrameMessage, ProcessError> {
        match self.read().await? {
            Ok(frame) => Ok(frame),
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => Err(self.end().await),
            Err(error) => Err(ProcessError::Protocol(error.to_string())),
        }
    }

    /// Reads the next frame, as far as there is one in time.
    async fn read(&mut self) -> Result<io::Result<OutputFrameMessage>, ProcessError> {
        let Self { output, stderr, deadline, .. } = self;
        let mut frame = pin!(read_frame(output));
        loop {
            tokio::select! {
                biased;
                () = deadline.as_mut() => return Err(ProcessError::Late),
                read = &mut frame => return Ok(read),
                () = stderr.listen() => {}
            }
        }
    }

    /// The tail of the process's standard error, for the log.
    pub(crate) fn stderr_tail(&self) -> String {
        String::from_utf8_lossy(&self.stderr.last).trim().to_owned()
    }

    /// Waits for the end of a process that writes no more.
    async fn end(&mut self) -> ProcessError {
        let Self { child, stderr, deadline, .. } = self;
        let status = async {
            while stderr.from.is_some() {
                stderr.read().await;
            }
            child.wait().await
        };
        let status = tokio::select! {
            biased;
            () = deadline.as_mut() => return ProcessError::Late,
            status = status => status,
        };
        // The process id may be reused from now on.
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
            // A group that has already exited needs no signal.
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
    /// Buffers the next output. Waits for ever once the pipe is closed.
    async fn listen(&mut self) {
        if self.from.is_none() {
            std::future::pending::<()>().await;
        }
        self.read().await;
    }

    async fn read(&mut self) {
        let Some(from) = &mut self.from else { return };
        let mut piece = [0; STDERR_BYTES_MAX];
        match from.read(&mut piece).await {
            Ok(0) | Err(_) => self.from = None,
            Ok(length) => {
                self.last.extend_from_slice(&piece[..length]);
                let too_many = self.last.len().saturating_sub(STDERR_BYTES_MAX);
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

// Output of a process, as a stream into the storage. None of it is held back: what was stored is dropped if the process
// does not end well.

/// A process's output for an order.
pub(crate) struct TranscodeOutput<P> {
    process: MediaWorkerProcess,
    order: TranscodeOrder,
    bytes_max: u64,
    /// Orders that the process answers after this one.
    later: vec::IntoIter<LimitedOrder>,
    /// Callback for progress, in thousandths.
    progress: P,
    written: WrittenOutput,
    /// Result of the order, once it has ended.
    ended: Option<Result<VideoTaskOutcome, ProcessError>>,
}

/// The next event from a process.
enum ProcessEvent {
    Data(Bytes),
    Ended(VideoTaskOutcome),
}

impl<P: FnMut(u16) + Send> TranscodeOutput<P> {
    /// Starts a process for an order, and for those that encode the same frames in other sizes.
    pub(crate) fn start(
        program: &Path,
        (limited, later): (LimitedOrder, Vec<LimitedOrder>),
        file: File,
        progress: P,
    ) -> Result<Self, ProcessError> {
        let (all, timeout) = together(&limited, &later);
        let argument = serde_json::to_string(&all).expect("an order has string keys only");
        let process = MediaWorkerProcess::start(program, &argument, file, timeout);
        let process = process.map_err(ProcessError::System)?;
        let (LimitedOrder { order, bytes_max, .. }, later) = (limited, later.into_iter());
        let written = WrittenOutput::default();
        Ok(Self { process, order, bytes_max, later, progress, written, ended: None })
    }

    /// Turns to the next order, once the one before is made.
    pub(crate) fn next_order(&mut self) {
        let LimitedOrder { order, bytes_max, .. } = self.later.next().expect("it was ordered");
        (self.order, self.bytes_max, self.written) = (order, bytes_max, WrittenOutput::default());
    }

    /// The bytes to store. The stream ends with an error unless the process reports that it has
    /// made what was ordered.
    pub(crate) fn stream(&mut self) -> impl Stream<Item = io::Result<Bytes>> + Send {
        unfold(self, async |it| it.next().await.map(|next| (next, it)))
    }

    /// The outcome of the order; `None` if the stream was not read to its end.
    pub(crate) fn ended(&mut self) -> Option<Result<VideoTaskOutcome, ProcessError>> {
        self.ended.take()
    }

    /// The tail of the process's standard error, for the log.
    pub(crate) fn stderr_tail(&self) -> String {
        self.process.stderr_tail()
    }

    async fn next(&mut self) -> Option<io::Result<Bytes>> {
        let ended = match self.read().await {
            Ok(ProcessEvent::Data(bytes)) => return Some(Ok(bytes)),
            Ok(ProcessEvent::Ended(outcome)) => Ok(outcome),
            Err(error) => Err(error),
        };
        let is_made = matches!(ended, Ok(VideoTaskOutcome::Made(_)));
        self.ended = Some(ended);
        (!is_made).then(|| Err(io::Error::other("nothing was made")))
    }

    async fn read(&mut self) -> Result<ProcessEvent, ProcessError> {
        loop {
            match self.process.next().await? {
                OutputFrameMessage::Progress(thousandths) => (self.progress)(thousandths),
                OutputFrameMessage::Data(data) => {
                    let WrittenOutput { bytes, start } = &mut self.written;
                    *bytes += data.len() as u64;
                    if *bytes > self.bytes_max {
                        let what = format!("more than {} bytes", self.bytes_max);
                        return Err(ProcessError::Protocol(what));
                    }
                    let wanted = data.len().min(HEADER_BYTES_MAX - start.len());
                    start.extend_from_slice(&data[..wanted]);
                    return Ok(ProcessEvent::Data(data.into()));
                }
                OutputFrameMessage::Report(report) => {
                    let outcome = outcome(&self.order, report, &self.written);
                    return outcome.map(ProcessEvent::Ended).map_err(ProcessError::Protocol);
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use futures::StreamExt;
    use testkit::until;

    use super::*;

    /// Speaks the protocol, and does what the file says.
    const FAKE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/media-worker.sh");

    fn start(
        program: &str,
        file: &str,
        seconds: u64,
    ) -> Result<TranscodeOutput<fn(u16)>, ProcessError> {
        let place = std::env::temp_dir().join(format!("roost-video-{}-{file}", std::process::id()));
        fs::write(&place, format!("{file}\n")).unwrap();
        let opened = File::open(&place).unwrap();
        fs::remove_file(place).unwrap();
        let order = TranscodeOrder::Captions { stream: 2 };
        let timeout = Duration::from_secs(seconds);
        let limited = LimitedOrder { order, timeout, bytes_max: 1_000 };
        TranscodeOutput::start(Path::new(program), (limited, Vec::new()), opened, |_| {})
    }

    /// The bytes that a stream yielded, and whether it ended without an error.
    async fn read(output: &mut TranscodeOutput<fn(u16)>) -> (Vec<u8>, bool) {
        let (mut stream, mut read) = (Box::pin(output.stream()), Vec::new());
        while let Some(next) = stream.next().await {
            match next {
                Ok(data) => read.extend_from_slice(&data),
                Err(_) => return (read, false),
            }
        }
        (read, true)
    }

    #[tokio::test]
    async fn only_what_was_made_is_stored() {
        for (file, is_stored, expected) in [
            ("good", true, "Ok(Made(Captions { bytes: 6 }))"),
            ("noisy", true, "Ok(Made(Captions { bytes: 6 }))"),
            ("damaged", false, "Ok(Failed(\"The file is damaged.\"))"),
            ("crash", false, "media-worker ended without a report: signal: 11 (SIGSEGV)"),
            ("stopped", false, "running media-worker failed: signal: 15 (SIGTERM)"),
            ("quit", false, "media-worker ended without a report: exit status: 3"),
            ("hang", false, "media-worker took too long and was killed"),
            ("endless", false, "media-worker broke the protocol: more than 1000 bytes"),
            ("garbage", false, "media-worker broke the protocol: a frame of 1819025513 bytes"),
        ] {
            let mut output = start(FAKE, file, if file == "hang" { 1 } else { 60 }).unwrap();
            let (read, is_whole) = read(&mut output).await;
            assert_eq!(is_whole, is_stored, "{file}: {read:?}");
            let ended = match output.ended().unwrap() {
                Ok(outcome) => format!("Ok({outcome:?})"),
                Err(error) => error.to_string(),
            };
            assert_eq!(ended, expected, "{file}");
            let said = output.stderr_tail().len();
            assert_eq!((1..=2_000).contains(&said), ["noisy", "quit"].contains(&file), "{said}");
        }
        assert!(matches!(start("no-such-program", "good", 60), Err(ProcessError::System(_))));
    }

    #[tokio::test]
    async fn a_dropped_process_ends_with_all_that_it_has_started() {
        let mut output = start(FAKE, "hang", 60).unwrap();
        let first = Box::pin(output.stream()).next().await.unwrap().unwrap();
        let child = format!("/proc/{}/stat", str::from_utf8(&first).unwrap());
        let runs = || fs::read_to_string(&child).is_ok_and(|it| !it.contains(") Z "));
        assert!(runs());
        drop(output);
        until("the child ends", async || !runs()).await;
    }
}
