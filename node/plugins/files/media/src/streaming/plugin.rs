//! The plugin of this module.

use gateway::Plugin;

/// Adds videos, with HLS and DASH.
pub fn plugin() -> Plugin {
    Plugin::new("streaming")
        .with(crate::video::plugin())
        .with(crate::uploads::plugin())
        .part::<crate::streaming::Streaming>()
}
