//! Reading the web: crawls, and previews of links.

pub mod crawls;
pub mod previews;

mod services;

pub use services::services;
