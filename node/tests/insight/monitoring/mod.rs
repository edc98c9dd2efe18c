//! History of metrics and alerts of a whole node, and the files for Prometheus and Grafana.
//!
//! Covers: `monitoring`.

mod alertmanager;
mod alerts;
mod history;
mod operator;
mod prometheus;
mod received;
