//! Recorder of a node: its two stores, and the task that writes its own spans and log lines to them.

use std::collections::BTreeMap;
use std::panic::resume_unwind;
use std::sync::Arc;
use std::time::Duration;
use std::{fmt, io};

use cluster::trace::SpanAttribute;
use cluster::transport::NodeId;
use config::Config;
use gateway::Gateway;
use prometheus::{IntCounterVec, IntGaugeVec, Opts};
use runtime::client::Client;
use tasks::Shared;
use tokio::task::{JoinError, spawn_blocking};
use tokio::time::sleep;
use tracing::field::{Field, Visit};
use tracing::{Event, Subscriber};
use tracing_subscriber::layer::{Context, Layer};

use crate::otlp::{LogLevel, LogLine, OtlpBatch, SanitizedBatch, TelemetrySignal};
use crate::store::{TelemetryRetention, TelemetryStore};

/// The service of roost's own records.
pub(crate) const SERVICE: &str = "roost";

/// The folder of the stores, within the data folder.
pub(crate) const FOLDER: &str = "telemetry";

/// Interval at which the node's own records are written. A killed node loses the unwritten ones.
const FLUSH_INTERVAL: Duration = Duration::from_secs(1);

/// Most of its own records in one batch.
const BATCH_RECORDS_MAX: usize = 2_048;

/// Most segments that are indexed between two flushes.
const INDEXED_MAX: usize = 16;

pub(crate) struct TelemetryRecorder {
    pub(crate) client: Client,
    /// The name of the node until it knows the metadata.
    configured_name: String,
    traces: TelemetryStore,
    logs: TelemetryStore,
    /// Held during a flush: a search would miss the records that another flush has taken and not yet stored.
    flushing: Shared<()>,
    stored: IntCounterVec,
    dropped: IntCounterVec,
    bytes: IntGaugeVec,
}

impl TelemetryRecorder {
    pub(crate) fn open(
        gateway: &Gateway,
        config: &Config,
        retention: TelemetryRetention,
    ) -> io::Result<Self> {
        let folder = config.data.join(FOLDER);
        let open = |signal: TelemetrySignal| {
            TelemetryStore::open(folder.join(signal.name()), signal, retention)
        };
        let stored = Opts::new("roost_telemetry_records_total", "Stored spans and log lines.");
        let dropped =
            Opts::new("roost_telemetry_dropped_total", "Dropped spans, log lines and data points.");
        let bytes = Opts::new("roost_telemetry_bytes", "Disk space of stored spans and log lines.");
        let it = Self {
            client: gateway.client.clone(),
            configured_name: config.name.clone(),
            traces: open(TelemetrySignal::Traces)?,
            logs: open(TelemetrySignal::Logs)?,
            flushing: Shared::new(()),
            stored: IntCounterVec::new(stored, &["signal"]).expect("sound names"),
            dropped: IntCounterVec::new(dropped, &["signal", "reason"]).expect("sound names"),
            bytes: IntGaugeVec::new(bytes, &["signal"]).expect("sound names"),
        };
        gateway.metrics.add(it.stored.clone());
        gateway.metrics.add(it.dropped.clone());
        gateway.metrics.add(it.bytes.clone());
        Ok(it)
    }

    /// The names of the nodes, this one always among them.
    pub(crate) fn nodes(&self) -> BTreeMap<NodeId, String> {
        let router = self.client.router();
        let mut names = BTreeMap::from([(router.peers().me(), self.configured_name.clone())]);
        names.extend(router.metadata().nodes.iter().map(|(node, it)| (*node, it.name.clone())));
        names
    }

    pub(crate) fn store(&self, signal: TelemetrySignal) -> &TelemetryStore {
        match signal {
            TelemetrySignal::Traces => &self.traces,
            TelemetrySignal::Logs => &self.logs,
        }
    }

    pub(crate) fn count_dropped(&self, signal: &str, reason: &str, count: u64) {
        if count > 0 {
            self.dropped.with_label_values(&[signal, reason]).inc_by(count);
        }
    }

    /// Sanitises and stores a batch. Blocks.
    pub(crate) fn write(
        &self,
        signal: TelemetrySignal,
        batch: OtlpBatch,
    ) -> io::Result<SanitizedBatch> {
        self.write_unless(self.client.node().disk().is_full(), signal, batch)
    }

    fn write_unless(
        &self,
        is_full: bool,
        signal: TelemetrySignal,
        mut batch: OtlpBatch,
    ) -> io::Result<SanitizedBatch> {
        let (store, now) = (self.store(signal), self.client.now());
        let accepted = batch.sanitize(now, now - store.retention.age);
        self.count_dropped(signal.name(), "invalid", accepted.rejected);
        if accepted.count == 0 {
            return Ok(accepted);
        }
        let appended = if is_full {
            Err(io::ErrorKind::StorageFull.into())
        } else {
            store.append(&batch.encode(), accepted, now)
        };
        appended.inspect_err(|_| self.count_dropped(signal.name(), "disk", accepted.count))?;
        self.stored.with_label_values(&[signal.name()]).inc_by(accepted.count);
        Ok(accepted)
    }

