//! Chat rooms and the presence of users.

pub mod chat;
pub mod presence;

mod services;

pub use services::services;
