//! The plugin of this module.

use gateway::Plugin;

/// Adds the worker that checks uploaded files and resizes pictures.
pub fn plugin() -> Plugin {
    Plugin::new("pictures")
        .with(blob_maintenance::plugin())
        .after("video")
        .part::<crate::pictures::Pictures>()
}
