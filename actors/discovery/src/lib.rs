//! Discovery: lists of users, trends and recommendations.

pub mod lists;
pub mod recommendations;
pub mod trends;

mod services;

pub use services::services;
