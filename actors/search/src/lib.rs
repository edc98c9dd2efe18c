//! Search and suggestions.

pub mod search;

mod services;

pub use services::services;
