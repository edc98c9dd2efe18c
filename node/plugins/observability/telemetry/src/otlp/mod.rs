//! The OpenTelemetry protocol (OTLP): spans, log lines and metrics as they are sent, stored and exported.

mod internal;
mod metrics;
mod record;
mod redact;
mod sanitize;
mod structured;

pub use internal::LogLine;
pub use metrics::{
    AcceptedPoints, HistogramBucket, MetricId, MetricKind, MetricPoint, is_received,
};
pub use record::{
    DecodeError, LogLevel, OtlpBatch, OtlpEncoding, OtlpSpanKind, ResourceGroup, SpanEvent,
    TelemetryAttributes, TelemetryRecord, TelemetrySignal, text_of,
};
pub use sanitize::SanitizedBatch;
