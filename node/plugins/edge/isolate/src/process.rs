//! The node's end of a worker process. A script may have taken over the engine, so every frame is checked.

use std::collections::{BTreeMap, VecDeque};
use std::fs::read_to_string;
use std::future::{poll_fn, ready};
use std::io::Cursor;
use std::path::Path;
use std::pin::pin;
use std::process::Stdio;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use futures::future::BoxFuture;
use futures::stream::{self, FuturesUnordered};
use futures::{FutureExt, StreamExt, TryStreamExt};
use serde::de::IgnoredAny;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::process::{Child, ChildStdin, ChildStdout};
use tokio::sync::mpsc::error::TrySendError;
use tokio::sync::mpsc::{Sender, channel};
use tokio::time::{Instant, sleep, sleep_until};

use crate::api::{
    BodyChunks, ConsoleLine, EnvBinding, ExportedHandlers, HostCall, HostReply, IsolateHost,
    Script, ScriptBody, ScriptCall, ScriptFailure, ScriptHttpResponse,
};
use crate::limits::{
    CHUNK_BYTES_MAX, HOST_CALLS_IN_FLIGHT_MAX, HOST_CALLS_MAX, KEY_BYTES_MAX, LIST_KEYS_MAX,
    LOAD_CPU_MIN, LOG_BYTES_MAX, LOG_LINES_MAX, METADATA_BYTES_MAX, OPEN_BODIES_MAX,
    TEXT_BYTES_MAX,
};
use crate::permit::CallProgress;
use crate::wire::{self, BodyTransfer, OutputFrame};
use crate::worker::WORKER_ARGUMENT;

/// Room for one read: the capacity of a pipe.
const READ_BYTES: usize = 64 << 10;

/// A worker that has loaded its script. Dropping it kills the worker.
pub(crate) struct IsolateProcess {
    pub(crate) handlers: ExportedHandlers,
    pipes: WorkerPipes,
    watchdog: WorkerWatchdog,
}

impl IsolateProcess {
    /// Starts a worker, and waits until it has loaded the script.
    pub(crate) async fn start(
        program: &Path,
        script: &Script,
        log: &mut CallLog,
    ) -> Result<Self, ScriptFailure> {
        let mut pipes = WorkerPipes::open(program, script)?;
        pipes.send(wire::load(script));
        let mut watchdog = WorkerWatchdog::new(pipes.child.id(), script.memory_bytes);
        let loading = async {
            loop {
                match pipes.receive().await? {
                    Some((OutputFrame::Ready(handlers), _)) => return Ok(handlers),
                    Some((OutputFrame::Log(level), text)) => log.push(&level, &text),
                    Some((output, body)) => return Err(failure(&output, &body)),
                    None => {}
                }
            }
        };
        let handlers = tokio::select! {
            limit = watchdog.exceeded(script.cpu_max.max(LOAD_CPU_MIN), || ()) => return Err(limit),
            handlers = loading => handlers?,
        };
        Ok(Self { handlers, pipes, watchdog })
    }

    /// Queues the frame of a call, and returns its streams.
    pub(crate) fn begin(&mut self, call: ScriptCall, mut streams: CallStreams) -> CallStreams {
        self.pipes.send(streams.begin(call));
        streams
    }

