//! Search and suggestions.

pub mod search;

#[path = "../../src/services.rs"]
mod services;

pub use services::services;
