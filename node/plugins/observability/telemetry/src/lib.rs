//! Traces and logs of all nodes, and of the operator's other programs. Each node stores what it records or receives in
//! its own data folder, and a search queries all nodes: nothing needs a quorum.
//!
//! [`otlp`] has the formats of OpenTelemetry.

mod export;
mod intake;
mod jaeger;
mod jaeger_v3;
pub mod otlp;
mod plugin;
mod query;
mod recorder;
mod routes;
mod search;
mod service_map;
mod store;

pub use crate::otlp::LogLevel;
pub use intake::{METRICS, RejectedPoints};
pub use plugin::{TelemetryPart, plugin};
pub use recorder::TelemetryLogLayer;
pub use search::{LogFilter, Telemetry};