    /// Runs the call that has begun. The inner error is an exception that leaves the process usable; the outer one does not.
    pub(crate) async fn finish(
        &mut self,
        script: &Script,
        mut streams: CallStreams,
        host: IsolateHost,
        mut respond: Option<
            impl FnOnce(ScriptHttpResponse, BodyTransfer) -> Result<(), ScriptFailure>,
        >,
        log: &mut CallLog,
    ) -> Result<Result<(), String>, ScriptFailure> {
        let pipes = &mut self.pipes;
        let invalid = || crashed("invalid use of a stream");
        let (mut running, mut host_calls, mut alarm) = (FuturesUnordered::new(), 0, None);
        let progress = Arc::clone(&streams.progress);
        let mut watchdog = pin!(self.watchdog.exceeded(script.cpu_max, || progress.moved_at()));
        loop {
            // At most one wake-up or frame of a stream is ever queued.
            let is_drained = pipes.outgoing.is_empty();
            let due = alarm.filter(|_| is_drained);
            let wake = async move { sleep_until(due?).map(Some).await };
            let mut frame = None;
            tokio::select! {
                biased;
                limit = &mut watchdog => return Err(limit),
                Some((id, result)) = running.next() => pipes.send(streams.reply(id, result)),
                Some(()) = wake => {
                    alarm = None;
                    pipes.send(wire::wake());
                }
                next = streams.next_frame(), if is_drained => pipes.send(next),
                received = pipes.receive() => frame = received?,
            }
            let Some(frame) = frame else { continue };
            match frame {
                (OutputFrame::Response(head, content), body)
                    if (200..600).contains(&head.status) =>
                {
                    let respond = respond.take().ok_or_else(|| crashed("unexpected response"))?;
                    let body = streams.response(content, body).ok_or_else(invalid)?;
                    respond(ScriptHttpResponse { body, ..head }, content)?;
                }
                (OutputFrame::Host(id, call, content), body) => {
                    host_calls += 1;
                    // Unwritten replies count, or a worker that does not read would pile them up.
                    let held = running.len() + pipes.outgoing.len();
                    if host_calls > HOST_CALLS_MAX || held > HOST_CALLS_IN_FLIGHT_MAX {
                        return Err(crashed("too many host calls"));
                    }
                    let call =
                        streams.body(content, body).and_then(|it| validate(script, call, it));
                    let call = call.ok_or_else(|| crashed("invalid host call"))?;
                    running.push(host(call).map(move |result| (id, result)));
                }
                (OutputFrame::Read(id), _) => streams.read(id).ok_or_else(invalid)?,
                (OutputFrame::Write(id), chunk) => streams.write(id, chunk).ok_or_else(invalid)?,
                (OutputFrame::Cancel(id), _) => streams.cancel(id),
                (OutputFrame::Alarm(ms), _) => {
                    alarm = Some(Instant::now() + Duration::from_millis(ms.into()));
                }
                (OutputFrame::Log(level), text) => log.push(&level, &text),
                (OutputFrame::Done, _) if respond.is_none() => return Ok(Ok(())),
                (OutputFrame::Threw, exception) => return Ok(Err(text(&exception))),
                (output, body) => return Err(failure(&output, &body)),
            }
        }
    }

    pub(crate) fn is_alive(&mut self) -> bool {
        matches!(self.pipes.child.try_wait(), Ok(None))
    }

    /// Drops late replies. Returns false if the process cannot be reused: a frame is half transferred, or short calls have made it too large.
    pub(crate) fn reset(&mut self) -> bool {
        self.pipes.outgoing.retain(|frame| frame.position() > 0);
        self.pipes.outgoing.is_empty()
            && self.pipes.incoming.is_empty()
            && !self.watchdog.is_oversized()
    }
}

/// Joins a host call with its body, unless it breaks the contract of [`HostCall`].
fn validate(script: &Script, mut call: HostCall, body: ScriptBody) -> Option<HostCall> {
    let has = |name: &str, kind| script.bindings.iter().any(|it| it.0 == name && it.1 == kind);
    let is_key = |key: &str| (1..=KEY_BYTES_MAX).contains(&key.len());
    let is_json = |text: &str| serde_json::from_str::<IgnoredAny>(text).is_ok();
    let is_valid = match &mut call {
        HostCall::Fetch(request) => {
            request.body = body;
            true
        }
        HostCall::Get { binding, key } | HostCall::Delete { binding, key } => {
            has(binding, EnvBinding::Store) && is_key(key)
        }
        HostCall::Put { binding, key, value, metadata, .. } => {
            let ScriptBody::Whole(body) = body else { return None };
            *value = body;
            let fits =
                |it: &str| it.len() <= METADATA_BYTES_MAX && !it.contains('\n') && is_json(it);
            has(binding, EnvBinding::Store) && is_key(key) && metadata.as_deref().is_none_or(fits)
        }
        HostCall::List { binding, prefix, limit, .. } => {
            let is_bounded = prefix.len() <= KEY_BYTES_MAX && (1..=LIST_KEYS_MAX).contains(limit);
            has(binding, EnvBinding::Store) && is_bounded
        }
        HostCall::Send { binding, json, .. } => {
            let ScriptBody::Whole(body) = body else { return None };
            *json = String::from_utf8(body).ok()?;
            has(binding, EnvBinding::Queue) && is_json(json)
        }
    };
    is_valid.then_some(call)
}

