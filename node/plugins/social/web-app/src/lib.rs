//! Serves the web app of the social platform, with previews of shared links.

mod bundle;
mod plugin;

pub use plugin::{WebApp, plugin};
