//! The systems that gather data, tested through the HTTP interface of a node: crawler, alerts, telemetry and warehouse.

mod activities;
mod builder;
mod crawler;
mod indexes;
mod monitoring;
mod own_plugin;
mod telemetry;
mod units;
mod warehouse;