/// Interprets a frame that ends the process, or is out of place.
fn failure(output: &OutputFrame, body: &[u8]) -> ScriptFailure {
    match output {
        OutputFrame::Aborted => ScriptFailure::Exception(text(body)),
        OutputFrame::Cpu => ScriptFailure::Cpu,
        OutputFrame::Memory => ScriptFailure::Memory,
        OutputFrame::Unconfined => crashed(text(body)),
        OutputFrame::Ready(_)
        | OutputFrame::Response(..)
        | OutputFrame::Read(_)
        | OutputFrame::Write(_)
        | OutputFrame::Cancel(_)
        | OutputFrame::Host(..)
        | OutputFrame::Alarm(_)
        | OutputFrame::Log(_)
        | OutputFrame::Done
        | OutputFrame::Threw => crashed("unexpected frame"),
    }
}

fn crashed(reason: impl std::fmt::Display) -> ScriptFailure {
    ScriptFailure::Crashed(reason.to_string())
}

fn text(bytes: &[u8]) -> String {
    let text = String::from_utf8_lossy(&bytes[..bytes.len().min(TEXT_BYTES_MAX)]);
    text[..text.floor_char_boundary(TEXT_BYTES_MAX)].to_owned()
}

/// A child process, and the buffers of its standard input and output.
struct WorkerPipes {
    child: Child,
    stdin: ChildStdin,
    stdout: ChildStdout,
    incoming: Vec<u8>,
    outgoing: VecDeque<Cursor<Vec<u8>>>,
}

impl WorkerPipes {
    fn open(program: &Path, script: &Script) -> Result<Self, ScriptFailure> {
        let mut command = confine::command(program);
        command.arg(WORKER_ARGUMENT).args(wire::arguments(script)).stderr(Stdio::null());
        let mut child = command.spawn().map_err(|it| crashed(format!("cannot start: {it}")))?;
        let (stdin, stdout) = child.stdin.take().zip(child.stdout.take()).expect("both are piped");
        Ok(Self { child, stdin, stdout, incoming: Vec::new(), outgoing: VecDeque::new() })
    }

    /// Queues a frame, which [`Self::receive`] writes.
    fn send(&mut self, frame: Vec<u8>) {
        self.outgoing.push_back(Cursor::new(frame));
    }

    /// Returns the next frame, or none after it has written one: the worker may be blocked on either pipe. It is cancel-safe.
    async fn receive(&mut self) -> Result<Option<(OutputFrame, Vec<u8>)>, ScriptFailure> {
        loop {
            if let Some(frame) = wire::decode(&mut self.incoming).map_err(crashed)? {
                self.incoming.shrink_to(2 * READ_BYTES);
                return Ok(Some(frame));
            }
            self.incoming.reserve(READ_BYTES);
            let (next, stdin) = (self.outgoing.front_mut(), &mut self.stdin);
            let write = async move { stdin.write_all_buf(next?).map(Some).await };
            tokio::select! {
                biased;
                // A failed write is not reported: the worker's last frame or its exit status says more.
                Some(_) = write => {
                    self.outgoing.pop_front();
                    return Ok(None);
                }
                read = self.stdout.read_buf(&mut self.incoming) => {
                    if read.map_err(crashed)? == 0 {
                        return Err(self.child.wait().await.map_or_else(crashed, crashed));
                    }
                }
            }
        }
    }
}

/// The log of one call, within its limits.
#[derive(Default)]
pub(crate) struct CallLog {
    lines: Vec<ConsoleLine>,
    bytes: usize,
    dropped_count: usize,
}

