//! The data warehouse: its settings, its progress, and its reports.

pub mod warehouse;

mod services;

pub use services::services;
