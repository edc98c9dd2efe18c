//! The plugin of this crate.

use gateway::Plugin;

/// Adds the worker that transcodes videos with `media-worker`.
pub fn plugin() -> Plugin {
    Plugin::new("video").with(blob_maintenance::plugin()).part::<crate::Video>()
}
