//! Demo data of `roost dev --demo`: fictional accounts with a week of posts and chats, written through the HTTP API.
//!
//! - `script`: what the accounts do, and when; it is read from `script.toml`
//! - `play`: sends the script to a cluster
//! - `systems`: requests that fill the other systems, such as the drive, a store and a function
//! - `account`: requests and uploads of one account
//! - `drawing`: landscapes, as pictures and as frames of a video
//! - `matroska`: the container of the video

mod account;
mod drawing;
mod matroska;
mod play;
mod script;
mod systems;

pub use account::{DemoError, PASSWORD};
pub use play::play;
pub use script::DemoScript;
pub use systems::{DemoCluster, FIREWALL_RULE};
