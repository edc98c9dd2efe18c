//! Demo data of `roost dev --demo`: fictional accounts with a week of posts and chats, written through the HTTP API.
//!
//! The accounts and their actions are read from `script.toml`.

mod account;
mod drawing;
mod script;

pub use account::{DemoError, PASSWORD};
pub use script::{DemoCluster, DemoScript, FIREWALL_RULE, play};
