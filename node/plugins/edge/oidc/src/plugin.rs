//! The plugin of this crate.

use edge::identities::api::register_openly;
use gateway::Plugin;
use gateway::site::{Registration, Site};

/// Adds log-in and registration with an outside provider.
pub fn plugin() -> Plugin {
    Plugin::new("oidc")
        .after("proxy")
        .services([edge::identities::service()])
        .configure(|config, services, _| {
            // The application sets up the other modes.
            if matches!(Site::read(config)?.registration, Registration::Open) {
                register_openly(services);
            }
            Ok(())
        })
        .part::<crate::Oidc>()
}
