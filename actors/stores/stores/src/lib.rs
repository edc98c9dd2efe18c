//! Key-value stores with the commands of Redis.

pub mod stores;

mod services;

pub use services::services;
