//! The plugin of this crate.

use gateway::Plugin;

/// Adds the history of metrics, and alerts.
pub fn plugin() -> Plugin {
    Plugin::new("monitoring")
        .with(senders::plugin())
        .with(telemetry::plugin())
        .after("backup")
        .part::<crate::Monitoring>()
}
