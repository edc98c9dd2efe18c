//! The store of one signal on one node: an append-only log of compressed OTLP batches, cut into segments.
//!
//! Records are numbered in the order of their arrival: their ordinal.

mod log;
mod scan;
mod segment;
#[cfg(test)]
mod tests;

pub(crate) use log::{TelemetryRetention, TelemetryStore};
pub(crate) use scan::NodeSearchResult;
