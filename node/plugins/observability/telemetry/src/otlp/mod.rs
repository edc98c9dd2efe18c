//! The OpenTelemetry protocol (OTLP): spans, log lines and metrics as they are sent, stored and exported.

mod internal;
mod metrics;
mod record;
mod redact;
mod sanitize;
mod structured;

pub use internal::LogLine;
pub use metrics::{AcceptedPoints, Bucket, MetricId, MetricKind, Point, is_received};
pub use record::{
    Attributes, Batch, DecodeError, Encoding, Event, Kind, Level, Record, ResourceGroup, Signal,
    text_of,
};
pub use sanitize::SanitizedBatch;
