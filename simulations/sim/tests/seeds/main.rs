//! Simulations by seed: a fixed set by day, many at night.
//!
//! - `sweep`: seeds of executors
//! - `nodes`: seeds of whole nodes
//! - `services`: a few seeds for each service
//! - `sockets`: seeds with WebSocket clients
//! - `scenarios`: seeds of each scenario
//! - `restored`: ids after a restored backup
//! - `mutants`: injected defects are detected
//! - `amnesia`: workloads notice if nothing is stored
//! - `privacy`: a script detects missing access checks
//! - `service_scripts`: scripts that kill the mutants of services
//! - `failures`: replaying, drawing and shrinking a failure
//! - `linear`: our linearizability checker against stateright's
//! - `parts`: splits long lists of cases over several tests

mod amnesia;
mod failures;
mod linear;
mod mutants;
mod nodes;
mod parts;
mod privacy;
mod restored;
mod scenarios;
mod service_scripts;
mod services;
mod sockets;
mod sweep;
