//! The plugin of this crate.

use gateway::Plugin;

/// Adds the scan of the accounts and attachments of earlier releases.
pub fn plugin() -> Plugin {
    Plugin::new("backfill")
        .services(moderation::services().chain(upstreams::services()))
        .part::<crate::Backfill>()
}
