//! The plugin of this module.

use gateway::Plugin;

/// Adds the worker that transcodes videos with `media-worker`.
pub fn plugin() -> Plugin {
    Plugin::new("video").with(blob_maintenance::plugin()).part::<crate::video::Video>()
}
