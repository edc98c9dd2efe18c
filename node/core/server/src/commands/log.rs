//! Logging: setup, filter, and the threads that write standard output and standard error.

use std::backtrace::{Backtrace, BacktraceStatus};
use std::io::{self, Write};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::thread::{self, Builder};
use std::time::Duration;
use std::{fmt, panic};

use config::{Config, LogFormat};
use gateway::plugin::BoxedLogLayer;
use prometheus::IntCounter;
use tracing::{Event, Level, Metadata, Subscriber};
use tracing_subscriber::filter::ParseError;
use tracing_subscriber::fmt::format::{JsonFields, Writer};
use tracing_subscriber::fmt::{FmtContext, FormatEvent, FormatFields, MakeWriter, format, layer};
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::registry::LookupSpan;
use tracing_subscriber::util::SubscriberInitExt;
use tracing_subscriber::{EnvFilter, Layer, Registry};

use super::error::CommandError;

/// Longest wait for an error to be written: the process may be about to abort.
const ERROR_FLUSH_MAX: Duration = Duration::from_millis(250);

/// The outputs of a node. They are flushed when it is dropped.
pub(super) struct LogOutputs {
    pub(super) stdout: QueuedOutput,
    stderr: QueuedOutput,
    /// Counts the lines that either output has dropped.
    pub(super) dropped: IntCounter,
}

impl Drop for LogOutputs {
    fn drop(&mut self) {
        self.stdout.flush(LAST_FLUSH_MAX);
        self.stderr.flush(LAST_FLUSH_MAX);
    }
}

/// Sets up logging to standard error, as configured. Every line names the node, so the logs of all nodes can be merged.
/// The layers of plugins get the same events.
pub(super) fn log(
    config: &Config,
    node: &str,
    mut layers: Vec<BoxedLogLayer>,
) -> Result<LogOutputs, CommandError> {
    let help = "Lines of the log that were dropped because their reader was stuck or gone.";
    let dropped = IntCounter::new("roost_log_lines_dropped_total", help).expect("a sound name");
    let stdout = QueuedOutput::start("stdout", io::stdout(), dropped.clone())?;
    let stderr = QueuedOutput::start("stderr", io::stderr(), dropped.clone())?;
    log_panics(stderr.clone());
    let lines = layer::<Registry>().with_ansi(false).with_writer(stderr.clone());
    layers.push(match config.log_format {
        LogFormat::Text => {
            let start = format!("{node} ");
            lines.event_format(NodeNamePrefix { start, replaces: "", inner: format() }).boxed()
        }
        LogFormat::Json => {
            let inner = format().json().flatten_event(true);
            let start = format!("{{\"node\":{},", serde_json::Value::from(node));
            let named = NodeNamePrefix { start, replaces: "{", inner };
            lines.fmt_fields(JsonFields::new()).event_format(named).boxed()
        }
    });
    Registry::default().with(layers).with(filter(config)?).init();
    Ok(LogOutputs { stdout, stderr, dropped })
}

/// Replaces the standard hook, which writes on the panicking thread.
fn log_panics(stderr: QueuedOutput) {
    panic::set_hook(Box::new(move |panic| {
        let (thread, backtrace) = (thread::current(), Backtrace::capture());
        stderr.push(format!("thread '{}' {panic}\n", thread.name().unwrap_or("<unnamed>")));
        if backtrace.status() == BacktraceStatus::Captured {
            stderr.push(backtrace.to_string());
        }
        stderr.flush(ERROR_FLUSH_MAX);
    }));
}

/// Writer of one event, which arrives in a single write.
pub(super) struct EventWriter<'a> {
    output: &'a QueuedOutput,
    is_error: bool,
}

impl<'a> MakeWriter<'a> for QueuedOutput {
    type Writer = EventWriter<'a>;

    fn make_writer(&'a self) -> EventWriter<'a> {
        EventWriter { output: self, is_error: false }
    }

    fn make_writer_for(&'a self, event: &Metadata<'_>) -> EventWriter<'a> {
        EventWriter { output: self, is_error: *event.level() == Level::ERROR }
    }
}

impl Write for EventWriter<'_> {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        self.output.push(line);
        if self.is_error {
            self.output.flush(ERROR_FLUSH_MAX);
        }
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Lines that begin with the name of the node.
struct NodeNamePrefix<F> {
    /// The prefix of each line.
    start: String,
    /// The text that the prefix replaces.
    replaces: &'static str,
    inner: F,
}

