//! The plugin of this crate.

use gateway::Plugin;

/// Adds feature flags, and their evaluation for `OpenFeature` clients.
pub fn plugin() -> Plugin {
    Plugin::new("ofrep").services([edge::flags::service()]).part::<crate::Ofrep>()
}
