//! Traces and logs of all nodes, and of the operator's other programs. Each node stores what it records or receives in
//! its own data folder, and a search asks all nodes: nothing needs a quorum.
//!
//! - `recorder`: the stores of a node, and what it writes to them
//! - `intake`: OTLP over HTTP and gRPC
//! - `export`: OTLP to another receiver
//! - `store`: segment files with Bloom filters, and their search
//! - `query`: filters, and the words of a record
//! - `search`: searches across the nodes
//! - `routes`: `/v2/operator/traces`, `/logs` and `/service-map`
//! - `service_map`: calls between services
//! - `jaeger`: Jaeger's query API
//! - `jaeger_v3`: version 3 of that API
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

pub use crate::otlp::Level;
pub use intake::{METRICS, Overflow};
pub use plugin::{TelemetryPart, plugin};
pub use recorder::LogLayer;
pub use search::{LogFilter, Telemetry};
