//! The log lines of this process, buffered until its node stores them.

use std::fmt;

use cluster::trace::Attribute;
use tasks::Shared;
use tracing::field::{Field, Visit};
use tracing::{Event, Subscriber};
use tracing_subscriber::layer::{Context, Layer};

use crate::otlp::{Level, LogLine};

/// Most lines that wait to be stored. They are taken every second.
const BUFFERED_MAX: usize = 16_384;

/// The lines, and how many were dropped. A process has one subscriber, and runs one node.
static BUFFER: Shared<(Vec<LogLine>, u64)> = Shared::new((Vec::new(), 0));

/// Hands what the process logs to its node.
#[derive(Debug)]
pub struct LogLayer;

/// Takes out the buffered lines, and how many were dropped since the last call.
pub(crate) fn take() -> (Vec<LogLine>, u64) {
    BUFFER.with(std::mem::take)
}

impl<S: Subscriber> Layer<S> for LogLayer {
    fn on_event(&self, event: &Event<'_>, _: Context<'_, S>) {
        let level = match *event.metadata().level() {
            tracing::Level::ERROR => Level::Error,
            tracing::Level::WARN => Level::Warn,
            tracing::Level::INFO => Level::Info,
            tracing::Level::DEBUG => Level::Debug,
            _ => Level::Trace,
        };
        let target = event.metadata().target();
        // The export of these lines would cause more of them.
        if level < Level::Info && ["hyper", "h2", "rustls"].iter().any(|it| target.starts_with(it))
        {
            return;
        }
        let fields = vec![("target", Attribute::Text(target.to_owned()))];
        let mut line = LogFieldVisitor(LogLine {
            time: boot::world::now(),
            level,
            fields,
            ..LogLine::default()
        });
        event.record(&mut line);
        let LogFieldVisitor(mut line) = line;
        // The line of a request has its path, which may hold a token: only the route is stored.
        if target == "gateway::middleware" && event.fields().any(|it| it.name() == "route") {
            line.message.truncate(line.message.find(' ').unwrap_or(0));
            line.message += " request";
        }
        BUFFER.with(
            |(lines, dropped)| {
                if lines.len() < BUFFERED_MAX { lines.push(line) } else { *dropped += 1 }
            },
        );
    }
}

struct LogFieldVisitor(LogLine);

impl Visit for LogFieldVisitor {
    fn record_u64(&mut self, field: &Field, value: u64) {
        self.0.fields.push((field.name(), Attribute::Number(value)));
    }

    fn record_str(&mut self, field: &Field, value: &str) {
        self.record_debug(field, &format_args!("{value}"));
    }

    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        let text = format!("{value:?}");
        match (field.name(), u128::from_str_radix(&text, 16)) {
            ("message", _) => self.0.message = text,
            ("trace", Ok(trace)) => self.0.trace = trace,
            (name, _) => self.0.fields.push((name, Attribute::Text(text))),
        }
    }
}
