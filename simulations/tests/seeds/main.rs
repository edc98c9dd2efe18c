//! What seeds find, and what becomes of it. By day a few of them are run, and many at night.
//!
//! - `sweep`: seeds of executors
//! - `nodes`: seeds of whole nodes
//! - `sockets`: seeds with those who are connected to them
//! - `scenarios`: seeds of each scenario, and those that once found a defect
//! - `restored`: ids after a restored backup
//! - `mutants`: what is broken on purpose is found
//! - `failures`: what is done with a failure
//! - `linear`: two programs judge the same histories

mod failures;
mod linear;
mod mutants;
mod nodes;
mod restored;
mod scenarios;
mod sockets;
mod sweep;