impl CallLog {
    fn push(&mut self, level: &str, body: &[u8]) {
        let text = text(body);
        self.bytes = self.bytes.saturating_add(text.len());
        if self.lines.len() == LOG_LINES_MAX || self.bytes > LOG_BYTES_MAX {
            self.dropped_count += 1;
            return;
        }
        let level = ["debug", "info", "warn", "error"].into_iter().find(|it| *it == level);
        self.lines.push(ConsoleLine { level: level.unwrap_or("log").to_owned(), text });
    }

    pub(crate) fn into_lines(mut self) -> Vec<ConsoleLine> {
        if self.dropped_count > 0 {
            let text = format!("log limit exceeded; {} lines dropped", self.dropped_count);
            self.lines.push(ConsoleLine { level: "warn".to_owned(), text });
        }
        self.lines
    }
}

// The node's own check of a worker's CPU time and memory.
//
// The engine checks only every 10,000 instructions, and one instruction can run a slow built-in function. Its heap limit
// does not cover what native functions allocate.

/// Poll interval for `/proc`, and the tolerance for the coarse ticks of CPU time.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Unit of times in `/proc`. Source: `USER_HZ` of Linux.
const TICK: Duration = Duration::from_millis(10);

/// Resident memory that a worker may have besides twice its heap limit: its stack, and copies of the largest frame.
const RESIDENT_BYTES_EXTRA: usize = 64 << 20;

pub(crate) struct WorkerWatchdog {
    process_id: Option<u32>,
    resident_bytes_max: usize,
    measured_at: Instant,
}

impl WorkerWatchdog {
    pub(crate) fn new(process_id: Option<u32>, heap_bytes: usize) -> Self {
        let resident_bytes_max = heap_bytes.saturating_mul(2).saturating_add(RESIDENT_BYTES_EXTRA);
        Self { process_id, resident_bytes_max, measured_at: Instant::now() }
    }

    /// Resolves once the worker is too large, or has surely used more than `cpu_max` since the result of `renewal` last changed.
    /// Counting starts at the first poll of `/proc`, so short calls pay nothing.
    pub(crate) async fn exceeded<T: PartialEq>(
        &mut self,
        cpu_max: Duration,
        renewal: impl Fn() -> T,
    ) -> ScriptFailure {
        let mut start: Option<(T, Duration)> = None;
        loop {
            sleep(POLL_INTERVAL).await;
            if self.is_oversized() {
                return ScriptFailure::Memory;
            }
            let Some(used) = self.process_id.and_then(cpu_time) else { continue };
            start.take_if(|it| it.0 != renewal());
            if used.saturating_sub(start.get_or_insert((renewal(), used)).1 + POLL_INTERVAL)
                > cpu_max
            {
                return ScriptFailure::Cpu;
            }
        }
    }

    /// Whether a measurement is due and finds too much resident memory.
    fn is_oversized(&mut self) -> bool {
        if self.measured_at.elapsed() < POLL_INTERVAL {
            return false;
        }
        self.measured_at = Instant::now();
        self.process_id.and_then(resident_bytes).is_some_and(|it| it > self.resident_bytes_max)
    }
}

/// Omits the pages of the program, which all workers share.
fn resident_bytes(process_id: u32) -> Option<usize> {
    let status = read_to_string(format!("/proc/{process_id}/status")).ok()?;
    let kib = status.split_once("\nRssAnon:")?.1.split_whitespace().next()?;
    Some(kib.parse::<usize>().ok()? << 10)
}

fn cpu_time(process_id: u32) -> Option<Duration> {
    let stat = read_to_string(format!("/proc/{process_id}/stat")).ok()?;
    // `utime` and `stime` are the 12th and 13th field after the name, which may contain anything.
    let fields = stat.rsplit_once(')')?.1.split_whitespace().skip(11).take(2);
    fields.map(|it| Some(TICK * it.parse().ok()?)).sum()
}

// The node's end of the streamed bodies of one call. `js/bodies.js` is the other end.
//
// A worker requests each chunk that it reads, and waits for a reply to each that it writes. A body that it passes on
// unread never enters its process, and outlives the call.

