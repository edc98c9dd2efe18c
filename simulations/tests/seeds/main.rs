//! Simulations by seed: a sample by day, many at night.
//!
//! - `sweep`: seeds of executors
//! - `nodes`: seeds of whole nodes
//! - `services`: a few seeds for each service
//! - `sockets`: seeds with WebSocket clients
//! - `scenarios`: seeds of each scenario, and regressions
//! - `restored`: ids after a restored backup
//! - `mutants`: injected defects are detected
//! - `failures`: replaying, drawing and shrinking a failure
//! - `linear`: our linearizability checker against stateright's

mod failures;
mod linear;
mod mutants;
mod nodes;
mod restored;
mod scenarios;
mod services;
mod sockets;
mod sweep;
