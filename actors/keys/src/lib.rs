//! Key-value stores with the commands of Redis.

pub mod stores;

#[path = "../../src/services.rs"]
mod services;

pub use services::services;
