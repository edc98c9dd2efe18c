//! Lists of users, each with a feed of its members.

pub mod lists;

mod services;

pub use services::services;
