//! Records: spans and log lines as operators search and read them.

use std::borrow::Cow;
use std::collections::BTreeMap;

use data_encoding::{BASE64, HEXLOWER};
use entity::Time;
use opentelemetry_proto::tonic::common::v1::any_value::Value as Any;
use opentelemetry_proto::tonic::common::v1::{AnyValue, InstrumentationScope, KeyValue};
use opentelemetry_proto::tonic::logs::v1::{LogRecord, ResourceLogs};
use opentelemetry_proto::tonic::resource::v1::Resource;
use opentelemetry_proto::tonic::trace::v1::status::StatusCode;
use opentelemetry_proto::tonic::trace::v1::{ResourceSpans, Span, SpanFlags};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::otlp::batch::{Batch, ExportRequest};

/// The attributes of a resource that name its service and its node.
pub(crate) const NAMED_BY: [&str; 2] = ["service.name", "service.instance.id"];

/// Longest message or value, in bytes. Long stack traces fit.
pub(crate) const TEXT_BYTES_MAX: usize = 32 * 1024;

/// Most attributes, events or links of one thing: the default of OpenTelemetry's SDKs.
pub(crate) const ITEMS_MAX: usize = 128;

/// Strings, numbers and booleans by name.
pub type Attributes = BTreeMap<String, Value>;

/// A span or a log line.
#[derive(Clone, Debug, Default, Deserialize, JsonSchema, Serialize)]
#[schemars(rename = "TelemetryRecord")]
pub struct Record {
    /// When the span began, or the line was written.
    pub time: Time,
    /// The name of the span, or the message of the line.
    pub text: String,
    /// Its severity. That of a span is `error` or `info`.
    pub level: Level,
    /// The program that has recorded it.
    pub service: String,
    /// Its node, or the instance or host of another program.
    pub node: String,
    /// The id of its trace.
    pub trace: Option<String>,
    /// The id of the span.
    pub span: Option<String>,
    /// The id of the parent of a span.
    pub parent: Option<String>,
    /// Whether a span is the first of its trace in its service.
    pub is_root: bool,
    /// The role of a span.
    pub kind: Option<Kind>,
    /// How long a span has lasted, in microseconds.
    pub duration_us: Option<u64>,
    /// Why a span has failed.
    pub error: Option<String>,
    /// Its own attributes.
    pub attributes: Attributes,
    /// The other attributes of the program that has recorded it.
    pub resource: Attributes,
    /// What happened during a span, such as exceptions.
    pub events: Vec<Event>,
    /// The spans that a span is linked to, each as the id of its trace and its own.
    pub links: Vec<[String; 2]>,
}

/// An event within a span.
#[derive(Clone, Debug, Deserialize, JsonSchema, Serialize)]
#[schemars(rename = "SpanEvent")]
pub struct Event {
    /// When it happened.
    pub time: Time,
    /// Its name.
    pub name: String,
    /// Its attributes.
    pub attributes: Attributes,
}

/// Severity.
#[derive(
    Clone, Copy, Debug, Default, Deserialize, Eq, JsonSchema, Ord, PartialEq, PartialOrd, Serialize,
)]
#[serde(rename_all = "lowercase")]
#[schemars(rename = "LogLevel")]
pub enum Level {
    Trace,
    Debug,
    #[default]
    Info,
    Warn,
    Error,
}

/// The role of a span.
#[derive(Clone, Copy, Debug, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
#[serde(rename_all = "lowercase")]
#[schemars(rename = "SpanKind")]
pub enum Kind {
    Internal,
    Server,
    Client,
    Producer,
    Consumer,
}

/// The records of one resource. They do not repeat its attributes.
#[derive(Debug)]
pub struct ResourceGroup {
    /// The attributes of the resource, but for service and node.
    pub resource: Attributes,
    /// In the order of the batch.
    pub records: Vec<Record>,
}

impl Batch {
    /// Its records.
    pub fn groups(self) -> Vec<ResourceGroup> {
        let spans = |it: ResourceSpans| {
            let scopes = it.scope_spans.into_iter();
            group(
                it.resource,
                scopes.flat_map(|it| scoped(it.scope, it.spans.into_iter().map(span))),
            )
        };
        let lines = |it: ResourceLogs| {
            let scopes = it.scope_logs.into_iter();
            group(
                it.resource,
                scopes.flat_map(|it| scoped(it.scope, it.log_records.into_iter().map(log_line))),
            )
        };
        match self.0 {
            ExportRequest::Traces(request) => {
                request.resource_spans.into_iter().map(spans).collect()
            }
            ExportRequest::Logs(request) => request.resource_logs.into_iter().map(lines).collect(),
        }
    }
}

/// A value as text, as searches compare it.
pub fn text_of(value: &Value) -> Cow<'_, str> {
    value.as_str().map_or_else(|| value.to_string().into(), Cow::Borrowed)
}

