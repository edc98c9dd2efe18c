//! The OpenTelemetry protocol (OTLP): spans, log lines and metrics as they are sent, stored and exported.
//!
//! - `batch`: an export request, decoded within limits
//! - `repair`: JSON that is nearly OTLP
//! - `sanitize`: limits of a record, and records that are rejected
//! - `redact`: removal of tokens, passwords and mail addresses
//! - `structured`: fields, level and trace of log lines in JSON
//! - `metrics`: data points, named as in Prometheus
//! - `record`: a span or a log line as operators read it
//! - `own`: the spans and log lines of roost as a batch

mod batch;
mod metrics;
mod own;
mod record;
mod redact;
mod repair;
mod sanitize;
mod structured;

pub use batch::{Batch, DecodeError, Encoding, Signal};
pub use metrics::{AcceptedPoints, Bucket, MetricId, MetricKind, Point, is_received};
pub use own::LogLine;
pub use record::{Attributes, Event, Kind, Level, Record, ResourceGroup, text_of};
pub use sanitize::SanitizedBatch;
