//! Trends: the hashtags and posts that many accounts use and react to lately.

pub mod trends;

mod services;

pub use services::services;