fn group(resource: Option<Resource>, records: impl Iterator<Item = Record>) -> ResourceGroup {
    let mut resource = attributes(resource.unwrap_or_default().attributes);
    let [service, node] = NAMED_BY.map(|it| resource.remove(it));
    let node = node.or_else(|| resource.get("host.name").cloned());
    let service = service.as_ref().map_or("unknown_service".into(), text_of);
    let node = node.as_ref().map_or_default(text_of);
    let named = |it| Record { service: service.to_string(), node: node.to_string(), ..it };
    ResourceGroup { resource, records: records.map(named).collect() }
}

/// Gives records the name of their library or logger.
fn scoped(
    scope: Option<InstrumentationScope>,
    records: impl Iterator<Item = Record>,
) -> impl Iterator<Item = Record> {
    let name = scope.map(|it| it.name).filter(|it| !it.is_empty());
    records.map(move |mut it| {
        it.attributes.extend(name.clone().map(|it| ("otel.scope.name".to_owned(), it.into())));
        it
    })
}

fn span(span: Span) -> Record {
    let error = span.status.filter(|it| it.code == StatusCode::Error as i32).map(|it| it.message);
    let events = span.events.into_iter().map(|it| Event {
        time: time_of(it.time_unix_nano),
        name: it.name,
        attributes: attributes(it.attributes),
    });
    let is_remote = span.flags & SpanFlags::ContextIsRemoteMask as u32 != 0;
    Record {
        time: time_of(span.start_time_unix_nano),
        text: span.name,
        level: if error.is_some() { Level::Error } else { Level::Info },
        trace: hex(&span.trace_id),
        span: hex(&span.span_id),
        parent: hex(&span.parent_span_id),
        is_root: is_remote || span.parent_span_id.is_empty(),
        kind: Some(match span.kind {
            2 => Kind::Server,
            3 => Kind::Client,
            4 => Kind::Producer,
            5 => Kind::Consumer,
            _ => Kind::Internal,
        }),
        duration_us: Some(
            span.end_time_unix_nano.saturating_sub(span.start_time_unix_nano) / 1_000,
        ),
        error,
        attributes: attributes(span.attributes),
        events: events.collect(),
        links: span
            .links
            .iter()
            .filter_map(|it| Some([hex(&it.trace_id)?, hex(&it.span_id)?]))
            .collect(),
        ..Record::default()
    }
}

fn log_line(line: LogRecord) -> Record {
    Record {
        time: time_of(line.time_unix_nano),
        text: match json_of(line.body) {
            Value::String(text) if !text.is_empty() => text,
            Value::String(_) | Value::Null => line.event_name,
            other @ (Value::Bool(_) | Value::Number(_) | Value::Array(_) | Value::Object(_)) => {
                other.to_string()
            }
        },
        level: match line.severity_number {
            1..=4 => Level::Trace,
            5..=8 => Level::Debug,
            9..=12 => Level::Info,
            13..=16 => Level::Warn,
            17.. => Level::Error,
            _ => match line.severity_text.to_ascii_lowercase().get(..3) {
                Some("tra") => Level::Trace,
                Some("deb") => Level::Debug,
                Some("war") => Level::Warn,
                Some("err" | "cri" | "fat" | "sev" | "pan" | "eme" | "ale") => Level::Error,
                _ => Level::Info,
            },
        },
        trace: hex(&line.trace_id),
        span: hex(&line.span_id),
        attributes: attributes(line.attributes),
        ..Record::default()
    }
}

pub(crate) fn time_of(nanos: u64) -> Time {
    Time(nanos / 1_000)
}

fn hex(id: &[u8]) -> Option<String> {
    (!id.is_empty()).then(|| HEXLOWER.encode(id))
}

/// Lists and maps become JSON text.
pub(crate) fn attributes(attributes: Vec<KeyValue>) -> Attributes {
    let flat = |it: Value| if it.is_array() || it.is_object() { it.to_string().into() } else { it };
    attributes.into_iter().map(|it| (it.key, flat(json_of(it.value)))).collect()
}

pub(crate) fn json_of(value: Option<AnyValue>) -> Value {
    match value.and_then(|it| it.value) {
        Some(Any::StringValue(it)) => it.into(),
        Some(Any::BoolValue(it)) => it.into(),
        Some(Any::IntValue(it)) => it.into(),
        Some(Any::DoubleValue(it)) => it.into(),
        Some(Any::ArrayValue(it)) => it.values.into_iter().map(Some).map(json_of).collect(),
        Some(Any::KvlistValue(it)) => {
            it.values.into_iter().map(|it| (it.key, json_of(it.value))).collect()
        }
        Some(Any::BytesValue(it)) => BASE64.encode(&it).into(),
        Some(Any::StringValueStrindex(_)) | None => Value::Null,
    }
}
