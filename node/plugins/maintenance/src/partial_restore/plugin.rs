//! The plugin of this module.

use client::operate::restore::RestoreVerb;
use gateway::Plugin;

/// Adds the restore of one store or bucket, and the command `backups restore`.
pub fn plugin() -> Plugin {
    Plugin::new("partial-restore")
        .with(blob_maintenance::plugin())
        .after("backup")
        .with(key_migration::plugin())
        .services(stores::services())
        .part::<crate::partial_restore::PartialRestore>()
        .verbs("backups", RestoreVerb::run)
}