impl<F, S, N> FormatEvent<S, N> for NodeNamePrefix<F>
where
    F: FormatEvent<S, N>,
    S: Subscriber + for<'a> LookupSpan<'a>,
    N: for<'a> FormatFields<'a> + 'static,
{
    fn format_event(
        &self,
        cx: &FmtContext<'_, S, N>,
        mut writer: Writer<'_>,
        event: &Event<'_>,
    ) -> fmt::Result {
        let mut line = String::new();
        self.inner.format_event(cx, Writer::new(&mut line), event)?;
        let rest = line.strip_prefix(self.replaces).unwrap_or(&line);
        write!(writer, "{}{rest}", self.start)
    }
}

/// Applies unless the filter names this target. The S3 library logs every refusal as an error, even a missing key.
const QUIET: &str = "s3s=off";

pub(super) fn filter(config: &Config) -> Result<EnvFilter, CommandError> {
    let refused = |error: ParseError| {
        let (filter, error) = (config.log.clone(), error.to_string());
        CommandError::Log { filter, error }
    };
    EnvFilter::try_new(format!("{QUIET},{}", config.log)).map_err(refused)
}

// Standard output and standard error of a node, written by threads of their own.
//
// A write to a pipe blocks while its reader is stuck. On a thread of the runtime that would stop the node.

/// Most lines that wait for the reader: a few megabytes. Further lines are dropped.
const QUEUED_LINES_MAX: usize = 16_384;

/// Timeout for flushing the queued lines at exit.
const LAST_FLUSH_MAX: Duration = Duration::from_secs(2);

/// A bounded queue of lines in front of a writer that may block. Clones share the queue.
#[derive(Clone, Debug)]
pub(super) struct QueuedOutput {
    queue: SyncSender<OutputMessage>,
    dropped: IntCounter,
    /// Set when a flush times out, and cleared when the queue is empty.
    is_stalled: Arc<AtomicBool>,
}

enum OutputMessage {
    Line(Vec<u8>),
    /// Answered once all earlier lines are written.
    Flush(SyncSender<()>),
}

impl QueuedOutput {
    /// Starts the thread that writes. Lines that do not reach `writer` are counted in `dropped`.
    pub(super) fn start(
        name: &'static str,
        writer: impl Write + Send + 'static,
        dropped: IntCounter,
    ) -> io::Result<Self> {
        let (queue, entries) = sync_channel(QUEUED_LINES_MAX);
        let output = Self { queue, dropped: dropped.clone(), is_stalled: Arc::default() };
        let is_stalled = Arc::clone(&output.is_stalled);
        let write = move || write_entries(&entries, writer, &dropped, &is_stalled);
        Builder::new().name(name.to_owned()).spawn(write)?;
        Ok(output)
    }

    /// Queues a line with its line break. It never waits.
    pub(super) fn push(&self, line: impl Into<Vec<u8>>) {
        if self.queue.try_send(OutputMessage::Line(line.into())).is_err() {
            self.dropped.inc();
        }
    }

    /// Waits until the queued lines are written. A stuck or slow reader costs `timeout` once, not at every call.
    pub(super) fn flush(&self, timeout: Duration) {
        let (written, waiting) = sync_channel(1);
        if !self.is_stalled.load(Ordering::Relaxed)
            && self.queue.try_send(OutputMessage::Flush(written)).is_ok()
            && waiting.recv_timeout(timeout).is_err()
        {
            self.is_stalled.store(true, Ordering::Relaxed);
        }
    }
}

fn write_entries(
    entries: &Receiver<OutputMessage>,
    mut writer: impl Write,
    dropped: &IntCounter,
    is_stalled: &AtomicBool,
) {
    let next = || {
        entries.try_recv().or_else(|_empty| {
            is_stalled.store(false, Ordering::Relaxed);
            entries.recv()
        })
    };
    while let Ok(entry) = next() {
        match entry {
            OutputMessage::Line(line) => {
                if writer.write_all(&line).and_then(|()| writer.flush()).is_err() {
                    dropped.inc();
                }
            }
            // The receiver is gone if its flush has timed out.
            OutputMessage::Flush(written) => written.send(()).unwrap_or_default(),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead, BufReader};

    use super::*;

    #[test]
    fn a_stuck_reader_costs_lines_and_holds_up_nobody() {
        let (reader, writer) = io::pipe().unwrap();
        let dropped = IntCounter::new("dropped", "Dropped lines.").unwrap();
        let output = QueuedOutput::start("test", writer, dropped.clone()).unwrap();
        let line = |number: usize| format!("{number:0100}\n");
        (0..1_000).for_each(|number| output.push(line(number)));
        output.flush(Duration::from_millis(1));
        let pushed = 2 * QUEUED_LINES_MAX;
        (1_000..pushed).for_each(|number| output.push(line(number)));
        output.flush(Duration::from_hours(1));
        drop(output);

        let lines: Vec<_> = BufReader::new(reader).lines().map(Result::unwrap).collect();
        assert!(lines.is_sorted() && dropped.get() > 0);
        assert_eq!(lines.len() as u64 + dropped.get(), pushed as u64);
    }
}
