//! Chat rooms and the presence of users.

pub mod chat;
pub mod presence;

#[path = "../../src/services.rs"]
mod services;

pub use services::services;
