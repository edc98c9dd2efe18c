//! The node's end of a worker process. A script may have taken over the engine, so every frame is checked.

use std::collections::VecDeque;
use std::io::Cursor;
use std::path::Path;
use std::pin::pin;
use std::process::Stdio;
use std::sync::Arc;
use std::time::Duration;

use futures::stream::FuturesUnordered;
use futures::{FutureExt, StreamExt};
use serde::de::IgnoredAny;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::process::{Child, ChildStdin, ChildStdout};
use tokio::time::{Instant, sleep_until};

use crate::api::{
    Binding, Body, Call, Handlers, Host, HostCall, LogLine, Response, Script, ScriptFailure,
};
use crate::limits::{
    HOST_CALLS_IN_FLIGHT_MAX, HOST_CALLS_MAX, KEY_BYTES_MAX, LIST_KEYS_MAX, LOAD_CPU_MIN,
    LOG_BYTES_MAX, LOG_LINES_MAX, METADATA_BYTES_MAX, TEXT_BYTES_MAX,
};
use crate::streams::CallStreams;
use crate::watchdog::WorkerWatchdog;
use crate::wire::{self, Content, Output};
use crate::worker::WORKER_ARGUMENT;

/// Room for one read: the capacity of a pipe.
const READ_BYTES: usize = 64 << 10;

/// A worker that has loaded its script. Dropping it kills the worker.
pub(crate) struct IsolateProcess {
    pub(crate) handlers: Handlers,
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
                    Some((Output::Ready(handlers), _)) => return Ok(handlers),
                    Some((Output::Log(level), text)) => log.push(&level, &text),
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
    pub(crate) fn begin(&mut self, call: Call, mut streams: CallStreams) -> CallStreams {
        self.pipes.send(streams.begin(call));
        streams
    }

    /// Runs that call. The inner error is an exception that leaves the process usable; the outer one does not.
    pub(crate) async fn finish(
        &mut self,
        script: &Script,
        mut streams: CallStreams,
        host: Host,
        mut respond: Option<impl FnOnce(Response, Content) -> Result<(), ScriptFailure>>,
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
                (Output::Response(head, content), body) if (200..600).contains(&head.status) => {
                    let respond = respond.take().ok_or_else(|| crashed("unexpected response"))?;
                    let body = streams.response(content, body).ok_or_else(invalid)?;
                    respond(Response { body, ..head }, content)?;
                }
                (Output::Host(id, call, content), body) => {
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
                (Output::Read(id), _) => streams.read(id).ok_or_else(invalid)?,
                (Output::Write(id), chunk) => streams.write(id, chunk).ok_or_else(invalid)?,
                (Output::Cancel(id), _) => streams.cancel(id),
                (Output::Alarm(ms), _) => {
                    alarm = Some(Instant::now() + Duration::from_millis(ms.into()));
                }
                (Output::Log(level), text) => log.push(&level, &text),
                (Output::Done, _) if respond.is_none() => return Ok(Ok(())),
                (Output::Threw, exception) => return Ok(Err(text(&exception))),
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
fn validate(script: &Script, mut call: HostCall, body: Body) -> Option<HostCall> {
    let has = |name: &str, kind| script.bindings.iter().any(|it| it.0 == name && it.1 == kind);
    let is_key = |key: &str| (1..=KEY_BYTES_MAX).contains(&key.len());
    let is_json = |text: &str| serde_json::from_str::<IgnoredAny>(text).is_ok();
    let is_valid = match &mut call {
        HostCall::Fetch(request) => {
            request.body = body;
            true
        }
        HostCall::Get { binding, key } | HostCall::Delete { binding, key } => {
            has(binding, Binding::Store) && is_key(key)
        }
        HostCall::Put { binding, key, value, metadata, .. } => {
            let Body::Whole(body) = body else { return None };
            *value = body;
            let fits =
                |it: &str| it.len() <= METADATA_BYTES_MAX && !it.contains('\n') && is_json(it);
            has(binding, Binding::Store) && is_key(key) && metadata.as_deref().is_none_or(fits)
        }
        HostCall::List { binding, prefix, limit, .. } => {
            let is_bounded = prefix.len() <= KEY_BYTES_MAX && (1..=LIST_KEYS_MAX).contains(limit);
            has(binding, Binding::Store) && is_bounded
        }
        HostCall::Send { binding, json, .. } => {
            let Body::Whole(body) = body else { return None };
            *json = String::from_utf8(body).ok()?;
            has(binding, Binding::Queue) && is_json(json)
        }
    };
    is_valid.then_some(call)
}

/// Interprets a frame that ends the process, or is out of place.
fn failure(output: &Output, body: &[u8]) -> ScriptFailure {
    match output {
        Output::Aborted => ScriptFailure::Exception(text(body)),
        Output::Cpu => ScriptFailure::Cpu,
        Output::Memory => ScriptFailure::Memory,
        Output::Unconfined => crashed(text(body)),
        Output::Ready(_)
        | Output::Response(..)
        | Output::Read(_)
        | Output::Write(_)
        | Output::Cancel(_)
        | Output::Host(..)
        | Output::Alarm(_)
        | Output::Log(_)
        | Output::Done
        | Output::Threw => crashed("unexpected frame"),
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
    async fn receive(&mut self) -> Result<Option<(Output, Vec<u8>)>, ScriptFailure> {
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
    lines: Vec<LogLine>,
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
        self.lines.push(LogLine { level: level.unwrap_or("log").to_owned(), text });
    }

    pub(crate) fn into_lines(mut self) -> Vec<LogLine> {
        if self.dropped_count > 0 {
            let text = format!("log limit exceeded; {} lines dropped", self.dropped_count);
            self.lines.push(LogLine { level: "warn".to_owned(), text });
        }
        self.lines
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn host_calls_are_validated() {
        let script = Script {
            source: String::new(),
            bindings: vec![("KV".into(), Binding::Store), ("JOBS".into(), Binding::Queue)],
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
            let call = validate(&script, call, Body::Whole(body.into()));
            assert_eq!(call.is_some(), is_valid, "{head} {body}");
        }
    }
}