    /// Stores what the node has recorded since the last call. Blocks. Records that cannot be stored are counted as dropped.
    pub(crate) fn flush(&self) {
        self.flushing.with(|()| {
            let (is_full, (mut lines, dropped)) = (self.client.node().disk().is_full(), take());
            self.write_own(
                is_full,
                TelemetrySignal::Traces,
                self.client.tracer().take(),
                OtlpBatch::of_spans,
            );
            // Warnings may use the reserve of a nearly full disk: they say what is wrong.
            let lesser = lines.extract_if(.., |it| is_full && it.level < LogLevel::Warn).count();
            self.count_dropped(TelemetrySignal::Logs.name(), "disk", lesser as u64);
            self.write_own(false, TelemetrySignal::Logs, (lines, dropped), OtlpBatch::of_lines);
        });
    }

    fn write_own<T>(
        &self,
        is_full: bool,
        signal: TelemetrySignal,
        (mut records, dropped): (Vec<T>, u64),
        batch: fn(&str, &str, Vec<T>) -> OtlpBatch,
    ) {
        self.count_dropped(signal.name(), "overload", dropped);
        while !records.is_empty() {
            let rest = records.split_off(records.len().min(BATCH_RECORDS_MAX));
            let records = std::mem::replace(&mut records, rest);
            drop(self.write_unless(
                is_full,
                signal,
                batch(SERVICE, &self.nodes()[&self.client.router().peers().me()], records),
            ));
        }
    }

    /// Flushes and maintains the stores until the node ends.
    pub(crate) async fn run(self: Arc<Self>) {
        let (_last, mut was_failing) = (LastFlush(Arc::clone(&self)), false);
        loop {
            sleep(FLUSH_INTERVAL).await;
            let maintained = self.blocking(Self::maintain).await;
            if let (Err(error), false) = (&maintained, was_failing) {
                tracing::warn!(%error, "indexing or expiring stored telemetry failed; retrying");
            }
            was_failing = maintained.is_err();
        }
    }

    fn maintain(&self) -> io::Result<()> {
        self.flush();
        let maintain = |store: &TelemetryStore| {
            for _ in 0..INDEXED_MAX {
                if !store.maintain(self.client.now())? {
                    break;
                }
            }
            self.bytes.with_label_values(&[store.signal.name()]).set(store.bytes().cast_signed());
            Ok(())
        };
        maintain(&self.traces).and(maintain(&self.logs))
    }

    /// Runs work that blocks off the threads that serve.
    pub(crate) async fn blocking<T: Send + 'static>(
        self: &Arc<Self>,
        work: impl FnOnce(&Self) -> T + Send + 'static,
    ) -> T {
        let recorder = Arc::clone(self);
        match spawn_blocking(move || work(&recorder)).await.map_err(JoinError::try_into_panic) {
            Ok(done) => done,
            Err(Ok(panic)) => resume_unwind(panic),
            // The runtime shuts down, and drops this task too.
            Err(Err(_cancelled)) => std::future::pending().await,
        }
    }
}

/// Stores the last lines of a node that stops.
struct LastFlush(Arc<TelemetryRecorder>);

impl Drop for LastFlush {
    fn drop(&mut self) {
        self.0.flush();
    }
}

/// Most lines that wait to be stored. They are taken every second.
const BUFFERED_MAX: usize = 16_384;

/// The lines, and how many were dropped. A process has one subscriber, and runs one node.
static BUFFER: Shared<(Vec<LogLine>, u64)> = Shared::new((Vec::new(), 0));

/// A `tracing` layer that buffers the log lines of the process until its node stores them.
#[derive(Debug)]
pub struct TelemetryLogLayer;

/// Takes out the buffered lines, and how many were dropped since the last call.
pub(crate) fn take() -> (Vec<LogLine>, u64) {
    BUFFER.with(std::mem::take)
}

impl<S: Subscriber> Layer<S> for TelemetryLogLayer {
    fn on_event(&self, event: &Event<'_>, _: Context<'_, S>) {
        let level = match *event.metadata().level() {
            tracing::Level::ERROR => LogLevel::Error,
            tracing::Level::WARN => LogLevel::Warn,
            tracing::Level::INFO => LogLevel::Info,
            tracing::Level::DEBUG => LogLevel::Debug,
            _ => LogLevel::Trace,
        };
        let target = event.metadata().target();
        // The export of these lines would cause more of them.
        if level < LogLevel::Info
            && ["hyper", "h2", "rustls"].iter().any(|it| target.starts_with(it))
        {
            return;
        }
        let fields = vec![("target", SpanAttribute::Text(target.to_owned()))];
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
        self.0.fields.push((field.name(), SpanAttribute::Number(value)));
    }

    fn record_str(&mut self, field: &Field, value: &str) {
        self.record_debug(field, &format_args!("{value}"));
    }

    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        let text = format!("{value:?}");
        match (field.name(), u128::from_str_radix(&text, 16)) {
            ("message", _) => self.0.message = text,
            ("trace", Ok(trace)) => self.0.trace = trace,
            (name, _) => self.0.fields.push((name, SpanAttribute::Text(text))),
        }
    }
}
