//! The systems that gather data, tested through the HTTP interface of a node: crawler, alerts, telemetry and warehouse.

mod crawler;
mod monitoring;
mod telemetry;
mod units;
mod warehouse;
