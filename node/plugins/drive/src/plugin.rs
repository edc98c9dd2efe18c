//! The plugin of this crate.

use gateway::Plugin;

/// Adds the drive of each account, with `WebDAV`.
pub fn plugin() -> Plugin {
    Plugin::new("drive")
        .with(media::uploads::plugin())
        .services(drive::services())
        .part::<crate::Drives>()
}
