//! The plugin of this crate.

use gateway::Plugin;

/// Adds the reverse proxy and the edge cache, and the command `upstreams`.
pub fn plugin() -> Plugin {
    Plugin::new("proxy")
        .services(files::services().chain(edge::services()))
        .part::<crate::Proxy>()
        .command(
            "upstreams",
            "Shows upstreams, and puts applications behind the reverse proxy.",
            crate::cli::Upstreams::run,
        )
}
