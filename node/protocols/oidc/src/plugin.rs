//! The plugin of this crate.

use gateway::Plugin;

/// Adds log-in to accounts with an outside provider.
pub fn plugin() -> Plugin {
    Plugin::new("oidc")
        .after("proxy")
        .services([upstreams::identities::service()])
        .part::<crate::Oidc>()
}