/// The id of the body of the client's request. That of a response is the id of its host call.
const REQUEST_ID: u64 = 0;

/// Chunks that a worker may write ahead of their reader.
const CHUNKS_AHEAD_MAX: usize = 4;

/// Most pending frames about sinks: a reply and a cancellation for each subrequest, and for the response.
const NOTICES_MAX: usize = 2 * (HOST_CALLS_MAX + 1);

const BROKEN: &str = "the script has not completed the body";
const EVICTED: &str = "The body was cancelled, because too many responses were left unread";

/// The streams of a call, by id. A method returns `None` if the worker has violated the protocol.
pub(crate) struct CallStreams {
    pub(crate) progress: Arc<CallProgress>,
    sources: BTreeMap<u64, BodySource>,
    /// The bodies that the worker writes. An empty chunk completes one.
    sinks: BTreeMap<u64, Sender<Result<Vec<u8>, String>>>,
    notices: FuturesUnordered<BoxFuture<'static, Vec<u8>>>,
}

/// A body that the worker may read.
struct BodySource {
    chunks: BodyChunks,
    length: Option<u64>,
    /// Whether the worker waits for a chunk.
    is_wanted: bool,
    /// Whether it is a response of which nothing was read, and which still holds its connection.
    is_unread: bool,
}

impl CallStreams {
    pub(crate) fn new(progress: Arc<CallProgress>) -> Self {
        let (sources, sinks) = (BTreeMap::new(), BTreeMap::new());
        Self { progress, sources, sinks, notices: FuturesUnordered::new() }
    }

    /// Returns the frame that begins a call, and keeps the stream of its request.
    pub(crate) fn begin(&mut self, call: ScriptCall) -> Vec<u8> {
        let frame = wire::call(&call);
        if let ScriptCall::Fetch(request) = call {
            self.offer(REQUEST_ID, self.paced_by_client(request.body));
        }
        frame
    }

    /// Returns the frame that answers a host call, and keeps the stream of its response.
    pub(crate) fn reply(&mut self, id: u64, result: Result<HostReply, String>) -> Vec<u8> {
        let frame = wire::reply(id, &result);
        if let Ok(HostReply::Response(response)) = result {
            self.offer(id, response.body);
        }
        frame
    }

    /// Returns the body of the response to the client.
    pub(crate) fn response(&mut self, content: BodyTransfer, bytes: Vec<u8>) -> Option<ScriptBody> {
        self.progress.allow_background();
        Some(match (content, self.body(content, bytes)?) {
            (BodyTransfer::Written(..), ScriptBody::Stream { chunks, length }) => {
                ScriptBody::Stream { chunks: self.progress.deliver(chunks), length }
            }
            (_, body) => body,
        })
    }

    /// Returns the body of a message from the worker, whose frame has `bytes`.
    pub(crate) fn body(&mut self, content: BodyTransfer, bytes: Vec<u8>) -> Option<ScriptBody> {
        match content {
            BodyTransfer::Whole => Some(ScriptBody::Whole(bytes)),
            BodyTransfer::Relayed(id) => {
                let BodySource { chunks, length, .. } = self.sources.remove(&id)?;
                Some(ScriptBody::Stream { chunks, length })
            }
            BodyTransfer::Written(id, length) => {
                let (sender, receiver) = channel(CHUNKS_AHEAD_MAX);
                self.sinks.insert(id, sender.clone());
                self.notices
                    .push(async move { sender.closed().map(|()| wire::gone(id)).await }.boxed());
                let chunks = stream::try_unfold(receiver, |mut receiver| async move {
                    let chunk = receiver.recv().await.ok_or(BROKEN)??;
                    Ok((!chunk.is_empty()).then_some((chunk, receiver)))
                });
                Some(ScriptBody::Stream { chunks: chunks.boxed(), length })
            }
        }
    }

    pub(crate) fn read(&mut self, id: u64) -> Option<()> {
        let source = self.sources.get_mut(&id)?;
        (source.is_wanted, source.is_unread) = (true, false);
        Some(())
    }

