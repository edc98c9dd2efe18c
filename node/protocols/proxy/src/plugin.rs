//! The plugin of this crate.

use gateway::Plugin;

/// Adds the reverse proxy and the edge cache.
pub fn plugin() -> Plugin {
    Plugin::new("proxy")
        .services(files::services().chain(upstreams::services()))
        .part::<crate::Proxy>()
}
