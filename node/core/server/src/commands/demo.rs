//! Sample data that `dev --demo` writes.

use std::path::Path;
use std::time::Duration;

use config::Config;
use futures::future::LocalBoxFuture;
use gateway::plugin::DevClusterSetup;

use super::CommandError;
use super::lag::ClockLag;

/// The sample data of an application.
#[derive(Clone, Copy, Debug)]
pub struct Demo {
    pub help: &'static str,
    /// Service settings for the demo, unless the configuration sets them.
    pub settings: &'static [(&'static str, u64)],
    /// How far in the past the clocks of a new cluster start.
    pub age: fn() -> Duration,
    /// Prepares files and settings before the nodes start.
    pub prepare: fn(&mut DevClusterSetup<'_>) -> Result<(), CommandError>,
    /// Writes the data once all nodes serve, and moves the clocks to the present. Until then its writes need keys that
    /// begin with [`DEMO_KEY_PREFIX`](super::lag::DEMO_KEY_PREFIX).
    pub write: fn(DemoTarget<'_>) -> LocalBoxFuture<'_, Result<(), CommandError>>,
}

/// The cluster that gets the data.
#[derive(Clone, Copy)]
pub struct DemoTarget<'a> {
    /// The URL of its first node.
    pub address: &'a str,
    pub token: &'a str,
    pub config: &'a Config,
    /// The data folder of its nodes.
    pub data: &'a Path,
    pub lag: &'a ClockLag,
}