    pub(crate) fn write(&mut self, id: u64, chunk: Vec<u8>) -> Option<()> {
        let (sender, is_last) = (self.sinks.get(&id)?.clone(), chunk.is_empty());
        let fits = chunk.len() <= CHUNK_BYTES_MAX && self.notices.len() < NOTICES_MAX;
        if !fits || matches!(sender.try_send(Ok(chunk)), Err(TrySendError::Full(_))) {
            return None;
        }
        if !is_last {
            let room = async move { sender.reserve().map(|_| wire::chunk(id, Ok(&[]))).await };
            self.notices.push(room.boxed());
        }
        Some(())
    }

    pub(crate) fn cancel(&mut self, id: u64) {
        self.sources.remove(&id);
        if let Some(sender) = self.sinks.remove(&id) {
            let told = async move { sender.send(Err(BROKEN.into())).map(|_| wire::gone(id)).await };
            self.notices.push(told.boxed());
        }
    }

    /// Returns the next frame for the worker, and is cancel-safe.
    async fn next_frame(&mut self) -> Vec<u8> {
        poll_fn(|cx| {
            if let Poll::Ready(Some(frame)) = self.notices.poll_next_unpin(cx) {
                return Poll::Ready(frame);
            }
            for (id, source) in self.sources.iter_mut().filter(|it| it.1.is_wanted) {
                if let Poll::Ready(chunk) = source.chunks.poll_next_unpin(cx) {
                    source.is_wanted = false;
                    let chunk = chunk.unwrap_or(Ok(Vec::new()));
                    return Poll::Ready(wire::chunk(*id, chunk.as_deref().map_err(String::as_str)));
                }
            }
            Poll::Pending
        })
        .await
    }

    fn offer(&mut self, id: u64, body: ScriptBody) {
        let ScriptBody::Stream { chunks, length } = body else { return };
        let chunks = chunks.try_filter(|it| ready(!it.is_empty())).fuse().boxed();
        let is_unread = id != REQUEST_ID;
        self.sources.insert(id, BodySource { chunks, length, is_wanted: false, is_unread });
        let mut unread = self.sources.values_mut().filter(|it| it.is_unread);
        if let Some(oldest) = unread.nth_back(OPEN_BODIES_MAX) {
            (oldest.chunks, oldest.is_unread) =
                (stream::iter([Err(EVICTED.into())]).boxed(), false);
        }
    }

    fn paced_by_client(&self, body: ScriptBody) -> ScriptBody {
        let ScriptBody::Stream { chunks, length } = body else { return body };
        let progress = Arc::clone(&self.progress);
        progress.allow_background();
        ScriptBody::Stream { chunks: chunks.inspect(move |_| progress.moved()).boxed(), length }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn host_calls_are_validated() {
        let script = Script {
            source: String::new(),
            bindings: vec![("KV".into(), EnvBinding::Store), ("JOBS".into(), EnvBinding::Queue)],
            memory_bytes: 0,
            cpu_max: Duration::ZERO,
            wall_max: Duration::ZERO,
            processes_max: 0,
        };
        for (head, body, is_valid) in [
            (r#"{"Get":{"binding":"KV","key":"a"}}"#, "", true),
            (r#"{"Get":{"binding":"KV","key":""}}"#, "", false),
            (r#"{"Put":{"binding":"OTHER","key":"a"}}"#, "", false),
            (r#"{"Put":{"binding":"KV","key":"a","metadata":"1\n"}}"#, "", false),
            (r#"{"Delete":{"binding":"JOBS","key":"a"}}"#, "", false),
            (r#"{"List":{"binding":"KV","prefix":"","limit":1001}}"#, "", false),
            (r#"{"Send":{"binding":"JOBS","delay_seconds":0}}"#, "{}", true),
            (r#"{"Send":{"binding":"JOBS","delay_seconds":0}}"#, "{", false),
            (r#"{"Send":{"binding":"KV","delay_seconds":0}}"#, "{}", false),
        ] {
            let call = serde_json::from_str(head).unwrap();
            let call = validate(&script, call, ScriptBody::Whole(body.into()));
            assert_eq!(call.is_some(), is_valid, "{head} {body}");
        }
    }
}
