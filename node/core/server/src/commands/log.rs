//! Logging setup.

use std::backtrace::{Backtrace, BacktraceStatus};
use std::time::Duration;
use std::{fmt, io, panic, thread};

use config::{Config, LogFormat};
use gateway::plugin::LogLayer;
use prometheus::IntCounter;
use tracing::{Event, Level, Metadata, Subscriber};
use tracing_subscriber::fmt::format::{JsonFields, Writer};
use tracing_subscriber::fmt::{FmtContext, FormatEvent, FormatFields, MakeWriter, format, layer};
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::registry::LookupSpan;
use tracing_subscriber::util::SubscriberInitExt;
use tracing_subscriber::{Layer, Registry};

use super::error::CommandError;
use super::log_filter::filter;
use super::output::{LAST_FLUSH_MAX, QueuedOutput};

/// Longest wait for an error to be written: the process may be about to abort.
const ERROR_FLUSH_MAX: Duration = Duration::from_millis(250);

/// The outputs of a node. They are flushed when it is dropped.
pub(super) struct LogOutputs {
    pub(super) stdout: QueuedOutput,
    stderr: QueuedOutput,
    /// The metric of the lines that either has dropped.
    pub(super) dropped: IntCounter,
}

impl Drop for LogOutputs {
    fn drop(&mut self) {
        self.stdout.flush(LAST_FLUSH_MAX);
        self.stderr.flush(LAST_FLUSH_MAX);
    }
}

/// Logs to the standard error stream what the configuration says. Every line names the node: the logs of
/// all nodes can be read as one. The layers of plugins get the same events.
pub(super) fn log(
    config: &Config,
    node: &str,
    mut layers: Vec<LogLayer>,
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

/// Replaces the standard hook, which writes on the thread that panics.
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

/// Writer of one event, which comes in one piece.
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

impl io::Write for EventWriter<'_> {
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
    /// How each begins.
    start: String,
    /// What it says instead of.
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
