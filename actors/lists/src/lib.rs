//! Lists of users, each with a feed of its members.

pub mod lists;

#[path = "../../src/services.rs"]
mod services;

pub use services::services;
