//! The plugin of this crate.

use gateway::Plugin;
use gateway::site::{Registration, Site};
use upstreams::identities::api::register_openly;

/// Adds log-in and registration with an outside provider.
pub fn plugin() -> Plugin {
    Plugin::new("oidc")
        .after("proxy")
        .services([upstreams::identities::service()])
        .configure(|config, services, _| {
            // The application sets up the other modes.
            if matches!(Site::read(config)?.registration, Registration::Open) {
                register_openly(services);
            }
            Ok(())
        })
        .part::<crate::Oidc>()
}
