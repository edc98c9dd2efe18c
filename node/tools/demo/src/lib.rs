//! Demo data of `roost dev --demo`: fictional accounts with a week of posts and chats, written through the HTTP API.
//!
//! - `script`: what the accounts do, and when; it is read from `script.toml`
//! - `account`: requests and uploads of one account
//! - `drawing`: landscapes, as pictures and as frames of a video

mod account;
mod drawing;
mod script;

pub use account::{DemoError, PASSWORD};
pub use script::{DemoCluster, DemoScript, FIREWALL_RULE, play};
