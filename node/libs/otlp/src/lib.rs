//! The OpenTelemetry protocol (OTLP): spans and log lines as they are sent, stored and exported.
//!
//! - `batch`: an export request, decoded within limits
//! - `repair`: JSON that is nearly OTLP
//! - `sanitize`: limits of a record, and records that are rejected
//! - `redact`: removal of tokens, passwords and mail addresses
//! - `record`: a span or a log line as operators read it
//! - `own`: the spans and log lines of roost as a batch

mod batch;
mod own;
mod record;
mod redact;
mod repair;
mod sanitize;

pub use batch::{Batch, DecodeError, Encoding, Signal};
pub use own::LogLine;
pub use record::{Attributes, Event, Group, Kind, Level, Record, text_of};
pub use sanitize::Accepted;
