//! Backfill of what earlier releases did not record. The leader of each shard scans its rows once.
//!
//! - `part`: the task that finds shards to scan
//! - `accounts`: adds accounts to the moderators' list
//! - `attachments`: records which posts and messages show each file and poll
//! - `credentials`: moves credentials into rows, where they are sealed
//! - `locks`: makes the posts of locked accounts private
//! - `posts`: adds posts to the index of their authors

mod accounts;
mod attachments;
mod credentials;
mod locks;
mod part;
mod plugin;
mod posts;
mod topic;

pub use accounts::list_accounts;
pub use part::Backfill;
pub use plugin::plugin;
