//! Serves the web app of the social platform, with previews of shared links.
//!
//! - `part`: its pages, among them the full console and the API documentation
//! - `app`: its static files
//! - `preview`: Open Graph tags of public posts and profiles

mod app;
mod bundle;
mod part;
mod plugin;
mod preview;

pub use part::WebApp;
pub use plugin::plugin;
