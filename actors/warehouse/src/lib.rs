//! The data warehouse: its settings, its progress, and its reports.

pub mod warehouse;

#[path = "../../src/services.rs"]
mod services;

pub use services::services;
