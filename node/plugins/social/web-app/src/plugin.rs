//! The plugin of this crate.

use gateway::Plugin;

/// Adds the web app of the social platform, with the console.
pub fn plugin() -> Plugin {
    Plugin::new("web-app").services(social::services()).part::<crate::WebApp>()
}
