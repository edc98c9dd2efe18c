//! Short links.

pub mod links;

#[path = "../../src/services.rs"]
mod services;

pub use services::services;
