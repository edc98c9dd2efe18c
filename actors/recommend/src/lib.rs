//! Recommendations: people to follow, and posts and videos to see.

pub mod recommendations;

#[path = "../../src/services.rs"]
mod services;

pub use services::services;
