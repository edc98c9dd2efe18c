//! The plugin of this crate.

use client::operate::logs::Logs;
use gateway::Plugin;

/// Adds stored logs and traces, their export, and the command `logs`.
pub fn plugin() -> Plugin {
    let about = "Searches and follows the logs of all nodes.";
    Plugin::new("telemetry")
        .after("proxy")
        .log_layer(crate::LogLayer)
        .part::<crate::TelemetryPart>()
        .command("logs", about, Logs::run)
}
