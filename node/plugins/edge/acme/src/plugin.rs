//! The plugin of this crate.

use gateway::Plugin;

/// Adds certificates that are ordered and renewed by ACME.
pub fn plugin() -> Plugin {
    Plugin::new("acme")
        .after("proxy")
        .services([edge::certificates::service()])
        .dev(crate::settings::prepare_dev)
        .part::<crate::Acme>()
}
