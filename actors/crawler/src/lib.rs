//! Reading the web: crawls, and previews of links.

pub mod crawls;
pub mod previews;

#[path = "../../src/services.rs"]
mod services;

pub use services::services;
