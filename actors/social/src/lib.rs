//! The social network: follows, posts, feeds, reactions, notifications and what belongs to them.

pub mod blocks;
pub mod feeds;
pub mod follows;
pub mod notifications;
pub mod polls;
pub mod posts;
pub mod reactions;

mod services;

pub use services::services;
