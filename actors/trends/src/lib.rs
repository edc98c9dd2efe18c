//! Trends: the hashtags and posts that many accounts use and react to lately.

pub mod trends;

#[path = "../../src/services.rs"]
mod services;

pub use services::services;
