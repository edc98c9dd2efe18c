//! Short links.

pub mod links;

mod services;

pub use services::services;
