//! The plugin of this crate.

use gateway::Plugin;

/// Adds videos, with HLS and DASH.
pub fn plugin() -> Plugin {
    Plugin::new("streaming")
        .with(video::plugin())
        .with(uploads::plugin())
        .part::<crate::Streaming>()
}
