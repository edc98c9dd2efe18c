//! The spans and log lines of roost itself, as batches.

use cluster::trace::{Span, SpanAttribute};
use entity::Time;
use opentelemetry_proto::tonic::collector::logs::v1::ExportLogsServiceRequest;
use opentelemetry_proto::tonic::collector::trace::v1::ExportTraceServiceRequest;
use opentelemetry_proto::tonic::common::v1::any_value::Value;
use opentelemetry_proto::tonic::common::v1::{AnyValue, KeyValue};
use opentelemetry_proto::tonic::logs::v1::{LogRecord, ResourceLogs, ScopeLogs};
use opentelemetry_proto::tonic::resource::v1::Resource;
use opentelemetry_proto::tonic::trace::v1 as trace;

use crate::otlp::record::{ExportRequest, LogLevel, NAMED_BY, OtlpBatch};

/// The flags of a span whose parent is in another program, and of one whose parent is not.
const REMOTE: u32 = 0x300;
const LOCAL: u32 = 0x100;

/// A line of a log.
#[derive(Clone, Debug, Default)]
pub struct LogLine {
    pub time: Time,
    pub level: LogLevel,
    pub message: String,
    /// The trace id, or zero.
    pub trace: u128,
    pub fields: Vec<(&'static str, SpanAttribute)>,
}

impl OtlpBatch {
    /// The spans of a node of a service.
    pub fn of_spans(service: &str, node: &str, spans: Vec<Span>) -> Self {
        let spans = spans.into_iter().map(span).collect();
        let scope_spans = vec![trace::ScopeSpans { spans, ..Default::default() }];
        let resource = Some(resource([service, node]));
        let resource_spans =
            vec![trace::ResourceSpans { resource, scope_spans, schema_url: String::new() }];
        Self(ExportRequest::Traces(ExportTraceServiceRequest { resource_spans }))
    }

    /// The log lines of a node of a service.
    pub fn of_lines(service: &str, node: &str, lines: Vec<LogLine>) -> Self {
        let log_records = lines.into_iter().map(log_line).collect();
        let scope_logs = vec![ScopeLogs { log_records, ..Default::default() }];
        let resource = Some(resource([service, node]));
        let resource_logs = vec![ResourceLogs { resource, scope_logs, schema_url: String::new() }];
        Self(ExportRequest::Logs(ExportLogsServiceRequest { resource_logs }))
    }
}

fn resource(names: [&str; 2]) -> Resource {
    let values = names.map(|it| SpanAttribute::Text(it.to_owned()));
    Resource { attributes: attributes(NAMED_BY.into_iter().zip(values)), ..Default::default() }
}

fn span(span: Span) -> trace::Span {
    let code = trace::status::StatusCode::Error as i32;
    let is_request = span.attributes.iter().any(|(name, _)| *name == "http.route");
    trace::Span {
        trace_id: span.context.id.to_be_bytes().into(),
        span_id: span.context.span.to_be_bytes().into(),
        parent_span_id: span.parent.to_be_bytes().into(),
        flags: u32::from(span.context.is_sampled()) | if is_request { REMOTE } else { LOCAL },
        name: span.name,
        kind: span.kind as i32,
        start_time_unix_nano: span.start.0 * 1_000,
        end_time_unix_nano: span.end.0 * 1_000,
        attributes: attributes(span.attributes),
        status: span.error.map(|message| trace::Status { message, code }),
        ..Default::default()
    }
}

fn log_line(line: LogLine) -> LogRecord {
    let (severity_number, severity) = match line.level {
        LogLevel::Trace => (1, "TRACE"),
        LogLevel::Debug => (5, "DEBUG"),
        LogLevel::Info => (9, "INFO"),
        LogLevel::Warn => (13, "WARN"),
        LogLevel::Error => (17, "ERROR"),
    };
    LogRecord {
        time_unix_nano: line.time.0 * 1_000,
        severity_number,
        severity_text: severity.to_owned(),
        body: Some(AnyValue { value: Some(Value::StringValue(line.message)) }),
        attributes: attributes(line.fields),
        trace_id: line.trace.to_be_bytes().into(),
        ..Default::default()
    }
}

fn attributes(
    attributes: impl IntoIterator<Item = (&'static str, SpanAttribute)>,
) -> Vec<KeyValue> {
    let pair = |(key, value): (&str, SpanAttribute)| {
        let value = match value {
            SpanAttribute::Text(text) => Value::StringValue(text),
            SpanAttribute::Number(number) => i64::try_from(number)
                .map_or_else(|_| Value::StringValue(number.to_string()), Value::IntValue),
        };
        let value = Some(AnyValue { value: Some(value) });
        KeyValue { key: key.to_owned(), value, key_strindex: 0 }
    };
    attributes.into_iter().map(pair).collect()
}
