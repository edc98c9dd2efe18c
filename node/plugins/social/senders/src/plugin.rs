//! The plugin of this crate.

use gateway::Plugin;

/// Adds notifications by push, mail and SMS.
pub fn plugin() -> Plugin {
    Plugin::new("senders")
        .services(social::services())
        .configure(crate::part::configure)
        .part::<crate::Notifications>()
}
