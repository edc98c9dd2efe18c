//! Recommendations: people to follow, and posts and videos to see.

pub mod recommendations;

mod services;

pub use services::services;
